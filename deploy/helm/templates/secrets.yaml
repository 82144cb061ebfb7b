{{- /*
Secrets are made once, and read back from the cluster by each upgrade. The authorities and the
passwords also outlast an uninstallation, as the volumes do.
*/ -}}

{{- /* Takes a list of a secret's name, its annotations, and a certificate and that of its authority. */ -}}
{{- define "quorate.certificateSecret" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ index . 0 }}
  annotations: {{- toYaml (index . 1) | nindent 4 }}
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc (index . 2).Cert }}
  tls.key: {{ b64enc (index . 2).Key }}
  ca.crt: {{ b64enc (index . 3).Cert }}
{{- end -}}

{{- if .Values.security.createSecrets -}}
{{- $name := .Release.Name -}}
{{- $namespace := .Release.Namespace -}}
{{- $keep := dict "helm.sh/resource-policy" "keep" -}}
{{- $passwords := (lookup "v1" "Secret" $namespace (printf "%s-passwords" $name)).data | default dict -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-passwords
  annotations: {{- toYaml $keep | nindent 4 }}
data:
  {{- range ternary (list "root-password" "sender-token") (list "join-token") .Values.security.enabled }}
  {{ . }}: {{ get $passwords . | default (randAlphaNum 40 | b64enc) }}
  {{- end }}

{{- if .Values.security.enabled }}
{{- $authorities := dict }}
{{- range list "ca" "peer-ca" }}
{{- $secret := printf "%s-%s" $name . }}
{{- $authority := "" }}
{{- with (lookup "v1" "Secret" $namespace $secret).data }}
{{- $authority = buildCustomCert (get . "tls.crt") (get . "tls.key") }}
{{- else }}
{{- $authority = genCAWithKey $secret 7300 (genPrivateKey "ecdsa") }}
{{- end }}
{{- $_ := set $authorities . $authority }}
{{- include "quorate.certificateSecret" (list $secret $keep $authority $authority) }}
{{- end }}

{{- /* Each certificate's common name, and the services that it is valid for. */}}
{{- $members := printf "*.%s-members" $name }}
{{- $subjects := dict
  "member" (list "member@kubernetes" $name $members)
  "peer" (list "member@kubernetes" $members)
  "root" (list "root")
  "prometheus" (list "prometheus@monitoring")
}}
{{- if .Values.agent.enabled }}
{{- $_ := set $subjects "agent" (list "agent@kubernetes" (printf "%s-agent" $name)) }}
{{- end }}
{{- if .Values.receiver }}
{{- $_ := set $subjects "aggregator" (list "aggregator@kubernetes" (printf "*.%s-aggregator" $name)) }}
{{- end }}
{{- if .Values.router.replicas }}
{{- $_ := set $subjects "router" (list "router@kubernetes" (printf "%s-router" $name) (printf "*.%s-routers" $name)) }}
{{- end }}
{{- range keys .Values.clients }}
{{- $_ := set $subjects (printf "client-%s" .) (list .) }}
{{- end }}

{{- $days := int .Values.security.certificateDays }}
{{- range $suffix, $subject := $subjects }}
{{- $secret := printf "%s-%s" $name $suffix }}
{{- $authority := get $authorities (ternary "peer-ca" "ca" (eq $suffix "peer")) }}
{{- $hosts := list }}
{{- range rest $subject }}
{{- $hosts = concat $hosts (list . (printf "%s.%s" . $namespace) (printf "%s.%s.svc" . $namespace) (printf "%s.%s.svc.%s" . $namespace $.Values.clusterDomain)) }}
{{- end }}
{{- /* kubectl port-forward serves on localhost. */}}
{{- $addresses := list }}
{{- if and $hosts (ne $suffix "peer") }}
{{- $hosts = append $hosts "localhost" }}
{{- $addresses = list "127.0.0.1" }}
{{- end }}
{{- /* Helm cannot read a certificate, so annotations say what it was made from and when it is due. */}}
{{- $digest := list (first $subject) $hosts $days $authority.Cert | toJson | sha256sum }}
{{- $stored := lookup "v1" "Secret" $namespace $secret }}
{{- $due := dig "metadata" "annotations" "quorate/renew-after" "0" $stored | int64 }}
{{- $certificate := "" }}
{{- if and (eq $digest (dig "metadata" "annotations" "quorate/digest" "" $stored)) (lt (now | unixEpoch | int64) $due) }}
{{- $certificate = buildCustomCert (get $stored.data "tls.crt") (get $stored.data "tls.key") }}
{{- else }}
{{- $certificate = genSignedCertWithKey (first $subject) $addresses $hosts $days $authority (genPrivateKey "ecdsa") }}
{{- $due = add (now | unixEpoch) (mul $days 43200) }}
{{- end }}
{{- $annotations := dict "quorate/digest" $digest "quorate/renew-after" (toString $due) }}
{{- include "quorate.certificateSecret" (list $secret $annotations $certificate $authority) }}
{{- end }}
{{- end }}
{{- end }}
