"""Test helpers for delegation tokens."""
import json
import subprocess

from support.cluster import CAIRN, GUARD_S
from support.sasl import PLAIN, SCRAM

STANDARD = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


class Person:
    """Somebody with a file of settings."""

    def __init__(self, cluster, path, name, password, mechanism="PLAIN", more=""):
        self.cluster, self.path = cluster, path / (name + ".properties")
        self.path.write_text('security.protocol=SASL_PLAINTEXT\nsasl.mechanism=%s\nsasl.jaas.config=%susername="%s" password="%s"%s;\n'
                             % (mechanism, PLAIN if mechanism == "PLAIN" else SCRAM, name, password, more))

    def run(self, *command, node=1):
        return subprocess.run([CAIRN, *map(str, command), "--bootstrap-server", "%s:9094" % self.cluster.nodes[node].host,
                               "--command-config", self.path], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=GUARD_S)

    def does(self, *command, **where):
        done = self.run(*command, **where)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def fails(self, *command, **where):
        done = self.run(*command, **where)
        assert done.returncode == 1, done.stdout
        return done.stderr

    def rows(self, *command, **where):
        return json.loads(self.does(*command, "-o", "json", **where))


def holder(cluster, path, token, mechanism="SCRAM-SHA-512", more=' tokenauth="true"'):
    """Who has the token."""
    return Person(cluster, path, token["token"], token["password"], mechanism, more)
