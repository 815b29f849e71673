{{- define "cairn.name" -}}
{{- .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-cairn" .Release.Name) (contains "cairn" .Release.Name)) -}}
{{- end -}}

{{/* A pod's DNS name is POD.DOMAIN. */}}
{{- define "cairn.domain" -}}
{{ include "cairn.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "cairn.selector" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "cairn.labels" -}}
{{ include "cairn.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end -}}

{{/* The security protocol of all Kafka listeners. */}}
{{- define "cairn.protocol" -}}
{{ if .Values.sasl.secretName }}SASL_{{ end }}{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end -}}

{{/* The schema registry's scheme, or nothing without it. After `--reuse-values` its key may be missing. */}}
{{- define "cairn.registryScheme" -}}
{{ if (.Values.schemaRegistry | default dict).enabled }}http{{ if .Values.tls.secretName }}s{{ end }}{{ end }}
{{- end -}}
