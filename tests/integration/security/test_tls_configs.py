"""Keystores, truststores, TLS versions and cipher suites in the forms that Kafka takes."""
import ssl
import subprocess

from support.cluster import CAIRN, GUARD_S, wait_for
from support.keystores import HOST_NAME, pki, serve  # noqa: F401
from support.stores import Identity, jks, openssl

ECDSA_128, ECDSA_256 = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"


def test_jks_and_pkcs12_keystores_serve_their_whole_chain(pki, serve):  # noqa: F811
    keystores = [
        pki.keystore(jks("secret", [pki.broker]), "secret"),
        pki.keystore(jks("secret", [pki.broker], [pki.root], "other"), "secret", key_password="other", keystore_type="jks"),
        pki.keystore(jks("p\u00e4ss\U0001f511", [pki.broker], version=1), r"p\u00e4ss\ud83d\udd11", keystore_type="Pkcs12"),
        pki.keystore(jks("secret", [pki.root, pki.user, pki.broker]), "secret"),
        pki.keystore(pki.pkcs12(), "secret", keystore_type="JKS"),
        pki.keystore(pki.pkcs12("-legacy"), "secret", keystore_type="pkcs12"),
    ]
    node, ports = serve(*keystores)
    for port in ports:
        assert pki.connect(node, port)[2] == pki.broker.der, port


def test_a_keystore_with_two_key_algorithms_serves_both(pki, serve):  # noqa: F811
    node, (port,) = serve(pki.keystore(jks("secret", [pki.rsa, pki.broker]), "secret"))
    for ciphers, identity in ("aRSA+ECDHE", pki.rsa), ("aECDSA", pki.broker):
        assert pki.connect(node, port, ciphers=ciphers, newest=ssl.TLSVersion.TLSv1_2)[2] == identity.der


def test_pem_is_read_whatever_its_white_space(pki, serve):  # noqa: F811
    key, chain = pki.broker.key.read_text(), pki.broker.crt.read_text() + pki.issuer.crt.read_text()
    encrypt = "-in", pki.broker.key, "-passout", "pass:secret"

    def inline(key, line_break, **more):
        return {"ssl.keystore.type": "PEM", "ssl.keystore.key": key.strip().replace("\n", line_break),
                "ssl.keystore.certificate.chain": chain.strip().replace("\n", line_break), **more}

    node, ports = serve(
        inline(key, " "),
        inline(key, " \\\n    "),
        inline(openssl("pkcs8", "-topk8", "-v1", "PBE-MD5-DES", "-provider", "legacy", "-provider", "default",
                       *encrypt).decode(), "\\\n", **{"ssl.key.password": "secret"}),
        pki.keystore(("Bag Attributes\n" + chain + key).replace("\n", "\r\n  "), keystore_type="pem"),
        pki.keystore(openssl("ec", "-aes128", *encrypt).decode() + chain, key_password="secret"),
        pki.keystore(openssl("pkcs8", "-topk8", "-v1", "PBE-SHA1-3DES", *encrypt).decode() + chain, key_password="secret"),
    )
    for port in ports:
        assert pki.connect(node, port)[2] == pki.broker.der, port


def test_truststores_admit_only_what_they_trust(pki, serve):  # noqa: F811
    stranger = Identity(pki.directory, "stranger")
    clear = openssl("pkcs12", "-export", "-nokeys", "-certpbe", "NONE", "-in", pki.root.crt, "-passout", "pass:secret")

    def trusting(content, auth="required", **more):
        return pki.keystore(pki.broker.pem.read_text(), truststore_location=pki.file(content), client_auth=auth, **more)

    node, ports = serve(
        trusting(jks("secret", trusted=[pki.rsa, pki.root]), truststore_password="secret"),
        trusting(jks("secret", trusted=[pki.root]), auth="REQUIRED"),
        trusting(clear, auth="Required", truststore_type="pkcs12"),
        trusting(jks("secret", [pki.broker]), truststore_password="secret"),
    )
    for port in ports[:-1]:
        assert [bool(pki.connect(node, port, user)) for user in (pki.user, stranger, None)] == [True, False, False], port
    # Of a key entry, Java trusts the certificate and not its issuers.
    assert [bool(pki.connect(node, ports[-1], user)) for user in (pki.broker, pki.user)] == [True, False]


