# The output of deploy/helm (95f3d96a1bf6); test/README.md says how to renew it.
---
# Source: quorate/templates/members.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: quorate }
---
# Source: quorate/templates/members.yaml
apiVersion: v1
kind: Service
metadata:
  name: quorate
spec:
  selector: { app.kubernetes.io/name: quorate }
  ports:
    - { name: client, port: 2379, targetPort: client }
---
# Source: quorate/templates/members.yaml
apiVersion: v1
kind: Service
metadata:
  name: quorate-members
spec:
  clusterIP: None
  # Pods must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: quorate }
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }
---
# Source: quorate/templates/members.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  replicas: 3
  serviceName: quorate-members
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: quorate }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate
    spec:
      automountServiceAccountToken: false
      # The variables of the services, such as QUORATE_PORT, would look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: quorate }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: quorate }
      containers:
        - name: member
          image: "quorate:0.7.0"
          command: ["quorate"]
          args:
            - "--advertise-client-urls=https://$(POD_NAME).quorate-members.quorate.svc:2379"
            - "--auto-compaction-retention=1h"
            - "--backup-dir=/var/backups/quorate"
            - "--cert-file=/etc/quorate/tls/tls.crt"
            - "--client-cert-auth=true"
            - "--data-dir=/var/lib/quorate/data"
            - "--enable-lease-checkpoint=true"
            - "--initial-advertise-peer-urls=https://$(POD_NAME).quorate-members.quorate.svc:2380"
            - "--join=https://quorate-0.quorate-members.quorate.svc:2380,https://quorate-1.quorate-members.quorate.svc:2380,https://quorate-2.quorate-members.quorate.svc:2380"
            - "--key-file=/etc/quorate/tls/tls.key"
            - "--listen-client-urls=https://0.0.0.0:2379"
            - "--listen-metrics-urls=http://0.0.0.0:2381"
            - "--listen-peer-urls=https://0.0.0.0:2380"
            - "--name=$(POD_NAME)"
            - "--peer-cert-file=/etc/quorate/peer/tls.crt"
            - "--peer-client-cert-auth=true"
            - "--peer-key-file=/etc/quorate/peer/tls.key"
            - "--peer-skip-client-san-verification=true"
            - "--peer-trusted-ca-file=/etc/quorate/peer/ca.crt"
            - "--require-users=true"
            - "--trusted-ca-file=/etc/quorate/tls/ca.crt"
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODE_COMPILE_CACHE, value: /tmp/compile-cache }
            # Once the setup job has recorded the cluster, members without data never found another.
            - { name: QUORATE_INITIAL_CLUSTER_STATE, valueFrom: { configMapKeyRef: { name: quorate-state, key: cluster, optional: true } } }
          ports:
            - containerPort: 2379
              name: client
            - containerPort: 2380
              name: peer
            - containerPort: 2381
              name: metrics
          startupProbe:
            httpGet: { path: /livez, port: metrics, scheme: HTTP }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: metrics, scheme: HTTP }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics, scheme: HTTP }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: backups, mountPath: /var/backups/quorate }
            - { name: data, mountPath: /var/lib/quorate }
            - { name: tls, mountPath: /etc/quorate/tls, readOnly: true }
            - { name: peer, mountPath: /etc/quorate/peer, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: tls
          projected:
            sources:
              - secret: { name: quorate-member }
        - name: peer
          projected:
            sources:
              - secret: { name: quorate-peer }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 8Gi } }
    - metadata: { name: backups }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 20Gi } }
