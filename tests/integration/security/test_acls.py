"""Who may do what: users with certificates, and nodes that ask for their rights."""
import socket
import struct
import subprocess

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic
from kafka import KafkaAdminClient
from kafka.admin import (ACL, ACLFilter, ACLOperation, ACLPermissionType, ACLResourcePatternType, ResourcePattern,
                         ResourcePatternFilter, ResourceType)

from support.acls import AUTHORIZER
from support.clients import PATIENTLY
from support.cluster import CAIRN, GUARD_S, wait_for
from support.tls import Certificates, listeners, sealed  # noqa: F401, pylint: disable=unused-import


class Guarded:
    """A cluster whose nodes trust each other, as do commands without a certificate; users come by TLS."""

    def __init__(self, cluster, directory):
        self.cluster = cluster
        self.certificates = Certificates(directory, cluster)
        hosts = [word for node in cluster.nodes.values() for word in ("--host", node.host)]
        self.certificates.make("--user", "bob", *hosts)
        self.settings = {"ssl_keystore_location": self.certificates["server.pem"], "ssl_client_auth": "required",
                         "ssl_truststore_location": self.certificates["ca.crt"], "super_users": "User:ANONYMOUS",
                         **AUTHORIZER}

    def start(self):
        for node in self.cluster.nodes.values():
            node.start(listeners=listeners(node), **self.settings)
        self.cluster.wait_ready()
        return self

    def kcat(self, user, *options, node=1, text=None):
        """What it printed, or else its complaint."""
        place = "%s:9094" % self.cluster.nodes[node].host
        done = subprocess.run(["kcat", "-b", place, "-m", str(GUARD_S), *self.certificates.client(user), *options], input=text, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=GUARD_S)
        return done.stdout if done.returncode == 0 else done.stderr

    def create_topic(self, user, name, node=1):
        client = self.certificates.client(user)
        admin = AdminClient({"bootstrap.servers": "%s:9094" % self.cluster.nodes[node].host,
                             **dict(word.split("=") for word in client[1::2])})
        try:
            admin.create_topics([NewTopic(name, 1, 1)])[name].result(GUARD_S)
            return ""
        except KafkaException as error:
            return error.args[0].name()

    def admin(self, node=1):
        return KafkaAdminClient(bootstrap_servers=self.cluster.nodes[node].address, **PATIENTLY)

    def allow(self, user, operation, kind, name, prefix=False, deny=False, host="*"):
        pattern = ACLResourcePatternType.PREFIXED if prefix else ACLResourcePatternType.LITERAL
        acl = ACL("User:CN=" + user, host, ACLOperation[operation],
                  ACLPermissionType.DENY if deny else ACLPermissionType.ALLOW,
                  ResourcePattern(ResourceType[kind], name, pattern))
        result = self.admin(2 if 2 in self.cluster.nodes else 1).create_acls([acl])
        assert result["succeeded"] == [acl] and not result["failed"], result


@pytest.fixture
def guard(clusters, tmp_path):
    def start(nodes=1):
        return Guarded(clusters(nodes=nodes, start=False), tmp_path).start()
    return start


def test_users_do_what_they_may(guard):
    guarded = guard(nodes=3)
    guarded.cluster.create("pay-in", replicas=3)
    refused = "authorization failed"
    assert refused in guarded.kcat("alice", "-P", "-t", "pay-in", text="one\n")
    guarded.allow("alice", "WRITE", "TOPIC", "pay-", prefix=True)
    for node in 1, 2, 3:  # It holds everywhere once it has been answered.
        assert guarded.kcat("alice", "-P", "-t", "pay-in", node=node, text="%d\n" % node) == ""
    assert refused in guarded.kcat("alice", "-C", "-t", "pay-in", "-e", "-q")
    assert "pay-in" not in guarded.kcat("bob", "-L")
    assert '"pay-in"' in guarded.kcat("alice", "-L")

    guarded.allow("bob", "READ", "TOPIC", "pay-in")
    read = ["-G", "readers", "pay-in", "-e", "-q", "-X", "auto.offset.reset=earliest"]
    assert refused in guarded.kcat("bob", *read).lower()
    guarded.allow("bob", "READ", "GROUP", "readers")
    assert sorted(guarded.kcat("bob", *read).split()) == ["1", "2", "3"]

    for node in guarded.cluster.nodes.values():
        node.kill()
    guarded.start()
    assert guarded.kcat("alice", "-P", "-t", "pay-in", text="4\n") == ""
    guarded.allow("alice", "WRITE", "TOPIC", "pay-in", deny=True, host="127.0.0.0/8")
    assert refused in guarded.kcat("alice", "-P", "-t", "pay-in", text="5\n")


def test_the_controller_knows_who_asked(guard):
    guarded = guard(nodes=3)
    for node in 1, 2, 3:  # One of them is the controller itself.
        assert guarded.create_topic("alice", "a%d" % node, node) == "TOPIC_AUTHORIZATION_FAILED"
    guarded.allow("alice", "CREATE", "TOPIC", "a", prefix=True)
    for node in 1, 2, 3:
        assert guarded.create_topic("alice", "a%d" % node, node) == ""
        assert guarded.create_topic("bob", "a%d" % node, node) == "TOPIC_AUTHORIZATION_FAILED"


