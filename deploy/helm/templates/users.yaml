{{- if .Values.security.enabled -}}
{{- $roles := list "member" -}}
{{- if .Values.agent.enabled }}{{ $roles = append $roles "agent" }}{{ end -}}
{{- if .Values.receiver }}{{ $roles = append $roles "aggregator" }}{{ end -}}
{{- if .Values.router.replicas }}{{ $roles = append $roles "router" }}{{ end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-admin
data:
  profile.yaml: |
    endpoints: {{ include "quorate.endpoints" . }}
    cacert: ca.crt
    cert: tls.crt
    key: tls.key
  # The list from which quoratectl init makes the users. All pods of a program share one, such as agent@kubernetes.
  cluster.yaml: |
    hosts:
      kubernetes: { address: localhost, roles: {{ toJson $roles }} }
    clients: {{ toJson .Values.clients }}
    settings:
      aggregator: {{ pick (.Values.aggregator.settings | default dict) "explosions" | merge (dict "remote-write-url" "none") | toJson }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A job cannot be changed, so each upgrade has a new one.
  name: {{ .Release.Name }}-users-{{ .Release.Revision }}
spec:
  # Each attempt waits two minutes for the members.
  backoffLimit: 30
  ttlSecondsAfterFinished: 600
  template: {{- include "quorate.pod" (dict
    "root" .
    "name" (printf "%s-users" .Release.Name)
    "role" "users"
    "values" (pick .Values.member "nodeSelector" "tolerations" "priorityClassName"
      | merge (dict "resources" (dict "requests" (dict "cpu" "100m" "memory" "128Mi"))))
    "command" (list "quoratectl" "init" "/etc/quorate/admin/cluster.yaml" "--users")
    "settings" "out: /etc/quorate"
    "folders" (list "admin")
  ) | nindent 4 }}
{{- end }}
