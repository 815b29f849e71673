# Scrapes the three containers of docker-compose.yml, from a container in the same network:
#
#   docker run --network deploy_default -p 9090:9090 -v $PWD/deploy:/etc/prometheus:ro prom/prometheus

global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files:
  - alerts.yml
  - strimzi-rules.yml

scrape_configs:
  - job_name: kafka
    static_configs:
      - targets: ["cairn1:9644", "cairn2:9644", "cairn3:9644"]
        labels:
          # Strimzi's boards select by these.
          namespace: default
          container: kafka
          strimzi_io_cluster: cairn
          strimzi_io_name: cairn-kafka
    relabel_configs:
      # They also expect pods named CLUSTER-SOMETHING: the host cairn1 becomes cairn-1, and kafka1 cairn-kafka1.
      - source_labels: [__address__]
        regex: "(?:cairn-?)?(.+):.*"
        target_label: kubernetes_pod_name
        replacement: cairn-$1
    metric_relabel_configs:
      # Boards for kafka_exporter expect the whole cluster at one instance. Only one node reports each series.
      - source_labels: [__name__]
        regex: kafka_(brokers|broker_info|topic_partition.*|consumergroup_.*)
        target_label: instance
        replacement: cairn
