#!/bin/bash
# /etc/confluent/docker/configure. Modules append `kafka-storage format -c /etc/kafka/kafka.properties` to it.
# The node reads its variables itself, but that command does not, so the file gets the configs that it needs.
set -e

{
    cat /etc/cairn/server.properties
    [ ! -e /mnt/shared/config/server.properties ] || cat /mnt/shared/config/server.properties
    echo
    # Of two variables for one config, the later wins.
    for pair in BROKER_ID:node.id NODE_ID:node.id LOG_DIR:log.dirs LOG_DIRS:log.dirs \
        METADATA_LOG_DIR:metadata.log.dir PROCESS_ROLES:process.roles LISTENERS:listeners \
        LISTENER_SECURITY_PROTOCOL_MAP:listener.security.protocol.map \
        INTER_BROKER_LISTENER_NAME:inter.broker.listener.name \
        CONTROLLER_LISTENER_NAMES:controller.listener.names CONTROLLER_QUORUM_VOTERS:controller.quorum.voters; do
        for variable in "KAFKA_CFG_${pair%:*}" "KAFKA_${pair%:*}"; do
            [ -z "${!variable:-}" ] || printf '%s=%s\n' "${pair#*:}" "${!variable}"
        done
    done
} >/etc/kafka/kafka.properties

# The Go module formats with a random id even if it sets CLUSTER_ID, and the node would reject that directory.
kafka-storage() {
    if [ "$1" = random-uuid ] && [ -n "${CLUSTER_ID:-}" ]; then
        printf '%s\n' "$CLUSTER_ID"
    else
        command kafka-storage "$@"
    fi
}
