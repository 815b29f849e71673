"""The packages have all of the manual, and every file that its pages link to."""
import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "docs"))

import pages  # noqa: E402


def test_no_link_is_dead_in_a_package(tmp_path):
    subprocess.run([pages.ROOT / "deploy/dist/manual.sh", tmp_path], check=True)
    packed = {page.relative_to(tmp_path) for page in tmp_path.rglob("*.md")}
    manual = {page.relative_to(pages.ROOT) for page in pages.all_pages() if page.is_relative_to(pages.ROOT / "docs")}
    assert manual | {pathlib.Path("README.md"), pathlib.Path(".github/SECURITY.md")} <= packed

    links = [(page, link) for page in packed for link in pages.links((tmp_path / page).read_text())]
    assert [(page, link) for page, link in links if not (tmp_path / page.parent / link.partition("#")[0]).exists()] == []
