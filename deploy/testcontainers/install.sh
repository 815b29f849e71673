#!/bin/sh
# Fills DIR with what the image for Testcontainers adds to the image `cairn`: install.sh DIR
#
# The Kafka modules copy a start script into the container. It calls the scripts of Apache's or Confluent's image
# by their paths, and edits those in /etc/confluent/docker as user 1000.
set -eu
root=$1 here=$(dirname "$0")
bash=$(command -v bash) busybox=$(command -v busybox)

install -D "$bash" "$root/bin/bash"
install "$busybox" "$root/bin/busybox"
ldd "$bash" "$busybox" | grep -o '/[^ ]* (' | cut -d ' ' -f 1 | sort -u |
    xargs cp --parents --dereference --target-directory="$root"
# Other shells drop variables with a dash in the name, and the Node module sets one for SCRAM.
ln -s bash "$root/bin/sh"
for name in $("$busybox" --list); do
    [ -e "$root/bin/$name" ] || ln -s busybox "$root/bin/$name"
done

install -D -m 600 -o 1000 -g 1000 /dev/null "$root/etc/kafka/kafka.properties"
install -d -o 1000 -g 1000 "$root/etc/confluent/docker" "$root/home/cairn"
install -o 1000 -g 1000 "$here/configure.sh" "$root/etc/confluent/docker/configure"
install "$here/launch.sh" "$root/etc/confluent/docker/launch"
install "$here/run.sh" "$root/etc/confluent/docker/run"
echo 'set -o errexit' >"$root/etc/confluent/docker/bash-config"
install -d "$root/etc/kafka/docker" "$root/usr/sbin"
ln -s /etc/confluent/docker/run "$root/etc/kafka/docker/run"
install -D "$here/zookeeper-server-start.sh" "$root/usr/bin/zookeeper-server-start"
