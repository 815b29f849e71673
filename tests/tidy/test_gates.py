"""Each gate lets the tree pass and stops what it is there for."""

import pathlib
import re
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).parents[2]

def make(target, **variables):
    done = subprocess.run(["make", "--no-print-directory", "-s", target, *(f"{k}={v}" for k, v in variables.items())],
                          cwd=ROOT, capture_output=True, text=True, timeout=300)
    return done.returncode, done.stdout + done.stderr

def plant(tmp_path, path, text):
    file = tmp_path / path
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    return file

@pytest.mark.parametrize("gate", ["tidy", "cycles", "purity", "headers", "clang", "format-check"])
def test_the_tree_passes(gate):
    status, said = make(gate)
    assert status == 0, said

HEAD = "/* bad.c - planted. */\n"

@pytest.mark.parametrize("path, text, complaint", [
    ("common/bad.c", HEAD + '#include "storage/plog.h"\n', "common/ must not know storage/plog.h"),
    ("storage/bad.c", HEAD + '#include "broker/base/net/conn.h"\n', "storage/ must not know"),
    ("broker/node/bad.c", HEAD + '#include "broker/shell/shell.h"\n', "broker/node/ must not know"),
    ("broker/core/cluster/bad.c", HEAD + '#include "broker/services/tier/tiers.h"\n', "services/ is above core/"),
    ("broker/front/http/bad.c", HEAD + '#include "broker/shell/shell.h"\n', "only tools/ and node/ include shell/"),
    ("broker/core/controller/bad.c", HEAD + '#include "broker/core/controller/policies/tiers.h"\n',
     "broker/core/controller/ must not know broker/core/controller/policies/tiers.h"),
    ("broker/core/quorum/bad.c", HEAD + '#include "broker/core/safety/safety.h"\n', "quorum/ must not know"),
    ("broker/core/safety/bad.c", HEAD + "const struct safety_check BAD_CHECK = {0};\n", "this check has no row"),
    ("broker/extra/bad.c", HEAD, "does not say what broker/extra/ may include"),
    ("broker/core/replica/bad.c", HEAD + "#include <sys/socket.h>\n", "only broker/shell/"),
    ("raft/bad.c", HEAD + '#include "metadata.pb-c.h"\n', "generated protobuf"),
    ("raft/bad.c", "int x;\n", "begins with what it is"),
    ("raft/bad.c", HEAD + "void f(void)\n{\n" + "    f();\n" * 71 + "}\n", "a function of 71 lines"),
    ("raft/bad.c", HEAD + "\n" * 600, "a file of 601 lines"),
    ("raft/bad.c", HEAD + "void f(char *a)\n{\n    strcpy(a, a);\n}\n", "strcpy() is not used here"),
    ("raft/bad.c", HEAD + "/* TO" "DO: later */\n", "finish it"),
    ("raft/bad.c", HEAD + "int x; \n", "blanks at the end"),
    ("notes/plan.txt", "x\n", "does not belong to the top level"),
])
def test_tidy_stops(tmp_path, path, text, complaint):
    plant(tmp_path, path, text)
    status, said = make("tidy", ROOT=tmp_path)
    assert status != 0 and complaint in said, said


@pytest.mark.parametrize("mechanism, proof, complaint", [
    ("Stamps", "`BUG_REAL`", None),
    ("Stamps", "None", "names no planted bug"),
    ("Stamps", "None: `test_real`", "names no planted bug"),
    ("Stamps", "`BUG_REAL`, `BUG_GONE`", "plants no BUG_GONE"),
    ("Stamps", "`BUG_NONE`", "plants no BUG_NONE"),
])
def test_tidy_wants_a_planted_bug_for_each_safety_mechanism(tmp_path, mechanism, proof, complaint):
    plant(tmp_path, "common/bugs.h", "/* bugs.h - planted. */\nenum bug {\n    BUG_NONE,\n    BUG_REAL,\n};\n")
    plant(tmp_path, "broker/core/safety/README.md", f"| Mechanism | Planted bug |\n|---|---|\n| {mechanism} | {proof} |\n")

    status, said = make("tidy", ROOT=tmp_path)
    assert (status != 0 and complaint in said) if complaint else status == 0, said


