"""SASL GSSAPI against MIT's KDC."""
import os
import pathlib
import re
import socket
import struct
import subprocess
import threading
from types import SimpleNamespace

import pytest

from support.cluster import CAIRN, GUARD_S, ROOT, own_address, wait_for
from support.kdc import CIPHER, MODULE, REALM, SASL_PORT, Kdc
from support.listener_tools import wait_for_findings

ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:kafka;User:ANONYMOUS"}
JAAS = "listener.name.sasl.gssapi.sasl.jaas.config"
AUTHENTICATION_FAILED = 58
REFUSED = "invalid credentials with SASL mechanism GSSAPI"


@pytest.fixture(scope="module")
def kdc(tmp_path_factory):
    with Kdc(tmp_path_factory.mktemp("kerberos")) as started:
        yield started


@pytest.fixture
def start(clusters, kdc):
    def start_nodes(nodes=1, environment=None, **settings):
        cluster = clusters(nodes=nodes, start=False, environment=environment or kdc.environment, log_level="debug")
        each = {node: {**kdc.node_settings(node), **settings} for node in cluster.nodes.values()}
        for node, own in each.items():
            node.start(**own)
        cluster.wait_ready()
        return cluster
    return start_nodes


@pytest.fixture
def command(kdc, tmp_path):
    def run(node, settings, *words, text="", status=0, **variables):
        path = tmp_path / "client.properties"
        path.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        done = subprocess.run([CAIRN, *(words or ("topic", "list")), "--bootstrap-server", f"{node.host}:{SASL_PORT}", "--command-config", path],
                              input=text, capture_output=True, text=True, timeout=GUARD_S, env={**os.environ, **kdc.environment, **variables})
        assert done.returncode == status, done.stderr
        # A command that succeeds prints this notice if its login takes long.
        return done.stdout + (done.stderr if status else re.sub("cairn: no response yet from .*\n", "", done.stderr))
    return run


def connect(node):
    """A connection whose next request is SaslAuthenticate."""
    connection = socket.create_connection((node.host, SASL_PORT), GUARD_S)
    assert call(connection, 17, 1, b"\0\6GSSAPI") == 0
    return connection


def call(connection, key, version, body):
    """Returns the response's error code."""
    request = struct.pack(">hhih", key, version, 1, -1) + body
    connection.sendall(struct.pack(">i", len(request)) + request)
    size, = struct.unpack(">i", connection.recv(4, socket.MSG_WAITALL))
    return struct.unpack_from(">h", connection.recv(size, socket.MSG_WAITALL), 4)[0]


def authenticate(node, token):
    with connect(node) as connection:
        return call(connection, 36, 0, struct.pack(">i", len(token)) + token)


def test_three_nodes_serve_librdkafka_and_the_commands_under_acls(start, kdc, command):
    cluster = start(nodes=3, num_io_threads=2, **ACLS)
    node = cluster.nodes[1]
    cluster.create("t", partitions=3)
    cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:alice", "--operation", "All", "--topic", "t")
    for each in cluster.nodes.values():
        wait_for(lambda each=each: '"t" with 3 partitions' in kdc.kcat(each, "alice", "-L").stdout, "the ACL")
    assert kdc.kcat(node, "alice", "-P", "-t", "t", "-X", "acks=all", text="one\n").returncode == 0
    command(node, kdc.java_settings("alice"), "produce", "t", text="two\n")
    assert sorted(kdc.kcat(node, "alice", "-C", "-t", "t", "-e", "-X", "fetch.wait.max.ms=10").stdout.split()) == ["one", "two"]
    assert sorted(command(node, kdc.java_settings("alice"), "consume", "t", "--until-end").split()) == ["one", "two"]
    assert "Topic authorization failed" in kdc.kcat(node, "bob", "-L", "-t", "t").stdout
    cluster.wait_in_sync("t")
    assert not any("SASL authentication failed" in each.log() for each in cluster.nodes.values())


