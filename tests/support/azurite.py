"""Azurite from npm as Azure Blob Storage: on 127.0.0.1, with signature checks and without telemetry.

It is used like seaweed.Seaweed. `PYTHONPATH=tests python3 -m support.azurite` only installs it, into build/azurite.
"""
import contextlib
import http.client
import json
import pathlib
import shutil
import subprocess
import tempfile

from support.azure_client import ACCOUNT, AZURE, KEY, AzureClient, settings_for
from support.cluster import ROOT, free_port, wait_for

VERSION = "3.38.0"
HOST = "127.0.0.1"


def install():
    """The path of the Blob service's script; None if there is no Node.js, or it is not installed and there is no npm."""
    home = pathlib.Path(ROOT, "build/azurite")
    package = home / "node_modules/azurite/package.json"
    if not shutil.which("node"):
        return None

    # npm writes the lock file last.
    if not (home / "package-lock.json").exists() or json.loads(package.read_text())["version"] != VERSION:
        if not shutil.which("npm"):
            return None
        home.mkdir(parents=True, exist_ok=True)
        subprocess.run(["npm", "install", "--prefix", home, "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error",
                        "--save-exact", f"azurite@{VERSION}"], check=True, stdout=subprocess.DEVNULL)
    return package.parent / "dist/src/blob/main.js"


class Azurite:
    TIMEOUT = AZURE + "timeout.ms"

    def __init__(self):
        self.script = install()
        assert self.script, "Azurite needs Node.js and npm"
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="cairn-azure-"))
        self.port = free_port()
        self.address = f"{HOST}:{self.port}"
        self.process = None

    def has_container(self):
        assert self.process.poll() is None, (self.directory / "log").read_text()[-2000:]
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(self.client()) as client:
            return client.request("PUT")[0] in (201, 409)
        return False

    def __enter__(self):
        command = [shutil.which("node"), self.script, "--blobHost", HOST, "--blobPort", str(self.port), "--location", self.directory,
                   "--blobKeepAliveTimeout", "3600", "--disableTelemetry", "--silent"]
        with open(self.directory / "log", "w") as log:
            self.process = subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            env={"HOME": str(self.directory), "AZURITE_ACCOUNTS": f"{ACCOUNT}:{KEY}"})
        try:
            wait_for(self.has_container, "Azurite to start")
            with contextlib.closing(AzureClient(self.address, "d3Jvbmc=")) as stranger:
                assert stranger.request("GET", query={"comp": "list"})[0] == 403, "Azurite does not check signatures"
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def client(self):
        return AzureClient(self.address)

    def settings(self, address=None, prefix="cairn", credentials=None):
        """The broker configs for this server, or for a proxy in front of it."""
        return settings_for(f"http://{address or self.address}", prefix, credentials)


if __name__ == "__main__":
    print(install() or "Node.js or npm is missing")
