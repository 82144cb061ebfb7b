apiVersion: v2
name: quorate
description: Service discovery and metric rules on a replicated store that speaks etcd's protocol
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.26.0-0"
