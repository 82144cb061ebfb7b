{{- /*
Secrets are made once, and read back from the cluster by each upgrade. The authorities and the
passwords also outlast an uninstallation, as the volumes do.

Certificates last a century. Helm runs only when a person runs it, and no job could renew the copies
that clients keep in other namespaces.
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

{{- $makesAll := and (include "quorate.passwordKeys" .) .Values.security.createSecrets (not (include "quorate.jobMakesPasswords" .)) -}}
{{- if and (not $makesAll) .Values.security.rootPassword -}}
{{- /* The token for senders comes from the setup job, or from the operator. */ -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "quorate.rootSecret" . }}
  annotations: { helm.sh/resource-policy: keep }
data:
  root-password: {{ b64enc .Values.security.rootPassword }}
{{- else if $makesAll -}}
{{- if not (include "quorate.seesCluster" .) }}
{{- fail "security.createSecrets: the chart is only rendered, so it cannot read its secrets back and would replace them each time. Set security.certManager=true, or security.createSecrets=false (see Argo CD in deploy/manual/kubernetes.md), or render with --dry-run=server" }}
{{- end }}
{{- $name := include "quorate.fullname" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $keep := dict "helm.sh/resource-policy" "keep" -}}
{{- $passwords := (lookup "v1" "Secret" $namespace (printf "%s-passwords" $name)).data | default dict -}}
{{- with .Values.security.rootPassword }}{{ $_ := set $passwords "root-password" (b64enc .) }}{{ end -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-passwords
  annotations: {{- toYaml $keep | nindent 4 }}
data:
  {{- /* A stored password stays, since existingSecret may turn out to name the wrong secret. */}}
  {{- range include "quorate.passwordKeys" . | splitList " " | concat (keys (pick $passwords "root-password")) | uniq }}
  {{ . }}: {{ get $passwords . | default (randAlphaNum 40 | b64enc) }}
  {{- end }}

{{- if .Values.security.enabled }}
{{- $days := 36500 }}
{{- $authorities := dict }}
{{- range ternary (list "ca") (list "ca" "peer-ca") (eq (include "quorate.isAlone" .) "true") }}
{{- $secret := printf "%s-%s" $name . }}
{{- $authority := "" }}
{{- with (lookup "v1" "Secret" $namespace $secret).data }}
{{- $authority = buildCustomCert (get . "tls.crt") (get . "tls.key") }}
{{- else }}
{{- $authority = genCAWithKey $secret $days (genPrivateKey "ecdsa") }}
{{- end }}
{{- $_ := set $authorities . $authority }}
{{- include "quorate.certificateSecret" (list $secret $keep $authority $authority) }}
{{- end }}

{{- range $suffix, $subject := include "quorate.certificates" . | fromYaml }}
{{- $secret := printf "%s-%s" $name $suffix }}
{{- $authority := get $authorities (ternary "peer-ca" "ca" (eq $suffix "peer")) }}
{{- /* Helm cannot read a certificate, so an annotation says what it was made from. */}}
{{- $digest := list $subject.commonName $subject.dnsNames $days $authority.Cert | toJson | sha256sum }}
{{- $stored := lookup "v1" "Secret" $namespace $secret }}
{{- $certificate := "" }}
{{- if eq $digest (dig "metadata" "annotations" "quorate/digest" "" $stored) }}
{{- $certificate = buildCustomCert (get $stored.data "tls.crt") (get $stored.data "tls.key") }}
{{- else }}
{{- $certificate = genSignedCertWithKey $subject.commonName $subject.ipAddresses $subject.dnsNames $days $authority (genPrivateKey "ecdsa") }}
{{- end }}
{{- include "quorate.certificateSecret" (list $secret (dict "quorate/digest" $digest) $certificate $authority) }}
{{- end }}
{{- end }}
{{- end }}
