# See deploy/manual/kubernetes.md.

# For a parent chart that has "condition: NAME.enabled".
enabled: true
# All names begin with the release's name. As a dependency, the chart adds its own name or alias, if that lacks it.
# These replace that addition, or the whole. Changing them starts another, empty cluster.
nameOverride: ""
fullnameOverride: ""
# The chart reads imageRegistry, imagePullSecrets, storageClass and defaultStorageClass.
global: {}

image:
  # Where you have pushed the image.
  repository: quorate
  # By default the chart's appVersion.
  tag: ""
  # By default Kubernetes chooses.
  pullPolicy: ""
  pullSecrets: []

# The remote-write URL of the store that dashboards and alerts read, not of the Prometheus that
# scrapes. Without it, no aggregators run.
receiver: ""

# With one of these, the release is one aggregator with one file of rules: no members, agents or routers.
# It takes the values of "aggregator", apart from replicas. A changed file needs no restart.
alone:
  # The text of the file: --set-file alone.rules=rules.yaml
  rules: ""
  # Or the name of a ConfigMap of yours, with the key rules.yaml.
  rulesConfigMap: ""

# Applications that use the store directly, with the key prefixes that each may read and write. Rights end with their line:
#   shop: { read: [config/], write: [shop/] }
clients: {}

security:
  # TLS and users. Without them, every pod may read and write everything. It is fixed at installation.
  enabled: true
  # With "password", the store's Service serves plain HTTP, and its clients sign in with a password.
  clientAuth: certificate
  # By default the chart makes one. Quote a number. To change it, see "Secrets" in the manual.
  rootPassword: ""
  # The name of a secret of yours whose key root-password has that password, in place of rootPassword.
  existingSecret: ""
  # With false, you provide the certificates and the other secrets.
  createSecrets: true
  # cert-manager issues and renews the certificates. Choose this for Argo CD. Those of Helm need no renewal.
  certManager: false
  # The lifetime of cert-manager's certificates. It renews them after half of that.
  certificateDays: 365
  # For an upgrade from 0.6.0: callers without a token may go on reading the catalog, until you have handed out agent.tokens.
  keepAnonymous: false

networkPolicy:
  # Only members reach the peer port, and only the release's pods and those of "from" the other ports.
  enabled: false
  # Clients, senders, Prometheus and the cluster's DNS, as in a NetworkPolicy:
  #   - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
  from: []

# For the Prometheus Operator.
monitoring:
  podMonitor: false
  # The text of a rule file, for a PrometheusRule: --set-file monitoring.alerts=deploy/alerts.yaml
  alerts: ""
  # The labels by which your Prometheus selects both.
  labels: {}

# If the chart is only rendered, a ValidatingAdmissionPolicy rejects changes that would stop the store.
# With "always", it also guards a release of Helm, whose rollbacks pass no other check.
# That takes Kubernetes 1.30, and the right to create objects outside the namespace.
admissionPolicy: true

# The user and group of all pods. "none" leaves the choice to OpenShift.
userId: 1000
clusterDomain: cluster.local
# "[::]" for IPv6.
listenAddress: 0.0.0.0
# The storage class of all volumes; by default the cluster's.
storageClass: ""

# Each program takes:
#   settings: its flags, as in `log-level: debug`; "" removes one that the chart sets
#   secrets: names of secrets of yours, each mounted at /etc/secrets/NAME
#   resources, env, envFrom, volumeMounts: as in a container
#   extraContainers: further containers of the pod
#   podLabels, podAnnotations, serviceAccountName, automountServiceAccountToken, volumes, initContainers,
#   nodeSelector, tolerations, affinity, topologySpreadConstraints, priorityClassName, runtimeClassName,
#   schedulerName, hostAliases, dnsPolicy, dnsConfig: as in a pod
member:
  replicas: 3
  # The quota of 2 GiB, a copy for defragmentation or a received snapshot, and the log.
  storage: 8Gi
  # The seven backups that are kept and the one being written, each up to the quota.
  backupStorage: 20Gi
  # A container that copies each backup elsewhere. It takes image, imagePullPolicy, env, envFrom,
  # volumeMounts, resources, and a command for its /bin/sh, in which "$1" is the backup.
  backupSidecar: {}
  resources:
    requests: { cpu: 500m, memory: 1Gi }

agent:
  enabled: true
  # Each name gets a token that may find all services and nodes, in the secret RELEASE-token-NAME.
  tokens: [prometheus, traefik]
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

# The admin pod and the jobs take the same, apart from settings. By default they run where members may.
admin: {}