def test_a_command_takes_each_kind_of_config(start, kdc, command, tmp_path):
    cluster = start()
    node, sasl = cluster.nodes[1], {"security.protocol": "SASL_PLAINTEXT"}
    cluster.create("t")
    named = {**sasl, "sasl.kerberos.service.name": "kafka"}
    assert "t" in command(node, {**sasl, "sasl.kerberos.keytab": kdc.keytab("alice"), "sasl.kerberos.principal": "alice"}).split()
    assert "t" in command(node, named, KRB5CCNAME=kdc.kinit("bob")).split()
    assert "run kinit" in command(node, named, status=1)
    cached = f'{MODULE}useTicketCache=true ticketCache="{kdc.kinit("bob")}" serviceName=kafka client=true'
    assert "the option client of Krb5LoginModule has no effect" in command(node, {**sasl, "sasl.jaas.config": cached + ";"})
    assert "run kinit" in command(node, {**sasl, "sasl.jaas.config": cached + " principal=alice;"}, status=1)
    (tmp_path / "jaas.conf").write_text(f"KafkaClient {{ {kdc.jaas('alice')} }};")
    options = f"-Djava.security.auth.login.config={tmp_path}/jaas.conf -Djava.security.krb5.conf={kdc.config}"
    assert "t" in command(node, named, KAFKA_OPTS=options, KRB5_CONFIG="/dev/null").split()
    unknown = command(node, {**kdc.java_settings("alice"), "sasl.kerberos.service.name": "other"}, status=1)
    assert f"cannot get a Kerberos ticket for other/{node.host}@{REALM}" in unknown


def test_a_node_reads_the_jaas_file_and_javas_krb5_conf(clusters, kdc, command, tmp_path):
    options = (f"-Djava.security.auth.login.config={tmp_path}/jaas.conf -Djava.security.krb5.conf={kdc.config} "
               "-Djava.security.krb5.kdc=127.0.0.1")
    cluster = clusters(nodes=1, start=False, environment={"KAFKA_OPTS": options, "KRB5_CONFIG": "/dev/null"})
    node = cluster.nodes[1]
    (tmp_path / "jaas.conf").write_text(f"KafkaServer {{ {kdc.jaas('kafka/' + node.host)[:-1]} debug=true; }};")
    node.start(**{name: value for name, value in kdc.node_settings(node).items() if "jaas" not in name})
    cluster.wait_ready()
    command(node, kdc.java_settings("alice"))
    assert re.search('has no effect.*option="debug"', node.log()) and "-Djava.security.krb5.kdc has no effect" in node.log()


def test_rules_name_the_user_and_refuse_the_rest(start, kdc, command):
    cluster = start(**ACLS, **{"listener.name.sasl.sasl.kerberos.principal.to.local.rules":
                               "RULE:[2:$1](kafka),RULE:[2:$1-$2](App-.*)s/-/./L,RULE:[1:$1](empty)s/.*//"})
    node = cluster.nodes[1]
    cluster.create("t")
    cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:app.eu", "--operation", "All", "--topic", "t")
    assert "t" in command(node, kdc.java_settings("App/EU")).split()
    assert "t" not in command(node, kdc.java_settings("App/US")).split()
    assert REFUSED in command(node, kdc.java_settings("alice"), status=1)
    assert f"maps alice@{REALM} to no user: no rule applies" in node.log()
    assert REFUSED in command(node, kdc.java_settings("empty"), status=1)


def test_a_wrong_key_is_refused_and_a_new_one_needs_no_restart(start, kdc, command):
    node = start().nodes[1]
    old = kdc.keytab("carol").rename(kdc.directory / "old.keytab")
    kdc.add("carol")
    assert f"Kerberos login of carol@{REALM}" in command(node, kdc.java_settings("carol", old), status=1)
    assert "has no key for bob" in command(node, kdc.java_settings("bob", old), status=1)
    keytab = kdc.keytab("kafka/" + node.host)
    before = keytab.read_bytes()
    after = kdc.add("kafka/" + node.host).read_bytes()
    keytab.write_bytes(before)
    assert REFUSED in command(node, kdc.java_settings("carol"), status=1)
    assert re.search("cannot accept the Kerberos ticket.*kvno", node.log())
    keytab.write_bytes(after)
    command(node, kdc.java_settings("carol"))


