"""Which files and variables a node starts with, and what it says about the others."""
import os
import re
import subprocess

import pytest

from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, wait_for

SECRET = "correct-horse"


def failed_start(command, **environment):
    done = subprocess.run(command, capture_output=True, text=True, timeout=GUARD_S, env={**os.environ, **environment})
    assert done.returncode == 1, done.stdout + done.stderr
    assert SECRET not in done.stdout + done.stderr
    return done.stderr


def line_of(path, key):
    with open(path) as file:
        return next(number for number, line in enumerate(file, 1) if line.startswith(key + "="))


def in_force(cluster, name):
    return cluster.cairn("config", "get", name, "--broker", 1)


def test_unknown_keys_are_named_with_their_origin_and_without_their_value(clusters):
    cluster = clusters(nodes=1, start=False, environment={"KAFKA_CFG_CLIENT_TOKEN": SECRET, "KAFKA_UI_PORT": "tcp://10.0.0.1:80"})
    node = cluster.nodes[1]
    command = node.configure(log_retension_hours=SECRET, confluent_license=SECRET, log_message_format_version="2.8",
                             num_partitions="many", create_topic_policy_class_name="com.example.Policy")
    # Only the last value of a key counts, also where an earlier one would stop the start.
    node.launch(command + ["--override", "num.partitions= +3", "--override", "create.topic.policy.class.name=",
                           "--override", "host.name=" + SECRET])
    cluster.wait_ready()
    warnings = {name: rest for name, rest in re.findall(r'level=warn .*"ignoring a config" setting=(\S+) (.*)', node.log(), re.I)}
    assert warnings.keys() == {"log.retension.hours", "confluent.license", "log.message.format.version", "client.token", "host.name"}
    assert 'from="%s, line %d"' % (command[2], line_of(command[2], "log.retension.hours")) in warnings["log.retension.hours"]
    assert "did you mean log.retention.hours?" in warnings["log.retension.hours"]
    assert 'from="KAFKA_CFG_CLIENT_TOKEN"' in warnings["client.token"]
    assert 'from="--override"' in warnings["host.name"] and "listeners" in warnings["host.name"]
    assert SECRET not in node.log()
    assert "3" in in_force(cluster, "num.partitions")

    assert "did you mean" not in cluster.cairn("config", "explain", "socket.send.bufer.bytes", status=1)
    assert "did you mean" not in cluster.cairn("config", "set", "node.idd=2", "--broker", 1, status=2)


def test_all_lost_guards_are_named_before_anything_is_written(clusters):
    node = clusters(nodes=1, start=False).nodes[1]
    command = node.configure(alter_config_policy_class_name="com.example.Policy", listener_name_plaintext_ssl_keystore_pasword=SECRET)
    lines = failed_start(command, KAFKA_AUTHORIZER_CLASS=SECRET).splitlines()
    by_key = {line.split(": ")[1]: line for line in lines}
    assert len(lines) == 3 and not os.path.exists(node.disks[0])
    assert "remove the key" in by_key["alter.config.policy.class.name"]
    assert "line %d" % line_of(command[2], "alter.config.policy.class.name") in by_key["alter.config.policy.class.name"]
    assert "listener.name.plaintext.ssl.keystore.password?" in by_key["listener.name.plaintext.ssl.keystore.pasword"]
    assert "authorizer.class.name?" in by_key["authorizer.class"] and "KAFKA_AUTHORIZER_CLASS" in by_key["authorizer.class"]


def test_a_failed_start_names_the_unknown_key_that_caused_it(clusters):
    node = clusters(nodes=1, start=False).nodes[1]
    complaint = failed_start(node.configure(node_id="", nod_id=1))
    assert "did you mean node.id?" in complaint and "must be set to an id" in complaint


@pytest.mark.parametrize("content, cause", [(None, "Is a directory"), (b"node.id=1\n\nPK\3\4\0\0\x08x", "line 3 has a NUL byte"),
                                            (b"node.id=1\r\n" + "a.b=1\r\n".encode("utf-16-le"), "line 2 has a NUL byte"),
                                            ("node.id=1\r\n".encode("utf-16-le"),
                                             "line 1 has a NUL byte, so it is not text, or it is UTF-16 without a byte order mark")])
def test_a_file_that_is_not_text_is_rejected_with_its_cause(tmp_path, content, cause):
    path = tmp_path / "server.properties"
    path.mkdir() if content is None else path.write_bytes(content)
    assert "%s: %s" % (path, cause) in failed_start([CAIRN, "server", str(path)])


def test_a_utf16_file_is_read_from_a_pipe(clusters, tmp_path):
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    with open(node.configure()[2]) as file:
        text = file.read() + "broker.rack : Z\u00fcrich-\\\n    1\n"
    os.mkfifo(tmp_path / "pipe")
    node.launch(node.command(str(tmp_path / "pipe")))
    (tmp_path / "pipe").write_bytes(text.replace("\n", "\r\n").encode("utf-16"))
    cluster.wait_ready()
    assert "Z\u00fcrich-1" in in_force(cluster, "broker.rack")


def test_a_listener_on_port_0_advertises_the_port_that_it_got(clusters):
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    node.start(listeners="PLAINTEXT://%s:0,CONTROLLER://%s:%d" % (node.host, node.host, CONTROLLER_PORT))
    node.port = int(wait_for(lambda: re.search(r"listener=PLAINTEXT port=(\d+)", node.log()), "the port")[1])
    cluster.wait_ready()
    cluster.create("t")
    cluster.cairn("produce", "t", text="one\n")
    assert cluster.cairn("consume", "t", "--until-end") == "one\n"
