"""Topics that know which rows their tables must have."""
import io

from support.clients import Writer
from support.cluster import GUARD_S, wait_for
from support.table_readers import Table, instant, place_of, struct
from table_schemas import fastavro

TIME_MS = 1_700_000_000_000


class TableTopic:
    """A subclass has `rows`, which are those that the table must have."""

    LINGER_MS = 1

    def __init__(self, cluster, name, partitions=1, **configs):
        cluster.create(name, partitions, iceberg_enable="true", message_timestamp_after_max_ms=2**63 - 1, **configs)
        self.cluster, self.name = cluster, name
        self.writer, self.table = Writer(cluster, name, linger_ms=self.LINGER_MS), Table(cluster, name)

    def register(self, schema, schema_type="AVRO"):
        return self.cluster.registry.register(self.name + "-value", schema, schema_type)

    def check(self, reader):
        reader.check(self.table, self.rows)

    def check_queries(self, reader, filters):
        """`filters` has, for each condition, the column and the function that says whether its value meets it."""
        self.check(reader)
        assert reader.count(self.table) == len(self.rows)

        for condition, (column, holds) in filters.items():
            rows = [row for row in self.rows if column in row and holds(row[column])]
            assert 0 < len(rows) < len(self.rows), condition
            reader.check(self.table, rows, condition)


class Topic(TableTopic):
    """It has one partition, and a row for each record."""

    def __init__(self, cluster, name):
        super().__init__(cluster, name)
        self.rows = []

    def write(self, value, columns, **how):
        self.writer.write(value, **{"timestamp": TIME_MS, **how})
        row = {"_kafka_partition": 0, "_offset": len(self.rows), "_timestamp": instant(TIME_MS * 1000), "_headers": [], **columns}
        self.rows.append({name: value for name, value in row.items() if value is not None})

    def write_framed(self, schema_id, payload, columns):
        self.write(framed(schema_id, payload), {"_schema_id": schema_id, **columns})

    def write_bad(self, schema_id, payload, error, **kept):
        """`kept` has the columns that the row has all the same."""
        self.write_framed(schema_id, payload, {"_raw": framed(schema_id, payload), "_error": Containing(error), **kept})

    def write_avro(self, schema, value, columns):
        self.write_framed(self.register(schema), avro(schema, value), columns)

    def commit(self):
        self.writer.finish()
        self.table.wait_for_rows(len(self.rows))
        return self


class UpsertTopic(TableTopic):
    """Write to one partition between two commits. Those records make one batch, and so one snapshot."""

    LINGER_MS = GUARD_S * 500

    def __init__(self, cluster, name, partitions=1):
        super().__init__(cluster, name, partitions, iceberg_upsert="true")
        self.by_key = {}
        self.ends, self.partition, self.time_ms, self.rows_max = [0] * partitions, 0, TIME_MS, 0

    @property
    def rows(self):
        return sorted(self.by_key.values(), key=place_of)

    def send(self, key, value):
        """Returns the record's own columns. By itself, it expects that the table ignores the record."""
        self.writer.write(value, key=key, partition=self.partition, timestamp=self.time_ms)
        self.ends[self.partition] += 1
        return {"_kafka_partition": self.partition, "_offset": self.ends[self.partition] - 1, "_key": key,
                "_timestamp": instant(self.time_ms * 1000), "_headers": []}

    def put(self, key, schema, value, **more):
        schema_id = self.register(schema)
        self.by_key[key] = struct({**self.send(key, framed(schema_id, avro(schema, value))), "_schema_id": schema_id, **value, **more})
        self.rows_max = max(self.rows_max, len(self.by_key))

    def delete(self, key):
        self.send(key, None)
        self.by_key.pop(key, None)

    def commit(self):
        """New keys bring the rows to a number that the table has only with the last record."""
        self.rows_max += 1
        while len(self.by_key) < self.rows_max:
            key = b"filler %d" % sum(self.ends)
            self.by_key[key] = {**self.send(key, b"filler"), "_value": "filler"}
        return self.wait()

    def wait(self):
        self.writer.finish()
        wait_for(lambda: self.table.row_count() == len(self.by_key), f"{len(self.by_key)} rows in the table {self.name}")
        return self


class Containing(str):
    """It is equal to each text that contains it."""

    __hash__ = None

    def __eq__(self, other):
        text = other.decode() if isinstance(other, bytes) else other
        return isinstance(text, str) and str(self) in text

    def encode(self):
        return self


def framed(schema_id, payload):
    return b"\0" + schema_id.to_bytes(4, "big") + payload


def avro(schema, value):
    out = io.BytesIO()
    fastavro.schemaless_writer(out, schema, value)
    return out.getvalue()


def decimal_type(precision, scale):
    return {"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale}


def record(name="Row", /, **fields):
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}
