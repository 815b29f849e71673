{{- $name := include "cairn.name" . }}
{{- $labels := merge (include "cairn.labels" . | fromYaml) .Values.metrics.labels }}
{{- if .Values.metrics.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
      app.kubernetes.io/component: headless
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ .Values.metrics.serviceMonitor.interval }}
      # The labels of deploy/prometheus.yml. The Operator adds namespace, pod and container.
      relabelings:
        - {action: replace, targetLabel: job, replacement: kafka}
        - {action: replace, targetLabel: strimzi_io_cluster, replacement: {{ quote $name }}}
        - {action: replace, targetLabel: strimzi_io_name, replacement: {{ $name }}-kafka}
        - {action: replace, targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name]}
      metricRelabelings:
        - action: replace
          sourceLabels: [__name__]
          regex: kafka_(brokers|broker_info|topic_partition.*|consumergroup_.*)
          targetLabel: instance
          replacement: {{ quote $name }}
{{- end }}
{{- with .Values.metrics.rules }}
{{- $rules := fromYaml . }}
{{- if not $rules.groups }}
  {{- fail "metrics.rules must be the text of a Prometheus rule file, with `groups`. Use --set-file metrics.rules=deploy/alerts.yml" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- toYaml $labels | nindent 4 }}
spec: {{- toYaml $rules | nindent 2 }}
{{- end }}
