"""A PostgreSQL server of Debian's, on an address of its own, with logical replication."""
import glob
import os
import pathlib
import secrets
import shutil
import signal
import subprocess
import tempfile

from support.cluster import GUARD_S, own_address, wait_for

PORT, USER, DATABASE = 5432, "cairn", "postgres"


class Postgres:
    def __init__(self):
        found = glob.glob("/usr/lib/postgresql/*/bin/postgres")
        assert found, "PostgreSQL is missing; run LONG=1 deploy/deps.sh interop"
        self.programs, self.home = pathlib.Path(max(found)).parent, pathlib.Path(tempfile.mkdtemp(prefix="cairn-postgres-"))
        self.host, self.password, self.process = own_address(), secrets.token_hex(16), None

    def start(self):
        # It refuses to run as root.
        owner = {"user": "postgres", "group": "postgres", "extra_groups": []} if os.geteuid() == 0 else {}
        (self.home / "password").write_text(self.password)
        for path in [self.home, self.home / "password"] if owner else []:
            shutil.chown(path, "postgres")

        subprocess.run([self.programs / "initdb", "--no-sync", "--no-locale", "--encoding=UTF8", "--auth=scram-sha-256", "--pwfile=password",
                        "--username", USER, "data"], cwd=self.home, stdout=subprocess.DEVNULL, check=True, timeout=GUARD_S, **owner)

        settings = {"listen_addresses": self.host, "port": PORT, "unix_socket_directories": "", "wal_level": "logical", "fsync": "off",
                    "timezone": "UTC"}
        self.process = subprocess.Popen([self.programs / "postgres", "-D", "data", *(f"--{name}={value}" for name, value in settings.items())],
                                        cwd=self.home, **owner)
        wait_for(lambda: self.psql("").returncode == 0 or self.process.poll() is not None, "PostgreSQL to start")
        return self

    def psql(self, statements):
        return subprocess.run([self.programs / "psql", "-XqAt", "--set=ON_ERROR_STOP=1", "-h", self.host, "-p", str(PORT), "-U", USER, DATABASE],
                              input=statements, env={"PGPASSWORD": self.password, "PGCLIENTENCODING": "UTF8"}, capture_output=True,
                              encoding="utf-8", timeout=GUARD_S)

    def run(self, statements):
        """Returns a line for each row."""
        done = self.psql(statements)
        assert done.returncode == 0, done.stderr
        return done.stdout.splitlines()

    def close(self):
        if self.process:
            self.process.send_signal(signal.SIGQUIT)
            self.process.wait(GUARD_S)
        shutil.rmtree(self.home)
