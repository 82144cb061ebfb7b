{{/*
The image has no program that copies backups, so the member's backup command hands each one to a sidecar, through
files in /tmp, and ends as the sidecar's command did. Retries, the log, the doctor and the alerts then work as they do
for any backup command. At its deadline the member's command withdraws the request, and the sidecar ends the copy.
*/}}
{{- define "quorate.askSidecar" -}}
rm -f /tmp/copy-*; f=/tmp/copy-`date +%s%N`; trap 'cat $f.log; rm -f $f.*' EXIT; trap 'exit 1' TERM; echo "$1" >$f.asked; until [ -s $f.status ]; do sleep 1; done; read status <$f.status; exit $status
{{- end }}

{{/* The sidecar, as an item of a list. Takes a list of the root context and member.backupSidecar. */}}
{{- define "quorate.backupSidecar" -}}
{{- $root := first . }}
{{- with last . -}}
- name: backup
  image: {{ include "quorate.inRegistry" (list $root .image) | quote }}
  command:
    - /bin/sh
    - -c
    {{- /* The first process of a container ignores signals without a trap. With setsid, one signal ends a whole pipeline. */}}
    - |
      trap exit TERM
      while sleep 1; do
        for asked in /tmp/copy-*.asked; do
          f=${asked%.asked}
          [ ! -e "$f.status" ] && [ -s "$asked" ] && read -r path <"$asked" || continue
          command=$0
          if [ -e "$f.log" ]; then command='echo "The sidecar was restarted during the copy."; exit 1'; fi
          `command -v setsid` /bin/sh -c "$command" backup "$path" >>"$f.log" 2>&1 &
          while [ -e "$asked" ] && kill -0 $! 2>/dev/null; do sleep 1; done
          [ -e "$asked" ] || kill -KILL -$! $! 2>/dev/null
          wait $!
          echo $? >"$f.status"
        done
      done
    - {{ quote .command }}
  {{- with omit . "image" "command" "volumeMounts" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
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
{{- end }}
