#!/usr/bin/python3
"""Reports the mechanical mutations that no test notices: make mutants COUNT=100

SEED picks the mutants, and ONLY="ID..." names some instead. Each runs SEEDS seeds, the unit tests, and then the
integration tests of its area; STAGES="seeds unit" leaves out the last. A failure counts only if the same seed or test
passes without the mutation. The commands that build come from the Makefile.

After its first seeds a mutant shares a program with up to GROUP others, and a failure is traced to one by halving the
group. A mutant counts as noticed only if it fails alone. One can hide another, which GROUP=1 rules out.
"""
import concurrent.futures
import contextlib
import dataclasses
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
FOLDERS = {"raft": "", "storage": "", "broker/core/replica": "", "broker/coordinators/txn": "transactions",
           "broker/services/tier": "tiers", "broker/services/mirror": "mirror", "broker/services/checkpoint": "backup",
           "broker/services/restore": "backup", "broker/services/backup": "backup",
           "broker/services/remote": "backup,tiers", "broker/services/registry": "schemas",
           "broker/core/balancer": "balancer"}
AREAS = {"raft": "quorum", "checkpoint": "backup", "restore": "backup", "remote": "tier"}  # Where the name differs.
FEATURES_BY_NAME = {"tier": "tiers", "mirror": "mirror", "clean": "tombstones", "compact": "tombstones"}
BUILD = pathlib.Path(os.environ.get("BUILD", "build/release"))
HANG_S, SEED_S, UNIT_TEST_S, DATA_BYTES = 1800, 15, 60, 6 << 30
SEEDS_ALONE = 2
STAGES = ("seeds", "unit", "integration")
BROKEN = []  # The commands that fail without a mutation.


@dataclasses.dataclass
class Mutant:
    name: str
    path: pathlib.Path
    line: str
    directory: pathlib.Path  # It has mutant.o.
    verdict: str = ""

    @property
    def features(self):
        by_name = (features for part, features in FEATURES_BY_NAME.items() if part in self.path.name)
        return FOLDERS[str(self.path.parent)] or next(by_name, "")

    @property
    def area(self):
        """Its folder in tests/integration."""
        folder = self.path.parent.name
        by_name = (part for part in ("tier", "mirror", "backup") if folder in ("storage", "replica") and part in self.path.name)
        return next(by_name, AREAS.get(folder, folder))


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

    with contextlib.suppress(ProcessLookupError):  # Tests that are stopped early leave their nodes running.
        os.killpg(process.pid, signal.SIGKILL)
    return process.returncode == 0, output


def compile_source(text, directory):
    """Returns the object's bytes, or None. Line numbers are left out, so that equal code gives equal bytes."""
    (directory / "mutant.c").write_text(text)
    compiles, _ = run([*shlex.split(os.environ["COMPILE"]), "-w", "-g0", "-D__LINE__=0", "-c", "-o",
                       directory / "mutant.o", directory / "mutant.c"])
    return (directory / "mutant.o").read_bytes() if compiles else None


def link(program, mutants):
    """Builds the program with all of these mutants. Their objects come before the library's of the same names."""
    binary = mutants[0].directory / ("group" if len(mutants) > 1 else "") / program
    binary.parent.mkdir(exist_ok=True)
    if len(mutants) > 1 or not binary.exists():
        subprocess.run([*shlex.split(os.environ[f"LINK_{program.upper()}"]), "-s", "-o", binary,
                        *(mutant.directory / "mutant.o" for mutant in mutants), BUILD / "libcairn.a",
                        *shlex.split(os.environ["LIBS"])], check=True)
    return binary


def report(mutant, verdict):
    mutant.verdict = verdict
    print(f"noticed   {mutant.name} by {verdict}" if verdict else f"UNNOTICED {mutant.name}\n{' ' * 14}{mutant.line}",
          flush=True)


