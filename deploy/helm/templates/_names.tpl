{{/*
The name of the members' Service, with which all other names begin. A dependency adds its name or alias to the release's,
unless that contains it. Releases up to 0.4.0 added nothing, so members that already have the release's name keep it.
Their Service shows that, also while the stateful set is deleted in order to be made again.
*/}}
{{- define "quorate.fullname" -}}
{{- /* The context keeps the name, so that the API server is asked only once. */}}
{{- if not (hasKey . "quorateName") }}
{{- $own := .Values.nameOverride | default .Chart.Name }}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $own) (contains $own .Release.Name) }}
{{- if not .Values.nameOverride }}
{{- if or .Chart.IsRoot (include "quorate.hasPeerPort" (lookup "v1" "Service" .Release.Namespace (printf "%s-members" .Release.Name))) }}
{{- $name = .Release.Name }}
{{- end }}
{{- end }}
{{- $_ := set . "quorateName" (.Values.fullnameOverride | default $name) }}
{{- end }}
{{- .quorateName }}
{{- end }}

{{/* Not empty if the release is one aggregator with one file of rules. */}}
{{- define "quorate.isAlone" -}}
{{ if or (.Values.alone).rules (.Values.alone).rulesConfigMap }}true{{ end }}
{{- end }}

{{/* Not empty if agents run. */}}
{{- define "quorate.hasAgents" -}}
{{ if and .Values.agent.enabled (not (include "quorate.isAlone" .)) }}true{{ end }}
{{- end }}

{{/* Not empty if a Service leads to the peer port of members. */}}
{{- define "quorate.hasPeerPort" -}}
{{- range dig "spec" "ports" list . }}
{{- if eq (int .port) 2380 }}true{{ end }}
{{- end }}
{{- end }}

{{/* Not empty if a stateful set is this chart's, for members. */}}
{{- define "quorate.hasMembers" -}}
{{- range dig "spec" "template" "spec" "containers" list . }}
{{- if and (eq .name "member") (has "quorate" .command) }}true{{ end }}
{{- end }}
{{- end }}

