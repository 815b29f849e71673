"""Test helpers for adding a broker to a cluster."""

from support.cluster import CONTROLLER_PORT, Node


def join(cluster, number):
    """A broker that is no controller."""
    servers = ",".join("%s:%d" % (node.host, CONTROLLER_PORT) for node in cluster.nodes.values())
    node = cluster.nodes[number] = Node(cluster, number)
    node.start(process_roles="broker", listeners="PLAINTEXT://%s:%d" % (node.host, node.port), controller_listener_names="CONTROLLER",
               controller_quorum_voters="", controller_quorum_bootstrap_servers=servers)
    cluster.wait_ready()
