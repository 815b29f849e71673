"""Follows docs/start/tutorial.md from a checkout. tests/release/test_packages.py follows it from the installed .deb."""
import re

import pytest

from support.checkout_shell import checkout_shell, pages, transcripts

PAGE = "docs/start/tutorial.md"


@pytest.mark.usefixtures("dev_loops")
def test_the_commands_print_what_the_page_shows(tmp_path):
    with checkout_shell(tmp_path) as shell:
        transcripts.follow_tutorial(shell, in_checkout=True)
        assert shell.run("jobs -r; ls -A ~") == ""


def test_the_console_has_the_pages_and_labels():
    console = pages.ROOT / "broker/front/console"
    source = "".join(path.read_text() for path in console.rglob("*.js"))
    hints = "\n".join(re.findall(r"^\*\*In the console:\*\*.*", (pages.ROOT / PAGE).read_text(), re.M))

    labels = re.findall(r'"(.*?)"', hints)
    assert labels and [label for label in labels if f'"{label}"' not in source] == []

    sections = re.findall(r"\[([^]]*)\]\(http://[^/]*/#/(\w+)\)", hints)
    assert sections and [path for label, path in sections if f'path: "{path}", label: "{label}"' not in source] == []

    tabs = re.findall(r"\[([^]]*)\]\(http://[^/]*/#/\w+/\w+/(\w+)\)", hints)
    assert tabs and [path for label, path in tabs if f'{path}: "{label}"' not in source] == []


@pytest.mark.parametrize("command, right, wrong", [
    ("cairn consume orders --until-end", "0 0 alice ordered\n0 1 alice paid\n", "0 1 alice paid\n0 0 alice ordered\n"),
    ("cairn consume orders --until-end", "1 1 dave cancelled\n", ""),
    ("cairn group describe billing", "2    1    2 ", "2    0    2 "),
    ("cairn topic describe orders", "3,1  -", "3,2  -"),
    ("cairn topic describe orders", "3       1 ", "2       1 "),
    ("cairn drill", " 0 lost", " 1 lost"),
])
def test_the_comparison_notices_a_wrong_output(command, right, wrong):
    steps = [step for block in pages.blocks(PAGE)[1:] for step in transcripts.steps(block)]
    typed, shown = next((typed, shown) for typed, shown in steps if typed.startswith(command) and right in shown)
    assert transcripts.comparable(typed, shown.replace(right, wrong)) != transcripts.comparable(typed, shown)
