{{- $store := include "quorate.fullname" . -}}
{{- $name := printf "%s-setup" $store -}}
{{- /* The random values that the job makes, as SECRET/KEY, and their secrets. */ -}}
{{- $values := list -}}
{{- $secrets := list -}}
{{- if include "quorate.jobMakesPasswords" . -}}
{{- range include "quorate.passwordKeys" . | splitList " " }}{{ $values = append $values (printf "%s-passwords/%s" $store .) }}{{ end -}}
{{- $secrets = append $secrets (printf "%s-passwords" $store) -}}
{{- end -}}
{{- if include "quorate.takesPasswords" . -}}
{{- $values = append $values (printf "%s-signing/key" $store) -}}
{{- $secrets = append $secrets (printf "%s-signing" $store) -}}
{{- end -}}
{{- range include "quorate.tokens" . | fromJsonArray -}}
{{- $values = append $values (printf "%s-token-%s/token" $store .) -}}
{{- $secrets = append $secrets (printf "%s-token-%s" $store .) -}}
{{- end -}}
{{- $members := ternary "" $store (eq (include "quorate.isAlone" .) "true") -}}
{{- if or $members $values -}}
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
  {{- if $members }}
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $store }}], verbs: [get] }
  - { apiGroups: [""], resources: [configmaps], resourceNames: [{{ $store }}-state], verbs: [create, patch] }
  {{- end }}
  {{- if $secrets }}
  - { apiGroups: [""], resources: [secrets], resourceNames: {{ toJson $secrets }}, verbs: [get, create, patch] }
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
  "command" (concat (list "node" "/etc/quorate/setup/setup.mjs" .Release.Namespace $members) $values)
  "folders" (list "setup")
  "input" (.Files.Get "setup.mjs")
) }}
{{- end }}
