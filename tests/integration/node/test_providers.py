"""config.providers: values of a node's settings that stand in other files, or in the environment."""
import os
import subprocess

import pytest

from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, Node

SECRET = "hush-4711"
CLASS = "org.apache.kafka.common.config.provider.%sConfigProvider"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required "


@pytest.fixture
def vault(tmp_path):
    """Laid out as Kubernetes mounts a secret."""
    path = tmp_path / "vault"
    (path / "..data").mkdir(parents=True)
    for name, text in {"all": "count=1\ncount = 7\nword=%s\n" % SECRET, "size": " 54321\n", "binary": SECRET + "\0"}.items():
        (path / "..data" / name).write_text(text)
        (path / name).symlink_to("..data/" + name)
    (tmp_path / "vault2").write_text("word=" + SECRET)
    (path / "out").symlink_to("../vault2")
    os.mkfifo(path / "pipe")
    return path


def providers(vault):
    return {"config.providers": "file, dir,env",
            "config.providers.file.class": CLASS % "File", "config.providers.file.param.allowed.paths": "/dev,%s/" % vault,
            "config.providers.dir.class": CLASS % "Directory", "config.providers.dir.param.allowed.paths": vault,
            "config.providers.env.class": CLASS % "EnvVar", "config.providers.env.param.allowlist.pattern": "(KAFKA_)?MY_.*"}


def described(cluster):
    return cluster.cairn("kafka-configs", "--describe", "--broker", 1, "--all")


def test_values_are_looked_up_in_all_layers(clusters, vault):
    cluster = clusters(nodes=1, start=False, environment={
        "MY_ID": "1", "KAFKA_MY_ZONE": "${env:MY_ID}", "KAFKA_MESSAGE_MAX_BYTES": "${dir:%s:size}" % vault, "KAFKA_CONFIG_PROVIDERS": "env,dir,file"})
    node = cluster.nodes[1]
    command = node.configure(node_id="${env:MY_ID}", broker_rack="a${env::MY_ID}b${other:x}${env}${env:KAFKA_MY_ZONE}${env:",
                             num_partitions="${env:MY_OVERRIDDEN}", **{**providers(vault), "config.providers": ""})
    node.launch(command + ["--override", "num.partitions=${file:%s/all:count}" % vault])
    cluster.wait_ready()
    assert {"num.partitions=7", "message.max.bytes=54321", "broker.rack=a1b${other:x}${env}${env:MY_ID}${env:"} <= set(described(cluster).split())
    assert "no effect" not in node.log()


def test_a_password_works_and_no_client_gets_at_it(clusters, vault, tmp_path):
    cluster = clusters(nodes=1, start=False)
    node, word = cluster.nodes[1], "${file:%s/all:word}" % vault
    node.start(listeners="PLAINTEXT://%s,CONTROLLER://%s:%d,GUARDED://%s:9094" % (node.address, node.host, CONTROLLER_PORT, node.host),
               listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,GUARDED:SASL_PLAINTEXT", sasl_enabled_mechanisms="PLAIN",
               listener_name_guarded_plain_sasl_jaas_config=PLAIN + 'user_ann="%s";' % word, log_level="debug", **providers(vault))
    cluster.wait_ready()
    for password, status in (SECRET, 0), (word, 1):
        (tmp_path / "client").write_text('security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=%susername="ann" password="%s";' % (PLAIN, password))
        assert subprocess.run([CAIRN, "kafka-topics", "--list", "--bootstrap-server", node.host + ":9094", "--command-config", tmp_path / "client"],
                              timeout=GUARD_S).returncode == status
    cluster.create("t")
    for why, setting, *of in (("resolved only at startup", "log.retention.ms=${file:%s/all:count}" % vault, "--broker", 1),
                              ("resolved only at startup", "compression.type=" + word, "--broker-defaults"),
                              (word, "retention.ms=" + word, "--topic", "t")):
        done = cluster.run("kafka-configs", "--alter", *of, "--add-config", setting)
        assert done.returncode == 1 and why in done.stdout + done.stderr and SECRET not in done.stdout + done.stderr
    assert SECRET not in described(cluster) + node.log()


