# The output of deploy/helm (95f3d96a1bf6); test/README.md says how to renew it.
---
# Source: quorate/templates/policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: quorate.quorate.quorate
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: "quorate" }
    resourceRules:
      - { apiGroups: [apps], apiVersions: [v1], resources: [statefulsets], resourceNames: [quorate], operations: [UPDATE] }
  validations:
    - expression: 2 * object.spec.replicas > oldObject.spec.replicas || object.spec.replicas == oldObject.spec.replicas
      message: "member.replicas: the remaining members are no majority. First remove the others with quoratectl member remove. Then run this, which stops no pod, and apply again: kubectl -n quorate delete statefulset quorate --cascade=orphan"
    - expression: >-
        object.spec.template.spec.containers.exists(c, has(c.args) && c.args.exists(a, a.startsWith('--listen-peer-urls=https:'))) ==
        oldObject.spec.template.spec.containers.exists(c, has(c.args) && c.args.exists(a, a.startsWith('--listen-peer-urls=https:')))
      message: "security.enabled: the members could no longer reach each other at their stored URLs. Keep it as it was, or install another release and copy the data"
---
# Source: quorate/templates/policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: quorate.quorate.quorate
spec:
  policyName: quorate.quorate.quorate
  validationActions: [Deny]
