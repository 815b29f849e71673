"""What the operator drill's producer was told, and what a consumer must therefore read. It does no I/O."""
from dataclasses import dataclass, field

ORDERS, ARCHIVE = TOPICS = "shop-orders", "shop-archive"  # Only the second one is ever tiered.
PARTITION_COUNT = 2
PARTITIONS = [(topic, index) for topic in TOPICS for index in range(PARTITION_COUNT)]


class Finding(Exception):
    """The cluster has broken a promise of the manual."""


def require(condition, text):
    if not condition:
        raise Finding(text)


def value_of(number, partition):
    return ("%d %s-%d " % (number, *partition)).encode() * 4


@dataclass
class Transaction:
    """One whose commit was requested. Any other transaction must stay invisible."""

    offsets: dict  # The acknowledged offset of its one record in each partition.
    requested_ms: int
    committed_ms: int = 0  # When the commit was acknowledged or first seen. It is 0 while the outcome is unknown.
    atomic: bool = True


@dataclass
class Log:
    """A partition as a read_committed consumer got it."""

    start: int
    records: list  # Pairs of offset and value.


@dataclass
class History:
    transactions: dict = field(default_factory=dict)  # By their numbers, which rise.
    start_max: dict = field(default_factory=dict)  # For each partition, the offset below which records may be deleted.

    def last_committed(self):
        return max((number for number, one in self.transactions.items() if one.committed_ms), default=0)

    def restore_from_store(self, cut_ms):
        """Topics that are not tiered come back empty, and transactions after the cut are aborted."""
        self.transactions = {number: one for number, one in self.transactions.items() if one.requested_ms <= cut_ms}
        for one in self.transactions.values():
            one.offsets = {partition: offset for partition, offset in one.offsets.items() if partition[0] == ARCHIVE}
            if one.committed_ms >= cut_ms:
                one.committed_ms = 0

    def fail_over(self, copied):
        """A forced promotion may lose any part of the transactions after number `copied`."""
        for number, one in self.transactions.items():
            if number > copied:
                one.committed_ms, one.atomic = 0, False

    def check(self, logs, last):
        """`last` is the last transaction that was committed before the reading began."""
        seen = {partition: self._numbers_in(partition, log) for partition, log in logs.items()}

        for number, one in self.transactions.items():
            if number > last:
                continue
            kept = {partition for partition, offset in one.offsets.items() if offset >= logs[partition].start}
            found = {partition for partition in kept if number in seen[partition]}
            missing = ", ".join("%s-%d at offset %d" % (*at, one.offsets[at]) for at in sorted(kept - found))
            if one.committed_ms:
                require(not missing, "committed transaction %d has lost its record in %s" % (number, missing))
                continue

            # The outcome that a consumer has seen is final.
            require(not (one.atomic and found and missing), "transaction %d is visible, but not in %s" % (number, missing))
            one.offsets = {partition: one.offsets[partition] for partition in found}
            one.committed_ms = self.transactions[last].committed_ms

    def _numbers_in(self, partition, log):
        name, start_max = "%s-%d" % partition, self.start_max.get(partition, 0)
        require(log.start <= start_max, "%s starts at %d, but nothing from %d on may be deleted" % (name, log.start, start_max))

        numbers = [0]
        for offset, value in log.records:
            number = int(value.split()[0])
            one, where = self.transactions.get(number), "%s has at offset %d a record of transaction %d" % (name, offset, number)
            require(value == value_of(number, partition), where + " with other bytes")
            require(one and partition in one.offsets, where + ", which was not committed")
            require(number > numbers[-1], where + " that is duplicated or out of order")
            require(offset == one.offsets[partition], where + " that was acknowledged at %d" % one.offsets[partition])
            numbers.append(number)
        return set(numbers)