@pytest.mark.parametrize("setting, why", [
    ("num.partitions=${env:MY_WORD}", "not shown, as it may be secret"),
    ("broker.id=${file:VAULT/all:word}", "not shown, as it may be secret"),
    ("ssl.client.auht=${env:MY_WORD}", "did you mean ssl.client.auth"),
    ("ssl.key.password=%s${env:MY_WORD}${env:MY_NONE}" % SECRET, "${env:MY_NONE}: the environment variable is not set"),
    ("ssl.key.password=${env:NOT_MY_WORD}", "allowlist.pattern"),
    ("ssl.key.password=${env:a:MY_WORD}", "takes no path"),
    ("ssl.key.password=${env:}", "key is missing"),
    ("ssl.key.password=${file:word}", "path is missing"),
    ("ssl.key.password=${file:VAULT/all:none}", "the key was not found"),
    ("ssl.key.password=${file:VAULT/none:word}", "No such file"),
    ("ssl.key.password=${file:VAULT2:word}", "outside"),
    ("ssl.key.password=${file:VAULT/../vault2:word}", "outside"),
    ("ssl.key.password=${dir:VAULT:out}", "outside"),
    ("ssl.key.password=${dir:VAULT:..data/size}", "a file name in that directory"),
    ("ssl.key.password=${dir:VAULT:pipe}", "not a regular file"),
    ("ssl.key.password=${dir:VAULT:binary}", "NUL byte"),
    ("config.providers=mine", "mine.class: not set"),
    ("config.providers.env.class=com.example.Vault", "com.example.Vault cannot be loaded"),
    ("config.providers.env.param.allowlist.pattern=(", "allowlist.pattern: missing closing"),
    ("config.providers.dir.param.allowed.paths=vault", "not an absolute path"),
    ("config.providers.dir.param.allowed.paths=VAULT3", "No such file"),
    ("config.providers.dir.param.allowed.path=VAULT", "unknown config provider parameter")])
def test_a_mistake_stops_the_start_and_gives_nothing_away(clusters, vault, setting, why):
    node = clusters(nodes=1, start=False).nodes[1]
    name, value = setting.replace("VAULT", str(vault)).split("=")
    done = subprocess.run(node.configure(**{**providers(vault), name: value}), capture_output=True, text=True, timeout=GUARD_S,
                          env={**os.environ, "MY_WORD": SECRET, "NOT_MY_WORD": SECRET})
    assert done.returncode == 1 and name in done.stderr and why in done.stderr and SECRET not in done.stdout + done.stderr


def test_formatting_reads_the_same_file(clusters, vault, tmp_path):
    *_, path = clusters(nodes=1, start=False).nodes[1].configure(log_dirs="${env:MY_DIR}", **providers(vault))
    subprocess.run([CAIRN, "kafka-storage", "format", "--config", path, "--cluster-id", "q1Sh-9_ISia_zwGINzRvyQ"], check=True, cwd=tmp_path,
                   env={**os.environ, "MY_DIR": str(tmp_path / "data")})
    assert (tmp_path / "data" / "meta.properties").exists()


def test_a_reference_is_refused_although_the_controller_has_no_providers(clusters, vault):
    cluster = clusters(nodes=1)
    first, second = cluster.nodes[1], cluster.nodes.setdefault(2, Node(cluster, 2))
    second.start(process_roles="broker", listeners="PLAINTEXT://" + second.address,
                 controller_quorum_voters="1@%s:%d" % (first.host, CONTROLLER_PORT), **providers(vault))
    cluster.wait_ready()
    done = cluster.run("kafka-configs", "--alter", "--broker", 2, "--add-config", "listener.name.plaintext.ssl.key.password=${env:MY_WORD}")
    assert done.returncode == 1 and "resolved only at startup" in done.stdout + done.stderr