@pytest.mark.parametrize("version", [7, 300])
def test_the_key_for_a_ticket_is_chosen_as_in_java(start, kdc, command, tmp_path, version):
    node = start(num_io_threads=2).nodes[1]
    name, weaker = "kafka/" + node.host, "aes128-cts-hmac-sha1-96"
    kdc.run("kadmin.local", text=f"cpw -pw good {name}\nmodprinc -kvno {version} {name}\n")

    def key(number, password, principal=name, cipher=CIPHER):
        return principal, number, cipher, password

    accepted = [[key(1, "good")], [key(0, "good"), key(9, "bad")], [key(70000, "good"), key(2, "bad")],
                [key(0, "bad"), key(version, "good"), key(version + 1, "bad")], [key(2, "bad"), key(2, "good")],
                [key(version, "bad", cipher=weaker), key(1, "good"), key(version, "bad", "host/other")],
                [key(1, "good", name.upper())],
                # Only MIT Kerberos chooses the right key of these two.
                [key(version, "good"), key(version, "bad")], [key(255, "bad"), key(version % 256, "good")]]
    refused = [[key(1, "bad")], [key(1, "good"), key(2, "bad")], [key(version, "bad"), key(version + 1, "good")],
               [key(0, "bad"), key(9, "good")], [key(version, "good", cipher=weaker)],
               [key(1, "bad"), key(version, "good", name.replace("kafka/", "kaf/ka"))]]
    for entries in accepted + refused:
        kdc.write_keytab(kdc.keytab_of(name), entries)
        output = command(node, kdc.java_settings("alice"), status=int(entries in refused))
        assert (REFUSED in output) == (entries in refused), entries

    # The keytab's other principals are not this listener's.
    kdc.run("kadmin.local", text=f"addprinc -pw other http/{node.host}\n")
    kdc.write_keytab(kdc.keytab_of(name), [key(1, "good"), key(1, "other", "http/" + node.host)])
    assert REFUSED in command(node, {**kdc.java_settings("alice"), "sasl.kerberos.service.name": "http"}, status=1)

    command(node, kdc.java_settings(name, kdc.write_keytab(tmp_path / "own", [key(1, "bad", name.upper()), key(2, "good", name.upper())])))
    for passwords in ("good", "bad"), ("bad", "good"):
        command(node, kdc.java_settings(name, kdc.write_keytab(tmp_path / "own", [key(version, each) for each in passwords])))


def test_a_ticket_as_large_as_those_of_active_directory_is_accepted(start, kdc, command):
    """This KDC puts no groups into the PAC, so the client's addresses give the ticket its size."""
    node = start(num_io_threads=2).nodes[1]
    lines = "".join(f"extra_addresses = 127.0.{i // 250}.{i % 250 + 1}\n" for i in range(3000))
    config, cache = kdc.directory / "large.conf", kdc.directory / "large.cache"
    config.write_text(kdc.config.read_text().replace("[realms]", lines + "[realms]"))

    kdc.run("env", f"KRB5_CONFIG={config}", "kinit", "-a", "-k", "-t", kdc.keytab("alice"), "-c", cache, "alice")
    before = cache.stat().st_size
    kdc.run("kvno", "-c", cache, "kafka/" + node.host)
    assert cache.stat().st_size - before > 45000

    command(node, {"security.protocol": "SASL_PLAINTEXT", "sasl.kerberos.service.name": "kafka"}, KRB5CCNAME=cache)


def test_bad_and_replayed_tokens_are_refused(start, kdc, command):
    node = start().nodes[1]
    for token in b"", b"x", b"\x60\x84\xff\xff\xff\xff", bytes(100_000):
        assert authenticate(node, token) == AUTHENTICATION_FAILED
    with connect(node) as connection:  # It closes while its step is under way.
        connection.sendall(struct.pack(">ihhihi", 15, 36, 0, 1, -1, 1) + b"x")
    # The test stands in for a broker, to get a real first token for this node.
    with socket.create_server((node.host, 0)) as server:
        path = kdc.directory / "replay.properties"
        path.write_text("".join(f"{name}={value}\n" for name, value in kdc.java_settings("alice").items()))
        with subprocess.Popen([CAIRN, "topic", "list", "--bootstrap-server", "%s:%d" % server.getsockname(), "--command-config", path],
                              env={**os.environ, **kdc.environment}, stderr=subprocess.DEVNULL) as client:
            try:
                token = relay_until_token(server, node)
            finally:
                client.kill()
    assert authenticate(node, token) == 0
    assert authenticate(node, token) == AUTHENTICATION_FAILED
    command(node, kdc.java_settings("alice"))


