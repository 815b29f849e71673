"""make instructions: what a request costs, counted by callgrind, against tests/bench/instructions.txt.

Counts hardly depend on the machine, so a change of a few percent is one of the code. Fails when a kind of request
has become more than TOLERANCE dearer. With KEEP=1 the new counts are written to the table: say in the commit why.
The nodes run with log.write.caching=true, so the counts have no syncs.
"""
import glob
import os
import re
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
TABLE = os.path.join(HERE, "instructions.txt")
TOLERANCE = 0.10
TIMES = 20  # As in instructions.c.
# The C library copies memory in a way that suits the processor: here it is the same way on all of them.
SAME_COPIES = "glibc.cpu.hwcaps=-AVX2_Usable,-AVX2,-AVX_Fast_Unaligned_Load,-ERMS"


def measure(program):
    with tempfile.TemporaryDirectory() as place:
        command = ["valgrind", "--tool=callgrind", "--collect-atstart=no", "--toggle-collect=trace", "--dump-after=trace",
                   "--callgrind-out-file=%s/out" % place, program]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=900,
                              env=dict(os.environ, GLIBC_TUNABLES=SAME_COPIES))
        if done.returncode:
            sys.exit("%s\n%s%s" % (" ".join(command), done.stdout, done.stderr))
        names = done.stdout.splitlines()
        totals = []
        for path in sorted(glob.glob(place + "/out.*"), key=lambda path: int(path.rsplit(".", 1)[1])):
            with open(path) as file:
                totals.append(int(re.search(r"^summary: (\d+)", file.read(), re.M).group(1)) // TIMES)
        assert len(names) == len(totals) > 0, done.stdout
        return dict(zip(names, totals))


def read_table():
    with open(TABLE) as file:
        rows = [line.rsplit(None, 1) for line in file if line.strip()]
    return {name: int(count) for name, count in rows}


def main():
    now, known = measure(sys.argv[1]), read_table()
    print("The nodes run with log.write.caching=true.")
    good = bad = 0
    for name, count in now.items():
        change = count / known[name] - 1 if name in known else 0
        worse = name not in known or change > TOLERANCE
        good, bad = good + (not worse), bad + worse
        print("%-44s %9d  %+6.1f %%%s" % (name, count, change * 100, "  too dear" if worse else ""))
    if os.environ.get("KEEP"):
        with open(TABLE, "w") as file:
            file.writelines("%-44s %9d\n" % row for row in now.items())
    print("%d passed, %d failed" % (good, bad))
    sys.exit(1 if bad and not os.environ.get("KEEP") else 0)


if __name__ == "__main__":
    main()
