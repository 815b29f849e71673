"""Producers of every client and codec go on when their leader dies: what each has written is there once, in its order."""
import pytest

from programs import WRITERS
from support.cluster import wait_for

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")


@pytest.mark.parametrize("client", WRITERS)
def test_nothing_is_lost_or_doubled_when_the_leader_dies(begin, cluster, client):
    writes, reads = WRITERS[client]
    cluster.create("t")
    leader = cluster.leader("t")
    reader = begin(reads, cluster.bootstrap, "g", "t")
    writer = begin(writes, cluster.bootstrap, "t")
    sent = {codec: [] for codec in CODECS}

    def feed(count):
        for codec, lines in sent.items():
            lines += ["%s %d" % (codec, number) for number in range(len(lines), len(lines) + count)]
        writer.write("".join(line + "\n" for lines in sent.values() for line in lines[-count:]))

    def read():
        """By offset, since a reader may have to read again what it could not commit."""
        lines = reader.out[:reader.out.rfind("\n") + 1].splitlines()
        return {int(line.split()[2]): line.split(" ", 3)[3] for line in lines if line.startswith("read ")}

    feed(500)
    wait_for(lambda: len({value.split()[0] for value in read().values()}) == len(CODECS), "records of each codec")
    feed(2000)
    leader.kill()
    feed(2000)
    writer.write_end()
    writer.wait()
    wait_for(lambda: len(read()) >= 4500 * len(CODECS), "all records")
    reader.stop()
    reader.wait(None)
    found = [value for _, value in sorted(read().items())]
    for codec, lines in sent.items():
        assert [line for line in found if line.startswith(codec + " ")] == lines
