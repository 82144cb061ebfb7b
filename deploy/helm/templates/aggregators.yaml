{{- define "quorate.aggregatorSettings" -}}
{{ include "quorate.inputSettings" (list . (printf "%s-aggregator" (include "quorate.fullname" .))) }}
{{- if include "quorate.isAlone" . }}
rules-file: /etc/quorate/rules/rules.yaml
# A pair that follows later must not find this state.
data-dir: /var/lib/quorate/alone
{{- else }}
data-dir: /var/lib/quorate/data
{{- end }}
remote-write-url: {{ quote .Values.receiver }}
{{- end -}}

{{- if .Values.receiver -}}
{{- $name := printf "%s-aggregator" (include "quorate.fullname" .) -}}
{{- $values := .Values.aggregator -}}
{{- $folders := ternary (list "tls" "senders") list .Values.security.enabled -}}
{{- if include "quorate.isAlone" . -}}
{{- $values = merge (dict "replicas" 1) $values -}}
{{- $folders = append $folders "rules" -}}
{{- end -}}
{{- /* The pause lets senders and routers come back to a replica, before the other one stops. */ -}}
{{ include "quorate.statefulSet" (dict
  "root" .
  "name" $name
  "service" $name
  "role" "aggregator"
  "values" $values
  "command" (list "quorate-aggregator")
  "settings" (include "quorate.aggregatorSettings" .)
  "ports" (list (dict "name" "http" "containerPort" 7206))
  "probe" (dict "port" "http" "scheme" (include "quorate.scheme" .))
  "claims" (dict "data" "/var/lib/quorate")
  "sizes" (dict "data" .Values.aggregator.storage)
  "folders" $folders
  "minReadySeconds" 60
) }}
{{- end }}