@pytest.mark.parametrize("code, complaint", [
    ("int counter = 1;", "counter is a writable global"),
    ("int f(void) { static int hits; return hits++; }", "hits"),
    ("_Thread_local int mine;", "mine is a writable global"),
    ("#include <time.h>\nlong f(void) { return time(0); }", "time()"),
    ("#include <unistd.h>\nint f(void) { return getpid(); }", "getpid()"),
    ("#include <stdlib.h>\nint f(void) { return rand(); }", "rand()"),
])
def test_purity_stops(tmp_path, code, complaint):
    source = plant(tmp_path, "bad.c", code)
    subprocess.run(["gcc", "-O2", "-c", source, "-o", tmp_path / "bad.o"], check=True)
    subprocess.run(["ar", "rcs", tmp_path / "bad.a", tmp_path / "bad.o"], check=True)
    done = subprocess.run([ROOT / "tests/tidy/purity.py", tmp_path / "bad.a"], capture_output=True, text=True)
    assert done.returncode != 0 and complaint in done.stdout

@pytest.mark.parametrize("folders, complaint", [
    (["a"] * 20, None),
    (["a"] * 21, "21 files of a call each other, and 20 may"),
    (["a", "b"], "2 files of a, b call each other across folders"),
])
def test_call_cycles_are_limited(tmp_path, folders, complaint):
    objects = []
    for number, folder in enumerate(folders):
        source = plant(tmp_path, f"{folder}/{number}.s", f".globl f{number}\nf{number}: .long f{(number + 1) % len(folders)}\n")
        objects.append(source.with_suffix(".o"))
        subprocess.run(["gcc", "-c", source, "-o", objects[-1]], check=True)

    done = subprocess.run([ROOT / "tests/tidy/call_cycles.py", tmp_path, *objects], capture_output=True, text=True)
    assert (done.returncode, done.stdout.split(":")[0]) == ((1, complaint) if complaint else (0, "call cycles"))


def test_purity_lets_constants_be(tmp_path):
    source = plant(tmp_path, "good.c", 'const char *const names[] = {"a"};\nint f(int a) { return a + names[0][0]; }\n')
    subprocess.run(["gcc", "-O2", "-c", source, "-o", tmp_path / "good.o"], check=True)
    subprocess.run(["ar", "rcs", tmp_path / "good.a", tmp_path / "good.o"], check=True)
    assert subprocess.run([ROOT / "tests/tidy/purity.py", tmp_path / "good.a"]).returncode == 0

def test_clang_stops_what_only_it_sees(tmp_path):
    status, said = make("clang", CLANG_C=plant(tmp_path, "bad.c", "int f(void);\nint f(void)\n{\n    int a = a;\n    return a;\n}\n"))
    assert status != 0 and "uninitialized" in said

@pytest.mark.parametrize("pattern, replacement, complaint", [
    ("", "", None),
    (r" +X\(RESOURCE_TABLE,.*\n", "", "RESOURCE_TABLE"),
    (r"(X\(RESOURCE_TABLE, +\d+,) false,", r"\1", "AS_ROW"),
    (r"(enum resource_downgrade downgrade;)", r"\1 bool is_new;", "is_new"),
    (r"(RESOURCE_TABLE = \d+,)", r"\1 RESOURCE_NEW = 127,", "RESOURCE_NEW"),
], ids=["whole", "no row", "no column", "new column", "new type"])
def test_the_table_of_resource_types_compiles_only_if_it_is_whole(tmp_path, pattern, replacement, complaint):
    for name in "resources.c", "resources.h", "image.h":
        path = f"broker/base/metadata/{name}"
        plant(tmp_path, path, re.sub(pattern, replacement, (ROOT / path).read_text()))

    # Without -Wall and -Werror, as in a user's build.
    done = subprocess.run(["gcc", "-std=gnu2x", "-fsyntax-only", "-I.", f"-I{ROOT}", "broker/base/metadata/resources.c"],
                          cwd=tmp_path, capture_output=True, text=True)
    assert (done.returncode != 0 and complaint in done.stderr) if complaint else done.returncode == 0, done.stderr

def test_headers_stops_one_that_leans_on_others(tmp_path):
    status, said = make("headers", HEADERS=plant(tmp_path, "bad.h", "struct buf *f(size_t size);\n"))
    assert status != 0 and "size_t" in said

def test_format_check_stops_what_format_would_change(tmp_path):
    shutil.copy(ROOT / ".clang-format", tmp_path)
    bad = plant(tmp_path, "bad.c", "int  f( void )\n{ return 1; }\n")
    status, said = make("format-check", SOURCES=bad)
    assert status != 0 and "run make format" in said
    make("format", SOURCES=bad)
    assert make("format-check", SOURCES=bad)[0] == 0
