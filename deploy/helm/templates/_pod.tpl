{{/*
The template of a pod. Takes a dict:
  root      the root context
  name      the workload's name, which is also the pod's label
  role      the container's name
  values    the program's part of the values
  command   the program and its operands, as a list
  settings  the chart's flags, in YAML
  ports     a list of container ports
  probe     the port, scheme and readySeconds of the probes, as a dict; absent for a pod that does not serve
  isJob     whether the pod runs to its end
  claims    a dict from the names of volume claims to their paths
  folders   the names of folders in /etc/quorate; see quorate.folder
*/}}
{{- define "quorate.pod" -}}
{{- $ := .root -}}
{{- $pod := . -}}
metadata:
  labels: {{- merge (dict "app.kubernetes.io/name" .name) (.values.podLabels | default dict) | toYaml | nindent 4 }}
  {{- with .values.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  automountServiceAccountToken: {{ .values.automountServiceAccountToken | default false }}
  # The variables of the services, such as QUORATE_PORT, would look like settings.
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ if .probe }}60{{ else }}1{{ end }}
  {{- if .isJob }}
  restartPolicy: OnFailure
  {{- end }}
  {{- if eq .role "setup" }}
  serviceAccountName: {{ .name }}
  {{- else if .values.serviceAccountName }}
  serviceAccountName: {{ quote .values.serviceAccountName }}
  {{- end }}
  securityContext:
    runAsNonRoot: true
    {{- with $.Values.userId | default 1000 | int64 }}
    runAsUser: {{ . }}
    runAsGroup: {{ . }}
    fsGroup: {{ . }}
    {{- end }}
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: { type: RuntimeDefault }
  {{- with concat (($.Values.global).imagePullSecrets | default list) ($.Values.image.pullSecrets | default list) }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ if kindIs "map" . }}{{ quote .name }}{{ else }}{{ quote . }}{{ end }}
    {{- end }}
  {{- end }}
  {{- with pick .values "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" "runtimeClassName" "schedulerName" "hostAliases" "dnsPolicy" "dnsConfig" "initContainers" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- if and .values.replicas (not (hasKey .values "affinity")) }}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: { app.kubernetes.io/name: {{ .name }} }
  {{- end }}
  {{- if and .values.replicas (not (hasKey .values "topologySpreadConstraints")) }}
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: { app.kubernetes.io/name: {{ .name }} }
  {{- end }}
  containers:
    - name: {{ .role }}
      image: {{ printf "%s:%v" (include "quorate.inRegistry" (list $ $.Values.image.repository)) ($.Values.image.tag | default $.Chart.AppVersion) | quote }}
      {{- with $.Values.image.pullPolicy }}
      imagePullPolicy: {{ . }}
      {{- end }}
      command: {{ toJson .command }}
      {{- if .settings }}
      args: {{- include "quorate.flags" . | trim | nindent 8 }}
      {{- end }}
      env:
        - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
        - { name: NODE_COMPILE_CACHE, value: /tmp/compile-cache }
        {{- if and (eq .role "member") (not (hasKey (.values.settings | default dict) "initial-cluster-state")) }}
        # Once the setup job has recorded the cluster, members without data never found another.
        - { name: QUORATE_INITIAL_CLUSTER_STATE, valueFrom: { configMapKeyRef: { name: {{ .name }}-state, key: cluster, optional: true } } }
        {{- else if eq .role "users" }}
        # This pod waits for the record of the cluster, so no client can write before there is one.
        - { name: CLUSTER_STATE, valueFrom: { configMapKeyRef: { name: {{ include "quorate.fullname" $ }}-state, key: cluster } } }
        {{- else if eq .role "setup" }}
        - { name: NODE_EXTRA_CA_CERTS, value: /etc/quorate/setup/ca.crt }
        {{- end }}
        {{- if eq .role "agent" }}
        - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
        - { name: NODE_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
        {{- end }}
        {{- if has "admin" .folders }}
        - { name: QUORATECTL_PROFILE, value: /etc/quorate/admin/profile.yaml }
        {{- end }}
        {{- if has "rules" .folders }}
        - { name: QUORATECTL_ENDPOINTS, value: "unix:/var/lib/quorate/alone/store.sock" }
        {{- end }}
        {{- with .values.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .values.envFrom }}
      envFrom: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .ports }}
      ports: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .probe }}
      startupProbe:
        httpGet: { path: /livez, port: {{ .port }}, scheme: {{ upper .scheme }} }
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 300
      livenessProbe:
        httpGet: { path: /livez, port: {{ .port }}, scheme: {{ upper .scheme }} }
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: { path: /readyz, port: {{ .port }}, scheme: {{ upper .scheme }} }
        periodSeconds: {{ .readySeconds | default 5 }}
        timeoutSeconds: 5
      {{- end }}
      resources: {{- toYaml (.values.resources | default dict) | nindent 8 }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      volumeMounts:
        - { name: tmp, mountPath: /tmp }
        {{- range $claim, $path := .claims }}
        - { name: {{ $claim }}, mountPath: {{ $path }} }
        {{- end }}
        {{- range .folders }}
        - { name: {{ . }}, mountPath: /etc/quorate/{{ . }}, readOnly: true }
        {{- end }}
        {{- range $index, $secret := .values.secrets }}
        - { name: secret-{{ $index }}, mountPath: /etc/secrets/{{ $secret }}, readOnly: true }
        {{- end }}
        {{- with .values.volumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- with .values.backupSidecar }}
    {{- include "quorate.backupSidecar" (list $ .) | nindent 4 }}
    {{- end }}
    {{- /* A job ends only when all of its containers do. */}}
    {{- if and .values.extraContainers (not .isJob) }}
    {{- toYaml .values.extraContainers | nindent 4 }}
    {{- end }}
  volumes:
    - { name: tmp, emptyDir: {} }
    {{- range .folders }}
    - name: {{ . }}
      projected:
        sources: {{- include "quorate.folder" (list $ $pod.role .) | trim | nindent 10 }}
    {{- end }}
    {{- range $index, $secret := .values.secrets }}
    - { name: secret-{{ $index }}, secret: { secretName: {{ quote $secret }} } }
    {{- end }}
    {{- with .values.volumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}

{{/* The arguments of a pod: the chart's settings, overridden by those of the values. */}}
{{- define "quorate.flags" -}}
{{- $settings := fromYaml .settings }}
{{- range $flag, $value := .values.settings }}
{{- if eq $flag "prefix" }}
{{- fail (printf "%s.settings.prefix: the roles are made for the default prefix; remove it" $.role) }}
{{- else if and (eq $flag "config-file") (eq $.role "member") }}
{{- fail "member.settings.config-file: a member would ignore all of the chart's flags; list the settings here instead" }}
{{- end }}
{{- $_ := set $settings $flag $value }}
{{- end }}
{{- range $flag, $value := $settings }}
{{- /* A member takes a list with commas. The other programs take the flag once for each item. */}}
{{- $items := list $value }}
{{- if kindIs "slice" $value }}
{{- $items = ternary (list (join "," $value)) $value (eq $.role "member") }}
{{- end }}
{{- range without $items "" }}
- {{ printf "--%s=%s" $flag (ternary (toString .) (toJson .) (kindIs "string" .)) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* The sources of a folder in /etc/quorate. Takes a list of the root context, the pod's role and the folder's name. */}}
{{- define "quorate.folder" -}}
{{- $ := first . }}
{{- $name := include "quorate.fullname" $ }}
{{- $folder := last . }}
{{- if eq $folder "tls" }}
- secret: { name: {{ $name }}-{{ index . 1 }} }
{{- else if eq $folder "peer" }}
- secret: { name: {{ $name }}-peer }
{{- else if eq $folder "senders" }}
- secret: { name: {{ $name }}-passwords, items: [{ key: sender-token, path: tokens }] }
{{- else if eq $folder "rules" }}
- configMap: { name: {{ $.Values.alone.rulesConfigMap | default (printf "%s-rules" $name) | quote }}, items: [{ key: rules.yaml, path: rules.yaml }] }
{{- else if eq $folder "join" }}
- secret: { name: {{ $name }}-passwords, items: [{ key: join-token, path: token }] }
{{- else if eq $folder "signing" }}
- secret: { name: {{ $name }}-signing }
{{- else if eq $folder "tokens" }}
{{- range include "quorate.tokens" $ | fromJsonArray }}
- secret: { name: {{ $name }}-token-{{ . }}, items: [{ key: token, path: {{ quote . }} }] }
{{- end }}
{{- else if eq $folder "setup" }}
- configMap: { name: {{ $name }}-setup }
- configMap: { name: kube-root-ca.crt }
- serviceAccountToken: { path: token }
{{- else if eq $folder "admin" }}
- configMap: { name: {{ $name }}-admin }
- secret: { name: {{ $name }}-root }
- secret: { name: {{ include "quorate.rootSecret" $ }}, items: [{ key: root-password, path: root-password }] }
{{- end }}
{{- end }}

{{/*
A stateful set, with the headless service that names its pods and a budget that lets a drain evict
one at a time. Takes the dict of quorate.pod, and in it also:
  service          the name of the headless service
  sizes            a dict from the names of volume claims to their sizes
  minReadySeconds  the pause of a rolling update after each pod
*/}}
{{- define "quorate.statefulSet" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .service }}
spec:
  clusterIP: None
  # Pods must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: {{ .name }} }
  ports:
    {{- range .ports }}
    - { name: {{ .name }}, port: {{ .containerPort }}, targetPort: {{ .name }} }
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: {{ .name }} }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
spec:
  replicas: {{ .values.replicas }}
  serviceName: {{ .service }}
  podManagementPolicy: Parallel
  minReadySeconds: {{ .minReadySeconds }}
  selector:
    matchLabels: { app.kubernetes.io/name: {{ .name }} }
  template: {{- include "quorate.pod" . | nindent 4 }}
  {{- with .sizes }}
  {{- $stored := include "quorate.storedSizes" (list $.root $.name) | fromYaml }}
  volumeClaimTemplates:
    {{- /* The list cannot change in an existing set, so its order is fixed: data comes first. */}}
    {{- range $claim := keys . | sortAlpha | reverse }}
    - metadata: { name: {{ $claim }} }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ get $stored $claim | default (get $.sizes $claim) }} } }
        {{- with coalesce ($.root.Values.global).storageClass $.root.Values.storageClass ($.root.Values.global).defaultStorageClass }}
        storageClassName: {{ if eq . "-" }}""{{ else }}{{ quote . }}{{ end }}
        {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* The sizes, in YAML, that the claims of an existing stateful set must keep. Takes a list of the root context and its name. */}}
{{- define "quorate.storedSizes" -}}
{{- range (lookup "apps/v1" "StatefulSet" (first .).Release.Namespace (last .)) | dig "spec" "volumeClaimTemplates" list }}
{{ .metadata.name }}: {{ quote .spec.resources.requests.storage }}
{{- end }}
{{- end }}

