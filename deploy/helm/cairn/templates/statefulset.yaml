{{- include "cairn.validate" . -}}
{{- $name := include "cairn.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    cairn/controllers: {{ .Values.controllers | quote }}
    cairn/security-protocol: {{ include "cairn.protocol" . }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ .Values.replicas }}
  # No pod is ready before there is a quorum, so all must start together. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "cairn.selector" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ include "cairn.nodeProperties" (dict "root" . "id" 0) | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # SIGTERM starts a controlled shutdown, which moves leadership to other brokers.
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . | quote }}
        {{- end }}
      {{- end }}
      {{- range $key := list "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" "affinity" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- if and (.Values.zones).enabled (not .Values.topologySpreadConstraints) }}
      # Pods that are spread evenly can still have two voters in one zone. Kubernetes allows one strict
      # constraint for each topology key, so the voters get it.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchExpressions:
              - key: statefulset.kubernetes.io/pod-name
                operator: In
                values:
                  {{- range until (int .Values.controllers) }}
                  - {{ $name }}-{{ . }}
                  {{- end }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "cairn.selector" . | nindent 14 }}
      {{- end }}
      {{- if not .Values.affinity }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "cairn.selector" . | fromYaml)) }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $term | nindent 16 }}
          {{- end }}
      {{- end }}
      {{- if (.Values.restore).enabled }}
      initContainers:
        # It runs in every new pod, and the node starts only after it has succeeded.
        - name: restore
          {{- include "cairn.container" . | nindent 10 }}
          args:
            - restore
            - /etc/cairn/config/$(POD_NAME).properties
            - --once
            {{- range .Values.restore.args }}
            - {{ quote . }}
            {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
      {{- end }}
      containers:
        # Strimzi's boards find the kubelet's metrics by the container name "kafka" and the claim name "data".
        - name: kafka
          {{- include "cairn.container" . | nindent 10 }}
          args: [server, /etc/cairn/config/$(POD_NAME).properties]
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
            - {name: admin, containerPort: 9644}
            {{- if include "cairn.registryScheme" . }}
            - {name: registry, containerPort: 8081}
            {{- end }}
          # The admin listener is plain HTTP, so the probes need neither a certificate nor a password.
          startupProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: {{ div .Values.startupTimeoutSeconds 2 }}
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: "/readyz{{ if .Values.waitForIsr }}?isr{{ end }}", port: admin}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- with (.Values.backup).claimName }}
        - name: backup
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret:
            secretName: {{ . | quote }}
            defaultMode: 288 # 0440
            items:
              {{- range ternary (list "ca.crt" "tls.crt" "tls.key") (list "ca.crt" $.Values.tls.combinedKey) (empty $.Values.tls.combinedKey) }}
              - {key: {{ quote . }}, path: {{ quote . }}}
              {{- end }}
        {{- end }}
        {{- with .Values.sasl.secretName }}
        - name: sasl
          secret:
            secretName: {{ . | quote }}
            defaultMode: 288 # 0440
            items:
              {{- range $.Values.sasl.admins }}
              - {key: {{ quote . }}, path: {{ quote . }}}
              {{- end }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {{- include "cairn.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
    {{- with include "cairn.markerSize" . }}
    - metadata:
        name: marker
        labels: {{- include "cairn.selector" $ | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ . }}
    {{- end }}
