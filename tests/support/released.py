"""Nodes that start on the binary of an earlier release, which tests/upgrade.sh names in OTHER."""
import os

from support.cluster import CAIRN, Node

OTHER = os.environ.get("OTHER")


class ReleasedNode(Node):
    binary = OTHER or CAIRN

    def command(self, properties):
        return [self.binary, "server", properties]
