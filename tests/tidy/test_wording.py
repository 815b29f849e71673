"""What users read is free of the words that broker/GLOSSARY.md translates."""

import re

import pytest
from support.sources import FILES, ROOT, strings_of

WORDS = re.compile(
    r"\b(he|him|his|himself|anew|in\s+good\s+order|new\s+life|turn(s|ed)?\s+away|mend(s|ed|ing)?(?!\.c)|rotten|rotted|whoever|"
    r"somebody|nobody|everybody|anybody|(writes?|written|wrote)\s+down|99\s+of\s+100)\b", re.IGNORECASE)


def found_in(path, texts):
    return [f"{path}:{line}: {match[0]}" for line, text in texts for match in WORDS.finditer(text)]


def lines_of(path):
    return enumerate((ROOT / path).read_text().splitlines(), 1)


def test_strings():
    sources = [path for path in FILES if path.endswith((".c", ".h")) and not path.startswith("tests/")]
    assert len(sources) > 400
    assert [hit for path in sources for hit in found_in(path, strings_of((ROOT / path).read_text()))] == []


def test_docs_and_samples():
    pages = [path for path in FILES if path.endswith(".md") and path != "broker/GLOSSARY.md"]
    pages += [path for path in FILES if path.startswith("deploy/") and path.endswith(
        (".properties", ".service", ".yml", ".yaml", ".json", ".txt", ".tpl"))]
    assert "README.md" in pages and "deploy/server.properties" in pages
    assert [hit for path in pages for hit in found_in(path, lines_of(path))] == []


def test_make_help():
    makefiles = [path for path in FILES if path == "Makefile" or path.endswith(".mk")]
    texts = [(path, number, line.split("##")[1]) for path in makefiles for number, line in lines_of(path) if "##" in line]
    assert len(texts) > 20
    assert [hit for path, number, text in texts for hit in found_in(path, [(number, text)])] == []


@pytest.mark.parametrize("source, hits", [
    ('f("Take it away from him");', 1),
    ('f("stopping in good "\n  "order");', 1),
    ('f("one\\nHe asks");', 1),
    ('/* "his" */ f(\'"\', mend, "the header; this amendment");', 0),
    ('#include "broker/core/replication/mend.h"', 0),
])
def test_the_search_finds_words_in_strings_alone(source, hits):
    assert len(found_in("a.c", strings_of(source))) == hits
