#!/bin/bash
# Starts the compose file for real, kills one of the three containers while kcat writes, and counts what is lost.
# Where no Docker engine runs, it starts one of its own, and ends it.
set -euo pipefail
cd "$(dirname "$0")/.."
records=${RECORDS:-200000}
brokers=127.0.0.1:19092,127.0.0.1:29092,127.0.0.1:39092
work=$(mktemp -d)
engine=

compose() {
    if docker compose version >/dev/null 2>&1; then
        docker compose --project-name cairn-test --file deploy/docker-compose.yml "$@"
    else
        docker-compose --project-name cairn-test --file deploy/docker-compose.yml "$@"
    fi
}

finish() {
    status=$?
    trap - EXIT
    [ $status -eq 0 ] || compose logs --tail 20 || true
    compose down --volumes >>"$work/log" 2>&1 || status=1
    if [ -n "$engine" ]; then
        kill "$engine" || true
        wait "$engine" || true
        iptables-restore <"$work/iptables"
        echo "$forward" >/proc/sys/net/ipv4/ip_forward
    fi
    [ $status -eq 0 ] || tail -n 20 "$work/log"
    rm -rf "$work"
    exit $status
}

start_engine() {
    export DOCKER_HOST=unix://$work/socket
    for table in filter nat; do # Only tables that exist are saved.
        iptables -t $table -N cairn-test
        iptables -t $table -X cairn-test
    done
    iptables-save >"$work/iptables"
    forward=$(cat /proc/sys/net/ipv4/ip_forward)
    mkdir -p build/engine # Images stay here until `make clean`.
    setsid unshare --mount dockerd --storage-driver vfs --data-root "$PWD/build/engine" --exec-root "$work/exec" \
        --bridge none --pidfile "$work/pid" --host "$DOCKER_HOST" >"$work/engine" 2>&1 &
    engine=$!
    until docker info >/dev/null 2>&1; do
        kill -0 "$engine" || { tail -n 5 "$work/engine"; exit 1; }
        sleep 0.1
    done
}

# Numbers from 1 on, for some ten seconds; one container dies after three of them.
write_numbers() {
    local part=$((records / 100))
    for i in $(seq 0 99); do
        seq $((i * part + 1)) $(((i + 1) * part))
        if [ "$i" = 30 ]; then compose kill cairn2 >>"$work/log" 2>&1 & fi
        sleep 0.1
    done
    wait
}

deploy/deps.sh
docker info >/dev/null 2>&1 || deploy/deps.sh engine
trap finish EXIT
docker info >/dev/null 2>&1 || start_engine
deploy/image.sh >"$work/log" 2>&1
compose up --detach >>"$work/log" 2>&1
compose exec -T cairn1 cairn ready --wait 60 --brokers 3
compose exec -T cairn1 cairn topic create numbers --partitions 6

write_numbers | kcat -b "$brokers" -P -t numbers -X acks=all -X enable.idempotence=true 2>>"$work/log"
compose exec -T cairn1 cairn topic describe numbers
kcat -b "$brokers" -C -t numbers -e -q | sort -n >"$work/read"

lost=$(seq "$records" | sort | comm -23 - <(sort -u "$work/read") | wc -l)
doubled=$(uniq -d "$work/read" | wc -l)
compose up --detach >>"$work/log" 2>&1
compose exec -T cairn1 cairn ready --wait 60 --brokers 3
for port in 9644 9645 9646; do # Each console's node finds a record, wherever its partition is.
    python3 -c 'import json, sys, urllib.request
found = json.load(urllib.request.urlopen(sys.argv[1], timeout=60))["records"]
assert [record["value"] for record in found] == [sys.argv[2]], found' \
        "http://localhost:$port/v1/topics/numbers/records?contains=$records" "$records"
done
for port in 8081 8082 8083; do # Each node gives the same schema the same id.
    python3 -c 'import json, sys, urllib.request
body = json.dumps({"schema": json.dumps("long")}).encode()
request = urllib.request.Request(sys.argv[1], body, {"Content-Type": "application/json"})
assert json.load(urllib.request.urlopen(request, timeout=60))["id"] == 1' \
        "http://localhost:$port/subjects/numbers-value/versions"
done
echo "$records records written while one of three containers was killed: $lost lost, $doubled duplicated"
[ "$lost" -eq 0 ] && [ "$doubled" -eq 0 ]
