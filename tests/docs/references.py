"""Finds the pages and sections that messages, comments, scripts and deployment files name, and which of them are dead.

    docs/operate/operations.md                 also with #full-disk, or after /usr/share/doc/cairn/
    docs/operate/operations.md, "Full disk"    also "Full disk" in docs/operate/operations.md
    --lost-controller in docs/data/migrating.md
    operations.md                              in tests, a page's name is enough

A reference may continue in the next string literal, or in the next line of a comment.
"""
import pathlib
import re

import pages

WORD = re.compile(r"([\w./*-]*[\w/*])(?:#([\w-]+))?")
URL = re.compile(r"https?://\S+")
IN_MANUAL = re.compile(r"(?:^|(?<!tests)/)(docs/.*)")
QUOTED = r"""(?:"([A-Z][^"\n]*)"|'([A-Z][^'\n]*)')"""
SECTION_AFTER = re.compile(rf"(?:[,:]| \()? ?(?<=[ (])(?:section |under )?{QUOTED}")
SECTION_BEFORE = re.compile(rf"{QUOTED} (?:in|of) $")
FLAG_BEFORE = re.compile(r"(--[a-z-]+) in $")
CONTEXT = 200


def flattened(text):
    """Joins string literals and the lines of comments, and removes the escapes of quotes, and addresses on the web."""
    text = re.sub(r'(?<!\\)" *[+\\]?\n *\+? *"', "", text)
    text = re.sub(r" *\n[ \t]*(?:\*(?!/)|#|//)? *", " ", text)
    return URL.sub("", text.replace('\\"', '"').replace("&quot;", '"').replace("\\n", " "))


def candidates_for(word, path, root):
    """The files that a word in the file `path` may name. There are none if it is no reference."""
    if "*" in word:
        return []
    if in_manual := IN_MANUAL.search(word):
        return [root / in_manual[1]]
    if not re.search(r"\w\.md$", word):
        return []

    candidates = [root / folder / word for folder in pathlib.Path(path).parents]
    if path.startswith("tests/") or path.endswith(".md"):
        candidates += [folder / word for folder in (root / "docs", root / ".github", *root.glob("docs/*"))]
    return candidates


def missing_in(page, anchor, before, after):
    """The anchor, sections and flag around a reference that its page does not have."""
    sections = [found[1] or found[2] for found in (SECTION_BEFORE.search(before), SECTION_AFTER.match(after)) if found]
    missing = [f'"{section}"' for section in sections if section not in pages.headings(page)]

    if anchor and anchor not in pages.anchors(page):
        missing.append("#" + anchor)
    if (flag := FLAG_BEFORE.search(before)) and flag[1] not in page:
        missing.append(flag[1])
    return missing


def dead_in(path, text, root=pages.ROOT):
    """Describes each dead reference in `text`, which is that of the file `path`."""
    if ".md" not in text and "docs/" not in text:
        return []

    text = flattened(text)
    dead = []
    for match in WORD.finditer(text):
        candidates = candidates_for(match[1], path, root)
        target = next((candidate for candidate in candidates if candidate.exists()), None)

        if candidates and not target:
            dead.append(f"{path}: there is no {match[1]}")
        elif target and target.suffix == ".md":
            before, after = text[max(match.start() - CONTEXT, 0):match.start()], text[match.end():match.end() + CONTEXT]
            dead += [f"{path}: {target.name} has no {what}" for what in missing_in(target.read_text(), match[2], before, after)]
    return dead
