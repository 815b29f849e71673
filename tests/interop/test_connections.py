"""Real clients appear in `cairn connection list`, and their bytes are those of the topic's metrics."""
from typing import Any

import pytest

from jvm import NEW
from programs import WRITERS
from support.clients import metric
from support.cluster import wait_for
from support.data_loops import FOUR_LOOPS

SOFTWARE = {"java " + NEW: "apache-kafka-java", "confluent-kafka": "confluent-kafka-python", "franz-go": "kgo"}
RECORDS = 2000


@pytest.mark.parametrize("client", SOFTWARE)
def test_writers_and_readers_are_listed_with_their_bytes(begin: Any, clusters: Any, client: str) -> None:
    cluster = clusters(nodes=1, environment=FOUR_LOOPS)
    cluster.create("t", partitions=4)
    writes, reads = WRITERS[client]
    reader, writer = begin(reads, cluster.bootstrap, "g", "t"), begin(writes, cluster.bootstrap, "t")

    writer.write("".join(f"none {number}\n" for number in range(RECORDS)))
    writer.write_end()
    writer.wait()
    wait_for(lambda: reader.out.count("read ") >= RECORDS, "all records")
    assert {row["software"] for row in cluster.ask("connection", "list", "--group", "g")} == {SOFTWARE[client]}
    reader.stop()
    reader.wait(None)

    rows = cluster.ask("connection", "list", "--topic", "t", "--closed")
    assert {(row["user"], row["software"]) for row in rows} == {("ANONYMOUS", SOFTWARE[client])}
    assert {(*row["written"], "/", *row["read"]) for row in rows} == {("t", "/"), ("/", "t")}
    for column, name in ("produced", "bytesin"), ("fetched", "bytesout"):
        counted = metric(cluster.nodes[1], f'kafka_server_brokertopicmetrics_{name}_total{{topic="t"}}')
        assert sum(row[column] for row in rows) == pytest.approx(counted, rel=0.02)
