"""What each figure should be: a ratio to Apache Kafka's, and a number of its own. The harder one counts.

Numbers are for a quiet machine; None: only the other one counts.
"""
TARGETS = {  # (workload, figure): (ratio, number)
    ("S1", "empty ms"): (None, 20),
    ("S1", "1,000 partitions ms"): (None, 1000),
    ("M1", "ready ms"): (None, 500),
    ("M1", "idle CPU % of a core"): (0.01, 0.3),
    ("M1", "1,000: idle CPU % of a core"): (0.01, 0.5),
    ("M1", "idle RSS MB"): (None, 8),
    ("N1", "RSS KB each"): (None, 1),
    ("N2", "RSS MB"): (None, 64),
    ("N2", "restart ms"): (None, 300),
    ("P1", "MB/s"): (2.0, None),
    ("P1", "CPU-s/GB"): (0.28, 0.6),
    ("P1", "peak RSS MB"): (None, 32),
    ("P1s", "MB/s"): (6, None),
    ("P1s", "CPU-s/GB"): (0.12, 1.1),
    ("P2", "MB/s"): (3.5, None),
    ("P3", "MB/s"): (2.8, None),
    ("P3", "CPU-s/GB"): (0.22, 2.6),
    ("P3s", "MB/s"): (10, None),
    ("P3s", "CPU-s/GB"): (0.05, 4),
    ("C1", "MB/s"): (1.3, None),
    ("C1", "CPU-s/GB"): (0.25, None),
    ("C2", "MB/s"): (1.1, None),
    ("L1r", "ack p50 ms"): (0.1, 0.2),
    ("L1r", "ack p99 ms"): (0.1, 0.5),
    ("L1r", "end to end p99 ms"): (0.2, None),
    ("L1f", "ack p99 ms"): (None, 5),
    ("G1", "100 members settle ms"): (None, 1000),
    ("R1", "back after ms"): (None, 1400),
    ("F1", "gap ms"): (None, 200),
    ("F1h", "gap ms"): (None, 1500),
    ("F2", "gap ms"): (None, 300),
    ("F2h", "gap ms"): (None, 1000),
}

# What a profile cannot say of a figure that misses its aim.
WRITING = ("Each batch is one write into new pages of the page cache, which a virtual machine may have to ask its host for. Answers "
           "that leave together were tried and kept. More threads (num.io.threads) help several writers (make bench "
           "W=scaling), and one client leaves no core for them. To allocate ahead (KAFKA_LOG_PREALLOCATE=true) brought no gain that "
           "stood out of the noise, nor did LTO, PGO or splice(). Reusing old segments halves the cost of a large write, but "
           "leaves valid batches behind the end of the log after a crash.")
WAKING = ("Four processes wake each other: a record goes to the leader and to two followers, and is acknowledged on the same way. "
          "Small records travel with their answer instead of by sendfile(). Polling before sleeping cost CPU time "
          "and gained nothing on two cores.")
TRIED = {
    "S1": "An empty node first waits controller.quorum.formation.wait.ms (250) for an existing cluster to contact it. "
          "A new cluster waits for its disk some twenty times, one after the other: for its identity, two votes and the first "
          "records. Not tried: to sync the identity and the votes together.",
    "M1": "The loop sets a timer of the kernel only when a deadline comes nearer; that gained nothing. "
          "A follower's fetch looks only at partitions with news. Each node still looks at all of them once a second.",
    "N2": "Logs are opened side by side. Not tried: to open one only when it is wanted; damage would then be found late.",
    "P1": WRITING, "P1s": WRITING, "P2": WRITING, "P3": WRITING, "P3s": WRITING,
    "C1": "It is sendfile() already, and the client reads no faster.",
    "L1r": WAKING, "L1f": WAKING,
    "F1": "No processor is the limit. A client that asks who leads a moment too early asks again after a quarter of a second "
          "(topic.metadata.refresh.fast.interval.ms); with less there, no gap was that long. F1u has the median of ten.",
    "F1h": "No processor is the limit: librdkafka gives a request up after one and a half seconds, however soon another broker leads.",
    "F2h": "No processor is the limit: voters probe a silent controller for 640 ms before they start an election.",
}


def verdict(row):
    """True or False; None: nothing was promised."""
    ratio, number = TARGETS.get((row["workload"], row["figure"]), (None, None))
    reached = []
    for value, aim in ((row.get("ratio"), ratio), (row["cairn"], number)):
        if value is not None and aim is not None:
            reached.append(value >= aim if row["high"] else value <= aim)
    return all(reached) if reached else None


def aim_text(row):
    ratio, number = TARGETS.get((row["workload"], row["figure"]), (None, None))
    sign = "at least" if row["high"] else "at most"
    texts = [text % aim for text, aim in (("%g times Kafka's", ratio), ("%g", number)) if aim is not None]
    return "%s %s" % (sign, " and ".join(texts)) if texts else ""
