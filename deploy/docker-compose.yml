# Three nodes, each a broker and a controller, at localhost:19092, localhost:29092 and localhost:39092:
#
#   docker-compose -f deploy/docker-compose.yml up
#
# Containers in the same network find them at cairn1:9092, cairn2:9092 and cairn3:9092.
#
# The consoles are at http://localhost:9644, 9645 and 9646. They have no login and can read records and delete
# topics. Their ports are published on 127.0.0.1 only, but every user of this machine and every container in
# this network can reach them. Docker Engine before 28.0 also lets machines on the local network reach a
# container's own address. The Kafka ports are published on all addresses, and have no login either.
#
# The schema registry is at http://localhost:8081, 8082 and 8083, and for containers at http://cairn1:8081 and so
# on. It can be reached like the consoles, and has no login.

x-node: &node
  image: cairn
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped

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
    ports: ["19092:19092", "127.0.0.1:9644:9644", "127.0.0.1:8081:8081"]
    volumes: ["data1:/var/lib/cairn", "marker1:/var/lib/cairn-marker"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cairn1:9092,EXTERNAL://localhost:19092
      KAFKA_ADMIN_ADVERTISED_URL: http://localhost:9644

  cairn2:
    <<: *node
    ports: ["29092:19092", "127.0.0.1:9645:9644", "127.0.0.1:8082:8081"]
    volumes: ["data2:/var/lib/cairn", "marker2:/var/lib/cairn-marker"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cairn2:9092,EXTERNAL://localhost:29092
      KAFKA_ADMIN_ADVERTISED_URL: http://localhost:9645

  cairn3:
    <<: *node
    ports: ["39092:19092", "127.0.0.1:9646:9644", "127.0.0.1:8083:8081"]
    volumes: ["data3:/var/lib/cairn", "marker3:/var/lib/cairn-marker"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: INTERNAL://cairn3:9092,EXTERNAL://localhost:39092
      KAFKA_ADMIN_ADVERTISED_URL: http://localhost:9646

volumes:
  data1:
  data2:
  data3:
  marker1:
  marker2:
  marker3:
