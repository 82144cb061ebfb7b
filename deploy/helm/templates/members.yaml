{{- define "quorate.memberSettings" -}}
{{- $scheme := include "quorate.scheme" . -}}
name: $(POD_NAME)
data-dir: /var/lib/quorate/data
backup-dir: /var/backups/quorate
{{- if .Values.member.backupSidecar }}
backup-command: {{ include "quorate.askSidecar" . | quote }}
{{- end }}
auto-compaction-retention: 1h
enable-lease-checkpoint: true
{{- /* The chart's own pods always use certificates, so the store is never open, even before it has users. */}}
listen-client-urls: {{ $scheme }}://{{ .Values.listenAddress }}:2379{{ if include "quorate.takesPasswords" . }},http://{{ .Values.listenAddress }}:2378{{ end }}
advertise-client-urls: {{ $scheme }}://$(POD_NAME).{{ include "quorate.fullname" . }}-members.{{ .Release.Namespace }}.svc:2379
listen-peer-urls: {{ $scheme }}://{{ .Values.listenAddress }}:2380
initial-advertise-peer-urls: {{ include "quorate.peerUrl" (list . "$(POD_NAME)") }}
# The kubelet's probes have no client certificate.
listen-metrics-urls: http://{{ .Values.listenAddress }}:2381
join:
  {{- range until (int .Values.member.replicas) }}
  - {{ include "quorate.peerUrl" (list $ (printf "%s-%d" (include "quorate.fullname" $) .)) }}
  {{- end }}
{{- if .Values.security.enabled }}
cert-file: /etc/quorate/tls/tls.crt
key-file: /etc/quorate/tls/tls.key
trusted-ca-file: /etc/quorate/tls/ca.crt
client-cert-auth: true
require-users: true
{{- if include "quorate.takesPasswords" . }}
# A signed token is valid at every member, also after a restart. Some clients never sign in again,
# so it ends with its user's password, and not after minutes.
auth-token: jwt,sign-method=HS256,priv-key=/etc/quorate/signing/key,ttl=87600h
{{- end }}
peer-cert-file: /etc/quorate/peer/tls.crt
peer-key-file: /etc/quorate/peer/tls.key
peer-trusted-ca-file: /etc/quorate/peer/ca.crt
peer-client-cert-auth: true
# DNS learns a pod's new address late. The peers' authority signs nothing but members.
peer-skip-client-san-verification: true
{{- else }}
join-token-file: /etc/quorate/join/token
{{- end }}
{{- end -}}

{{- if not (include "quorate.isAlone" .) -}}
{{- $store := include "quorate.fullname" . -}}
{{- $ports := list
  (dict "name" "client" "containerPort" 2379)
  (dict "name" "peer" "containerPort" 2380)
  (dict "name" "metrics" "containerPort" 2381) -}}
{{- $target := "client" -}}
{{- $folders := ternary (list "tls" "peer") (list "join") .Values.security.enabled -}}
{{- if include "quorate.takesPasswords" . -}}
{{- $target = "plain" -}}
{{- $folders = append $folders "signing" -}}
{{- $ports = append $ports (dict "name" "plain" "containerPort" 2378) -}}
{{- end -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $store }}
spec:
  selector: { app.kubernetes.io/name: {{ $store }} }
  ports:
    - { name: client, port: 2379, targetPort: {{ $target }} }
---
{{ include "quorate.statefulSet" (dict
  "root" .
  "name" $store
  "service" (printf "%s-members" $store)
  "role" "member"
  "values" .Values.member
  "command" (list "quorate")
  "settings" (include "quorate.memberSettings" .)
  "ports" $ports
  "probe" (dict "port" "metrics" "scheme" "http")
  "claims" (dict "data" "/var/lib/quorate" "backups" "/var/backups/quorate")
  "sizes" (dict "data" .Values.member.storage "backups" .Values.member.backupStorage)
  "folders" $folders
  "minReadySeconds" 10
) }}
{{- end }}
