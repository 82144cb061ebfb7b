# See deploy/manual/kubernetes.md.
image:
  # Where you have pushed the image.
  repository: quorate
  # By default the chart's appVersion.
  tag: ""
  pullSecrets: []

# The remote-write URL of the store that dashboards and alerts read, not of the Prometheus that
# scrapes. Without it, no aggregators run.
receiver: ""

# Applications that use the store directly, with the key prefixes that each may read and write:
#   shop: { read: [config/], write: [shop/] }
clients: {}

security:
  # TLS and users. Without them, every pod may read and write everything. It is fixed at installation.
  enabled: true
  # With false, you provide the secrets.
  createSecrets: true
  # An upgrade renews the certificates that are past half of their lifetime.
  certificateDays: 365

clusterDomain: cluster.local
# "[::]" for IPv6.
listenAddress: 0.0.0.0
# The storage class of all volumes; by default the cluster's.
storageClass: ""

# Each program takes:
#   settings: its flags, as in `log-level: debug`; "" removes one that the chart sets
#   secrets: names of secrets of yours, each mounted at /etc/secrets/NAME
#   resources, podAnnotations, nodeSelector, tolerations, affinity, priorityClassName: as in a pod
member:
  replicas: 3
  # The quota of 2 GiB, a copy for defragmentation or a received snapshot, and the log.
  storage: 8Gi
  # The seven backups that are kept and the one being written, each up to the quota.
  backupStorage: 20Gi
  resources:
    requests: { cpu: 500m, memory: 1Gi }

agent:
  enabled: true
  tolerations:
    - { operator: Exists, effect: NoSchedule }
  resources:
    requests: { cpu: 100m, memory: 256Mi }

aggregator:
  replicas: 2
  storage: 8Gi
  resources:
    requests: { cpu: 500m, memory: 1Gi }

router:
  # With two or more, senders need only one URL.
  replicas: 0
  resources:
    requests: { cpu: 500m, memory: 1Gi }
