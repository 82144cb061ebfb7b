{{/* "https", or "http" without security. */}}
{{- define "quorate.scheme" -}}
{{ ternary "https" "http" .Values.security.enabled }}
{{- end }}

{{/* The client URLs of all members, separated by commas. */}}
{{- define "quorate.endpoints" -}}
{{- range $index := until (int .Values.member.replicas) -}}
{{ if $index }},{{ end }}{{ include "quorate.scheme" $ }}://{{ $.Release.Name }}-{{ $index }}.{{ $.Release.Name }}-members.{{ $.Release.Namespace }}.svc:2379
{{- end }}
{{- end }}

{{/*
The peer URL of a member. Takes a list of the root context and the pod's name.
Without security, the URL has the short name that clusters made from the manifests of 0.1.0 have stored.
*/}}
{{- define "quorate.peerUrl" -}}
{{- $ := first . -}}
{{ include "quorate.scheme" $ }}://{{ last . }}.{{ $.Release.Name }}-members{{ if $.Values.security.enabled }}.{{ $.Release.Namespace }}.svc{{ end }}:2380
{{- end }}

{{/* The settings, in YAML, with which agents, aggregators and routers reach the store and serve HTTPS. */}}
{{- define "quorate.connection" -}}
endpoints: {{ include "quorate.endpoints" . }}
{{- if .Values.security.enabled }}
cacert: /etc/quorate/tls/ca.crt
cert: /etc/quorate/tls/tls.crt
key: /etc/quorate/tls/tls.key
tls-cert-file: /etc/quorate/tls/tls.crt
tls-key-file: /etc/quorate/tls/tls.key
{{- end }}
{{- end }}
