"""Listeners with TLS, and who the clients are that come by them."""
import json
import os
import re
import socket
import ssl
import struct
import subprocess
import time

import pytest

from support.clients import Writer, check_complete, kcat, read_all
from support.cluster import CAIRN, GUARD_S, wait_for
from support.tls import API_VERSIONS, Certificates, listeners, openssl, sealed, users  # noqa: F401


@pytest.fixture
def secured(clusters, tmp_path):
    """Starts a node with a TLS listener at port 9094; yields it with its certificates."""
    def start(**settings):
        cluster = clusters(nodes=1, start=False, log_level="debug")
        certificates = Certificates(tmp_path, cluster)
        node = cluster.nodes[1]
        keys = {"ssl_keystore_location": certificates["server.pem"], "ssl_truststore_location": certificates["ca.crt"]}
        settings = {name: str(value).replace("HOST", node.host) for name, value in {**keys, **settings}.items()}
        node.start(listeners=listeners(node), **settings)
        cluster.wait_ready()
        return node, certificates
    return start


def ask(node, certificates, *options, text=None, port=9094):
    """kcat by way of TLS; yields what it printed and its complaint."""
    done = subprocess.run(["kcat", "-b", "%s:%d" % (node.host, port), "-m", str(GUARD_S), *map(str, options)], input=text, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=GUARD_S)
    return done.stdout, done.stderr if done.returncode else ""


def test_stock_clients_come_by_tls(secured):
    node, certificates = secured(ssl_client_auth="requested")
    lines = "".join("%07d %s\n" % (i, "x" * 1000) for i in range(5000))
    assert ask(node, certificates, *certificates.client(), "-P", "-t", "a", text=lines) == ("", "")
    assert users(node) == []
    assert ask(node, certificates, *certificates.client("alice"), "-C", "-t", "a", "-e", "-q") == (lines, "")
    assert set(users(node)) == {"CN=alice"}
    assert kcat(node.cluster, "-C", "-t", "a", "-e", "-q") == lines


def test_a_rule_makes_the_user_of_the_certificate(secured):
    node, certificates = secured(ssl_client_auth="required", ssl_principal_mapping_rules="RULE:^CN=(a.*)$/$1@here/U")
    assert ask(node, certificates, *certificates.client("alice"), "-L")[1] == ""
    assert set(users(node)) == {"ALICE@HERE"}
    certificates.make("--user", "bob")
    assert ask(node, certificates, *certificates.client("bob"), "-L", "-m", 2)[1]
    assert "no rule in ssl.principal.mapping.rules maps the certificate" in node.log()


def test_nobody_comes_in_by_the_wrong_key(secured, tmp_path):
    node, certificates = secured(ssl_client_auth="required")
    (tmp_path / "other").mkdir()
    other = Certificates(tmp_path / "other", node.cluster)
    for port, options, complaint in [
        (9094, certificates.client(), "peer did not return a certificate"),
        (9094, other.client("alice"), "tlsv1 alert unknown ca"),
        (9094, [*certificates.client(), *other.client("alice")[4:]], "unable to get local issuer certificate"),
        (9094, [], "the peer does not use TLS"),
        (9092, certificates.client("alice"), "received a TLS handshake on a listener without TLS"),
    ]:
        def is_told():
            """Who gives up says so as well, and only one complaint a second is logged: the next try tells."""
            assert ask(node, certificates, *options, "-L", "-m", 2, port=port)[1], complaint
            return complaint in node.log()
        wait_for(is_told, complaint)
    assert users(node) == []


def test_who_never_finishes_a_handshake_has_to_go(secured):
    node, _ = secured(socket_connection_setup_timeout_ms=300)
    silent, slow = (socket.create_connection((node.host, 9094), GUARD_S) for _ in range(2))
    try:
        slow.sendall(b"\x16\x03\x01\x02\x00")
        assert slow.recv(1) == b""
    except ConnectionError:
        pass  # He was so slow that he had to go before he said it.
    assert silent.recv(1) == b""
    assert "the handshake timed out" in node.log()


def test_all_that_is_in_one_piece_is_heard(secured):
    """More requests in a piece than a connection may have in flight, and pieces of any size."""
    node, certificates = secured()
    with socket.create_connection((node.host, 9094), GUARD_S) as raw:
        with certificates.context().wrap_socket(raw, server_hostname=node.host) as connection:
            answers = connection.makefile("rb")
            for count, piece in (1000, 1 << 20), (3, 1), (20, 17):
                data = API_VERSIONS * count
                for at in range(0, len(data), piece):
                    connection.sendall(data[at:at + piece])
                for _ in range(count):
                    size, = struct.unpack(">i", answers.read(4))
                    assert len(answers.read(size)) == size


