"""The README and the manual stay short, the indexes list every page, links resolve, and no page holds a date."""
import pathlib
import re
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "docs"))

import pages  # noqa: E402

README = (pages.ROOT / "README.md").read_text()
DOCS = pages.ROOT / "docs"
FOLDERS = sorted(one for one in DOCS.iterdir() if one.is_dir())
RELEASES = {"3484347": "commit 3484347", "95c57730": "1.0.0", "c1f2a86b": "1.1.0", "0798acd5": "1.2.0"}
MONTHS = "January|February|March|April|May|June|July|August|September|October|November|December"
DATE = re.compile(r"\b20\d\d-\d\d-\d\d|\b(?:%s) (?:\d\d?, )?20\d\d\b" % MONTHS)

each_page = pytest.mark.parametrize("page", pages.all_pages(), ids=lambda page: str(page.relative_to(pages.ROOT)))


def test_readme_has_at_most_120_lines():
    assert len(README.splitlines()) <= 120


def words_by_page():
    """As `wc -w` counts them."""
    return {str(page.relative_to(DOCS)): len(page.read_text().split())
            for page in pages.all_pages() if page.is_relative_to(DOCS)}


def test_the_manual_has_at_most_65000_words():
    assert sum(words_by_page().values()) <= 65_000


def test_only_the_lists_of_configs_and_commands_have_over_2500_words():
    exempt = {"reference/configuration.md", "reference/commands.md"}
    assert {page: words for page, words in words_by_page().items() if words > 2_500 and page not in exempt} == {}


def linked_from(folder, text):
    """The pages of the manual that `text` links to."""
    targets = [(folder / link).resolve() for link in pages.links(text)]
    return sorted(target for target in targets if target.is_relative_to(DOCS))


@pytest.mark.parametrize("index", [pages.ROOT / "README.md", DOCS / "README.md"], ids=["README", "docs"])
def test_an_index_has_one_row_for_each_folder_with_all_its_pages(index):
    table = index.read_text().rpartition("\n## Documentation\n")[2]
    rows = [linked_from(index.parent, row) for row in re.findall(r"^\| .*\]\(.*", table, re.M)]

    assert sorted(rows) == [sorted(folder.rglob("*.md")) for folder in FOLDERS]
    assert sorted(page.name for page in DOCS.glob("*.md")) == ["CHANGELOG.md", "README.md"]


def test_the_releases_that_are_tested_are_those_with_upgrade_steps():
    tested = re.search(r"set -- (.*)", (pages.ROOT / "tests/upgrade.sh").read_text())[1].split()
    text = (DOCS / "CHANGELOG.md").read_text()
    steps = [heading for heading in pages.headings(text) if heading.startswith("From ")]

    assert steps == [f"From {RELEASES[commit]}" for commit in reversed(tested)]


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
