"""A schema evolves under Confluent's serializer, and the cluster refuses what would break a consumer."""
import json
import os
from typing import Any

from confluent_kafka import KafkaError, Producer  # type: ignore[import]
from confluent_kafka.schema_registry import SchemaRegistryClient, SchemaRegistryError  # type: ignore[import]
from confluent_kafka.schema_registry.json_schema import JSONSerializer  # type: ignore[import]
from confluent_kafka.serialization import MessageField, SerializationContext  # type: ignore[import]

TOPIC = "customers"
CLUSTER = {"bootstrap.servers": os.environ.get("CAIRN_BOOTSTRAP", "localhost:9092"), "log_level": 3}
REGISTRY = SchemaRegistryClient({"url": os.environ.get("SCHEMA_REGISTRY_URL", "http://localhost:8081")})


def serialize(customer: dict[str, Any], **types: str) -> bytes:
    """The serializer registers its schema, and puts the schema's id in front of the data."""
    schema = {"title": "Customer", "type": "object", "additionalProperties": False,
              "properties": {name: {"type": kind} for name, kind in types.items()}}
    serializer = JSONSerializer(json.dumps(schema), REGISTRY)
    return bytes(serializer(customer, SerializationContext(TOPIC, MessageField.VALUE)))


def send(what: str, value: bytes) -> None:
    def report(error: KafkaError | None, _message: object) -> None:
        print(f"{what}: " + (f"refused by the broker with {error.name()}" if error else "written"))

    producer = Producer(CLUSTER)
    producer.produce(TOPIC, value, partition=0, on_delivery=report)
    producer.flush()


def main() -> None:
    send("version 1", serialize({"id": 1}, id="integer"))
    send("version 2, with an email", serialize({"id": 2, "email": "bob@example.com"}, id="integer", email="string"))

    try:
        serialize({"id": "three"}, id="string", email="string")
    except SchemaRegistryError as error:
        print(f"version 3, with another type of id: refused by the registry with {error.error_code}")

    send("no schema", b'{"id": 4}')


if __name__ == "__main__":
    main()
