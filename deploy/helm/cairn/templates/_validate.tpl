{{/* The checks that values.schema.json cannot express, or cannot explain. */}}
{{- define "cairn.validate" -}}
{{- $name := include "cairn.name" . -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,42}[a-z0-9])?$" $name) -}}
  {{- fail (printf "%q cannot name the Services: it must start with a letter and have at most 44 lowercase letters, digits and dashes. Set fullnameOverride" $name) -}}
{{- end -}}
{{- if lt (int .Values.replicas) (int .Values.controllers) -}}
  {{- fail (printf "replicas (%v) is less than controllers (%v). Raise replicas, or set controllers=1 for a new cluster of one or two pods" .Values.replicas .Values.controllers) -}}
{{- end -}}
{{- if and (not .Values.tls.secretName) (or .Values.tls.combinedKey (ne .Values.tls.clientAuth "none")) -}}
  {{- fail "tls.clientAuth and tls.combinedKey need TLS. Set tls.secretName" -}}
{{- end -}}
{{- if and .Values.sasl.acls (not .Values.sasl.secretName) -}}
  {{- fail "sasl.acls needs SASL. Set sasl.secretName" -}}
{{- end -}}
{{- with .Values.external -}}
  {{- if and .enabled (eq .type "LoadBalancer") (not (contains "{id}" .host)) -}}
    {{- fail "external.host must contain {id}, as in kafka-{id}.example.com: each broker has a load balancer of its own" -}}
  {{- end -}}
  {{- if and .loadBalancerSourceRanges (ne .type "LoadBalancer") -}}
    {{- fail "external.loadBalancerSourceRanges does not restrict a NodePort. Remove it, or set external.type=LoadBalancer" -}}
  {{- end -}}
{{- end -}}
{{- include "cairn.validateConfig" . -}}
{{- include "cairn.validateBackup" . -}}
{{- include "cairn.validateUpgrade" . -}}
{{- end -}}

{{- define "cairn.validateConfig" -}}
{{- $managed := list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "log.dir" "metadata.log.dir" "cluster.id" "controller.quorum.bootstrap.servers" "controller.quorum.formation.marker.file" -}}
{{- range splitList "\n" (include "cairn.commonProperties" .) -}}
  {{- $managed = append $managed (splitList "=" . | first) -}}
{{- end -}}
{{- range $key, $value := .Values.config -}}
  {{- if has $key $managed -}}
    {{- fail (printf "config.%s cannot be set: the chart derives it from its other values. Remove it" $key) -}}
  {{- end -}}
  {{- if and (regexMatch "(password|secret|secret\\.key|master\\.key|keystore\\.key|jaas\\.config|azure\\.(account\\.key|sas\\.token|connection\\.string))$" $key) (not (contains "${" (toString $value))) -}}
    {{- fail (printf "config.%s would put a secret into a ConfigMap. Pass it in extraEnv from a Secret, and write ${env:NAME} here" $key) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* After `--reuse-values` the keys `backup` and `restore` may be missing. */}}
{{- define "cairn.validateBackup" -}}
{{- $url := (.Values.backup).url | default "" -}}
{{- $config := .Values.config | default dict -}}
{{- if eq (hasPrefix "file://" $url) (empty (.Values.backup).claimName) -}}
  {{- fail "a backup in a directory needs both backup.url=file:///PATH and backup.claimName, a claim that all pods share" -}}
{{- end -}}
{{- if and $url (ne $url (get $config "remote.log.storage.url" | default $url)) -}}
  {{- fail "backup.url differs from config.remote.log.storage.url, but a cluster has one remote store. Use the same URL" -}}
{{- end -}}
{{- if (.Values.restore).enabled -}}
  {{- if not (or $url (hasKey $config "remote.log.storage.system.enable")) -}}
    {{- fail "restore.enabled needs the store to restore from. Set backup.url" -}}
  {{- end -}}
  {{- range .Values.restore.args -}}
    {{- if has . (list "--dry-run" "--help" "-h") -}}
      {{- fail (printf "restore.args cannot have %s: the node would start without its data. Remove it" .) -}}
    {{- else if eq . "--new" -}}
      {{- fail "restore.args cannot have --new: a restarted pod would replace the plan that the others use. To begin again, delete the objects under restores/ in the store" -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* `lookup` finds nothing under `helm template`. */}}
{{- define "cairn.validateUpgrade" -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cairn.name" .) -}}
{{- $controllers := dig "metadata" "annotations" "cairn/controllers" "" $installed -}}
{{- if and $controllers (ne $controllers (toString .Values.controllers)) -}}
  {{- fail (printf "controllers cannot change from %s to %v: the voters are stored in the metadata log. Keep controllers=%s; replicas adds brokers" $controllers .Values.controllers $controllers) -}}
{{- end -}}
{{- $file := dig "data" (printf "%s-0.properties" (include "cairn.name" .)) "" (lookup "v1" "ConfigMap" .Release.Namespace (include "cairn.name" .)) -}}
{{- $lacksAcls := and (contains "\nsasl.jaas.config=" $file) (not (contains "\nauthorizer.class.name=" $file)) -}}
{{- if and $lacksAcls .Values.sasl.secretName (kindIs "invalid" .Values.sasl.acls) -}}
  {{- fail "this release has SASL without ACLs, and turning them on locks out all but sasl.admins until they have ACLs. Set sasl.acls=true to do that, or sasl.acls=false" -}}
{{- end -}}
{{- $protocol := dig "metadata" "annotations" "cairn/security-protocol" "" $installed -}}
{{- if and $protocol (ne $protocol (include "cairn.protocol" .)) (gt (int (dig "spec" "replicas" 0 $installed)) 0) -}}
  {{- fail (printf "the security protocol cannot change from %s to %s in a rolling update: old and new pods could not connect to each other. Stop the cluster first: kubectl -n %s scale statefulset %s --replicas=0" $protocol (include "cairn.protocol" .) .Release.Namespace (include "cairn.name" .)) -}}
{{- end -}}
{{- end -}}
