"""Messages as Kafka's own classes write and read them, byte for byte."""
import os

from cluster import CAIRN
from jvm import NEXT

ECHO = os.path.join(os.path.dirname(os.path.realpath(CAIRN)), "echo")


def test_messages_are_the_same(jvm):
    jvm.run("Conformance", ECHO, 20)


def test_requests_and_responses_of_the_next_kafka_are_the_same(jvms):
    jvms[NEXT].run("Conformance", ECHO, 20, "apis")
