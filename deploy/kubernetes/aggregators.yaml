# The output of deploy/helm (95f3d96a1bf6); test/README.md says how to renew it.
---
# Source: quorate/templates/aggregators.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate-aggregator
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: quorate-aggregator }
---
# Source: quorate/templates/aggregators.yaml
apiVersion: v1
kind: Service
metadata:
  name: quorate-aggregator
spec:
  clusterIP: None
  # Pods must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: quorate-aggregator }
  ports:
    - { name: http, port: 7206, targetPort: http }
---
# Source: quorate/templates/aggregators.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate-aggregator
spec:
  replicas: 2
  serviceName: quorate-aggregator
  podManagementPolicy: Parallel
  minReadySeconds: 60
  selector:
    matchLabels: { app.kubernetes.io/name: quorate-aggregator }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate-aggregator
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
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: quorate-aggregator }
      containers:
        - name: aggregator
          image: "quorate:0.7.0"
          command: ["quorate-aggregator"]
          args:
            - "--advertise-url=https://$(POD_NAME).quorate-aggregator.quorate.svc:7206"
            - "--cacert=/etc/quorate/tls/ca.crt"
            - "--cert=/etc/quorate/tls/tls.crt"
            - "--data-dir=/var/lib/quorate/data"
            - "--endpoints=https://quorate-0.quorate-members.quorate.svc:2379,https://quorate-1.quorate-members.quorate.svc:2379,https://quorate-2.quorate-members.quorate.svc:2379"
            - "--id=$(POD_NAME)"
            - "--key=/etc/quorate/tls/tls.key"
            - "--listen-url=https://0.0.0.0:7206"
            - "--remote-write-url=http://storage.monitoring.svc:9090/api/v1/write"
            - "--sender-token-file=/etc/quorate/senders/tokens"
            - "--tls-cert-file=/etc/quorate/tls/tls.crt"
            - "--tls-key-file=/etc/quorate/tls/tls.key"
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODE_COMPILE_CACHE, value: /tmp/compile-cache }
          ports:
            - containerPort: 7206
              name: http
          startupProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTPS }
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
            - { name: data, mountPath: /var/lib/quorate }
            - { name: tls, mountPath: /etc/quorate/tls, readOnly: true }
            - { name: senders, mountPath: /etc/quorate/senders, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: tls
          projected:
            sources:
              - secret: { name: quorate-aggregator }
        - name: senders
          projected:
            sources:
              - secret: { name: quorate-passwords, items: [{ key: sender-token, path: tokens }] }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 8Gi } }
