{{- define "quorate.aggregatorSettings" -}}
{{ include "quorate.inputSettings" (list . (printf "%s-aggregator" (include "quorate.fullname" .))) }}
data-dir: /var/lib/quorate/data
remote-write-url: {{ quote .Values.receiver }}
{{- end -}}

{{- if .Values.receiver -}}
{{- $name := printf "%s-aggregator" (include "quorate.fullname" .) -}}
{{- /* The pause lets senders and routers come back to a replica, before the other one stops. */ -}}
{{ include "quorate.statefulSet" (dict
  "root" .
  "name" $name
  "service" $name
  "role" "aggregator"
  "values" .Values.aggregator
  "command" (list "quorate-aggregator")
  "settings" (include "quorate.aggregatorSettings" .)
  "ports" (list (dict "name" "http" "containerPort" 7206))
  "probe" (dict "port" "http" "scheme" (include "quorate.scheme" .))
  "claims" (dict "data" "/var/lib/quorate")
  "sizes" (dict "data" .Values.aggregator.storage)
  "folders" (ternary (list "tls" "senders") list .Values.security.enabled)
  "minReadySeconds" 60
) }}
{{- end }}
