{{- $store := include "quorate.fullname" . -}}
{{- $name := printf "%s-setup" $store -}}
{{- $passwords := list -}}
{{- if and .Values.security.createSecrets .Values.security.certManager -}}
{{- $passwords = ternary (list "root-password" "sender-token") (list "join-token") .Values.security.enabled -}}
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $store }}], verbs: [get] }
  - { apiGroups: [""], resources: [configmaps], resourceNames: [{{ $store }}-state], verbs: [create, patch] }
  {{- if $passwords }}
  - { apiGroups: [""], resources: [secrets], resourceNames: [{{ $store }}-passwords], verbs: [get, create, patch] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }} }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
data:
  setup.mjs: | {{- .Files.Get "setup.mjs" | trim | nindent 4 | replace "\n    \n" "\n\n" }}
---
{{ include "quorate.job" (dict
  "root" .
  "name" $name
  "role" "setup"
  "command" (concat (list "node" "/etc/quorate/setup/setup.mjs" .Release.Namespace $store) $passwords)
  "folders" (list "setup")
  "input" (.Files.Get "setup.mjs")
) }}
