# Two replicas of the aggregator. Senders write to both, by the names of the pods.
apiVersion: v1
kind: Service
metadata:
  name: quorate-aggregator
spec:
  clusterIP: None
  # A replica that is not ready asks senders to try again.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: quorate-aggregator }
  ports:
    - { name: http, port: 7206, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate-aggregator
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: quorate-aggregator }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate-aggregator
spec:
  replicas: 2
  serviceName: quorate-aggregator
  podManagementPolicy: Parallel
  # Time for senders to deliver what a replica has missed, before the other one stops.
  minReadySeconds: 60
  selector:
    matchLabels: { app.kubernetes.io/name: quorate-aggregator }
  template:
    metadata:
      labels: { app.kubernetes.io/name: quorate-aggregator }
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
                  matchLabels: { app.kubernetes.io/name: quorate-aggregator }
      containers:
        - name: aggregator
          image: quorate
          command: [node, /opt/quorate/packages/aggregator/bin/quorate-aggregator.js]
          args:
            # Set this to the store that dashboards and alerts read, not to the Prometheus that scrapes.
            - --remote-write-url=http://storage.monitoring.svc:9090/api/v1/write
            # Series that no rule replaces or drops go there, too.
            - --originals=send
            - --id=$(POD_NAME)
            - --endpoints=quorate-0.quorate-members:2379,quorate-1.quorate-members:2379,quorate-2.quorate-members:2379
            - --listen-url=http://0.0.0.0:7206
            - --advertise-url=http://$(POD_NAME).quorate-aggregator.$(POD_NAMESPACE).svc:7206
            - --data-dir=/var/lib/quorate/data
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
          ports:
            - { name: http, containerPort: 7206 }
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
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
      volumes:
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 8Gi } }
