# Three nodes, each a broker and a controller in its own rack, at 127.0.0.1:19092, 127.0.0.1:29092 and 127.0.0.1:39092:
#
#   docker compose -f deploy/docker-compose.yml up -d     (on Debian 12: docker-compose)
#
# Containers in the same network find them at cairn1:9092, cairn2:9092 and cairn3:9092.
#
# The consoles are at http://localhost:9644, 9645 and 9646. The schema registry is at http://localhost:8081, 8082
# and 8083, and for containers at http://cairn1:8081 and so on.
#
# No port has a login, so all are published on 127.0.0.1 only. Every user of this machine and every container in
# this network can read records and delete topics. Docker Engine before 28.0 also lets machines on the local
# network reach a container's own address.

x-node: &node
  image: cairn
  pull_policy: never # The name is that of the local build, not of an image in a registry.
  restart: unless-stopped
  stop_grace_period: 120s # For a controlled shutdown and a backup's last uploads. Docker's default is 10 s.

x-settings: &settings
  KAFKA_LISTENERS: INTERNAL://:9092,EXTERNAL://:19092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INTERNAL
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@cairn1:9093,2@cairn2:9093,3@cairn3:9093
  # While this file exists, a node with an empty data volume forms no new cluster.
  KAFKA_CONTROLLER_QUORUM_FORMATION_MARKER_FILE: /var/lib/cairn-marker/cluster-id
  KAFKA_ADMIN_LISTENERS: http://:9644
  KAFKA_ADMIN_ACCESS: full
  KAFKA_SCHEMA_REGISTRY_LISTENERS: http://:8081
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_BALANCER_ENABLE: "true"

services:
  cairn1:
    <<: *node
    build: # Only here, so that the image is built once.
      context: ..
      dockerfile: deploy/Dockerfile
    ports: ["127.0.0.1:19092:19092", "127.0.0.1:9644:9644", "127.0.0.1:8081:8081"]
    volumes: ["data1:/var/lib/cairn", "marker1:/var/lib/cairn-marker"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_BROKER_RACK: a
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cairn1:9092,EXTERNAL://127.0.0.1:19092
      KAFKA_ADMIN_ADVERTISED_URL: http://localhost:9644

  cairn2:
    <<: *node
    ports: ["127.0.0.1:29092:19092", "127.0.0.1:9645:9644", "127.0.0.1:8082:8081"]
    volumes: ["data2:/var/lib/cairn", "marker2:/var/lib/cairn-marker"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_BROKER_RACK: b
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cairn2:9092,EXTERNAL://127.0.0.1:29092
      KAFKA_ADMIN_ADVERTISED_URL: http://localhost:9645

  cairn3:
    <<: *node
    ports: ["127.0.0.1:39092:19092", "127.0.0.1:9646:9644", "127.0.0.1:8083:8081"]
    volumes: ["data3:/var/lib/cairn", "marker3:/var/lib/cairn-marker"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_BROKER_RACK: c
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cairn3:9092,EXTERNAL://127.0.0.1:39092
      KAFKA_ADMIN_ADVERTISED_URL: http://localhost:9646

volumes:
  data1:
  data2:
  data3:
  marker1:
  marker2:
  marker3:
