"""Reads the Markdown pages of the repository: their code blocks, headings and links."""
import dataclasses
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
FENCED = re.compile(r"^```(\w*)\n(.*?)^```$", re.M | re.S)


@dataclasses.dataclass
class Block:
    heading: str  # The last one above it.
    language: str
    text: str


def all_pages():
    """Every Markdown file, but for those that a build has downloaded."""
    folders = [one for one in ROOT.iterdir() if one.is_dir() and one.name not in ("build", ".git")]
    nested = [page for folder in folders for page in folder.rglob("*.md") if "node_modules" not in page.parts]
    return sorted([*ROOT.glob("*.md"), *nested])


def headings(text):
    return re.findall(r"^#+ (.*)$", FENCED.sub("", text), re.M)


def blocks(page):
    text = (ROOT / page).read_text()
    return [Block(headings(text[:match.start()])[-1], match[1], match[2]) for match in FENCED.finditer(text)]


def lines(block):
    """Its lines, with those that end in a backslash joined to the next."""
    return block.text.replace("\\\n", "").splitlines()


def anchors(text):
    """As GitHub derives them from the headings."""
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings(text)}


def links(text):
    """The targets of links and images within the repository."""
    prose = re.sub(r"`[^`\n]*`", "", FENCED.sub("", text))
    return [target for target in re.findall(r"\]\(([^)\s]+)\)", prose) if not re.match(r"[a-z]+:", target)]
