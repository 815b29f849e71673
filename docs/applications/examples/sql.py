"""A producer writes sales with a schema, and DuckDB queries the topic's Iceberg table."""
import json
import os
import time

import duckdb  # type: ignore[import]
from confluent_kafka import Producer  # type: ignore[import]
from confluent_kafka.schema_registry import SchemaRegistryClient  # type: ignore[import]
from confluent_kafka.schema_registry.json_schema import JSONSerializer  # type: ignore[import]
from confluent_kafka.serialization import MessageField, SerializationContext  # type: ignore[import]

TOPIC = "sales"
CLUSTER = {"bootstrap.servers": os.environ.get("CAIRN_BOOTSTRAP", "localhost:9092"), "log_level": 3}
REGISTRY = SchemaRegistryClient({"url": os.environ.get("SCHEMA_REGISTRY_URL", "http://localhost:8081")})
CATALOG = os.environ.get("ICEBERG_CATALOG_URL", "http://localhost:9644/iceberg")

SCHEMA = {"title": "Sale", "type": "object", "properties": {"city": {"type": "string"}, "amount": {"type": "integer"}}}
SALES = [("Oslo", 30), ("Ghent", 250), ("Oslo", 45), ("Porto", 12), ("Ghent", 8)]


def produce() -> None:
    serializer = JSONSerializer(json.dumps(SCHEMA), REGISTRY)
    context = SerializationContext(TOPIC, MessageField.VALUE)
    producer = Producer(CLUSTER)

    for city, amount in SALES:
        producer.produce(TOPIC, serializer({"city": city, "amount": amount}, context), key=city)
    producer.flush()


def has_all_rows(database: duckdb.DuckDBPyConnection) -> bool:
    """The catalog has a table from its first commit on."""
    try:
        return bool(database.sql(f"SELECT count(*) FROM cairn.topics.{TOPIC}").fetchall()[0][0] >= len(SALES))
    except duckdb.CatalogException:
        return False


def query() -> None:
    database = duckdb.connect(config={"autoinstall_known_extensions": False})
    database.sql("LOAD httpfs; LOAD avro; LOAD iceberg")
    database.sql(f"ATTACH '' AS cairn (TYPE iceberg, ENDPOINT '{CATALOG}', AUTHORIZATION_TYPE 'none')")
    while not has_all_rows(database):
        time.sleep(0.2)

    for row in database.sql(f"SELECT city, count(*), sum(amount) FROM cairn.topics.{TOPIC} GROUP BY city ORDER BY city").fetchall():
        print(*row)


if __name__ == "__main__":
    produce()
    query()
