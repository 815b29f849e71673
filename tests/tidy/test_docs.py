"""The README stays short and lists every page, links resolve, and no page holds a date."""
import pathlib
import re
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "docs"))

import pages  # noqa: E402

README = (pages.ROOT / "README.md").read_text()
MONTHS = "January|February|March|April|May|June|July|August|September|October|November|December"
DATE = re.compile(r"\b20\d\d-\d\d-\d\d|\b(?:%s) (?:\d\d?, )?20\d\d\b" % MONTHS)

each_page = pytest.mark.parametrize("page", pages.all_pages(), ids=lambda page: str(page.relative_to(pages.ROOT)))


def test_readme_has_at_most_120_lines():
    assert len(README.splitlines()) <= 120


def test_readme_table_lists_every_page():
    listed = re.findall(r"\]\(docs/(.*?)\)", README.partition("\n## Documentation\n")[2])
    docs = pages.ROOT / "docs"
    assert sorted(listed) == sorted(str(page.relative_to(docs)) for page in docs.rglob("*.md"))


def test_readme_figures_are_those_of_the_benchmarks_page():
    figures = re.findall(r"\| [\d,]+ \S+ \| [\d,]+ \S+ \|$", README, re.M)
    measured = (pages.ROOT / "docs/reference/benchmarks.md").read_text()
    assert figures and [pair for pair in figures if pair not in measured] == []


@each_page
def test_links_resolve(page):
    for link in pages.links(page.read_text()):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        assert target.exists(), link
        assert not anchor or anchor in pages.anchors(target.read_text()), link


@each_page
def test_no_date(page):
    """The commands' help shows how to write a time as an argument, which dates nothing."""
    text = re.sub(r"<!-- generated: help -->.*?<!-- end -->", "", page.read_text(), flags=re.S)
    assert DATE.findall(text) == []
