"""Starts a container with the Python module, prints its address, and removes it when standard input ends."""
import sys

from testcontainers.kafka import KafkaContainer

kafka = KafkaContainer("cairn-testcontainers:8.0.0")
if sys.argv[1:] == ["kraft"]:
    kafka.with_kraft()
with kafka:
    print(kafka.get_bootstrap_server(), kafka.get_wrapped_container().id, flush=True)
    sys.stdin.read()
