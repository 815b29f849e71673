"""The principals that the unit tests expect are those of Kafka's own SslPrincipalMapper."""
import pathlib
import urllib.parse

import kerberos_rules
from support.cluster import ROOT


def test_kafka_maps_names_as_the_table_says(jvm):
    lines = [line for line in pathlib.Path(ROOT, "tests/unit/security/principals.tsv").read_text("utf-8").split("\n")[2:] if line]
    results = [line.split("\t")[2] for line in lines]
    expected = ["=" + urllib.parse.unquote_to_bytes(result[1:]).hex() if result[0] == "=" else result for result in results]
    text = urllib.parse.quote("\n".join(lines) + "\n", safe="%\t\n")
    assert len(expected) > 250
    assert list(zip(lines, jvm.run("Principals", text=text).split(), strict=True)) == list(zip(lines, expected, strict=True))


def test_kafka_maps_kerberos_principals_as_the_table_says(jvm):
    lines = pathlib.Path(ROOT, "tests/unit/security/kerberos_rules.tsv").read_text("utf-8").splitlines()[2:]
    assert kerberos_rules.table(lambda text: jvm.run("KerberosRules", text=text)) == lines
