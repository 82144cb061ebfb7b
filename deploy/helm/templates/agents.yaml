{{- define "quorate.agentSettings" -}}
node: $(NODE_NAME)
advertise-address: $(NODE_IP)
http-address: "{{ .Values.listenAddress }}:8500"
dns-address: "{{ .Values.listenAddress }}:8600"
{{ include "quorate.connection" . }}
{{- if .Values.security.enabled }}
# The agent then checks tokens even before the store has users.
acl-default-policy: deny
{{- end }}
{{- end -}}

{{- if include "quorate.hasAgents" . -}}
{{- $name := printf "%s-agent" (include "quorate.fullname" .) -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  # Heartbeats and deregistrations must reach the node that has the instance.
  internalTrafficPolicy: Local
  selector: { app.kubernetes.io/name: {{ $name }} }
  ports:
    - { name: http, port: 8500, targetPort: http }
    - { name: dns, port: 53, targetPort: dns, protocol: UDP }
    - { name: dns-tcp, port: 53, targetPort: dns-tcp }
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
spec:
  # Agents of one node are interchangeable, so the new one starts before the old one stops.
  updateStrategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app.kubernetes.io/name: {{ $name }} }
  template: {{- include "quorate.pod" (dict
    "root" .
    "name" $name
    "role" "agent"
    "values" .Values.agent
    "command" (list "quorate-agent")
    "settings" (include "quorate.agentSettings" .)
    "ports" (list
      (dict "name" "http" "containerPort" 8500)
      (dict "name" "dns" "containerPort" 8600 "protocol" "UDP")
      (dict "name" "dns-tcp" "containerPort" 8600))
    "probe" (dict "port" "http" "scheme" (include "quorate.scheme" .))
    "folders" (ternary (list "tls") list .Values.security.enabled)
  ) | nindent 4 }}
{{- end }}
