#!/bin/sh
# Sets up a work queue with a dead-letter topic, runs WorkQueue.java on five jobs, and prints the dead letters.
set -eu
here=$(dirname "$0")
servers=${CAIRN_BOOTSTRAP:-localhost:9092}
classpath=$(mktemp)
trap 'rm -f "$classpath"' EXIT

# Maven downloads Kafka's client at the first run. Its output is shown only if it fails.
if ! log=$(mvn -q -B -f "$here/pom.xml" dependency:build-classpath -Dmdep.outputFile="$classpath" 2>&1); then
    echo "$log" >&2
    exit 1
fi

# Dead-letter topics need level 2 of the feature share.version, and a topic has to allow that use.
{
    cairn kafka-features --bootstrap-server "$servers" upgrade --feature share.version=2
    cairn kafka-topics --bootstrap-server "$servers" --create --if-not-exists --topic thumbnails --partitions 1
    cairn kafka-topics --bootstrap-server "$servers" --create --if-not-exists --topic dlq.thumbnails --partitions 1 \
        --config errors.deadletterqueue.group.enable=true
    cairn config set --group thumbnailers share.auto.offset.reset=earliest share.delivery.count.limit=3 \
        share.retry.backoff.ms=1000 \
        errors.deadletterqueue.topic.name=dlq.thumbnails errors.deadletterqueue.copy.record.enable=true
} >/dev/null

printf '%s\n' cat.png corrupt.png busy.png huge.png dog.png | cairn produce thumbnails
java -cp "$(cat "$classpath")" -Dorg.slf4j.simpleLogger.defaultLogLevel=error "$here/WorkQueue.java" "$servers" 5

# The group's committed offset skips the dead letters of earlier runs.
cairn consume dlq.thumbnails --group dead-letter-readers --count 2 --format 'dead letter: %s\n'
