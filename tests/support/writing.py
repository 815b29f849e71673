"""Test helpers for producing while a test runs."""
import contextlib
import itertools
import threading

from support.clients import Writer, check_complete
from support.cluster import wait_for


@contextlib.contextmanager
def writing(cluster, topic, partitions=1):
    """Records are acknowledged before and after, are sent all the while, and none is lost."""
    writer, enough = Writer(cluster, topic), threading.Event()

    def load():
        for number in itertools.count():
            writer.write(b"%d" % number, partition=number % partitions)
            if enough.wait(0.002):
                return

    thread = threading.Thread(target=load)
    thread.start()
    try:
        wait_for(lambda: writer.acknowledged, "the first record")
        yield writer
    finally:
        enough.set()
        thread.join()
    writer.write(b"last")
    check_complete(cluster, topic, writer, partitions)