def test_nodes_speak_tls_with_one_another(sealed):
    cluster, _ = sealed()
    cluster.wait_ready()
    cluster.create("a", partitions=3)
    writer = Writer(cluster, "a", transactional_id="t", transaction_timeout_ms=GUARD_S * 1000)
    writer.producer.init_transactions()
    writer.producer.begin_transaction()
    for i in range(300):
        writer.write(b"%d" % i, partition=i % 3)
    writer.producer.commit_transaction()
    wait_for(lambda: sum(map(len, read_all(cluster, "a", 3).values())) == 300, "the end of the transaction")
    cluster.leader("a").kill()
    check_complete(cluster, "a", writer, 3)


def test_nodes_trust_nobody_without_a_name(sealed, tmp_path):
    """Certificates that are good, but for somebody else."""
    cluster, certificates = sealed(ssl_keystore_location=str(tmp_path / "alice.pem"))
    for node in cluster.nodes.values():
        wait_for(lambda: "address mismatch" in node.log(), "a complaint")
        assert "role=leader" not in node.log()
    for node in cluster.nodes.values():
        node.kill()
        node.start(listeners=listeners(node), ssl_keystore_location=certificates["alice.pem"],
                   ssl_endpoint_identification_algorithm="")
    cluster.wait_ready()


def pieces(path):
    """The parts of a PEM file, as they stand in a properties file."""
    with open(path) as file:
        return re.findall(r"-----BEGIN .*?-----END .*?-----\\n", file.read().replace("\n", "\\n"))


def test_keys_come_in_many_forms(secured, tmp_path):
    node, certificates = secured()
    pem, store, locked = certificates["server.pem"], certificates["server.jks"], certificates["locked.pem"]
    openssl("pkcs12", "-export", "-in", pem, "-out", store, "-passout", "pass:secret")
    openssl("pkcs8", "-topk8", "-in", pem, "-out", locked, "-passout", "pass:secret")
    key, certificate, locked_key = pieces(pem)[0], pieces(pem)[1], pieces(locked)[0]
    for settings in [
        {"ssl_keystore_location": store, "ssl_keystore_password": "secret"},
        {"ssl_keystore_location": "", "ssl_keystore_key": key, "ssl_keystore_certificate_chain": certificate},
        {"ssl_keystore_location": "", "ssl_keystore_key": locked_key, "ssl_keystore_certificate_chain": certificate,
         "ssl_key_password": "secret"},
        {"ssl_keystore_location": "/nowhere", "listener.name.ssl.ssl.keystore.location": pem},
        {"ssl_keystore_location": pem, "ssl_enabled_protocols": "TLSv1.2",
         "ssl_cipher_suites": "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"},
    ]:
        node.stop()
        node.start(listeners=listeners(node), **settings)
        node.cluster.wait_ready()
        assert ask(node, certificates, *certificates.client(), "-L")[1] == "", settings


def test_settings_that_make_no_sense_are_explained(clusters, tmp_path):
    certificates = Certificates(tmp_path, clusters(nodes=1, start=False))
    (tmp_path / "old.jks").write_bytes(b"\xce\xce\xce\xce\0\0\0\2")
    (tmp_path / "empty").write_text("")
    os.mkfifo(tmp_path / "pipe")
    for settings, complaint in [
        ([], "SSL needs a key and a certificate"),
        (["ssl.keystore.location=/nowhere"], "/nowhere"),
        (["ssl.keystore.location=" + certificates["pipe"]], "not a regular file"),
        (["ssl.keystore.location=" + certificates["old.jks"]], "keytool -importkeystore"),
        (["ssl.keystore.location=" + certificates["empty"]], "the file is empty"),
        (["ssl.keystore.location=" + certificates["ca.crt"]], "no private key can be read"),
        (["ssl.keystore.location=" + certificates["ca.pem"], "ssl.cipher.suites=TLS_NONE"], "ssl.cipher.suites"),
        (["ssl.keystore.location=" + certificates["ca.pem"], "ssl.principal.mapping.rules=RULE:("],
         "ssl.principal.mapping.rules"),
        (["ssl.client.auth=perhaps"], "not one of none|requested|required"),
    ]:
        given = ["node.id=1", "log.dir=%s" % (tmp_path / "data"), "listeners=PLAINTEXT://:3,SSL://:1,CONTROLLER://:2"]
        done = subprocess.run([CAIRN, "server", *(word for setting in given + settings for word in ("--override", setting))],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=GUARD_S)
        assert done.returncode == 1 and complaint in done.stderr, (settings, done.stderr)
    assert not (tmp_path / "data" / "meta.properties").exists()


