"""The rule of `make tidy` for broker/core/safety/README.md: each check has a row, and each row a planted bug."""

import pathlib
import re

FOLDER = "broker/core/safety"
PAGE = "broker/core/safety/README.md"


def text_of(path):
    return path.read_text() if path.exists() else ""


def rows_of(page):
    """(line, first cell, last cell) for each row below a table's heading."""
    for number, line in enumerate(page.splitlines(), 1):
        cells = [cell.strip() for cell in line.strip("|").split("|")]
        if line.startswith("|") and cells[0] != "Mechanism" and cells[0].strip("-"):
            yield number, cells[0], cells[-1]


def breaches(root):
    """Yields (path, line, what is wrong)."""
    root = pathlib.Path(root)
    page = text_of(root / PAGE)
    planted = set(re.findall(r"^    (BUG_\w+),", text_of(root / "common/bugs.h"), re.M)) - {"BUG_NONE"}

    for line, mechanism, cell in rows_of(page):
        named = set(re.findall(r"\bBUG_\w+", cell))
        for bug in sorted(named - planted):
            yield PAGE, line, f"common/bugs.h plants no {bug}"

        if not named:
            yield PAGE, line, f'the row "{mechanism}" names no planted bug'

    for path in sorted((root / FOLDER).glob("*.c")):
        if re.search(r"^const struct safety_check \w+ =", path.read_text(), re.M) and f"`{path.stem}." not in page:
            yield f"{FOLDER}/{path.name}", 1, f"this check has no row in {PAGE}"
