"""A node as the image runs it, and the files of clients. tests/unit/node/config_sources_test.c has the single rules."""
import json
import os
import pathlib
import socket
import subprocess

import pytest

from support.cluster import ADMIN_PORT, CAIRN, CONTROLLER_PORT, GUARD_S, ROOT, wait_for
from support.tls import Certificates

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required "
PROVIDER = "config.providers=file\nconfig.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n"


def run(*words, text=None, **variables):
    return subprocess.run([CAIRN, *map(str, words)], input=text, capture_output=True, text=True, timeout=GUARD_S,
                          env={**os.environ, **variables})


class Image:
    """The two copies of deploy/server.properties that the image has, with the node's own address and directory."""

    def __init__(self, cluster):
        self.cluster, self.node = cluster, cluster.nodes[1]
        self.directory = pathlib.Path(self.node.directory)
        self.directory.mkdir()
        self.volume, self.file = self.directory / "volume", self.directory / "server.properties"
        text = pathlib.Path(ROOT, "deploy/server.properties").read_text().replace("/var/lib/cairn", str(self.volume))
        text = text.replace("\nbalancer.enable=", "\n#balancer.enable=").replace("PLAINTEXT://127.0.0.1:", "PLAINTEXT://:")
        self.text = text.replace("127.0.0.1", self.node.host).replace("://:", "://%s:" % self.node.host)
        self.file.write_text(self.text)
        (self.directory / "original").write_text(self.text)

    def start(self, **variables):
        self.cluster.environment = {"CAIRN_IMAGE_CONFIG": str(self.directory / "original"), **variables}
        self.node.launch([CAIRN, "server", self.file])

    def health_check(self, seconds):
        return run("ready", "--self", "--server-config", self.file, "--wait", seconds, **self.cluster.environment)


@pytest.fixture
def image(clusters):
    return Image(clusters(nodes=1, start=False))


def test_variables_replace_whole_settings_of_the_images_file(image):
    data = image.directory / "mounted"
    image.start(KAFKA_BROKER_ID="0\n", KAFKA_LOG_DIR=str(data),
                KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS="%s:%d" % (image.node.host, CONTROLLER_PORT))
    assert image.health_check(GUARD_S).returncode == 0
    image.cluster.cairn("produce", "t", text="hello\n")
    assert [row["node"] for row in image.cluster.quorum()] == [0]
    assert (data / "t-0").is_dir() and not image.volume.exists()


def test_a_file_of_the_user_is_overridden_key_by_key(image):
    image.file.write_text(image.text + "num.partitions=2\n")
    image.start(KAFKA_LOG_DIR=str(image.directory / "mounted"), KAFKA_NUM_PARTITIONS="")
    image.cluster.wait_ready()
    image.cluster.cairn("produce", "t", text="hello\n")
    wait_for((image.volume / "t-1").is_dir, "the second partition")
    assert "KAFKA_NUM_PARTITIONS is empty and is ignored" in image.node.log()


def test_a_volume_with_data_wins_over_log_dir(image):
    image.start(CLUSTER_ID="first")
    image.cluster.wait_ready()
    image.cluster.cairn("produce", "t", text="hello\n")
    assert image.node.stop() == 0
    image.start(KAFKA_LOG_DIR=str(image.directory / "mounted"))
    image.cluster.wait_ready()
    assert image.cluster.cairn("consume", "t", "--until-end") == "hello\n"
    assert "the node's data is in %s" % image.volume in image.node.log()


def test_the_health_check_asks_a_controller_by_http(image):
    own = "%s:%d" % (image.node.host, CONTROLLER_PORT)
    controller = {"KAFKA_PROCESS_ROLES": "controller", "KAFKA_LISTENERS": "CONTROLLER://" + own}
    image.start(**controller, KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS="%s,%s:9094" % (own, image.node.host))
    wait_for(lambda: "/readyz" in image.health_check(0).stderr, "a controller without a quorum to be not ready")
    image.node.kill()
    assert "cannot connect" in image.health_check(0).stderr
    image.start(**controller)
    assert image.health_check(GUARD_S).returncode == 0


def test_the_images_admin_port_may_be_taken(image):
    with socket.create_server((image.node.host, ADMIN_PORT)):
        image.start()
        assert image.health_check(GUARD_S).returncode == 0
    assert "choose another address with KAFKA_ADMIN_LISTENERS" in image.node.log()


