# The output of deploy/helm (95f3d96a1bf6); test/README.md says how to renew it.
---
# Source: quorate/templates/agents.yaml
apiVersion: v1
kind: Service
metadata:
  name: quorate-agent
spec:
  # Heartbeats and deregistrations must reach the node that has the instance.
  internalTrafficPolicy: Local
  selector: { app.kubernetes.io/name: quorate-agent }
  ports:
    - { name: http, port: 8500, targetPort: http }
    - { name: dns, port: 53, targetPort: dns, protocol: UDP }
    - { name: dns-tcp, port: 53, targetPort: dns-tcp }
---
# Source: quorate/templates/agents.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: quorate-agent
spec:
  # Agents of one node are interchangeable, so the new one starts before the old one stops.
  updateStrategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app.kubernetes.io/name: quorate-agent }
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate-agent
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
      tolerations:
      - effect: NoSchedule
        operator: Exists
      containers:
        - name: agent
          image: "quorate:0.7.0"
          command: ["quorate-agent"]
          args:
            - "--acl-default-policy=deny"
            - "--advertise-address=$(NODE_IP)"
            - "--cacert=/etc/quorate/tls/ca.crt"
            - "--cert=/etc/quorate/tls/tls.crt"
            - "--dns-address=0.0.0.0:8600"
            - "--endpoints=https://quorate-0.quorate-members.quorate.svc:2379,https://quorate-1.quorate-members.quorate.svc:2379,https://quorate-2.quorate-members.quorate.svc:2379"
            - "--http-address=0.0.0.0:8500"
            - "--key=/etc/quorate/tls/tls.key"
            - "--node=$(NODE_NAME)"
            - "--tls-cert-file=/etc/quorate/tls/tls.crt"
            - "--tls-key-file=/etc/quorate/tls/tls.key"
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODE_COMPILE_CACHE, value: /tmp/compile-cache }
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: NODE_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
          ports:
            - containerPort: 8500
              name: http
            - containerPort: 8600
              name: dns
              protocol: UDP
            - containerPort: 8600
              name: dns-tcp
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
              cpu: 100m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: tls, mountPath: /etc/quorate/tls, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: tls
          projected:
            sources:
              - secret: { name: quorate-agent }
