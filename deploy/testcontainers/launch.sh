#!/bin/bash
# /etc/confluent/docker/launch: runs the node, and prints the line that a module waits for once it serves clients.
set -e
config=/etc/cairn/server.properties
id=${KAFKA_NODE_ID:-${KAFKA_BROKER_ID:-1}}
started="[KafkaRaftServer nodeId=$id] Kafka Server started"

# A ZooKeeper in the same container means a cluster of one broker, which can be its own controller instead.
if [ -n "${KAFKA_ZOOKEEPER_CONNECT:-}" ] && [ -z "${KAFKA_PROCESS_ROLES:-}" ]; then
    if [[ $KAFKA_ZOOKEEPER_CONNECT != localhost:* ]]; then
        echo "KAFKA_ZOOKEEPER_CONNECT names an external ZooKeeper, which Cairn cannot use." \
            "Remove it, or switch the module to KRaft." >&2
        exit 1
    fi
    unset KAFKA_ZOOKEEPER_CONNECT
    port=9094
    while [[ ${KAFKA_LISTENERS:-}, == *:$port,* ]]; do port=$((port + 1)); done
    export KAFKA_LISTENERS=${KAFKA_LISTENERS:-PLAINTEXT://:9092},CONTROLLER://127.0.0.1:$port
    export KAFKA_CONTROLLER_QUORUM_VOTERS=$id@127.0.0.1:$port
    [ -z "${KAFKA_LISTENER_SECURITY_PROTOCOL_MAP:-}" ] || KAFKA_LISTENER_SECURITY_PROTOCOL_MAP+=,CONTROLLER:PLAINTEXT
    started="[KafkaServer id=$id] started"
fi

{ cairn ready --self --server-config $config --wait 600 && echo "$started"; } &
exec cairn server $config
