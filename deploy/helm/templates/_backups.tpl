{{/*
The image has no program that copies backups, so the member's backup command hands each one to a sidecar, through
files in /tmp, and ends as the sidecar's command did. Retries, the log, the doctor and the alerts then work as they do
for any backup command. If the sidecar hangs, the member's command reaches its deadline.
*/}}
{{- define "quorate.askSidecar" -}}
f=/tmp/${1##*/}; rm -f "$f".*; touch "$f.asked"; until [ -s "$f.status" ]; do sleep 1; done; cat "$f.log"; read status <"$f.status"; rm -f "$f".*; exit $status
{{- end }}

{{/* The sidecar, as an item of a list. Takes member.backupSidecar. */}}
{{- define "quorate.backupSidecar" -}}
- name: backup
  command:
    - /bin/sh
    - -c
    {{- /* The first process of a container ignores signals without a trap, and a shell defers traps unless it is in wait. */}}
    - |
      trap exit TERM
      while sleep 1; do
        for asked in /tmp/*.asked; do
          rm "$asked" 2>/dev/null || continue
          f=${asked%.asked}
          /bin/sh -c "$0" backup "/var/backups/quorate/${f##*/}" >"$f.log" 2>&1 &
          wait $!
          echo $? >"$f.status"
        done
      done
    - {{ quote .command }}
  {{- omit . "command" "volumeMounts" | toYaml | nindent 2 }}
  securityContext:
    allowPrivilegeEscalation: false
    readOnlyRootFilesystem: true
    capabilities: { drop: [ALL] }
  volumeMounts:
    - { name: tmp, mountPath: /tmp }
    - { name: backups, mountPath: /var/backups/quorate, readOnly: true }
    {{- with .volumeMounts }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
