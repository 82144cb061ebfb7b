# kubectl apply -k deploy/kubernetes; see deploy/manual/production.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: quorate
resources: [namespace.yaml, members.yaml, agents.yaml, aggregators.yaml]
images:
  # Set newName to where you have pushed the image of deploy/Dockerfile.
  - { name: quorate, newName: quorate, newTag: 0.1.0 }
