#!/bin/bash
# /etc/kafka/docker/run and /etc/confluent/docker/run: starts the node. Arguments are variables, as NAME=VALUE.
set -e
[ $# = 0 ] || export "${@?}"
/etc/confluent/docker/configure
exec /etc/confluent/docker/launch
