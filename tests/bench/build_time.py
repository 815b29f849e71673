"""make build-time: the CPU time of a first `make all` in this tree, against that of a commit.

Both are built at the same time, in copies, so that the machine's load affects them alike. It fails if this tree
takes more than two thirds of the time of release 1.1.0, the default commit.
"""
import os
import pathlib
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASE = "c1f2a86b"
RATIO_MAX = 2 / 3
# No variable of the caller changes the build, and no compiler cache answers for it.
ENVIRONMENT = {"PATH": os.environ["PATH"], "CCACHE_DISABLE": "1"}


def copy(commit: str | None, place: pathlib.Path) -> pathlib.Path:
    """Without a commit, copies the files of the work tree that git does not ignore."""
    files = "git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T -"
    command = ["git", "archive", commit] if commit else ["sh", "-c", files]
    archive = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=False)
    if archive.returncode:
        sys.exit(f"Cannot read {commit or 'the work tree'}; this needs a git clone with its history.")

    place.mkdir()
    subprocess.run(["tar", "-x", "-C", place], input=archive.stdout, check=True)
    return place


def cpu_seconds(tree: pathlib.Path) -> float:
    """The user and system time of make and of all that it starts."""
    make = subprocess.Popen(["make", "-s", f"-j{len(os.sched_getaffinity(0))}", "all"], cwd=tree, env=ENVIRONMENT)
    _, status, usage = os.wait4(make.pid, 0)
    make.returncode = os.waitstatus_to_exitcode(status)
    if make.returncode:
        sys.exit(f"The build of the {tree.name} failed.")

    return usage.ru_utime + usage.ru_stime


def main() -> None:
    commit = sys.argv[1] if len(sys.argv) > 1 else RELEASE
    with tempfile.TemporaryDirectory() as place, ThreadPoolExecutor() as pool:
        trees = copy(commit, pathlib.Path(place, "commit")), copy(None, pathlib.Path(place, "tree"))
        print(f"Building {commit} and this tree side by side, which takes some minutes.", flush=True)
        base, own = pool.map(cpu_seconds, trees)

    print(f"{commit}: {base:.0f} s of CPU time\nthis tree: {own:.0f} s, or {own / base:.0%}")
    if commit == RELEASE and own > base * RATIO_MAX:
        sys.exit(f"That is more than {RATIO_MAX:.0%}; see broker/build_time.mk.")


if __name__ == "__main__":
    main()
