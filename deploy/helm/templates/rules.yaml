{{- /* The pod has no hash of this text: the aggregator follows its file, and needs no restart. */ -}}
{{- with (.Values.alone).rules -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.fullname" $ }}-rules
data:
  rules.yaml: {{ toJson . }}
{{- end }}
