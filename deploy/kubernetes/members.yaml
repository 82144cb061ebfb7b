# Three members. Clients use the service quorate, or the members' own names.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate
# Any flag of a member, as a variable. A pod reads them when it starts.
data:
  QUORATE_INITIAL_CLUSTER: quorate-0=http://quorate-0.quorate-members:2380,quorate-1=http://quorate-1.quorate-members:2380,quorate-2=http://quorate-2.quorate-members:2380
  QUORATE_INITIAL_CLUSTER_STATE: new
  QUORATE_QUOTA_BACKEND_BYTES: 2GiB
  QUORATE_AUTO_COMPACTION_RETENTION: 1h
  QUORATE_BACKUP_INTERVAL: 6h
  QUORATE_BACKUP_COUNT: "8"
---
apiVersion: v1
kind: Service
metadata:
  name: quorate
spec:
  selector: { app.kubernetes.io/name: quorate }
  ports:
    - { name: client, port: 2379, targetPort: client }
---
apiVersion: v1
kind: Service
metadata:
  name: quorate-members
spec:
  clusterIP: None
  # A member is ready only after it has found the others.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: quorate }
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: quorate }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  replicas: 3
  serviceName: quorate-members
  # The first member cannot become ready alone.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: quorate }
  template:
    metadata:
      labels: { app.kubernetes.io/name: quorate }
    spec:
      automountServiceAccountToken: false
      # The variables of the services, such as QUORATE_PORT, would look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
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
      containers:
        - name: member
          image: quorate
          command: [node, /opt/quorate/packages/server/bin/quorate.js]
          args:
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/quorate/data
            - --backup-dir=/var/backups/quorate
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(POD_NAME).quorate-members.$(POD_NAMESPACE).svc:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(POD_NAME).quorate-members:2380
            - --initial-cluster-token=$(POD_NAMESPACE)
          envFrom:
            - configMapRef: { name: quorate }
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
          startupProbe:
            httpGet: { path: /livez, port: client }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: client }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: client }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 500m, memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: data, mountPath: /var/lib/quorate }
            - { name: backups, mountPath: /var/backups/quorate }
      volumes:
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    # The quota, a copy for defragmentation or a received snapshot, and the log.
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 8Gi } }
    # The backups that are kept and the one being written, each up to the quota.
    - metadata: { name: backups }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 20Gi } }