def test_a_replaced_jks_keystore_needs_no_restart(pki, serve):  # noqa: F811
    configs = pki.keystore(jks("secret", [pki.broker], key_password="other"), "secret", key_password="other")
    node, (port,) = serve(configs)
    renewed = Identity(pki.directory, "renewed", pki.issuer, subject="/CN=broker", extensions=HOST_NAME)
    configs["ssl.keystore.location"].write_bytes(jks("secret", [renewed], key_password="other"))
    wait_for(lambda: pki.connect(node, port)[2] == renewed.der, "the new certificate")


def test_versions_follow_protocols_and_suites(pki, serve):  # noqa: F811
    tls12_128, tls12_256 = ("TLSv1.2", "ECDHE-ECDSA-AES128-GCM-SHA256"), ("TLSv1.2", "ECDHE-ECDSA-AES256-GCM-SHA384")
    tls13_128, tls13_256 = ("TLSv1.3", "TLS_AES_128_GCM_SHA256"), ("TLSv1.3", "TLS_AES_256_GCM_SHA384")
    rows = [  # Configs; what a client with both versions gets; what one with only TLS 1.2 gets.
        ({"enabled_protocols": "TLSv1.2,TLSv1.1,TLSv1,SSLv3"}, tls12_256, tls12_256),
        ({"enabled_protocols": "TLSv1.1, TLSv1.3"}, tls13_256, None),
        ({"enabled_protocols": "", "protocol": "TLSv1.2"}, tls13_256, tls12_256),
        ({"cipher_suites": ECDSA_128 + ",SSL_RSA_WITH_RC4_128_SHA," + ECDSA_256}, tls12_128, tls12_128),
        ({"cipher_suites": "TLS_AES_128_GCM_SHA256,TLS_EMPTY_RENEGOTIATION_INFO_SCSV"}, tls13_128, None),
        ({"cipher_suites": ECDSA_256 + ", TLS_AES_128_GCM_SHA256"}, tls13_128, tls12_256),
    ]
    node, ports = serve(*(pki.keystore(pki.broker.pem.read_text(), **configs) for configs, _, _ in rows))
    for port, (configs, *expected) in zip(ports, rows, strict=True):
        found = [pki.connect(node, port, newest=newest) for newest in (ssl.TLSVersion.TLSv1_3, ssl.TLSVersion.TLSv1_2)]
        assert [one and one[:2] for one in found] == expected, configs
    assert "TLSv1.1 is insecure and stays disabled" in node.log()
    assert "SSL_RSA_WITH_RC4_128_SHA is not supported" in node.log()


