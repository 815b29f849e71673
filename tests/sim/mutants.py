#!/usr/bin/python3
"""Reports the mechanical mutations that neither seeds nor unit tests notice: make mutants COUNT=100

SEED picks the mutants, and ONLY="ID..." names some instead. Each runs SEEDS seeds, and then the unit tests. A failure
counts only if the same seed or test passes without the mutation. The commands that build come from the Makefile.
"""
import concurrent.futures
import functools
import os
import pathlib
import random
import re
import resource
import shlex
import signal
import subprocess
import sys
import tempfile

from mutations import mutations_of

# Two of three seeds are given the features that reach a folder's code.
FOLDERS = {"raft": "", "storage": "", "broker/replica": "", "broker/txn": "transactions", "broker/tier": "tiers",
           "broker/mirror": "mirror"}
FEATURES_BY_NAME = {"tier": "tiers", "mirror": "mirror", "clean": "tombstones", "compact": "tombstones"}
BUILD = pathlib.Path(os.environ.get("BUILD", "build/release"))
HANG_S, DATA_BYTES = 900, 6 << 30


def number(name, default):
    return int(os.environ.get(name) or default)


def all_mutants():
    """Yields (id, path, source, mutation)."""
    for path in sorted(path for folder in FOLDERS for path in pathlib.Path(folder).glob("*.c")):
        source = path.read_text()
        for mutation in [] if path.stem.endswith("_check") else mutations_of(source):
            line, column = mutation.place(source)
            yield f"{path}:{line}:{column}:{mutation.kind}", path, source, mutation


def run(command, **variables):
    """Returns whether it has succeeded, and its output. One that hangs is ended with all of its children."""
    with subprocess.Popen([str(word) for word in command], env={**os.environ, **variables}, text=True, errors="replace",
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True) as process:
        try:
            output = process.communicate(timeout=HANG_S)[0]
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            output = process.communicate()[0]
    return process.returncode == 0, output


def compile_source(text, directory):
    """Returns the object's bytes, or None. Line numbers are left out, so that equal code gives equal bytes."""
    (directory / "mutant.c").write_text(text)
    compiles, _ = run([*shlex.split(os.environ["COMPILE"]), "-w", "-g0", "-D__LINE__=0", "-c", "-o",
                       directory / "mutant.o", directory / "mutant.c"])
    return (directory / "mutant.o").read_bytes() if compiles else None


def link(program, directory):
    """The mutant's object comes before the library's of the same name."""
    subprocess.run([*shlex.split(os.environ[f"LINK_{program.upper()}"]), "-s", "-o", directory / program,
                    directory / "mutant.o", BUILD / "libcairn.a", *shlex.split(os.environ["LIBS"])], check=True)
    return directory / program


def try_seeds(path, directory):
    sim = link("sim", directory)
    near = FOLDERS[str(path.parent)] or next((one for part, one in FEATURES_BY_NAME.items() if part in path.name), "")

    for seed in range(1, number("SEEDS", 150) + 1):
        features = near if seed % 3 else ""
        if run([sim, f"a{seed}"], FEATURES=features)[0]:
            continue
        if not run([BUILD / "sim", f"a{seed}"], FEATURES=features)[0]:
            sys.exit(f"make sim SEED=a{seed} FEATURES={features} fails without a mutation; fix that first")
        return f"seed a{seed}" + f" with {features}" * bool(features)
    return None


@functools.cache
def unit_passes(test):
    return run([BUILD / "unit", "--filter", test])[0]


def try_unit_tests(directory):
    passes, output = run([link("unit", directory), "--color=never", "--fail-fast", "--jobs=1"])
    if passes:
        return None

    failed = re.search(r"^\[FAIL\] (\w+)::(\w+)", output, re.M)
    test = f"{failed[1]}/{failed[2]}" if failed else "*"
    if not unit_passes(test):
        sys.exit(f"the unit test {test} fails without a mutation; fix that first")
    return f"unit test {test}"


def prepare(mutants, count, work):
    """Yields so many mutants that compile, and to other code than the original, each with its directory."""
    for name, path, source, mutation in mutants:
        directory = pathlib.Path(tempfile.mkdtemp(dir=work))
        original = compile_source(source, directory)
        if original is None:
            sys.exit(f"{path} does not compile without a mutation")

        if compile_source(mutation.apply(source), directory) not in (None, original):
            yield name, path, source.splitlines()[mutation.place(source)[0] - 1].strip(), directory
            count -= 1
        if count == 0:
            return


def judge(name, path, line, directory):
    verdict = try_seeds(path, directory) or try_unit_tests(directory)
    print(f"noticed   {name} by {verdict}" if verdict else f"UNNOTICED {name}\n              {line}", flush=True)
    for file in directory.iterdir():
        file.unlink()
    return verdict or ""


def main():
    resource.setrlimit(resource.RLIMIT_DATA, (DATA_BYTES, DATA_BYTES))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    only = set(os.environ.get("ONLY", "").split())
    mutants = [mutant for mutant in all_mutants() if not only or mutant[0] in only]
    if unknown := only - {mutant[0] for mutant in mutants}:
        sys.exit(f"ONLY: the source has no mutant {min(unknown)}; its line may have moved")
    random.Random(number("SEED", 1)).shuffle(mutants)

    with tempfile.TemporaryDirectory(dir=BUILD) as work:
        with concurrent.futures.ThreadPoolExecutor(number("JOBS", os.cpu_count())) as pool:
            verdicts = list(pool.map(lambda one: judge(*one), prepare(mutants, len(only) or number("COUNT", 10), work)))

    by_seeds = sum(verdict.startswith("seed") for verdict in verdicts)
    print(f"{len(verdicts)} of {len(mutants)} mutants: {by_seeds} noticed by seeds, "
          f"{len(verdicts) - by_seeds - verdicts.count('')} only by unit tests, {verdicts.count('')} by neither")


if __name__ == "__main__":
    main()