def test_nodes_are_known_by_their_certificates(sealed):
    """Nobody else has a right to anything, neither users nor who comes without a certificate."""
    cluster, certificates = sealed(super_users="User:CN=cairn", **AUTHORIZER)
    cluster.wait_ready()
    node = cluster.nodes[1]
    for place, options in ("%s:9094" % node.host, certificates.client("alice")), (node.address, []):
        done = subprocess.run(["kcat", "-b", place, *options, "-P", "-t", "t"], input="one\n", text=True,
                              stderr=subprocess.PIPE, timeout=GUARD_S)
        assert done.returncode and "authorization failed" in done.stderr
    for command in ["acl", "list"], ["quorum", "describe"], ["doctor"]:
        assert "is not authorized for operation DESCRIBE on CLUSTER" in cluster.cairn(*command, status=1)
    # This version of ElectLeaders has no room for the error. The controller must not hang up on the broker for that,
    # which would ask again and again.
    with socket.create_connection((node.host, node.port), GUARD_S) as old:
        old.sendall(struct.pack(">ihhihii", 18, 43, 0, 1, -1, -1, 1000))
        assert old.recv(1) == b""


def test_stock_clients_list_and_delete_acls(guard):
    guarded = guard()
    admin = guarded.admin()
    guarded.allow("alice", "READ", "TOPIC", "t")
    guarded.allow("alice", "ALL", "GROUP", "g", prefix=True)
    guarded.allow("bob", "DESCRIBE", "CLUSTER", "kafka-cluster")
    everything = ACLFilter(None, None, ACLOperation.ANY, ACLPermissionType.ANY,
                           ResourcePatternFilter(ResourceType.ANY, None, ACLResourcePatternType.ANY))
    acls, _ = admin.describe_acls(everything)
    assert sorted((acl.principal, acl.resource_pattern.resource_name) for acl in acls) == [
        ("User:CN=alice", "g"), ("User:CN=alice", "t"), ("User:CN=bob", "kafka-cluster")]
    alice = ACLFilter("User:CN=alice", None, ACLOperation.ANY, ACLPermissionType.ANY,
                      ResourcePatternFilter(ResourceType.ANY, None, ACLResourcePatternType.ANY))
    (_, deleted, _), = admin.delete_acls([alice])
    assert len(deleted) == 2
    assert [acl.principal for acl in admin.describe_acls(everything)[0]] == ["User:CN=bob"]


def test_our_own_command_says_who_may_do_what(clusters):
    cluster = clusters(nodes=1, super_users="User:ANONYMOUS", **AUTHORIZER)

    def acls(*words):
        return sorted(" ".join(map(str, row.values())) for row in cluster.ask("acl", *words))

    added = acls("add", "alice", "write", "describe-configs", "--topic", "pay-", "--prefix")
    cluster.cairn("acl", "add", "*", "read", "--topic", "pay-in", "--group", "g", "--host", "10.0.0.0/8", "--deny")
    pay = ["* deny read topic literal pay-in 10.0.0.0/8", "alice allow describe-configs topic prefixed pay- *",
           "alice allow write topic prefixed pay- *"]
    assert acls("list", "--topic", "pay-in") == pay
    assert acls("list", "alice") == added == pay[1:]
    assert len(acls("list")) == 4
    assert acls("list", "--prefix") == pay[1:] and acls("remove", "*", "--deny", "--prefix") == []
    assert acls("remove", "alice", "write") == pay[2:]
    assert acls("remove", "*") == []  # What denies is not what allows.
    assert len(acls("remove", "*", "--deny")) == 2
    assert acls("list") == pay[1:2]
    assert "unknown ACL operation fly; valid operations are ALL READ" in cluster.cairn("acl", "add", "bob", "fly", "--topic", "t", status=2)
    assert "no resource given" in cluster.cairn("acl", "add", "bob", "read", status=2)
    assert "INVALID_REQUEST" in cluster.cairn("acl", "add", "bob", "read", "--topic", "t", "--host", "10.0.0.0/33", status=1)
    assert "SECURITY_DISABLED" in clusters(nodes=1).cairn("acl", "list", status=1)


def test_who_does_not_know_his_own_nodes_is_told_so(clusters):
    cluster = clusters(nodes=1, start=False, **AUTHORIZER)
    node = cluster.nodes[1].start()
    wait_for(lambda: "add it to super.users" in node.log(), "words that help")
    assert 'principal="User:ANONYMOUS"' in node.log()


def test_settings_that_protect_nobody_are_refused(tmp_path):
    for settings, complaint in [
        (["authorizer.class.name=kafka.security.authorizer.AclAuthorizer"], "StandardAuthorizer"),
        (["authorizer.class.name=" + AUTHORIZER["authorizer_class_name"], "super.users=alice"], "not of the form User:NAME"),
    ]:
        given = ["node.id=1", "log.dir=%s" % tmp_path, "listeners=PLAINTEXT://:3,CONTROLLER://:2", *settings]
        done = subprocess.run([CAIRN, "server", *(word for one in given for word in ("--override", one))],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=GUARD_S)
        assert done.returncode == 1 and complaint in done.stderr, done.stderr