def test_the_console_speaks_tls(secured):
    """Whole answers, though TLS holds back what the other side does not take yet; and only for whom we know."""
    node, certificates = secured(admin_listeners="https://HOST:9644", listener_name_admin_ssl_client_auth="required")
    page = b""
    with socket.create_connection((node.host, 9644), GUARD_S) as below, \
            certificates.context("alice").wrap_socket(below, server_hostname=node.host) as connection:
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        while more := connection.recv(1000):
            page += more
    assert page.startswith(b"HTTP/1.1 200") and page.endswith(b"</html>\n")
    with pytest.raises((ssl.SSLError, ConnectionError)):
        with socket.create_connection((node.host, 9644), GUARD_S) as below, \
                certificates.context().wrap_socket(below, server_hostname=node.host) as connection:
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            assert not connection.recv(1000)
            raise ConnectionError("it ended without a word")


def shown(node, certificates):
    """The certificate that a new connection gets."""
    with socket.create_connection((node.host, 9094), GUARD_S) as below, \
            certificates.context().wrap_socket(below, server_hostname=node.host) as connection:
        return connection.getpeercert(binary_form=True)


def test_a_new_certificate_needs_no_restart(secured, tmp_path):
    """As certbot and Kubernetes replace it: the file changes, and nobody says a word."""
    node, certificates = secured()
    file, first = tmp_path / "server.pem", shown(node, certificates)
    with socket.create_connection((node.host, 9094), GUARD_S) as below, \
            certificates.context().wrap_socket(below, server_hostname=node.host) as old:
        certificates.make("--host", node.host)
        second = wait_for(lambda: first != shown(node, certificates) and shown(node, certificates), "the new one")
        good = file.read_bytes()
        for wrong, reason in [(good[:200], "no private key can be read"), ((tmp_path / "alice.pem").read_bytes(), "the new certificate is CN=alice")]:
            file.write_bytes(wrong)
            wait_for(lambda: re.search('cannot reload the TLS keystore or truststore; keeping the previous certificates" .*' + reason, node.log()), reason)
            assert shown(node, certificates) == second
        certificates.make("--host", node.host)
        wait_for(lambda: shown(node, certificates) != second, "one that is good")
        old.sendall(API_VERSIONS)
        assert len(old.recv(4)) == 4
    days = re.search(r'^kafka_server_certificate_days{listener="SSL"} (\S+)$', node.get("/metrics"), re.M)
    assert 3649 < float(days[1]) < 3650
    assert {"listener": "SSL", "days": 3650.0} in json.loads(node.get("/readyz?verbose"))["certificates"]


def test_keys_change_by_settings_of_one_broker(secured, tmp_path):
    node, certificates = secured()
    cluster, first = node.cluster, shown(node, certificates)
    (tmp_path / "next").mkdir()
    (tmp_path / "next" / "ca.pem").write_bytes((tmp_path / "ca.pem").read_bytes())
    other = Certificates(tmp_path / "next", cluster)["server.pem"]

    def alter(setting, change="--add-config", name=("--entity-name", 1)):
        return cluster.run("kafka-configs", "--alter", "--entity-type", "brokers", *name, change, setting).stderr

    location = "listener.name.ssl.ssl.keystore.location"
    for setting, name, complaint in [
        ("%s=/nowhere" % location, ["--entity-name", 1], "/nowhere"),
        ("%s=%s" % (location, certificates["ca.crt"]), ["--entity-name", 1], "no private key can be read"),
        ("ssl.keystore.location=" + certificates["server.pem"], ["--entity-name", 1], "only per-listener"),
        ("%s=%s" % (location, certificates["server.pem"]), ["--entity-default"], "broker id must be specified"),
    ]:
        assert complaint in alter(setting, name=name), setting
    assert shown(node, certificates) == first
    assert alter("%s=%s" % (location, other)) == ""
    second = wait_for(lambda: first != shown(node, certificates) and shown(node, certificates), "the other one")
    node.stop()
    node.start(listeners=listeners(node), ssl_keystore_location=certificates["server.pem"],
               ssl_truststore_location=certificates["ca.crt"])
    cluster.wait_ready()
    wait_for(lambda: shown(node, certificates) == second, "what was set before the restart")
    assert alter(location, "--delete-config") == ""
    wait_for(lambda: shown(node, certificates) == first, "the first one")


def date(days):
    return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + days * 86400))


