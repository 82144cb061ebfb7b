{{- /* The two checks of checks.yaml that compare with what runs. Where Helm cannot make them, the API server does. */ -}}
{{- $store := include "quorate.fullname" . -}}
{{- $choice := ternary "false" (toString .Values.admissionPolicy) (eq (include "quorate.isAlone" .) "true") -}}
{{- if or (eq $choice "always") (and (ne $choice "false") (not (include "quorate.seesCluster" .))) -}}
{{- $name := printf "%s.%s.quorate" $store .Release.Namespace -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ quote .Release.Namespace }} }
    resourceRules:
      - { apiGroups: [apps], apiVersions: [v1], resources: [statefulsets], resourceNames: [{{ $store }}], operations: [UPDATE] }
  validations:
    - expression: 2 * object.spec.replicas > oldObject.spec.replicas || object.spec.replicas == oldObject.spec.replicas
      message: "member.replicas: the remaining members are no majority. First remove the others with quoratectl member remove. Then run this, which stops no pod, and apply again: kubectl -n {{ .Release.Namespace }} delete statefulset {{ $store }} --cascade=orphan"
    - expression: >-
        object.spec.template.spec.containers.exists(c, has(c.args) && c.args.exists(a, a.startsWith('--listen-peer-urls=https:'))) ==
        oldObject.spec.template.spec.containers.exists(c, has(c.args) && c.args.exists(a, a.startsWith('--listen-peer-urls=https:')))
      message: "security.enabled: the members could no longer reach each other at their stored URLs. Keep it as it was, or install another release and copy the data"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
