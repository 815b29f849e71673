#!/bin/sh
# Modules in ZooKeeper mode call this before they start the broker; launch.sh then makes the node a controller.
echo "ZooKeeper is not started: Cairn stores its metadata in KRaft."