def shorten(certificates, begin, end):
    """The certificate of the nodes is made anew, to hold between two days from now."""
    request, new, database = (str(certificates.directory / name) for name in ("request", "new", "database"))
    with open(database + ".conf", "w") as file:
        file.write("[ca]\ndefault_ca=all\n[all]\ndatabase=%s\nnew_certs_dir=%s\nrand_serial=yes\ndefault_md=sha256\n"
                   "policy=any\ncopy_extensions=copy\n[any]\ncommonName=supplied\n" % (database, certificates.directory))
    open(database, "w").close()
    for command in (
            ["x509", "-x509toreq", "-copy_extensions", "copyall", "-in", certificates["server.pem"], "-signkey",
             certificates["server.pem"], "-out", request],
            ["ca", "-batch", "-notext", "-config", database + ".conf", "-cert", certificates["ca.crt"], "-keyfile",
             certificates["ca.pem"], "-in", request, "-out", new, "-startdate", date(begin), "-enddate", date(end)]):
        subprocess.run(["openssl", *command], check=True, stderr=subprocess.DEVNULL)
    with open(certificates["server.pem"]) as old, open(new) as shorter:
        key = re.search("-----BEGIN PRIVATE.*PRIVATE KEY-----\n", old.read(), re.S).group()
        content = key + shorter.read()
    with open(certificates["server.pem"], "w") as file:
        file.write(content)


def test_the_doctor_sees_a_certificate_that_ends_soon(clusters, tmp_path):
    cluster = clusters(nodes=1, start=False)
    node, certificates = cluster.nodes[1], Certificates(tmp_path, cluster)
    shorten(certificates, -87, 3)
    node.start(listeners=listeners(node), ssl_keystore_location=certificates["server.pem"],
               ssl_truststore_location=certificates["ca.crt"])
    cluster.wait_ready()
    done = subprocess.run([CAIRN, "doctor", "-o", "json", "--bootstrap-server", "%s:9094" % node.host, "--command-config",
                           certificates["alice.properties"]], stdout=subprocess.PIPE, text=True, timeout=GUARD_S)
    assert [row["finding"] for row in json.loads(done.stdout)] == ["a TLS certificate of broker 1 expires in 3 days"]


def test_old_versions_and_new_beginnings_are_refused(secured):
    node, certificates = secured()

    def talk(*options, text=""):
        return subprocess.run(["openssl", "s_client", "-connect", "%s:9094" % node.host, "-CAfile", certificates["ca.crt"], *options],
                              input=text, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=GUARD_S).stdout

    for version in "-tls1", "-tls1_1":
        assert "alert protocol version" in talk(version, "-cipher", "DEFAULT@SECLEVEL=0")
    said = talk("-tls1_2", text="R\n")
    assert "Verify return code: 0" in said and "no renegotiation" in said, said


def test_a_key_of_another_kind_and_a_damaged_certificate_are_refused(secured, tmp_path):
    node, certificates = secured()
    good = (tmp_path / "server.pem").read_text()
    chain = "".join(re.findall("-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----\n", good, re.S))
    (tmp_path / "mixed.pem").write_text(chain + subprocess.check_output(["openssl", "genpkey", "-algorithm", "ed25519"], text=True))
    (tmp_path / "cut.pem").write_text(good + chain.replace("\nM", "\n!", 1))
    for name in "mixed.pem", "cut.pem":
        done = node.cluster.run("kafka-configs", "--alter", "--broker", 1, "--add-config",
                                "listener.name.ssl.ssl.keystore.location=" + certificates[name])
        assert done.returncode == 1 and name in done.stderr, done.stderr


def test_keys_that_have_changed_step_by_step_are_taken_at_once_after_a_start(secured, tmp_path):
    node, certificates = secured(inter_broker_listener_name="SSL")
    (tmp_path / "next").mkdir()
    other = Certificates(tmp_path / "next", node.cluster)
    (tmp_path / "both.crt").write_text((tmp_path / "ca.crt").read_text() + (tmp_path / "next" / "ca.crt").read_text())
    for number, setting in enumerate(["truststore.location=" + certificates["both.crt"], "keystore.location=" + other["server.pem"]]):
        node.cluster.cairn("kafka-configs", "--alter", "--broker", 1, "--add-config", "listener.name.ssl.ssl." + setting)
        wait_for(lambda: node.log().count("reloaded the TLS keystore") > number, "the change")
    node.stop()
    node.launch(node.command(os.path.join(node.directory, "server.properties")))
    node.cluster.wait_ready()
    assert shown(node, other) and "cannot reload the TLS keystore" not in node.log()
