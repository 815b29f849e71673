"""The completions in real shells, and the man page in man. Installs zsh, fish and man-db if they are missing."""
import os
import shutil
import subprocess
from pathlib import Path

import pytest

CAIRN = Path(os.environ.get("CAIRN", Path(__file__).parents[2] / "build/cairn")).resolve()

# Each driver completes the command line $1 and prints the candidates.
BASH = r"""
source <(cairn completion bash)
read -ra COMP_WORDS <<<"$1"
[[ $1 == *" " ]] && COMP_WORDS+=("")
COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
_cairn
echo "${COMPREPLY[@]}"
"""
FISH = r"""cairn completion fish | source; complete -C "$argv[1]" | string replace -r '\t.*' ''"""
# zsh completes only in its line editor, so it runs on a terminal. A wrapper of compadd records the matches.
ZSH = r"""
zmodload zsh/zpty
: >../matches
zpty shell zsh -f -i
zpty -w shell "$SETUP"
zpty -w shell 'compadd() { local -a m; builtin compadd -O m "$@"; print -l -- $m >>../matches }'
zpty -w shell 'finish() { print FINI""SHED }; zle -N finish; bindkey "^G" finish; print REA""DY'
zpty -r shell line '*READY*'
zpty -w -n shell "$1"$'\t\a'
zpty -r shell line '*FINISHED*'
zpty -d shell
cat ../matches
"""
ZSH_COMMAND = ["zsh", "-f", "-c", ZSH, "zsh"]
SHELLS = {
    "bash": (["bash", "-c", BASH, "bash"], ""),
    "fish": (["fish", "-c", FISH], ""),
    "zsh-sourced": (ZSH_COMMAND, "autoload -Uz compinit; compinit -u; source <(cairn completion zsh)"),
    "zsh-fpath": (ZSH_COMMAND, "cairn completion zsh >~/_cairn; fpath=(~ $fpath); autoload -Uz compinit; compinit -u"),
}
CASES = {
    "cairn co": {"completion", "config", "connection", "consume"},
    "cairn topic de": {"delete", "describe"},
    "cairn drill w": {"watch"},
    "cairn topic create --p": {"--partitions"},
    "cairn rebalance --ex": {"--execute", "--exclude-broker"},
    "cairn topic list -o ": {"json", "text"},
    "cairn topic list --command-config ser": {"server.properties"},
    "cairn server ser": {"server.properties"},
    "cairn server --o": {"--override"},
    "cairn completion z": {"zsh"},
    "cairn config explain min.insync": {"min.insync.replicas"},
    "cairn consume ord": {"orders"},
    "cairn consume orders --group ": {"readers"},
}


@pytest.fixture(scope="module", autouse=True)
def packages():
    if not all(map(shutil.which, ["zsh", "fish", "man"])):
        sudo = ["sudo", "-n"] if os.geteuid() else []
        apt = [*sudo, "apt-get", "-qq", "-o", "DPkg::Lock::Timeout=600"]
        subprocess.run([*apt, "update"], check=True)
        subprocess.run([*apt, "install", "-y", "--no-install-recommends", "zsh", "fish", "man-db"], check=True)


@pytest.mark.parametrize("shell", SHELLS)
def test_the_shell_completes(shell, clusters, tmp_path):
    cluster = clusters(nodes=1)
    cluster.create("orders")
    cluster.cairn("consume", "orders", "--group", "readers", "--until-end")
    command, setup = SHELLS[shell]
    (tmp_path / "work").mkdir()
    (tmp_path / "work/server.properties").touch()
    environment = {"PATH": f"{CAIRN.parent}:{os.environ['PATH']}", "HOME": str(tmp_path), "TERM": "xterm",
                   "CAIRN_BOOTSTRAP": cluster.bootstrap, "SETUP": setup}
    for line, wanted in CASES.items():
        done = subprocess.run([*command, line], cwd=tmp_path / "work", env=environment, capture_output=True, text=True,
                              timeout=120, check=False)
        assert (set(done.stdout.split()), done.stderr) == (wanted, ""), line


def test_man_has_no_warnings():
    page = subprocess.run([CAIRN, "help", "--man"], capture_output=True, text=True, check=True).stdout
    done = subprocess.run(["man", "--warnings", "-E", "UTF-8", "-l", "-"], input=page, capture_output=True, text=True,
                          env={**os.environ, "LC_ALL": "C.UTF-8", "MANWIDTH": "80"}, check=True)
    assert done.stderr == "" and "topic create NAME..." in done.stdout
