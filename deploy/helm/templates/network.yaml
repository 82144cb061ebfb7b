{{- $store := include "quorate.fullname" . -}}
{{- if (.Values.networkPolicy).enabled -}}
{{- $names := list $store -}}
{{- range list "agent" "aggregator" "router" "admin" "users" "setup" "backup" }}{{ $names = append $names (printf "%s-%s" $store .) }}{{ end -}}
{{- $pods := dict "matchExpressions" (list (dict "key" "app.kubernetes.io/name" "operator" "In" "values" $names)) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $store }}
spec:
  podSelector: {{ toJson $pods }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 2380 }]
      from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: {{ $store }} }
    - ports: [{ port: 2378 }, { port: 2379 }, { port: 2381 }, { port: 7206 }, { port: 8500 }, { port: 8600 }, { port: 8600, protocol: UDP }]
      from: {{ prepend (.Values.networkPolicy.from | default list) (dict "podSelector" $pods) | toJson }}
{{- end }}
