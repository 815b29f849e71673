"""Each log message that docs/operate/troubleshooting.md quotes occurs in a string of the source."""
import re

from support.sources import FILES, ROOT, strings_of


def test_quoted_messages_occur_in_the_source():
    section = (ROOT / "docs/operate/troubleshooting.md").read_text().split("\n## By log message\n")[1]
    cells = [cell for cell in re.findall(r"^\| (.*?) \|", section, re.M) if cell != "Message"]
    assert cells and [cell for cell in cells if not re.fullmatch(r"`[^`]+`", cell)] == []

    sources = [path for path in FILES if path.endswith(".c") and not path.startswith("tests/")]
    strings = "\n".join(text for path in sources for _, text in strings_of((ROOT / path).read_text()))
    assert [cell for cell in cells if cell.strip("`") not in strings] == []
