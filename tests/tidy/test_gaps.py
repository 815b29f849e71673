"""The report of `make sim-gaps`, on a small program."""
import pathlib
import subprocess

GAPS = pathlib.Path(__file__).parents[1] / "sim/gaps.py"

SOURCES = {
    "core/partly.c": """int unused(int a)
{
    return a + 1;
}

int main(int count, char **words)
{
    if (count > 1) {
        count++;
        /* A range spans a comment. */
        count *= words[1][0];
    }
    if (count > 2)
        return 1;
    return 0;
}
""",
    "services/never.c": "int never(void)\n{\n    return 1;\n}\n",
}


def report(folder, compiler, *objects):
    return subprocess.run([GAPS, compiler, *objects], cwd=folder, capture_output=True, text=True)


def test_it_prints_the_lines_that_have_not_run(tmp_path):
    objects = [name.replace(".c", ".o") for name in SOURCES]
    for (name, text), target in zip(SOURCES.items(), objects, strict=True):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_text(text)
        subprocess.run(["gcc", "--coverage", "-c", "-o", target, name], cwd=tmp_path, check=True)

    # The second file is not linked, so it leaves no counts at all.
    subprocess.run(["gcc", "--coverage", "-o", "program", objects[0]], cwd=tmp_path, check=True)
    subprocess.run([tmp_path / "program"], check=True)

    assert report(tmp_path, "gcc", *objects).stdout.splitlines() == [
        "core/partly.c: 5 of 9",
        "    unused: 1-3 (never called)",
        "    main: 9-11, 14",
        "services/never.c: 2 of 2",
        "    never: 1-3 (never called)",
        "",
        "     5 of      9 lines never ran (55.6 %)  core",
        "     2 of      2 lines never ran (100.0 %)  services",
        "     7 of     11 lines never ran (63.6 %)  in all",
    ]


def test_it_fails_without_counts_that_it_can_read(tmp_path):
    for compiler, why in (("clang", "found no gcov"), ("gcc", "gcov failed")):
        done = report(tmp_path, compiler, "missing.o")
        assert done.returncode == 1 and why in done.stderr and not done.stdout
