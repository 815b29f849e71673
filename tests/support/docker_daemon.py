"""Test helpers for the Docker daemon in tests/release."""
import contextlib
import os
import pathlib
import subprocess
import tempfile
import uuid

from support.cluster import GUARD_S, ROOT, wait_for

LIBRARIES = pathlib.Path(ROOT, "build/containers")


def run(*words, **options):
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, f"{words}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


class Engine:
    def __init__(self, directory, pid):
        self.enter = ["nsenter", f"--net=/proc/{pid}/ns/net"]
        self.environment = {
            **os.environ, "DOCKER_HOST": f"unix://{directory}/socket", "DOCKER_BUILDKIT": "0",
            "TESTCONTAINERS_RYUK_DISABLED": "true", "TESTCONTAINERS_CHECKS_DISABLE": "true",  # Both pull images.
            "TESTCONTAINERS_HOST_OVERRIDE": "localhost", "TESTCONTAINERS_CONNECTION_MODE": "docker_host",
            "PYTHONPATH": str(LIBRARIES / "python"), "NODE_PATH": str(LIBRARIES / "node/node_modules"),
        }

    def run(self, *words, **options):
        """A command in the engine's network namespace."""
        return run(*self.enter, *words, env=self.environment, **options)

    @contextlib.contextmanager
    def container(self, *command):
        """Runs one of PROGRAMS; yields the bootstrap address and the container's id."""
        with subprocess.Popen([*self.enter, *map(str, command)], env=self.environment, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
            line = program.stdout.readline().split()
            assert len(line) == 2, "the module did not start the container"
            yield line
            program.communicate(timeout=GUARD_S)
        assert program.returncode == 0

    def round_trip(self, address, *configs):
        kcat = ["kcat", "-b", address, *(f"-X{config}" for config in ("broker.address.family=v4", *configs))]
        record = f"{uuid.uuid4()}\n"
        self.run(*kcat, "-P", "-t", "events", "-Xtransactional.id=writer", input=record, timeout=GUARD_S)
        assert self.run(*kcat, "-q", "-c1", "-Xauto.offset.reset=earliest", "-G", "readers", "events",
                        timeout=GUARD_S) == record

    def wait_healthy(self, container):
        wait_for(lambda: self.run("docker", "inspect", "-f", "{{.State.Health.Status}}", container) == "healthy\n",
                 "the health check")

    def cluster_id(self, container):
        return self.run("docker", "exec", container, "kafka-cluster", "cluster-id",
                        "--bootstrap-server", "localhost:9092").split()[-1]


@contextlib.contextmanager
def dockerd(namespaces, *options):
    with tempfile.TemporaryDirectory(prefix="cairn-engine-") as directory:
        log = pathlib.Path(directory, "log")
        with log.open("w") as file:
            process = subprocess.Popen(
                ["unshare", *namespaces, "dockerd", "--storage-driver=vfs", f"--data-root={ROOT}/build/engine",
                 f"--exec-root={directory}/exec", f"--pidfile={directory}/pid", f"--host=unix://{directory}/socket",
                 *options], stdout=file, stderr=file, start_new_session=True)
        engine = Engine(directory, process.pid)

        def is_up():
            assert process.poll() is None, log.read_text()[-2000:]
            return "API listen on" in log.read_text()

        try:
            wait_for(is_up, "the Docker engine")
            yield engine
        finally:
            process.terminate()
            process.wait(GUARD_S)