def test_commands_take_the_same_configs(pki, serve):  # noqa: F811
    node, (port,) = serve(pki.keystore(pki.broker.pem.read_text(), truststore_location=pki.root.crt,
                                       client_auth="required", enabled_protocols="TLSv1.3"))
    client = pki.keystore(jks("secret", [pki.user], key_password="other"), "secret", key_password="other",
                          truststore_location=pki.file(jks("trust", trusted=[pki.root])))

    def first_error(configs):
        path = pki.file("".join("%s=%s\n" % item for item in {"security.protocol": "SSL", **client, **configs}.items()))
        with subprocess.Popen([CAIRN, "topic", "list", "--bootstrap-server", "%s:%d" % (node.host, port), "--command-config",
                               path], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as command:
            line = command.stderr.readline()
            if line:
                command.kill()
            return line or command.wait(GUARD_S)

    check = "ssl.endpoint.identification.algorithm"
    assert first_error({check: ""}) == 0
    assert first_error({check: "None"}) == 0
    assert "mismatch" in first_error({check: "Https"})
    assert "'off' is unknown" in first_error({check: "off"})
    assert "protocol version" in first_error({check: "", "ssl.protocol": "TLSv1.2"})


def test_a_store_that_cannot_be_used_gets_its_cause_and_cure(pki, tmp_path):  # noqa: F811
    good, pem = jks("hunter2", [pki.broker], key_password="hunter3"), pki.broker.pem.read_text()
    changed = good[:22] + b"\1" + good[23:]
    small = Identity(pki.directory, "small", pki.issuer, rsa=1024)
    sha1 = Identity(pki.directory, "sha1", pki.issuer, digest="sha1")
    locked = openssl("pkcs8", "-topk8", "-in", pki.broker.key, "-passout", "pass:hunter2").decode()
    about_the_file = [
        (pki.keystore(good, "hunter4", key_password="hunter3"), "ssl.keystore.password is wrong"),
        (pki.keystore(changed, "hunter2", key_password="hunter3"), "the integrity check failed"),
        (pki.keystore(good), "set ssl.keystore.password"),
        (pki.keystore(good, "hunter2"), "alias 'broker' cannot be decrypted with ssl.keystore.password; set ssl.key.password"),
        (pki.keystore(good[:-30], "hunter2"), "truncated or damaged"),
        (pki.keystore(jks("hunter2", trusted=[pki.root]), "hunter2"), "the keystore has no private key"),
        (pki.keystore(b"\xce" * 4 + good[4:], "hunter2"), "-srcstoretype JCEKS"),
        (pki.keystore(b"0", "hunter2", keystore_type="BCFKS"), "-srcstoretype BCFKS"),
        (pki.keystore(pki.pkcs12(), "hunter2"), "ssl.keystore.password is wrong"),
        (pki.keystore(pki.broker.der), "openssl x509 -inform DER"),
        (pki.keystore(pem.encode("utf-16")), "UTF-16"),
        (pki.keystore(locked + pki.broker.crt.read_text()), "the key at line 1 is encrypted; set ssl.key.password"),
        (pki.keystore(pem.replace("CERTIFICATE-----\nM", "CERTIFICATE-----\n!", 1)), "the certificate at line 6 is"),
        (pki.keystore(pki.user.key.read_text() + pki.broker.crt.read_text()), "does not match the certificate of CN=broker"),
        (pki.keystore(small.pem.read_text()), "CN=small has a 1024-bit RSA key, which is too weak; issue a new"),
        (pki.keystore(jks("hunter2", [sha1]), "hunter2"), "CN=sha1 is signed with ecdsa-with-SHA1, which is too weak"),
    ]
    others = [
        (pki.keystore(pem, truststore_location=pki.file(good), truststore_password="hunter4"), "ssl.truststore.password is wrong"),
        (pki.keystore(pem, truststore_location=pki.file(pki.pkcs12())), "set ssl.truststore.password"),
        (pki.keystore(pem, enabled_protocols="TLSv1.1"), "add TLSv1.2 or TLSv1.3"),
        (pki.keystore(pem, enabled_protocols="TLSv1.2,TLSv1.4"), "'TLSv1.4' is not a TLS version"),
        (pki.keystore(pem, enabled_protocols="TLSv1.3", cipher_suites=ECDSA_256), "no supported suite for a version"),
    ]
    for configs, cause in about_the_file + others:
        given = {"node.id": 1, "log.dir": tmp_path, "listeners": "PLAINTEXT://127.0.0.1:3,SSL://127.0.0.1:1,CONTROLLER://127.0.0.1:2",
                 **configs}
        done = subprocess.run([CAIRN, "server", *(word for item in given.items() for word in ("--override", "%s=%s" % item))],
                              capture_output=True, text=True, timeout=GUARD_S)
        assert done.returncode == 1 and cause in done.stderr and "hunter" not in done.stderr, (cause, done.stderr)
        assert (configs, cause) in others or str(configs["ssl.keystore.location"]) in done.stderr
