"""Test helpers for cluster configs in tests/interop."""

# Members hear at once what is theirs, and there are few partitions to open.
BRISK = {
    **{"group.%s.%s" % (kind, name): value for kind in ("consumer", "share")
       for name, value in (("heartbeat.interval.ms", 50), ("min.heartbeat.interval.ms", 50), ("assignment.interval.ms", 0))},
    **{"%s.num.partitions" % topic: 1 for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")},
}