def test_nodes_and_commands_log_in_by_a_jaas_file(clusters, tmp_path):
    jaas = tmp_path / "jaas.conf"
    jaas.write_text('KafkaServer {\n  %s username="node" password="one" user_node="one" user_alice="two";\n};\n'
                    'controller.KafkaServer { %s username="voter" password="three" user_voter="three"; };\n'
                    'KafkaClient { %s username="alice" password="two"; };\n' % (PLAIN, PLAIN, PLAIN))
    options = {"KAFKA_OPTS": "-Djava.security.auth.login.config=%s" % jaas}
    cluster = clusters(nodes=2, start=False, environment=options, sasl_enabled_mechanisms="PLAIN",
                       listener_security_protocol_map="PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                       inter_broker_listener_name="PLAINTEXT", sasl_mechanism_inter_broker_protocol="PLAIN",
                       sasl_mechanism_controller_protocol="PLAIN", min_insync_replicas=2)
    combined, broker = cluster.nodes.values()
    voters = "1@%s:%d" % (combined.host, CONTROLLER_PORT)
    combined.start(controller_quorum_voters=voters)
    broker.start(controller_quorum_voters=voters, process_roles="broker", listeners="PLAINTEXT://" + broker.address)
    client = tmp_path / "client.properties"
    client.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n")
    where = "--bootstrap-server", cluster.bootstrap, "--command-config", client
    assert run("ready", "--wait", GUARD_S, "--brokers", 2, *where, **options).returncode == 0
    assert run("produce", "t", *where, text="hello\n", **options).returncode == 0
    assert run("kafka-topics", "--list", *where, **options).stdout == "t\n"
    assert "level=warn node=2 subsystem=config" not in broker.log()

    client.write_text(client.read_text() + 'sasl.jaas.config=%s username="voter" password="three";\n' % PLAIN)
    assert run("topic", "list", *where, **options).returncode == 1  # The controllers' user is none of this listener.


def test_a_store_opens_with_its_password_in_either_spelling(clusters, tmp_path):
    cluster = clusters(nodes=1, start=False)
    node, certificates = cluster.nodes[1], Certificates(tmp_path, cluster)
    subprocess.run(["openssl", "pkcs12", "-export", "-in", certificates["server.pem"], "-out", certificates["server.p12"],
                    "-passout", "pass:hu\\sh"], check=True)
    for password in "hu\\\\sh\n", "hu\\sh":
        cluster.environment = {"KAFKA_SSL_KEYSTORE_PASSWORD": password}
        node.start(listeners="PLAINTEXT://{0}:9092,CONTROLLER://{0}:9093,SSL://{0}:9094".format(node.host),
                   ssl_keystore_location=certificates["server.p12"])
        cluster.wait_ready()
        assert node.stop() == 0
    assert node.log().count("from the environment literally") == 1 and "hu\\" not in node.log()


def test_files_of_clients(clusters, tmp_path):
    cluster = clusters(nodes=1, start=False)
    node, certificates = cluster.nodes[1], Certificates(tmp_path, cluster)
    node.start(listeners="PLAINTEXT://{0}:9092,CONTROLLER://{0}:9093,CLIENT://{0}:9094".format(node.host),
               ssl_keystore_location=certificates["server.pem"], ssl_truststore_location=certificates["ca.crt"],
               listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENT:SASL_SSL",
               listener_name_client_ssl_client_auth="required", sasl_enabled_mechanisms="PLAIN",
               listener_name_client_plain_sasl_jaas_config=PLAIN + "user_alice='a\"b';")
    cluster.wait_ready()
    (tmp_path / "vault").write_text('password=a"b\ngroup=readers\n')
    (tmp_path / "trusted").mkdir()
    (tmp_path / "trusted/ca").symlink_to(certificates["ca.crt"])
    file, address = tmp_path / "client.properties", node.host + ":9094"

    def lists(text):
        file.write_text("security.protocol=sasl_ssl\nsasl.mechanisms=PLAIN\nsasl.username=alice\n" + text)
        return run("topic", "list", "--bootstrap-server", address, CAIRN_CONFIG=str(file))

    login = 'sasl.password=a"b\nssl.certificate.location={0}\nssl.key.location={0}\n'.format(certificates["alice.pem"])
    trust = "ssl.ca.location=%s\n" % certificates["ca.crt"]
    for text in trust, "ssl.ca.location=%s/trusted\n" % tmp_path, "enable.ssl.certificate.verification=false\n", \
            "ssl.ca.location=/missing\nssl.truststore.location=%s\n" % certificates["ca.crt"]:
        done = lists(login + text)
        assert done.returncode == 0, done.stderr
    done = lists(login + trust + "ssl.curves.list=X25519\nssl.endpoint.identification.algorithm=none\n")
    assert done.returncode == 0 and "ssl.curves.list" in done.stderr
    for text, fault in [(login, "SSL handshake with"), (login + "ssl.ca.location=/missing\n", "(ssl.ca.location)"),
                        (trust, "sasl.password is missing"),
                        (trust + "ssl.key.location=x\n", "ssl.certificate.location is missing"),
                        (login + trust + PROVIDER + "sasl.password=${file:/missing:a}\n", "/missing")]:
        done = lists(text)
        assert done.returncode == 1 and fault in done.stderr, done.stderr

    done = lists(login + trust + PROVIDER + "sasl.password=${{file:{0}:password}}\ngroup.id=${{file:{0}:group}}\n"
                 "auto.offset.reset=smallest\nunused=${{file:/missing:a}}\n".format(tmp_path / "vault"))
    assert done.returncode == 0 and "config.providers" not in done.stderr, done.stderr
    where = "--bootstrap-server", address, "--topic", "t"
    assert run("kafka-console-producer", *where, "--producer.config", file, text="hello\n").returncode == 0
    assert run("kafka-console-consumer", *where, "--consumer.config", file, "--max-messages", 1).stdout.endswith("hello\n")
    assert "readers" in json.dumps(cluster.ask("group", "list"))
