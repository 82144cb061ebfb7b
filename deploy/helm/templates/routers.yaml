{{- if .Values.router.replicas -}}
{{- $name := printf "%s-router" (include "quorate.fullname" .) -}}
{{- $service := printf "%s-routers" (include "quorate.fullname" .) -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  selector: { app.kubernetes.io/name: {{ $name }} }
  ports:
    - { name: http, port: 7206, targetPort: http }
---
{{- /* Routers have no state, but each needs a name that its certificate is valid for.
One that is not ready must leave the Service while windows still wait for its senders: three probes within 10 s. */}}
{{ include "quorate.statefulSet" (dict
  "root" .
  "name" $name
  "service" $service
  "role" "router"
  "values" .Values.router
  "command" (list "quorate-aggregator" "--role=router")
  "settings" (include "quorate.inputSettings" (list . $service))
  "ports" (list (dict "name" "http" "containerPort" 7206))
  "probe" (dict "port" "http" "scheme" (include "quorate.scheme" .) "readySeconds" 2)
  "folders" (ternary (list "tls" "senders") list .Values.security.enabled)
  "minReadySeconds" 10
) }}
{{- end }}
