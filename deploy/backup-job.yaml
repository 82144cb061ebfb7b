# Copies a backup of the store to S3 each night. See "Copying backups to S3" in deploy/manual/kubernetes.md.
apiVersion: batch/v1
kind: CronJob
metadata: { name: quorate-backup }
spec:
  schedule: "0 3 * * *"
  jobTemplate:
    spec:
      activeDeadlineSeconds: 3600
      template:
        metadata:
          labels: { app.kubernetes.io/name: quorate-backup } # for the chart's network policy
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: RuntimeDefault } }
          initContainers:
            - name: save
              image: REGISTRY/quorate:0.7.0
              command: [quoratectl, snapshot, save, /backup/new.db]
              env: [{ name: QUORATECTL_PROFILE, value: /admin/profile.yaml }]
              securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
              volumeMounts:
                - { name: backup, mountPath: /backup }
                - { name: admin, mountPath: /admin }
          containers:
            - name: copy
              image: rclone/rclone:1.73.3
              command: [sh, -c]
              args:
                - >-
                  rclone copyto --s3-no-check-bucket --s3-region "${RCLONE_S3_REGION:?is not in the secret s3}"
                  /backup/new.db ":s3:BUCKET/$(date -u +%Y%m%dT%H%M%SZ).db"
              envFrom: [{ secretRef: { name: s3 } }]
              securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
              volumeMounts: [{ name: backup, mountPath: /backup }]
          volumes:
            - { name: backup, emptyDir: {} }
            - name: admin
              projected:
                sources: [configMap: { name: quorate-admin }, secret: { name: quorate-root }]
