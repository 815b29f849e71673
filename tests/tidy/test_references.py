"""Every page and section that a message, comment, script, alert or chart names exists."""
import pathlib
import sys

import pytest
from support.sources import FILES, ROOT

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "docs"))

import references  # noqa: E402

THIS = str(pathlib.Path(__file__).relative_to(ROOT))
PAGE = "# Operations\n\n## Full disk\n\nUse `--force`.\n\n## A node's id\n"

# Each has one reference, by the placeholders.
KINDS = [
    ("broker/a.c", 'log("see {path}.");'),
    ("broker/a.c", 'log("see \\"{section}\\" in {path}");'),
    ("broker/a.c", 'log("see "\n    "{path}, \\"{first} "\n    "{rest}\\"", "Other");'),
    ("broker/a.c", '#define HINT "see {flag} in " \\\n    "{path}"'),
    ("broker/a.h", '/*\n * SPEC: {path},\n * "{first}\n * {rest}".\n */'),
    ("broker/front/console/a.js", 'note("See " +\n    "{path}#{anchor}");'),
    ("broker/front/console/a.html", "<p>See {path} (&quot;{section}&quot;)</p>"),
    ("deploy/alerts.yml", "    description: >\n      See '{first}\n      {rest}' in {path}."),
    ("deploy/helm/cairn/values.yaml", '# The steps are in {path},\n# section "{section}".'),
    ("deploy/helm/cairn/templates/NOTES.txt", "Read {path}#{anchor}"),
    ("deploy/cairn.service", "Documentation=file:/usr/share/doc/cairn/{path}"),
    ("deploy/a.sh", 'cat "$root/{path}"'),
    ("storage/README.md", "Run `less ../{path}`."),
]
ALIVE = {"path": "docs/operate/operations.md", "section": "Full disk", "first": "Full", "rest": "disk", "anchor": "full-disk",
         "flag": "--force"}
DEAD = {"path": "docs/operations.md", "section": "Full disks", "rest": "disks", "anchor": "full-disks", "flag": "--forced"}


@pytest.fixture
def dead_in(tmp_path):
    (tmp_path / "docs/operate").mkdir(parents=True)
    (tmp_path / "docs/operate/operations.md").write_text(PAGE)
    return lambda path, text: references.dead_in(path, text, tmp_path)


def test_no_reference_is_dead():
    contents = {path: (ROOT / path).read_bytes() for path in FILES if path != THIS}
    texts = {path: content.decode(errors="replace") for path, content in contents.items() if b"\0" not in content}

    assert {"deploy/alerts.yml", "deploy/helm/cairn/values.yaml", "broker/core/lifecycle/lifecycle.c"} <= texts.keys()
    assert [dead for path, text in texts.items() for dead in references.dead_in(path, text)] == []


@pytest.mark.parametrize("path, text", KINDS)
def test_a_dead_reference_is_noticed(dead_in, path, text):
    assert dead_in(path, text.format(**ALIVE)) == []

    for part in (part for part in DEAD if "{%s}" % part in text):
        assert len(dead_in(path, text.format(**{**ALIVE, part: DEAD[part]}))) == 1, part


def test_only_tests_may_leave_out_the_folder(dead_in):
    assert dead_in("tests/drill/a.py", '"""operations.md, "A node\'s id"."""') == []
    assert dead_in("tests/drill/a.py", '"""operations.md, "Lost quorum"."""') == ['tests/drill/a.py: operations.md has no "Lost quorum"']
    assert dead_in("broker/a.c", 'log("see operations.md");') == ["broker/a.c: there is no operations.md"]


def test_what_is_no_reference(dead_in):
    assert dead_in("a.sh", "curl https://example.org/docs/a.md; tests/docs/generate.py; ls docs/*.md *.md; x.md5") == []
