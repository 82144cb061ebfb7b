{{- if and .Values.security.enabled .Values.security.certManager -}}
{{- $name := include "quorate.fullname" . -}}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
spec:
  selfSigned: {}
{{- $authorities := list (printf "%s-ca" $name) }}
{{- if not (include "quorate.isAlone" .) }}{{ $authorities = append $authorities (printf "%s-peer-ca" $name) }}{{ end }}
{{- range $authorities }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ . }}
spec:
  secretName: {{ . }}
  isCA: true
  commonName: {{ . }}
  duration: 175200h0m0s
  # With the same key, a renewed authority still vouches for the certificates that are in use.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { name: {{ $name }}-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ . }}
spec:
  ca: { secretName: {{ . }} }
{{- end }}
{{- range $suffix, $subject := include "quorate.certificates" . | fromYaml }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ $suffix }}
spec:
  secretName: {{ $name }}-{{ $suffix }}
  {{- range $field, $value := $subject }}
  {{- if $value }}
  {{ $field }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  usages: [digital signature, client auth{{ if $subject.dnsNames }}, server auth{{ end }}]
  duration: {{ mul $.Values.security.certificateDays 24 }}h0m0s
  renewBefore: {{ mul $.Values.security.certificateDays 12 }}h0m0s
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  issuerRef: { name: {{ $name }}-{{ if eq $suffix "peer" }}peer-{{ end }}ca }
{{- end }}
{{- end }}
