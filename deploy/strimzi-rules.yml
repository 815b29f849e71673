# Strimzi's boards take memory, CPU and disk space from the kubelet. Outside Kubernetes these rules derive the
# three series from the node's own metrics. Do not load them where a kubelet reports the same names.
groups:
  - name: cairn-strimzi-boards
    rules:
      - record: container_memory_usage_bytes
        expr: label_replace(process_resident_memory_bytes{job="kafka"}, "pod", "$1", "kubernetes_pod_name", "(.*)")
      - record: container_cpu_usage_seconds_total
        expr: label_replace(process_cpu_seconds_total{job="kafka"}, "pod", "$1", "kubernetes_pod_name", "(.*)")
      # The fullest log directory of each node.
      - record: kubelet_volume_stats_available_bytes
        expr: |
          min by (namespace, persistentvolumeclaim) (label_replace(
            cairn_log_directory_available_bytes{job="kafka"},
            "persistentvolumeclaim", "data-$1", "kubernetes_pod_name", "(.*)"))