{{/* The values, in YAML, of the admin pod and the jobs. By default they run where the members may. */}}
{{- define "quorate.adminValues" -}}
{{- $values := pick .Values.member "nodeSelector" "tolerations" "priorityClassName" }}
{{- $_ := set $values "resources" (dict "requests" (dict "cpu" "10m" "memory" "128Mi")) }}
{{- range $key, $value := .Values.admin }}{{ $_ := set $values $key $value }}{{ end }}
{{- toYaml $values }}
{{- end }}

{{/*
A job. Takes the dict of quorate.pod, and in it also "input", the text of its config map.
A job cannot be changed, so its name has a hash of all that it depends on.
*/}}
{{- define "quorate.job" -}}
{{- $pod := include "quorate.pod" (set (set . "isJob" true) "values" (include "quorate.adminValues" .root | fromYaml)) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .name }}-{{ list $pod .input .root.Release.Revision | toJson | sha256sum | trunc 8 }}
spec:
  # Each attempt waits two minutes for the members.
  backoffLimit: 30
  template: {{- $pod | nindent 4 }}
{{- end }}

{{/* The settings, in YAML, that aggregators and routers share. Takes a list of the root context and the headless service. */}}
{{- define "quorate.inputSettings" -}}
{{- $ := first . -}}
id: $(POD_NAME)
listen-url: {{ include "quorate.scheme" $ }}://{{ $.Values.listenAddress }}:7206
advertise-url: {{ include "quorate.scheme" $ }}://$(POD_NAME).{{ last . }}.{{ $.Release.Namespace }}.svc:7206
{{ include "quorate.connection" $ }}
{{- if $.Values.security.enabled }}
sender-token-file: /etc/quorate/senders/tokens
{{- end }}
{{- end }}
