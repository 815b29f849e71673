"""Messages as Kafka's own classes write and read them, byte for byte."""
import os

from support.cluster import CAIRN

ECHO = os.path.join(os.path.dirname(os.path.realpath(CAIRN)), "echo")


def test_messages_are_the_same(jvm):
    jvm.run("Conformance", ECHO, 20)
