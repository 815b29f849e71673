"""Each flag that one of Kafka's commands serves here stands in some test."""

import pathlib
import re

ROOT = pathlib.Path(__file__).parents[2]
TABLE = re.compile(r"struct flag flags\[\] = \{(.*?)\{0\}\}", re.S)
SERVED = re.compile(r'\{"([\w.-]+)(?:\|\w)?",\s*(?:NULL|"[^"]*"),\s*"[^!~]')  # The others are refused, or have no effect.


def test_each_flag_is_tried():
    tests = "".join(path.read_text() for folder in ("integration/*", "interop", "support")
                    for path in (ROOT / "tests").glob(f"{folder}/*.py"))
    used = set(re.findall(r"--([\w.-]*\w)", tests))
    flags = {(path.name, name) for path in (ROOT / "broker/tools/cli/kafka").glob("*.c")
             for table in TABLE.findall(path.read_text()) for name in SERVED.findall(table)}
    assert len(flags) > 200
    assert sorted(flag for flag in flags if flag[1] not in used) == []
