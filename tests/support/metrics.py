"""Test helpers for reading Prometheus metrics."""
import re
from collections import defaultdict

NAME = r"[a-zA-Z_:][a-zA-Z0-9_:]*"
SAMPLE = re.compile(r'(%s)(?:\{(.*)\})? (\S+)' % NAME)
LABEL = re.compile(r'(%s)="((?:[^"\\\n]|\\[\\n"])*)"(?:,|$)' % NAME)


def parse(text):
    """{name: {labels: value}}; each metric in one piece, each sample once, as the format wants it."""
    samples, closed, current = defaultdict(dict), set(), None
    assert text.endswith("\n")
    for line in text.splitlines():
        if line.startswith("# HELP "):
            closed.add(current)
            current = line.split()[2]
            assert current not in closed, current
        elif line.startswith("# TYPE "):
            assert line.split()[2] == current and line.split()[3] in ("gauge", "counter", "summary", "untyped")
        else:
            name, labels, value = SAMPLE.fullmatch(line).groups()
            assert re.fullmatch(current + "(_sum|_count)?", name), line
            found = LABEL.findall(labels or "")
            assert "".join('%s="%s",' % pair for pair in found).rstrip(",") == (labels or ""), line
            key = tuple(sorted(found))
            assert key not in samples[name], line
            samples[name][key] = float(value)
    return samples


def read(cluster):
    """All nodes together: no two tell of the same thing where sums are made."""
    everywhere = defaultdict(lambda: defaultdict(float))
    for node in cluster.nodes.values():
        for name, values in parse(node.get("/metrics")).items():
            for labels, value in values.items():
                everywhere[name][labels] += value
    return everywhere


def total(samples, name, **labels):
    wanted = set(labels.items())
    return sum(value for found, value in samples[name].items() if wanted <= set(found))