def frame(connection):
    size = connection.recv(4, socket.MSG_WAITALL)
    return size + connection.recv(struct.unpack(">i", size)[0], socket.MSG_WAITALL)


def relay_until_token(server, node):
    server.settimeout(GUARD_S)
    with server.accept()[0] as client, socket.create_connection((node.host, SASL_PORT), GUARD_S) as broker:
        while (request := frame(client))[4:6] != b"\0\x24":
            broker.sendall(request)
            client.sendall(frame(broker))
    begin = request.index(b"\x60\x82")
    return request[begin:begin + 4 + struct.unpack_from(">H", request, begin + 2)[0]]


@pytest.mark.parametrize("settings, message", [
    ({JAAS: '{module}useKeyTab=true storeKey=true keyTab="/nowhere" principal=a;'}, "cannot read the key of a from the keytab /nowhere"),
    ({JAAS: '{module}useKeyTab=true storeKey=true keyTab="/dev/zero" principal=a;'}, "is not a regular file"),
    ({JAAS: '{module}useKeyTab=true storeKey=true keyTab="file:{keytab}" principal=a;'}, "has no key for a"),
    ({JAAS: "{module}useKeyTab=true principal=a;"}, "needs useKeyTab=true and storeKey=true"),
    ({JAAS: "{module}useKeyTab=true storeKey=true;"}, "needs the option principal"),
    ({JAAS: "{module}useKeyTab=true storeKey=true principal=a serviceName=b;"}, "serviceName differs"),
    ({JAAS: '{module}useKeyTab=true storeKey=true keyTab="{keytab}" principal=bob isInitiator=false;'}, "isInitiator=false"),
    ({"sasl.kerberos.service.name": ""}, "sasl.kerberos.service.name is not set"),
    ({"sasl.kerberos.ticket.renew.jitter": "2"}, "must be between 0 and 1"),
    ({"sasl.kerberos.principal.to.local.rules": "DEFAULT,RULE:x"}, "rule 2, 'RULE:x', cannot be used"),
])
def test_a_wrong_config_stops_the_start(clusters, kdc, settings, message):
    node = clusters(nodes=1, start=False, environment=kdc.environment).nodes[1]
    wrong = {name: value.format(module=MODULE, keytab=kdc.keytab("bob")) for name, value in settings.items()}
    node.start(**{**kdc.node_settings(node), **wrong})
    assert node.process.wait(GUARD_S) == 1
    node.process = None
    assert message in node.log()


def test_tickets_are_renewed_from_the_keytab_and_from_a_cache(clusters, kdc):
    cluster = clusters(nodes=1, start=False, environment=kdc.environment, sasl_kerberos_min_time_before_relogin=0,
                       sasl_kerberos_ticket_renew_window_factor=0, sasl_kerberos_ticket_renew_jitter=0)
    node = cluster.nodes[1]
    kdc.add("renewer", "-maxrenewlife 1d")
    cached = f'{MODULE}useTicketCache=true ticketCache="{kdc.kinit("renewer", "-r", "1d", "-l", "1h")}" principal=renewer;'
    settings = kdc.node_settings(node)
    node.start(**{**settings, JAAS: cached, "listener.name.sasl.sasl.enabled.mechanisms": "SCRAM-SHA-256"})
    for principal in "kafka/", "renewer":
        wait_for(lambda name=principal: len(re.findall(f'got a Kerberos ticket.*principal="{name}', node.log())) >= 3, "renewals")
    assert re.search(f"TGS_REQ.*ISSUE.*renewer@{REALM} for krbtgt", kdc.log.read_text())
    assert not (kdc.directory / "cache").exists()


