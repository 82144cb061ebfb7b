{{- /* Rejects values that the schema admits, but that would not work or would stop the store. */ -}}
{{- $store := include "quorate.fullname" . -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $store) }}
{{- fail (printf "%q becomes the name of services: expected at most 40 small letters, digits and hyphens, beginning with a letter. Set fullnameOverride" $store) }}
{{- end }}
{{- if not (kindIs "string" (printf "name: %s" $store | fromYaml).name) }}
{{- fail (printf "YAML does not read the release's name %q as text: expected another name" $store) }}
{{- end }}
{{- /* Only a parent chart has a reason for values that this one does not read, unless they look like typos. */}}
{{- $known := list "enabled" "nameOverride" "fullnameOverride" "global" "image" "receiver" "alone" "clients" "security" "networkPolicy" "monitoring" "admissionPolicy" "userId" "clusterDomain" "listenAddress" "storageClass" "member" "agent" "aggregator" "router" "admin" }}
{{- range $key := keys .Values | sortAlpha }}
{{- range $known }}
{{- if and (ne $key .) (eq (trimSuffix "s" (lower $key)) (trimSuffix "s" (lower .))) }}
{{- fail (printf "%s: the chart has no such value; expected %s" $key .) }}
{{- end }}
{{- end }}
{{- if and $.Chart.IsRoot (not (has $key $known)) }}
{{- fail (printf "%s: the chart has no such value; expected one of those in values.yaml" $key) }}
{{- end }}
{{- end }}
{{- /* These values of Bitnami's chart are about the store, so they must not contradict ours. */}}
{{- $bitnami := pick .Values "replicaCount" }}
{{- range $key, $section := pick .Values "persistence" "auth" }}
{{- if kindIs "map" $section }}
{{- $_ := set $bitnami $key (kindIs "map" $section.rbac | ternary $section (omit $section "rbac")) }}
{{- end }}
{{- end }}
{{- range list
  (list "replicaCount" $bitnami.replicaCount "member.replicas" .Values.member.replicas)
  (list "persistence.size" (dig "persistence" "size" "" $bitnami) "member.storage" .Values.member.storage)
  (list "auth.rbac.rootPassword" (dig "auth" "rbac" "rootPassword" "" $bitnami) "security.rootPassword" .Values.security.rootPassword)
  (list "auth.rbac.existingSecret" (dig "auth" "rbac" "existingSecret" "" $bitnami) "security.existingSecret" .Values.security.existingSecret)
}}
{{- if and (index . 1) (ne (toString (index . 1)) (toString (index . 3))) }}
{{- fail (printf "%s: only Bitnami's chart reads this; expected the same in %s" (index . 0) (index . 2)) }}
{{- end }}
{{- end }}
{{- if eq (toString .Values.enabled) "false" }}
{{- fail (printf "enabled: Helm leaves a chart out only if its parent's Chart.yaml says so; add \"condition: %s.enabled\" to the dependency" .Chart.Name) }}
{{- end }}
{{- if and (not .Values.security.enabled) (or .Values.security.rootPassword .Values.security.existingSecret (include "quorate.takesPasswords" .)) }}
{{- fail "security: there are no passwords without security.enabled; remove clientAuth, rootPassword and existingSecret" }}
{{- end }}
{{- if and (ne (int (.Values.security.certificateDays | default 365)) 365) (not .Values.security.certManager) }}
{{- fail "security.certificateDays: only cert-manager renews certificates, so Helm makes none that would end. Set security.certManager=true, or leave it at 365" }}
{{- end }}
{{- if and .Values.clients (include "quorate.takesPasswords" .) }}
{{- fail "clients: they get certificates, which security.clientAuth=password does not take; add users with quoratectl user add" }}
{{- end }}
{{- if and .Values.security.rootPassword .Values.security.existingSecret }}
{{- fail "security.existingSecret: it takes the place of security.rootPassword; remove one of them" }}
{{- end }}
{{- with .Values.security.existingSecret }}
{{- $secret := lookup "v1" "Secret" $.Release.Namespace . }}
{{- $given := dig "data" "root-password" "" $secret }}
{{- if and $secret (not $given) }}
{{- fail (printf "security.existingSecret: the secret %s has no key root-password; expected root's password there" .) }}
{{- end }}
{{- if and $given (ne $given (lookup "v1" "Secret" $.Release.Namespace (printf "%s-passwords" $store) | dig "data" "root-password" $given)) }}
{{- fail (printf "security.existingSecret: root has another password; expected the one in the secret %s-passwords. To change it, first run quoratectl user passwd root, and write the new one there" $store) }}
{{- end }}
{{- end }}
{{- with .Values.security.rootPassword }}
{{- if ne (b64enc .) (lookup "v1" "Secret" $.Release.Namespace (printf "%s-passwords" $store) | dig "data" "root-password" (b64enc .)) }}
{{- fail (printf "security.rootPassword: root has another password; expected the one in the secret %s-passwords. To change it, first run quoratectl user passwd root, and write the new one there" $store) }}
{{- end }}
{{- end }}
{{- range $flag := list "backup-command" "backup-dir" }}
{{- if and $.Values.member.backupSidecar (hasKey ($.Values.member.settings | default dict) $flag) }}
{{- fail (printf "member.settings.%s: member.backupSidecar needs the chart's own setting; remove one of them" $flag) }}
{{- end }}
{{- end }}
{{- if include "quorate.isAlone" . }}
{{- if and .Values.alone.rules .Values.alone.rulesConfigMap }}
{{- fail "alone.rulesConfigMap: it takes the place of alone.rules; remove one of them" }}
{{- end }}
{{- with (fromYaml (.Values.alone.rules | default "")).Error }}
{{- fail (printf "alone.rules: expected the text of a rule file, as by --set-file alone.rules=rules.yaml (%s)" .) }}
{{- end }}
{{- if not .Values.receiver }}
{{- fail "receiver: the aggregator needs a place for its results; expected the remote-write URL of your store" }}
{{- end }}
{{- range $key, $value := dict "router.replicas" .Values.router.replicas "clients" .Values.clients "security.clientAuth" (include "quorate.takesPasswords" .) "security.rootPassword" .Values.security.rootPassword "security.existingSecret" .Values.security.existingSecret }}
{{- if $value }}
{{- fail (printf "%s: this needs members, and with the value alone only one aggregator runs; remove one of them" $key) }}
{{- end }}
{{- end }}
{{- if include "quorate.hasMembers" (lookup "apps/v1" "StatefulSet" .Release.Namespace $store) }}
{{- fail "alone: this would remove the release's members and agents. Store the rules with quoratectl rules apply, or install another release" }}
{{- end }}
{{- end }}
{{- if and .Values.router.replicas (not .Values.receiver) }}
{{- fail "router.replicas: routers only forward to aggregators; set receiver, too" }}
{{- end }}
{{- if and .Values.clients (not .Values.security.enabled) }}
{{- fail "clients: there are no users without security.enabled; remove them" }}
{{- end }}
{{- range keys .Values.clients }}
{{- if regexMatch "^(root$|quorate-)" . }}
{{- fail (printf "clients.%s: root and quorate-… are taken; expected another name" .) }}
{{- end }}
{{- end }}
{{- range $name, $grants := .Values.clients }}
{{- range concat ($grants.read | default list) ($grants.write | default list) }}
{{- if regexMatch "\\*(/|$)" . }}
{{- fail (printf "clients.%s: the * of %s is no wildcard; expected the start of the keys, such as shop/" $name .) }}
{{- end }}
{{- end }}
{{- end }}
{{- if not .Values.security.createSecrets }}
{{- $annotations := lookup "v1" "Secret" .Release.Namespace (printf "%s-%s" $store (ternary "aggregator" "member" (eq (include "quorate.isAlone" .) "true"))) | dig "metadata" "annotations" dict }}
{{- if and (eq (dig "meta.helm.sh/release-name" "" $annotations) .Release.Name) (not (hasKey $annotations "helm.sh/resource-policy")) }}
{{- fail (printf "security.createSecrets: Helm would delete the certificates that it has made. To keep them, first run: kubectl -n %s annotate secret %s-{%s} helm.sh/resource-policy=keep" .Release.Namespace $store (include "quorate.certificates" . | fromYaml | keys | sortAlpha | join ",")) }}
{{- end }}
{{- end }}
{{- $running := ternary dict (lookup "apps/v1" "StatefulSet" .Release.Namespace $store) (eq (include "quorate.isAlone" .) "true") }}
{{- if and $running (not (include "quorate.hasMembers" $running)) }}
{{- fail (printf "The stateful set %s belongs to another chart. To replace that etcd, first save a snapshot of it: see \"Replacing Bitnami's etcd\" in deploy/manual/migrating.md. Only if that chart stays installed, set fullnameOverride to run beside it" $store) }}
{{- end }}
{{- /* policy.yaml has the same two checks, for a chart that is only rendered, and for rollbacks. */}}
{{- with $running.spec }}
{{- $isSecured := contains "--listen-peer-urls=https:" (toJson .template.spec.containers) }}
{{- if ne $isSecured $.Values.security.enabled }}
{{- fail (printf "security.enabled: the members could no longer reach each other at their stored URLs. Keep it %t, or install another release and copy the data" $isSecured) }}
{{- end }}
{{- /* kubectl scale would take the field from Helm 4, which could then never change it again. */}}
{{- if le (mul 2 $.Values.member.replicas) (int64 .replicas) }}
{{- fail (printf "member.replicas: %v of %v members are no majority. First remove the others with quoratectl member remove. Then run this, which stops no pod, and upgrade again: kubectl -n %s delete statefulset %s --cascade=orphan" $.Values.member.replicas .replicas $.Release.Namespace $store) }}
{{- end }}
{{- end }}
