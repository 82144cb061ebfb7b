{{- $name := include "quorate.fullname" . -}}
{{- $monitoring := .Values.monitoring | default dict -}}
{{- if $monitoring.podMonitor }}
{{- /* The end of each workload's name, and a host that its certificate is valid for. */}}
{{- $hosts := dict }}
{{- if not (include "quorate.isAlone" .) }}{{ $_ := set $hosts "" "" }}{{ end }}
{{- if include "quorate.hasAgents" . }}{{ $_ := set $hosts "-agent" "-agent" }}{{ end }}
{{- if .Values.receiver }}{{ $_ := set $hosts "-aggregator" (printf "-aggregator-0.%s-aggregator" $name) }}{{ end }}
{{- if .Values.router.replicas }}{{ $_ := set $hosts "-router" "-router" }}{{ end }}
{{- range $suffix, $host := $hosts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}{{ $suffix }}
  labels: {{ $monitoring.labels | default dict | toJson }}
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: {{ $name }}{{ $suffix }} }
  podMetricsEndpoints:
    - port: {{ if $suffix }}http{{ else }}metrics{{ end }}
      # The alerts and the dashboard expect this job.
      relabelings: [{ action: replace, targetLabel: job, replacement: quorate{{ $suffix }} }]
      {{- if and $host $.Values.security.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}{{ $host }}.{{ $.Release.Namespace }}.svc
        ca: { secret: { name: {{ $name }}{{ $suffix }}, key: ca.crt } }
      {{- if eq $suffix "-agent" }}
      {{- if not (has "prometheus" (include "quorate.tokens" $ | fromJsonArray)) }}
      {{- fail "agent.tokens: without a token, monitoring.podMonitor would miss the agents' metrics of services; add prometheus" }}
      {{- end }}
      authorization:
        credentials: { name: {{ $name }}-token-prometheus, key: token }
      {{- end }}
      {{- end }}
{{- end }}
{{- end }}
{{- with $monitoring.alerts }}
{{- $groups := (fromYaml .).groups }}
{{- if not $groups }}
{{- fail "monitoring.alerts: found no groups; expected the text of a rule file, as by --set-file monitoring.alerts=deploy/alerts.yaml" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ $monitoring.labels | default dict | toJson }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
