{{/*
The image has no shell that could derive a node's id, roles and addresses from its pod name. So the ConfigMap
has one file for each pod, and the pod's arguments name it. Secrets are only referred to, by config providers.
*/}}

{{/* Takes (dict "root" $ "id" ORDINAL). */}}
{{- define "cairn.nodeProperties" -}}
{{- $values := .root.Values -}}
{{- $external := $values.external -}}
{{- $controller := lt .id (int $values.controllers) -}}
{{- $pod := printf "%s-%d.%s" (include "cairn.name" .root) .id (include "cairn.domain" .root) -}}
{{- $advertised := printf "INTERNAL://%s:9092" $pod -}}
{{- if $controller -}}
  {{- /* Otherwise a controller would rejoin the quorum under its short host name, which other pods cannot resolve. */ -}}
  {{- $advertised = printf "%s,CONTROLLER://%s:9093" $advertised $pod -}}
{{- end -}}
{{- if $external.enabled -}}
  {{- $host := $external.host | default "${env:HOST_IP}" | replace "{id}" (toString .id) -}}
  {{- $port := ternary (add $external.nodePort 1 .id) (int $external.port) (eq $external.type "NodePort") -}}
  {{- $advertised = printf "%s,EXTERNAL://%s:%d" $advertised $host $port -}}
{{- end -}}
node.id={{ .id }}
process.roles=broker{{ if $controller }},controller{{ end }}
listeners=INTERNAL://:9092{{ if $controller }},CONTROLLER://:9093{{ end }}{{ if $external.enabled }},EXTERNAL://:9094{{ end }}
advertised.listeners={{ $advertised }}
{{ include "cairn.commonProperties" .root }}
{{- range $key, $value := mergeOverwrite (include "cairn.defaults" .root | fromYaml) ($values.config | default dict) }}
{{ $key }}={{ if kindIs "string" $value }}{{ $value | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}{{ else }}{{ toJson $value }}{{ end }}
{{- end }}
{{- end -}}

{{/* What `config` may override. Nothing depends on `replicas`, so that scaling restarts no pod. */}}
{{- define "cairn.defaults" -}}
{{- if gt (int .Values.controllers) 1 }}
default.replication.factor: 3
min.insync.replicas: 2
{{- end }}
# A controller that starts with an empty volume becomes a voter again.
controller.quorum.auto.join.enable: true
{{- if and (include "cairn.balancesByDefault" .) (not (hasKey (.Values.config | default dict) "confluent.balancer.enable")) }}
balancer.enable: true
{{- end }}
{{- if (.Values.zones).enabled }}
replica.selector.class: org.apache.kafka.common.replica.RackAwareReplicaSelector
{{- end }}
{{- with (.Values.backup).url }}
remote.log.storage.system.enable: true
remote.log.storage.url: {{ quote . }}
remote.backup.enable: true
{{- end }}
{{- if .Values.sasl.secretName }}
sasl.enabled.mechanisms: PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
{{- end }}
{{- if include "cairn.registryScheme" . }}
{{- $name := include "cairn.name" . }}
schema.registry.allowed.hosts: {{ $name }}.{{ .Release.Namespace }},{{ $name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}
{{- end -}}

{{/*
"true" for a cluster that was created with the balancer on, which its ConfigMap records. No upgrade, restore or
installation onto existing claims switches it on, because it may move replicas that were placed by hand.
*/}}
{{- define "cairn.balancesByDefault" -}}
{{- $name := include "cairn.name" . -}}
{{- if .Release.IsUpgrade -}}
  {{- dig "metadata" "annotations" "cairn/balances-by-default" "" (lookup "v1" "ConfigMap" .Release.Namespace $name) -}}
{{- else if not (or (.Values.restore).enabled (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name))) -}}
  true
{{- end -}}
{{- end -}}

{{/* The size of the claim for the formation marker, or nothing. An existing StatefulSet keeps what it has. */}}
{{- define "cairn.markerSize" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cairn.name" .) -}}
  {{- range .spec.volumeClaimTemplates -}}
    {{- if eq .metadata.name "marker" }}{{ .spec.resources.requests.storage }}{{ end -}}
  {{- end -}}
{{- else -}}
  {{- .Values.storage.markerSize | default "" -}}
{{- end -}}
{{- end -}}

{{/*
Keeps a controller with an empty volume from forming a second cluster. Without a marker claim, only an upgrade
shows that the cluster exists. A release that is being restored never forms one. These lines matter only at a
start, so they are not in the pods' checksum.
*/}}
{{- define "cairn.formationProperties" -}}
{{- $marker := include "cairn.markerSize" . -}}
{{- $exists := or (.Values.restore).enabled (and .Release.IsUpgrade (not $marker)) -}}
{{- if $marker }}
controller.quorum.formation.marker.file=/var/lib/cairn-marker/cluster-id
{{- end }}
{{- if and $exists (not (hasKey (.Values.config | default dict) "controller.quorum.formation.enable")) }}
controller.quorum.formation.enable=false
{{- end -}}
{{- end -}}

{{- define "cairn.commonProperties" -}}
{{- $protocol := include "cairn.protocol" . -}}
{{- $voters := list -}}
{{- range $id := until (int .Values.controllers) -}}
  {{- $voters = append $voters (printf "%d@%s-%d.%s:9093" $id (include "cairn.name" $) $id (include "cairn.domain" $)) -}}
{{- end -}}
controller.quorum.voters={{ join "," $voters }}
controller.listener.names=CONTROLLER
inter.broker.listener.name=INTERNAL
listener.security.protocol.map=INTERNAL:{{ $protocol }},CONTROLLER:{{ $protocol }},EXTERNAL:{{ $protocol }}
{{- /* A login that needs a client certificate needs HTTPS. Probes and metrics stay on the plain port. */}}
admin.listeners=http://:9644{{ if ne .Values.tls.clientAuth "none" }},https://:9645{{ end }}
{{- with include "cairn.registryScheme" . }}
schema.registry.listeners={{ . }}://:8081
{{- end }}
log.dirs=/var/lib/cairn/data
{{- if (.Values.zones).enabled }}
broker.rack=${env:ZONE}
broker.rack.required=true
{{- end }}
{{- with .Values.clusterId }}
cluster.id={{ . }}
{{- end }}
{{ include "cairn.providers" . }}
{{- if .Values.tls.secretName }}
{{ include "cairn.truststore" . }}
{{ include "cairn.keystore" . }}
{{- if ne .Values.tls.clientAuth "none" }}
{{- range list "internal" "controller" "external" }}
listener.name.{{ . }}.ssl.client.auth={{ $.Values.tls.clientAuth }}
{{- end }}
{{- /* With SASL a certificate alone is no login. */}}
{{- if not .Values.sasl.secretName }}
listener.name.admin.ssl.client.auth={{ .Values.tls.clientAuth }}
{{- if include "cairn.registryScheme" . }}
listener.name.registry.ssl.client.auth={{ .Values.tls.clientAuth }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.sasl.secretName }}
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
sasl.jaas.config={{ include "cairn.login" . }}{{ range .Values.sasl.admins }} user_{{ . }}="${dir:/etc/cairn/sasl:{{ . }}}"{{ end }};
{{- if ne (toString .Values.sasl.acls) "false" }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:{{ join ";User:" .Values.sasl.admins }}
{{- end }}
{{- end }}
{{- end -}}

{{/* For `kubectl exec POD -- cairn ...`. */}}
{{- define "cairn.clientProperties" -}}
security.protocol={{ include "cairn.protocol" . }}
{{ include "cairn.providers" . }}
{{- if .Values.tls.secretName }}
{{ include "cairn.truststore" . }}
{{- if ne .Values.tls.clientAuth "none" }}
{{ include "cairn.keystore" . }}
{{- end }}
{{- end }}
{{- if .Values.sasl.secretName }}
sasl.mechanism=PLAIN
sasl.jaas.config={{ include "cairn.login" . }};
{{- end }}
{{- end -}}

{{- define "cairn.providers" -}}
config.providers=dir,env
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
{{- end -}}

{{- define "cairn.truststore" -}}
ssl.truststore.type=PEM
ssl.truststore.location=/etc/cairn/tls/ca.crt
{{- end -}}

{{- define "cairn.keystore" -}}
ssl.keystore.type=PEM
{{- if .Values.tls.combinedKey }}
ssl.keystore.location=/etc/cairn/tls/{{ .Values.tls.combinedKey }}
{{- else }}
ssl.keystore.key=${dir:/etc/cairn/tls:tls.key}
ssl.keystore.certificate.chain=${dir:/etc/cairn/tls:tls.crt}
{{- end }}
{{- end -}}

{{- define "cairn.login" -}}
{{- $user := first .Values.sasl.admins -}}
org.apache.kafka.common.security.plain.PlainLoginModule required username="{{ $user }}" password="${dir:/etc/cairn/sasl:{{ $user }}}"
{{- end -}}
