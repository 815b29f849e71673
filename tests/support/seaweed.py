"""SeaweedFS from conda-forge as an S3 server: on 127.0.0.1, with signature checks and without telemetry.

    with Seaweed() as s3:
        clusters(**s3.settings())                  # or s3.settings(proxy.address), see fault_proxy.py
        s3.client().list()

`PYTHONPATH=tests python3 -m support.seaweed` only installs it, into build/seaweedfs. WEED names another binary.
"""
import contextlib
import http.client
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from support.cluster import ROOT, free_port, wait_for
from support.s3_client import S3Client

VERSION = "4.18"
HOST = "127.0.0.1"
BUCKET, PREFIX, KEY_ID, SECRET = "bucket", "cairn", "TESTKEYID", "test/secret+key"


def install():
    """The path of `weed`; None if it is not installed and there is no micromamba."""
    weed = pathlib.Path(os.environ.get("WEED") or pathlib.Path(ROOT, "build/seaweedfs/bin/weed"))
    if not weed.exists():
        if "WEED" in os.environ or not shutil.which("micromamba"):
            return None
        subprocess.run(["micromamba", "create", "-q", "-y", "-p", weed.parents[1], "-c", "conda-forge", f"seaweedfs={VERSION}"],
                       check=True, stdout=subprocess.DEVNULL)
    return weed


class Seaweed:
    TIMEOUT = "remote.log.storage.s3.timeout.ms"

    def __init__(self):
        self.weed = install()
        assert self.weed, "SeaweedFS is installed with micromamba, which is missing; or set WEED to its binary"
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="cairn-s3-"))
        self.port = free_port()
        self.address = f"{HOST}:{self.port}"
        self.ports = {name: free_port() for name in (
            "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc")}
        self.process = None

    def command(self):
        identity = {"name": "cairn", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}],
                    "actions": ["Admin", "Read", "Write", "List"]}
        (self.directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
        ports = [f"-{name}={port}" for name, port in self.ports.items()]
        return [self.weed, "-logtostderr", "server", f"-ip={HOST}", f"-ip.bind={HOST}", f"-dir={self.directory}", *ports,
                "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=64",
                "-volume.minFreeSpace=200MiB", "-filer.localSocket=filer.sock", "-s3", f"-s3.port={self.port}",
                "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-s3.config=s3.json", "-s3.iam=false"]

    def takes_objects(self):
        assert self.process.poll() is None, (self.directory / "log").read_text()[-2000:]
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(self.client()) as client:
            client.request("PUT")
            return client.request("PUT", "ready", body=b"x" * 4096)[0] == 200 and client.request("DELETE", "ready")[0] == 204
        return False

    def __enter__(self):
        with open(self.directory / "log", "w") as log:
            self.process = subprocess.Popen(self.command(), cwd=self.directory, stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            env={"HOME": str(self.directory), "TMPDIR": str(self.directory)})
        try:
            wait_for(self.takes_objects, "SeaweedFS to start")
            # The first object makes it create volumes, and the second waits some 13 s until all of them exist.
            wait_for(self.takes_objects, "SeaweedFS to create its volumes")
            with contextlib.closing(S3Client(self.address, BUCKET, KEY_ID, "wrong")) as stranger:
                assert stranger.request("GET")[0] == 403, "SeaweedFS does not check signatures"
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)
        for name, port in self.ports.items():  # No option moves these sockets.
            pathlib.Path(f"/tmp/seaweedfs-{name.split('.')[0]}-grpc-{port}.sock").unlink(missing_ok=True)

    def client(self):
        return S3Client(self.address, BUCKET, KEY_ID, SECRET)

    def settings(self, address=None, prefix=PREFIX):
        """The broker configs for this server, or for a proxy in front of it."""
        return {"remote.log.storage.system.enable": "true",
                "remote.log.storage.url": f"s3://{BUCKET}/{prefix}",
                "remote.log.storage.s3.endpoint": f"http://{address or self.address}",
                "remote.log.storage.s3.region": "us-east-1",
                "remote.log.storage.s3.access.key.id": KEY_ID,
                "remote.log.storage.s3.secret.access.key": SECRET}


if __name__ == "__main__":
    print(install() or "micromamba is missing")
