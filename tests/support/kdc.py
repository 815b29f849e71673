"""MIT's KDC on loopback for one test or module, and the settings of nodes and clients that use it. It needs no DNS."""
import os
import pathlib
import shutil
import socket
import subprocess

from support.cluster import CONTROLLER_PORT, GUARD_S, free_port, wait_for

REALM = "CAIRN.TEST"
MODULE = "com.sun.security.auth.module.Krb5LoginModule required "
SASL_PORT = 9094
CIPHER = "aes256-cts-hmac-sha1-96"


def program(name):
    path = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    assert path, f"{name} is missing; run deploy/deps.sh"
    return path


class Kdc:
    def __init__(self, directory):
        self.directory = pathlib.Path(directory, "kdc")
        self.directory.mkdir()
        self.port = free_port()
        self.config = self.write_config("krb5.conf", self.port)
        self.log = self.directory / "log"
        (self.directory / "kdc.conf").write_text(
            f"[kdcdefaults]\nkdc_listen = 127.0.0.1:{self.port}\nkdc_tcp_listen = 127.0.0.1:{self.port}\n"
            f"[realms]\n{REALM} = {{\ndatabase_name = {self.directory}/db\nkey_stash_file = {self.directory}/stash\n"
            f"supported_enctypes = {CIPHER}:normal\nmax_renewable_life = 1d\n}}\n[logging]\ndefault = FILE:{self.log}\n")
        # For every process that uses this KDC. None of them sees this machine's own Kerberos files.
        self.environment = {"KRB5_CONFIG": str(self.config), "KRB5CCNAME": f"FILE:{self.directory}/cache",
                            "KRB5_KDC_PROFILE": str(self.directory / "kdc.conf")}
        self.run("kdb5_util", "create", "-s", "-P", "master")
        self.process = subprocess.Popen([program("krb5kdc"), "-n"], env={**os.environ, **self.environment},
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for(self.listens, "the KDC")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def listens(self):
        assert self.process.poll() is None, self.log.read_text()
        with socket.socket() as connection:
            return connection.connect_ex(("127.0.0.1", self.port)) == 0

    def write_config(self, name, port):
        """A krb5.conf whose KDC is at this port."""
        path = self.directory / name
        path.write_text(f"[libdefaults]\ndefault_realm = {REALM}\ndns_lookup_kdc = false\ndns_lookup_realm = false\n"
                        "dns_uri_lookup = false\nrdns = false\ndns_canonicalize_hostname = false\nqualify_shortname = \"\"\n"
                        f"udp_preference_limit = 1\n[realms]\n{REALM} = {{\nkdc = 127.0.0.1:{port}\n}}\n")
        return path

    def run(self, name, *arguments, text=None):
        return subprocess.run([program(name), *map(str, arguments)], input=text, env={**os.environ, **self.environment},
                              check=True, capture_output=True, text=True, timeout=GUARD_S).stdout

    def keytab_of(self, name):
        return self.directory / (name.replace("/", "_") + ".keytab")

    def add(self, name, options=""):
        """Creates the principal, or gives it a new key. Returns its keytab."""
        self.run("kadmin.local", text=f"addprinc -randkey +requires_preauth {options} {name}\nktadd -k {self.keytab_of(name)} {name}\n")
        assert self.keytab_of(name).exists()
        return self.keytab_of(name)

    def keytab(self, name):
        return self.keytab_of(name) if self.keytab_of(name).exists() else self.add(name)

    def write_keytab(self, path, entries):
        """Each entry is (principal, version, cipher, password). The salt is that of the name in lower case."""
        path.unlink(missing_ok=True)
        lines = [f"addent -password -p {name} -k {version} -e {cipher} -s {REALM}{name.lower().replace('/', '')}\n{password}"
                 for name, version, cipher, password in entries]
        self.run("ktutil", text="\n".join([*lines, f"wkt {path}", ""]))
        assert path.exists()
        return path

    def jaas(self, name, keytab=None):
        return f'{MODULE}useKeyTab=true storeKey=true keyTab="{keytab or self.keytab(name)}" principal="{name}@{REALM}";'

    def kinit(self, name, *options):
        """Returns a ticket cache of its own."""
        cache = self.directory / (name.replace("/", "_") + ".cache")
        self.run("kinit", "-k", "-t", self.keytab(name), "-c", cache, *options, name)
        return cache

    def node_settings(self, node):
        """GSSAPI on SASL_PORT and between the nodes. Port 9092 stays without it, for the test itself."""
        places = ("PLAINTEXT", 9092), ("SASL", SASL_PORT), ("CONTROLLER", CONTROLLER_PORT)
        jaas = self.jaas("kafka/" + node.host)
        return {"listeners": ",".join(f"{name}://{node.host}:{port}" for name, port in places),
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                "inter.broker.listener.name": "SASL", "controller.listener.names": "CONTROLLER",
                "sasl.kerberos.service.name": "kafka",
                "listener.name.sasl.gssapi.sasl.jaas.config": jaas, "listener.name.controller.gssapi.sasl.jaas.config": jaas}

    def java_settings(self, name, keytab=None):
        """For a Java client, or one of Cairn's commands."""
        return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI", "sasl.kerberos.service.name": "kafka",
                "sasl.jaas.config": self.jaas(name, keytab)}

    def kcat(self, node, name, *arguments, text=""):
        """librdkafka, with the tickets of `name`."""
        return subprocess.run(
            ["kcat", "-b", f"{node.host}:{SASL_PORT}", "-X", "security.protocol=sasl_plaintext", "-X", "sasl.mechanisms=GSSAPI",
             "-X", "sasl.kerberos.min.time.before.relogin=0", "-m", str(GUARD_S), *arguments],
            input=text, capture_output=True, text=True,
            env={**os.environ, **self.environment, "KRB5CCNAME": f"FILE:{self.kinit(name)}"}, timeout=GUARD_S)
