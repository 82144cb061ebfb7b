{{- $store := include "quorate.fullname" . -}}
{{- if and .Values.security.enabled (not (include "quorate.isAlone" .)) -}}
{{- $roles := list "member" -}}
{{- if .Values.agent.enabled }}{{ $roles = append $roles "agent" }}{{ end -}}
{{- if .Values.receiver }}{{ $roles = append $roles "aggregator" }}{{ end -}}
{{- if .Values.router.replicas }}{{ $roles = append $roles "router" }}{{ end -}}
{{- $aggregator := pick (.Values.aggregator.settings | default dict) "explosions" | merge (dict "remote-write-url" "none") -}}
{{- $folders := list "admin" -}}
{{- if include "quorate.tokens" . | fromJsonArray }}{{ $folders = append $folders "tokens" }}{{ end -}}
{{- $command := list "quoratectl" "init" "/etc/quorate/admin/cluster.yaml" "--users" -}}
{{- if .Values.security.keepAnonymous }}{{ $command = append $command "--keep-anonymous" }}{{ end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $store }}-admin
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
    tokens: {{ include "quorate.tokens" . }}
    settings:
      aggregator: {{ toJson $aggregator }}
---
{{ include "quorate.job" (dict
  "root" .
  "name" (printf "%s-users" $store)
  "role" "users"
  "command" $command
  "settings" "out: /etc/quorate"
  "folders" $folders
  "input" (list $roles .Values.clients $aggregator)
) }}
---
# An idle pod in which quoratectl acts as root. Apart from the job, no other has root's key and password.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $store }}-admin
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: {{ $store }}-admin }
  template: {{- include "quorate.pod" (dict
    "root" .
    "name" (printf "%s-admin" $store)
    "role" "admin"
    "values" (include "quorate.adminValues" . | fromYaml)
    "command" (list "sleep" "infinity")
    "folders" $folders
  ) | nindent 4 }}
{{- end }}
