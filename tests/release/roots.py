"""Root directories to install Cairn in. Commands run there in namespaces that end with them."""
import os
import shlex
import shutil

import pytest

from builds import ROOT, WORK, run

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="chroot needs root")

ENTER = """
set -e
mkdir -p "$0/proc" "$0/dev"
mount -t proc proc "$0/proc"
for name in null zero random urandom; do touch "$0/dev/$name"; mount --bind /dev/$name "$0/dev/$name"; done
[ -z "$OWN_NETWORK" ] || ip link set lo up
"""


def namespace_command(root, script, network=False):
    """The command for a script outside the root, which is its $0. Without `network` it has a loopback interface of its own."""
    return ["env", "OWN_NETWORK=" + ("" if network else "1"), "unshare", "--mount", "--pid", "--fork", "--kill-child",
            *([] if network else ["--net"]), "/bin/bash", "-c", ENTER + script, str(root)]


def in_namespaces(root, script, network=False):
    return run(*namespace_command(root, script, network))


class Debian:
    """A copy of a bare Debian 12 with current package lists."""

    def __init__(self, path):
        self.path = path
        bare = WORK / "debian"
        if not (bare / "complete").exists():
            shutil.rmtree(bare, ignore_errors=True)
            bare.mkdir(parents=True)
            run("unshare", "--mount", ROOT / "deploy/debian.sh", bare)
            (bare / "complete").touch()
        run("cp", "-a", "--reflink=auto", bare, path)
        run("cp", "/etc/resolv.conf", "/etc/hosts", path / "etc")
        shutil.copy(ROOT / "tests/release/systemctl.sh", path / "usr/local/bin/systemctl")

    def __truediv__(self, name):
        return self.path / name

    def shell(self, *scripts, network=False):
        """Runs the scripts as one in /root, and stops at the first command that fails."""
        (self / "root/script").write_text("\n".join(scripts) + "\n")
        return in_namespaces(self.path, """exec chroot "$0" /usr/bin/env -i -C /root HOME=/root LANG=C.UTF-8 \
            DEBIAN_FRONTEND=noninteractive PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
            bash -e -o pipefail script </dev/null""", network)

    def login_command(self, user, before):
        """The command for a user's shell, which reads its standard input. Root first runs `before` in the same namespaces."""
        script = f"""({before}) </dev/null >/dev/null
            exec setpriv --reuid {user} --regid {user} --init-groups \
                env -i -C /home/{user} HOME=/home/{user} LANG=C.UTF-8 PATH=/usr/bin:/bin bash"""
        return namespace_command(self.path, f"""exec chroot "$0" /usr/bin/env -i \
            PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin bash -e -c {shlex.quote(script)}""")
