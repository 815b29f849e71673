"""Test helpers for importing what was exported."""
import os
import subprocess

from support.cluster import CAIRN, GUARD_S
from support.exporting import target_of


def import_and_start(cluster):
    """The exported nodes become Cairn nodes again, in new directories."""
    def run(node, *more):
        subprocess.run([CAIRN, "import", os.path.join(target_of(node), "server.properties"), "--plan",
                        os.path.join(cluster.directory, "plan"), *more], check=True, stdout=subprocess.DEVNULL, timeout=GUARD_S)

    for node in cluster.nodes.values():
        run(node)
    for node in cluster.nodes.values():
        run(node, "--to", os.path.join(node.directory, "again"))
        node.launch([CAIRN, "server", os.path.join(node.directory, "again", "server.properties")])
    cluster.wait_ready()