{{/* Takes a list of the root context and an image, whose registry the global one replaces. */}}
{{- define "quorate.inRegistry" -}}
{{- $repository := last . }}
{{- with ((first .).Values.global).imageRegistry }}
{{- $repository = printf "%s/%s" (trimSuffix "/" .) (regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" $repository "") }}
{{- end }}
{{- $repository }}
{{- end }}

{{/* Not empty if the members' Service serves plain HTTP to clients with a password. */}}
{{- define "quorate.takesPasswords" -}}
{{ if eq (.Values.security.clientAuth | default "") "password" }}true{{ end }}
{{- end }}

{{/* The name of the secret whose key root-password has root's password. */}}
{{- define "quorate.rootSecret" -}}
{{- $isApart := and .Values.security.rootPassword (not .Values.security.createSecrets) }}
{{- .Values.security.existingSecret | default (printf "%s-%s" (include "quorate.fullname" .) (ternary "root-password" "passwords" (not (not $isApart)))) }}
{{- end }}

{{/* The keys of the secret NAME-passwords, separated by spaces. */}}
{{- define "quorate.passwordKeys" -}}
{{- if not .Values.security.enabled }}{{ if not (include "quorate.isAlone" .) }}join-token{{ end }}
{{- else if or .Values.security.existingSecret (include "quorate.isAlone" .) }}sender-token
{{- else }}root-password sender-token
{{- end }}
{{- end }}

{{/* Not empty if the setup job makes those passwords, because Helm makes no certificates and may not see its secrets. */}}
{{- define "quorate.jobMakesPasswords" -}}
{{- $isRenderedOpen := and (not .Values.security.enabled) (not (include "quorate.seesCluster" .)) }}
{{- if and (include "quorate.passwordKeys" .) .Values.security.createSecrets (or .Values.security.certManager $isRenderedOpen) }}true{{ end }}
{{- end }}

{{/* The names that get a token, as a list in JSON. With --reuse-values, Helm has only the defaults of the former chart. */}}
{{- define "quorate.tokens" -}}
{{- if and .Values.security.enabled (include "quorate.hasAgents" .) }}
{{- dig "tokens" (list "prometheus" "traefik") .Values.agent | toJson }}
{{- else }}[]{{ end }}
{{- end }}

{{/* "https", or "http" without security. */}}
{{- define "quorate.scheme" -}}
{{ ternary "https" "http" .Values.security.enabled }}
{{- end }}

{{/* The client URLs of all members, separated by commas. */}}
{{- define "quorate.endpoints" -}}
{{- range $index := until (int .Values.member.replicas) -}}
{{ if $index }},{{ end }}{{ include "quorate.scheme" $ }}://{{ include "quorate.fullname" $ }}-{{ $index }}.{{ include "quorate.fullname" $ }}-members.{{ $.Release.Namespace }}.svc:2379
{{- end }}
{{- end }}

{{/*
The peer URL of a member. Takes a list of the root context and the pod's name.
Without security, the URL has the short name that clusters made from the manifests of 0.1.0 have stored.
*/}}
{{- define "quorate.peerUrl" -}}
{{- $ := first . -}}
{{ include "quorate.scheme" $ }}://{{ last . }}.{{ include "quorate.fullname" $ }}-members{{ if $.Values.security.enabled }}.{{ $.Release.Namespace }}.svc{{ end }}:2380
{{- end }}

{{/* The settings, in YAML, with which agents, aggregators and routers reach the store and serve HTTPS. */}}
{{- define "quorate.connection" -}}
{{- if not (include "quorate.isAlone" .) -}}
endpoints: {{ include "quorate.endpoints" . }}
{{- if .Values.security.enabled }}
cacert: /etc/quorate/tls/ca.crt
cert: /etc/quorate/tls/tls.crt
key: /etc/quorate/tls/tls.key
{{- end }}
{{- end }}
{{- if .Values.security.enabled }}
tls-cert-file: /etc/quorate/tls/tls.crt
tls-key-file: /etc/quorate/tls/tls.key
{{- end }}
{{- end }}

{{/* Not empty if Helm can read the cluster, which it cannot when it only renders. Even an empty list has a kind. */}}
{{- define "quorate.seesCluster" -}}
{{ (lookup "v1" "Service" .Release.Namespace "").kind | default "" }}
{{- end }}

{{/* In YAML, each certificate's common name and hosts, by the end of its secret's name. */}}
{{- define "quorate.certificates" -}}
{{- $name := include "quorate.fullname" . }}
{{- $namespace := .Release.Namespace }}
{{- $members := printf "*.%s-members" $name }}
{{- $subjects := dict
  "member" (list "member@kubernetes" $name $members)
  "peer" (list "member@kubernetes" $members)
  "root" (list "root")
  "prometheus" (list "prometheus@monitoring")
}}
{{- if include "quorate.isAlone" . }}
{{- $subjects = pick $subjects "prometheus" }}
{{- end }}
{{- if include "quorate.hasAgents" . }}
{{- $_ := set $subjects "agent" (list "agent@kubernetes" (printf "%s-agent" $name)) }}
{{- end }}
{{- if .Values.receiver }}
{{- $_ := set $subjects "aggregator" (list "aggregator@kubernetes" (printf "*.%s-aggregator" $name)) }}
{{- end }}
{{- if .Values.router.replicas }}
{{- $_ := set $subjects "router" (list "router@kubernetes" (printf "%s-router" $name) (printf "*.%s-routers" $name)) }}
{{- end }}
{{- range keys .Values.clients }}
{{- $_ := set $subjects (printf "client-%s" .) (list .) }}
{{- end }}
{{- range $suffix, $subject := $subjects }}
{{- $hosts := list }}
{{- range rest $subject }}
{{- $hosts = concat $hosts (list . (printf "%s.%s" . $namespace) (printf "%s.%s.svc" . $namespace) (printf "%s.%s.svc.%s" . $namespace $.Values.clusterDomain)) }}
{{- end }}
{{- /* kubectl port-forward serves on localhost. */}}
{{- $addresses := list }}
{{- if and $hosts (ne $suffix "peer") }}
{{- $hosts = append $hosts "localhost" }}
{{- $addresses = list "127.0.0.1" }}
{{- end }}
{{ $suffix }}: {{ dict "commonName" (first $subject) "dnsNames" $hosts "ipAddresses" $addresses | toJson }}
{{- end }}
{{- end }}
