"""Stores that Java's keytool wrote."""
import subprocess

from support.keystores import pki, serve  # noqa: F401


def keytool(*options):
    subprocess.run(["keytool", "-J-Xmx64m", "-J-XX:TieredStopAtLevel=1", "-noprompt", *map(str, options)], check=True,
                   capture_output=True)


def test_stores_of_keytool_are_read(pki, serve, tmp_path):  # noqa: F811
    source = "-importkeystore", "-srckeystore", pki.file(pki.pkcs12("-name", "own")), "-srcstorepass", "secret", "-srcalias", "own"
    keys, java8, trust = tmp_path / "keys.jks", tmp_path / "java8.p12", tmp_path / "trust.jks"
    keytool(*source, "-deststoretype", "JKS", "-destkeystore", keys, "-deststorepass", "secret", "-destkeypass", "another")
    keytool("-J-Dkeystore.pkcs12.legacy", *source, "-deststoretype", "PKCS12", "-destkeystore", java8, "-deststorepass", "secret")
    keytool("-importcert", "-alias", "ca", "-file", pki.root.crt, "-storetype", "JKS", "-keystore", trust, "-storepass", "trusted")
    mutual = {"truststore_location": trust, "client_auth": "required"}
    node, ports = serve(pki.keystore(keys.read_bytes(), "secret", key_password="another", truststore_password="trusted", **mutual),
                        pki.keystore(java8.read_bytes(), "secret", **mutual))
    for port in ports:
        assert pki.connect(node, port, pki.user)[2] == pki.broker.der
        assert pki.connect(node, port) is None