def test_a_kdc_that_never_responds_delays_nothing_else(start, kdc, command):
    with socket.create_server(("127.0.0.1", 0)) as silent, socket.socket(type=socket.SOCK_DGRAM) as datagrams:
        datagrams.bind(silent.getsockname())
        silent.settimeout(GUARD_S)
        config = kdc.write_config("silent.conf", silent.getsockname()[1])
        node = start(environment={**kdc.environment, "KRB5_CONFIG": str(config)},
                     listener_security_protocol_map="PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT").nodes[1]
        held, _ = silent.accept()  # The node's own login, for connections to other brokers.
        command(node, kdc.java_settings("alice"), "produce", "t", text="one\n")
        assert command(node, kdc.java_settings("alice"), "consume", "t", "--until-end") == "one\n"
        assert node.stop() == 0
        assert "Kerberos ticket" not in node.log(), "the node's own login has ended, so it was waited for"
        held.close()


def close_after_handshake(server, node):
    """As a broker does with a client that sends no token in time."""
    with server.accept()[0] as client, socket.create_connection((node.host, SASL_PORT), GUARD_S) as broker:
        request = b""
        while request[4:6] != b"\0\x11":
            broker.sendall(request := frame(client))
            client.sendall(frame(broker))


def test_a_command_names_the_kdc_that_never_responds(start, kdc, command):
    node, relay = start().nodes[1], SimpleNamespace(host=own_address())
    with socket.create_server(("127.0.0.1", 0)) as silent, socket.create_server((relay.host, SASL_PORT)) as server:
        threading.Thread(target=close_after_handshake, args=(server, node), daemon=True).start()
        config = kdc.write_config("silent.conf", silent.getsockname()[1])
        assert "Check that the KDC" in command(relay, kdc.java_settings("alice"), status=1, KRB5_CONFIG=str(config))


def test_a_node_without_gssapi_maps_no_kerberos_library(clusters):
    node = clusters(nodes=1).nodes[1]
    assert not re.search("krb5|gssapi", pathlib.Path(f"/proc/{node.process.pid}/maps").read_text())


def test_the_example_in_the_docs_works(clusters, kdc, command):
    cluster = clusters(nodes=1, start=False, environment=kdc.environment)
    node = cluster.nodes[1]
    page = pathlib.Path(ROOT, "docs/secure/kerberos.md").read_text()
    for example, real in (("kafka1.example.com", node.host), ("EXAMPLE.COM", REALM), (":9092", f":{SASL_PORT}"),
                          ("/etc/cairn/kafka.keytab", str(kdc.keytab("kafka/" + node.host)))):
        page = page.replace(example, real)
    server, client = re.findall(r"```properties\n(.*?)```", page, re.S)
    words = node.configure()
    pathlib.Path(words[-1]).write_text(f"{server}log.dirs={node.disks[0]}\nadmin.listeners=\n")
    node.launch(words).port = SASL_PORT
    wait_for(node.answers, "the node")
    command(node, dict(line.split("=", 1) for line in client.splitlines()), KRB5CCNAME=kdc.kinit("alice"))


def test_the_rules_in_the_docs_map_their_examples(start, kdc, command):
    """This KDC's realm stands for the page's two."""
    page = re.sub(r"(AD\.)?EXAMPLE\.COM", REALM, pathlib.Path(ROOT, "docs/secure/kerberos.md").read_text())
    rows = re.findall(r"^\| `(RULE:.*)` \| `(.*)@.*` \| `(.*)` \|$", page, re.M)
    assert len(rows) == 2

    rules = ",".join([*(rule for rule, _, _ in rows), "DEFAULT"])
    cluster = start(**ACLS, **{"listener.name.sasl.sasl.kerberos.principal.to.local.rules": rules})
    for _, _, user in rows:
        cluster.create(user)
        cluster.cairn("acl", "add", user, "describe", "--topic", user)

    for _, principal, user in rows:
        listed = command(cluster.nodes[1], kdc.java_settings(principal)).split()
        assert [name for _, _, name in rows if name in listed] == [user]


def test_doctor_reports_a_missing_keytab(start, kdc, tmp_path):
    node = start().nodes[1]
    keytab = pathlib.Path(re.search('keyTab="(.*?)"', kdc.node_settings(node)[JAAS])[1])
    moved = keytab.rename(tmp_path / "moved")
    try:
        assert "listener SASL of broker 1 cannot check GSSAPI" in node.cluster.run("doctor").stdout
    finally:
        moved.rename(keytab)
    wait_for_findings(node, http=False)
