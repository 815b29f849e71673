"""The shell of a user who follows a page from a built checkout, with an empty home directory."""
import contextlib
import os
import platform
import subprocess
import sys

from support.cluster import CAIRN, GUARD_S, ROOT, own_address

sys.path.insert(0, os.path.join(ROOT, "tests/docs"))

import pages  # noqa: E402
import transcripts  # noqa: E402

__all__ = ["READERS", "checkout_shell", "install_duckdb", "pages", "transcripts"]

READERS = pages.ROOT / "build/interop/tables/python"

# A busy machine must cause no failover of its own. Short heartbeats only make the rebalances quicker.
BROKER_VARIABLES = {
    "KAFKA_BROKER_HANG_TIMEOUT_MS": "0",
    "KAFKA_BROKER_SESSION_TIMEOUT_MS": str(GUARD_S * 1000),
    "KAFKA_GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS": "200",
    "KAFKA_GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS": "200",
}


@contextlib.contextmanager
def checkout_shell(directory, **variables):
    """Its `python3` is the one that runs the tests, and so has Debian's packages."""
    checkout, home, programs = directory / "checkout", directory / "home", directory / "bin"
    for folder in checkout / "build", home, programs:
        folder.mkdir(parents=True)
    (checkout / "build/cairn").symlink_to(CAIRN)
    (checkout / "docs").symlink_to(pages.ROOT / "docs")
    (programs / "python3").symlink_to(sys.executable)

    environment = {**os.environ, **BROKER_VARIABLES, **variables, "HOME": str(home), "PATH": f"{programs}:{os.environ['PATH']}"}
    shell = transcripts.Shell(["bash"], own_address(), cwd=checkout, env=environment)
    try:
        yield shell
    finally:
        shell.close()
        for cluster in home.glob("*/cairn-dev"):
            subprocess.run([CAIRN, "dev", "--stop", "--dir", cluster], timeout=GUARD_S, check=True)


def install_duckdb(shell):
    """From the downloads of `make interop`. DuckDB finds its extensions where INSTALL would have put them."""
    for extension in READERS.glob("duckdb_extension_*/extensions/*/*.duckdb_extension"):
        folder = f"~/.duckdb/extensions/{extension.parent.name}/linux_{'arm64' if platform.machine() == 'aarch64' else 'amd64'}"
        shell.run(f"mkdir -p {folder} && ln -s {extension} {folder}")
    shell.run(f"mkdir ~/lib && ln -s {READERS}/*duckdb* ~/lib && export PYTHONPATH=~/lib")
