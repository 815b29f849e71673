apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "cairn.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
  {{- with include "cairn.balancesByDefault" . }}
  annotations:
    cairn/balances-by-default: {{ quote . }}
  {{- end }}
data:
  client.properties: |
    {{- include "cairn.clientProperties" . | nindent 4 }}
  {{- range $id := until (int .Values.replicas) }}
  {{ include "cairn.name" $ }}-{{ $id }}.properties: |
    {{- include "cairn.nodeProperties" (dict "root" $ "id" $id) | nindent 4 }}
    {{- with include "cairn.formationProperties" $ }}{{ trim . | nindent 4 }}{{ end }}
  {{- end }}
