"""Where what is printed against Cairn is not what is printed against Apache Kafka 4.4 (golden/), and why.

transcript.py compares by these tables: a difference that is not here fails, and so does one of KNOWN that is gone.
As a program it prints them, for `make interop`.
"""
import collections
import itertools
import re
import textwrap

# In golden/`transcript`.txt `kafka` stands exactly `times` times, and Cairn has to say `cairn` there.
Difference = collections.namedtuple("Difference", "transcript kafka cairn reason times", defaults=[1])
# Matches of `pattern` become `instead` on both sides.
Uncompared = collections.namedtuple("Uncompared", "what pattern instead reason")

MIN_ISR = "Kafka writes each broker's min.insync.replicas into the cluster's metadata, where the file no longer counts."
TELEMETRY = "Kafka offers client metrics (KIP-714) only with a plugin that takes them. Cairn needs none."
VOTERS = ("Kafka starts a fixed list of voters at kraft.version 0, where the quorum knows no directory ids. "
          "Cairn starts it at 1 (KIP-853).")

KNOWN = [
    # Once for each of three brokers.
    Difference("broker-api-versions", "GetTelemetrySubscriptions(71): UNSUPPORTED", "GetTelemetrySubscriptions(71): 0 [usable: 0]", TELEMETRY, 3),
    Difference("broker-api-versions", "PushTelemetry(72): UNSUPPORTED", "PushTelemetry(72): 0 [usable: 0]", TELEMETRY, 3),
    Difference("features", "Feature: eligible.leader.replicas.version ",
               "Feature: cairn.version SupportedMinVersion: 0 SupportedMaxVersion: 9 FinalizedVersionLevel: 9 Epoch: #\n"
               "Feature: eligible.leader.replicas.version ", "Cairn has a feature of its own, for what Kafka lacks. The first mirror or tiered topic raises it.", 4),
    Difference("topic-configs", " delete.retention.ms=", "".join(
        f" confluent.{part}.schema.validation=false sensitive=false synonyms={{}}\n confluent.{part}.subject.name.strategy="
        "io.confluent.kafka.serializers.subject.TopicNameStrategy sensitive=false synonyms={}\n" for part in ("key", "value")
    ) + " delete.protection.enable=false sensitive=false synonyms={}\n delete.retention.ms=",
        "Cairn validates schema ids, with Confluent's topic configs, and can protect a topic from deletion."),
    Difference("topic-configs", " index.interval.bytes=",
               " iceberg.commit.interval.ms=60000 sensitive=false synonyms={DEFAULT_CONFIG:iceberg.commit.interval.ms=60000}\n"
               " iceberg.enable=false sensitive=false synonyms={}\n iceberg.envelope=none sensitive=false synonyms={}\n"
               " iceberg.retention.ms=-1 sensitive=false synonyms={}\n"
               " iceberg.snapshot.retention.ms=3600000 sensitive=false synonyms={}\n"
               " iceberg.upsert=false sensitive=false synonyms={}\n index.interval.bytes=",
               "Cairn can copy a topic to an Iceberg table."),
    Difference("topic-configs", " remote.copy.lag.bytes=",
               " remote.backup.enable=false sensitive=false synonyms={DEFAULT_CONFIG:remote.backup.enable=false}\n remote.copy.lag.bytes=",
               "Cairn can back up every topic to the remote store."),
    Difference("topic-configs", " segment.bytes=", " schema.registry.managed=false sensitive=false synonyms={}\n segment.bytes=",
               "Cairn has a schema registry built in."),
    Difference("topic-configs", "DEFAULT_CONFIG:unclean.leader.election.enable=false}\n",
               "DEFAULT_CONFIG:unclean.leader.election.enable=false}\n"
               " write.caching=false sensitive=false synonyms={DEFAULT_CONFIG:log.write.caching=false}\n",
               "Cairn flushes records before it acknowledges them, unless a topic caches."),
    Difference("broker-configs", "\n min.insync.replicas=2 sensitive=false synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:min.insync.replicas=2}", "", MIN_ISR),
    Difference("topic-configs", "DYNAMIC_DEFAULT_BROKER_CONFIG:min.insync.replicas=2, ", "", MIN_ISR),
    Difference("topic-configs", "DEFAULT_CONFIG:min.insync.replicas=1}", "DEFAULT_CONFIG:min.insync.replicas=2}",
               "By default, a partition with three replicas needs two in sync."),
    *(Difference("metadata-quorum", '{"id": %d, ' % node, '{"id": %d, "directoryId": "DIRECTORY%d", ' % (node, node), VOTERS) for node in (1, 2, 3)),
    Difference("metadata-quorum", "# AAAAAAAAAAAAAAAAAAAAAA", "# DIRECTORY#", VOTERS, 3),
    Difference("rights-topics", "denied DESCRIBE TOPIC] deleteTopics by id: ok", "denied DESCRIBE TOPIC] deleteTopics by id: TopicAuthorizationException",
               "Who may not see a topic cannot delete it, by its id as little as by its name."),
]

OWN_WORDS = "Cairn explains an error in its own words. Which error it is, and the exit status, are compared."
# In all transcripts.
WORDS = [
    Uncompared("the words after the name of an exception", r"(Exception|(?<=executing topic command)) ?: (?!org\.|java\.).*", r"\1", OWN_WORDS),
    Uncompared('the words after "Could not upgrade FEATURE to LEVEL." and its like', r"(Could not \S+ \S+ to \S+\.) .*", r"\1", OWN_WORDS),
]
# Only when the commands are Cairn's own (names.py).
JAVA = [
    Uncompared("what Java prints below an error",
               r"(?m)^ ?(java\.util\.concurrent\.ExecutionException|Caused by|Suppressed|org\.apache\.kafka\.tools\.\w+Exception\b).*\n", "",
               "Cairn's commands have no Java exceptions to show."),
    Uncompared("a line that is said twice in a row", r"(?m)^(?!\$ )(.+)\n\1$", r"\1",
               "The JVM that the tests share repeats what a command said when it ended itself."),
]


def without(uncompared, text):
    for one in uncompared:
        text = re.sub(one.pattern, one.instead, text)
    return text


def expected(transcript, text):
    """What Cairn has to print where Kafka has printed `text`."""
    for one in KNOWN:
        if one.transcript == transcript:
            assert text.count(one.kafka) == one.times, one
            text = text.replace(one.kafka, one.cairn)
    return text


def table():
    rows = [("TRANSCRIPT", "APACHE KAFKA 4.4", "CAIRN", "REASON")]
    rows += [(one.transcript, one.kafka.strip(), one.cairn.strip() or "(nothing)", one.reason) for one in KNOWN]
    rows += [(where, one.what, "(not compared)", one.reason) for where, some in (("all", WORDS), ("all, own commands", JAVA)) for one in some]
    widths, lines = (19, 42, 42, 50), ["Known differences in output. Ids, times, offsets, rates and widths of columns are not compared."]
    for row in rows:
        cells = [textwrap.wrap(cell, width) for cell, width in zip(row, widths)]
        lines += ["  ".join(map(str.ljust, parts, widths)).rstrip() for parts in itertools.zip_longest(*cells, fillvalue="")]
    return "\n".join(lines)


if __name__ == "__main__":
    print(table())
