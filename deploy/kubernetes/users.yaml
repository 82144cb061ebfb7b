# The output of deploy/helm (95f3d96a1bf6); test/README.md says how to renew it.
---
# Source: quorate/templates/users.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-admin
data:
  profile.yaml: |
    endpoints: https://quorate-0.quorate-members.quorate.svc:2379,https://quorate-1.quorate-members.quorate.svc:2379,https://quorate-2.quorate-members.quorate.svc:2379
    cacert: ca.crt
    cert: tls.crt
    key: tls.key
  # The list from which quoratectl init makes the users. All pods of a program share one, such as agent@kubernetes.
  cluster.yaml: |
    hosts:
      kubernetes: { address: localhost, roles: ["member","agent","aggregator"] }
    clients: {}
    tokens: ["prometheus","traefik"]
    settings:
      aggregator: {"remote-write-url":"none"}
---
# Source: quorate/templates/users.yaml
# An idle pod in which quoratectl acts as root. Apart from the job, no other has root's key and password.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorate-admin
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: quorate-admin }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate-admin
    spec:
      automountServiceAccountToken: false
      # The variables of the services, such as QUORATE_PORT, would look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: admin
          image: "quorate:0.7.0"
          command: ["sleep","infinity"]
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODE_COMPILE_CACHE, value: /tmp/compile-cache }
            - { name: QUORATECTL_PROFILE, value: /etc/quorate/admin/profile.yaml }
          resources:
            requests:
              cpu: 10m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: admin, mountPath: /etc/quorate/admin, readOnly: true }
            - { name: tokens, mountPath: /etc/quorate/tokens, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: admin
          projected:
            sources:
              - configMap: { name: quorate-admin }
              - secret: { name: quorate-root }
              - secret: { name: quorate-passwords, items: [{ key: root-password, path: root-password }] }
        - name: tokens
          projected:
            sources:
              - secret: { name: quorate-token-prometheus, items: [{ key: token, path: "prometheus" }] }
              - secret: { name: quorate-token-traefik, items: [{ key: token, path: "traefik" }] }
---
# Source: quorate/templates/users.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: quorate-users-53b6bc23
spec:
  # Each attempt waits two minutes for the members.
  backoffLimit: 30
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate-users
    spec:
      automountServiceAccountToken: false
      # The variables of the services, such as QUORATE_PORT, would look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1
      restartPolicy: OnFailure
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: users
          image: "quorate:0.7.0"
          command: ["quoratectl","init","/etc/quorate/admin/cluster.yaml","--users"]
          args:
            - "--out=/etc/quorate"
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODE_COMPILE_CACHE, value: /tmp/compile-cache }
            # This pod waits for the record of the cluster, so no client can write before there is one.
            - { name: CLUSTER_STATE, valueFrom: { configMapKeyRef: { name: quorate-state, key: cluster } } }
            - { name: QUORATECTL_PROFILE, value: /etc/quorate/admin/profile.yaml }
          resources:
            requests:
              cpu: 10m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: admin, mountPath: /etc/quorate/admin, readOnly: true }
            - { name: tokens, mountPath: /etc/quorate/tokens, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: admin
          projected:
            sources:
              - configMap: { name: quorate-admin }
              - secret: { name: quorate-root }
              - secret: { name: quorate-passwords, items: [{ key: root-password, path: root-password }] }
        - name: tokens
          projected:
            sources:
              - secret: { name: quorate-token-prometheus, items: [{ key: token, path: "prometheus" }] }
              - secret: { name: quorate-token-traefik, items: [{ key: token, path: "traefik" }] }
