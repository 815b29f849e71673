{{/* What the node and its restore have in common, so that both see the same configs, secrets and volumes. */}}
{{- define "cairn.container" -}}
image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [cairn]
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: HOST_IP
    valueFrom: {fieldRef: {fieldPath: status.hostIP}}
  {{- if (.Values.zones).enabled }}
  - name: ZONE
    valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
  {{- end }}
  - name: CAIRN_BOOTSTRAP
    value: $(POD_NAME).{{ include "cairn.domain" . }}:9092
  - name: CAIRN_CONFIG
    value: /etc/cairn/config/client.properties
  {{- with .Values.extraEnv }}{{ toYaml . | nindent 2 }}{{ end }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: data, mountPath: /var/lib/cairn}
  {{- if include "cairn.markerSize" . }}
  - {name: marker, mountPath: /var/lib/cairn-marker}
  {{- end }}
  - {name: config, mountPath: /etc/cairn/config, readOnly: true}
  {{- if .Values.tls.secretName }}
  - {name: tls, mountPath: /etc/cairn/tls, readOnly: true}
  {{- end }}
  {{- if .Values.sasl.secretName }}
  - {name: sasl, mountPath: /etc/cairn/sasl, readOnly: true}
  {{- end }}
  {{- if (.Values.backup).claimName }}
  - {name: backup, mountPath: {{ trimPrefix "file://" .Values.backup.url | quote }}}
  {{- end }}
{{- end -}}