def halves(mutants):
    return mutants[:len(mutants) // 2], mutants[len(mutants) // 2:]


def run_seed(sim, seed, features):
    """A mutant that loops fails at the limit on CPU time."""
    return run(["prlimit", f"--cpu={SEED_S}", sim, seed], FEATURES=features)[0]


@functools.cache
def seed_passes(seed, features):
    passes = run_seed(BUILD / "sim", seed, features)
    if not passes:
        BROKEN.append(f"make sim SEED={seed} FEATURES={features}")
    return passes


def find_by_seed(mutants, seed, features):
    """The seed has failed with all of them together. Reports those with which it fails alone."""
    if len(mutants) == 1:
        report(mutants[0], f"seed {seed}" + f" with {features}" * bool(features))
        return

    for half in halves(mutants):
        if not run_seed(link("sim", half), seed, features):
            find_by_seed(half, seed, features)


def try_seeds(mutants, numbers):
    """Returns the mutants that no seed has noticed."""
    sim = link("sim", mutants)
    for index in numbers:
        seed, features = f"a{index}", mutants[0].features if index % 3 else ""
        if run_seed(sim, seed, features) or not seed_passes(seed, features):
            continue

        find_by_seed(mutants, seed, features)
        mutants = [mutant for mutant in mutants if not mutant.verdict]
        if not mutants:
            break
        sim = link("sim", mutants)
    return mutants


def failed_unit_tests(unit, tests=()):
    """Runs these tests, or all."""
    only = {"ONLY": f" {' '.join(tests)} "} if tests else {}
    # Criterion's own timeout does not end a test that loops. Each test is a process, and inherits this limit.
    passes, output = run(["prlimit", f"--cpu={UNIT_TEST_S}", unit, "--color=never", "--jobs=1"], **only)
    failed = sorted({f"{suite}/{name}" for suite, name in re.findall(r"^\[FAIL\] (\w+)::(\w+)", output, re.M)})
    if not passes and not failed:
        sys.exit(f"{unit} has failed without naming a test:\n{output[-2000:]}")
    return failed


def try_unit_tests(mutants, tests=()):
    failed = failed_unit_tests(link("unit", mutants), tests)
    if failed and len(mutants) > 1:
        for half in halves(mutants):
            try_unit_tests(half, failed)
    elif failed:
        broken = failed_unit_tests(BUILD / "unit", failed)
        BROKEN.extend(f"make unit T={test}" for test in broken)
        if noticing := [test for test in failed if test not in broken]:
            report(mutants[0], f"unit test {noticing[0]}")


def failed_integration_tests(binary, tests):
    """It stops after a few failures, since each may wait for its timeout."""
    _, output = run([sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-q", "--tb=no", "-rfE", "--maxfail=3",
                     f"-n{min(len(tests), 3) if '::' in tests[0] else 4}", "--dist=loadgroup", *tests],
                    CAIRN=str(binary.resolve()), GUARD_S="40")
    if not re.search(r"\d+ (passed|failed|error)", output):
        sys.exit(f"the integration tests did not run with {binary}:\n{output[-2000:]}")
    return sorted(set(re.findall(r"^(?:FAILED|ERROR) (\S+?::\w+)", output, re.M)))


def find_by_integration_tests(mutants, tests):
    """They have failed with all of these. A test that depends on time has to fail twice with one alone."""
    for half in halves(mutants) if len(mutants) > 1 else [mutants]:
        failed = failed_integration_tests(link("cairn", half), tests)
        if failed and len(mutants) > 1:
            find_by_integration_tests(half, failed[:1] if len(half) == 1 else failed)
        elif failed and not failed_integration_tests(BUILD / "cairn", failed[:1]):
            report(mutants[0], f"integration test {failed[0]}")


def try_integration_tests(mutants):
    """Runs their area again as long as it notices one of them."""
    while mutants and (failed := failed_integration_tests(link("cairn", mutants), [f"tests/integration/{mutants[0].area}"])):
        find_by_integration_tests(mutants, failed)
        if not any(mutant.verdict for mutant in mutants):
            return
        mutants = [mutant for mutant in mutants if not mutant.verdict]


def prepare(candidates, count, work):
    """Yields so many mutants that compile, and to other code than the original."""
    for name, path, source, mutation in candidates:
        directory = pathlib.Path(tempfile.mkdtemp(dir=work))
        original = compile_source(source, directory)
        if original is None:
            sys.exit(f"{path} does not compile without a mutation")

        if compile_source(mutation.apply(source), directory) not in (None, original):
            yield Mutant(name, path, source.splitlines()[mutation.place(source)[0] - 1].strip(), directory)
            count -= 1
        if count == 0:
            return


def try_alone(mutant):
    try_seeds([mutant], range(1, min(SEEDS_ALONE, number("SEEDS", 150)) + 1))
    (mutant.directory / "sim").unlink()
    return mutant


def unnoticed_groups(mutants, key):
    """The mutants of a group have the same key, and are in different files."""
    groups = []
    for mutant in (mutant for mutant in mutants if not mutant.verdict):
        group = next((group for group in groups if key(group[0]) == key(mutant) and len(group) < number("GROUP", 20)
                      and all(other.path != mutant.path for other in group)), None)
        if group:
            group.append(mutant)
        else:
            groups.append([mutant])
    return groups


def judge(prepared):
    later_seeds = range(SEEDS_ALONE + 1, number("SEEDS", 150) + 1)
    stages = (os.environ.get("STAGES") or " ".join(STAGES)).split()
    if set(stages) - set(STAGES):
        sys.exit(f"STAGES takes some of: {' '.join(STAGES)}")

    with concurrent.futures.ThreadPoolExecutor(number("JOBS", os.cpu_count())) as pool:
        mutants = list(pool.map(try_alone, prepared) if "seeds" in stages else prepared)
        if "seeds" in stages:
            list(pool.map(lambda group: try_seeds(group, later_seeds), unnoticed_groups(mutants, lambda one: one.features)))
        if "unit" in stages:
            list(pool.map(try_unit_tests, unnoticed_groups(mutants, lambda one: None)))
        if "integration" in stages:
            list(pool.map(try_integration_tests, unnoticed_groups(mutants, lambda one: one.area)))

    for mutant in mutants:
        if not mutant.verdict:
            report(mutant, "")
    return [mutant.verdict for mutant in mutants]


def main():
    resource.setrlimit(resource.RLIMIT_DATA, (DATA_BYTES, DATA_BYTES))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    only = set(os.environ.pop("ONLY", "").split())  # The unit tests have a variable of that name too.
    candidates = [candidate for candidate in all_mutants() if not only or candidate[0] in only]
    if unknown := only - {candidate[0] for candidate in candidates}:
        sys.exit(f"ONLY: the source has no mutant {min(unknown)}; its line may have moved")
    if number("COUNT", 10) < 1:
        sys.exit("COUNT must be at least 1")
    random.Random(number("SEED", 1)).shuffle(candidates)

    with tempfile.TemporaryDirectory(dir=BUILD) as work:
        verdicts = judge(prepare(candidates, len(only) or number("COUNT", 10), work))

    by_seeds, by_unit, by_integration = (sum(verdict.startswith(word) for verdict in verdicts) for word in ("seed", "unit", "integration"))
    print(f"{len(verdicts)} of {len(candidates)} mutants: {by_seeds} noticed by seeds, {by_unit} more by unit tests, "
          f"{by_integration} more by integration tests, {verdicts.count('')} by none")
    if BROKEN:
        sys.exit("These fail without a mutation, and were not counted:\n" + "\n".join(sorted(set(BROKEN))))


if __name__ == "__main__":
    main()
