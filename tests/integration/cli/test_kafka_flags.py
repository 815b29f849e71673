"""The flags of Kafka's commands that no comparison with the originals needs. tests/tidy/test_flags.py finds those without a test."""
import json
import math
import os
import re
import subprocess
import time

import pytest
from confluent_kafka import Producer

from support.clients import kcat, read_all
from support.cluster import CAIRN, GUARD_S, PATIENT, Cluster, wait_for

INTEGER = "org.apache.kafka.common.serialization.IntegerDeserializer"


@pytest.fixture(scope="module")
def on():
    cluster = Cluster(1, authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer", super_users="User:ANONYMOUS").start()
    yield cluster
    cluster.end(False)


@pytest.fixture
def file(tmp_path):
    def write(text):
        path = tmp_path / str(len(os.listdir(tmp_path)))
        path.write_text(text if isinstance(text, str) else json.dumps(text))
        return path
    return write


def values(on, topic):
    return [value.decode() for _, value in read_all(on, topic)[0]]


def test_offsets_go_back_to_where_a_file_has_them(on, file):
    on.create("plan", partitions=2)
    on.cairn("produce", "plan", "--partition", 1, text="a\nb\nc\n")
    reset = ["kafka-consumer-groups", "--reset-offsets", "--group", "planned", "--export"]
    assert on.cairn(*reset, "--topic", "plan", "--topic", "plan:1", "--to-latest", "--execute").split() == ["plan,0,0", "plan,1,3"]
    for plan in "plan,1,2\n", '"plan",1,2\r\n\r\n', "other,plan,0,0\nplanned,plan,1,2":
        assert on.cairn(*reset, "--from-file", file(plan), "--execute").split() == ["plan,1,2"]
    assert on.cairn(*reset, "--topic", "plan:1", "--to-current", "--dry-run").split() == ["plan,1,2"]
    assert on.cairn(*reset, "--all-topics", "--from-file", file("plan,1,1"), "--execute").split() == ["plan,1,1"]
    for plan in "plan,x,y\n", "plan\n", ",,\n":
        done = on.run(*reset, "--from-file", file(plan), "--execute")
        assert done.returncode >= 0 and "a line is not" in done.stdout + done.stderr


def test_a_group_whose_records_are_gone(on, file):
    on.create("gone", retention_ms=-1)
    on.cairn("produce", "gone", text="a\nb\n")
    on.cairn("kafka-consumer-groups", "--reset-offsets", "--group", "late", "--topic", "gone", "--to-earliest", "--execute")
    producer = Producer({"bootstrap.servers": on.bootstrap})
    producer.produce("gone", "old", timestamp=1700000000000)
    assert producer.flush(GUARD_S) == 0

    def delete(offset):
        on.cairn("kafka-delete-records", "--offset-json-file", file({"version": 1, "partitions": [{"topic": "gone", "partition": 0, "offset": offset}]}))

    delete(2)
    row, = on.ask("group", "describe", "late")
    assert row["lag_s"] > 1000000
    delete(3)
    assert on.cairn("consume", "gone", "--group", "late", "--until-end") == ""


def test_settings_and_quotas(on, file):
    on.create("set")
    on.cairn("kafka-configs", "--alter", "--topic", "set", "--add-config-file", file("retention.ms=12345\n"))
    assert "retention.ms=12345" in on.cairn("kafka-configs", "--describe", "--topic", "set")
    for who, setting in [(["--ip", "2001:DB8::1"], "connection_creation_rate=7"), (["--ip-defaults"], "connection_creation_rate=100000"),
                         (["--client-defaults"], "producer_byte_rate=900000000"), (["--client-metrics", "some"], "interval.ms=4000")]:
        on.cairn("kafka-configs", "--alter", *who, "--add-config", setting)
        assert re.search(setting.replace("900000000", r"9(\.0E8|00000000)"), on.cairn("kafka-configs", "--describe", *who)), who
        on.cairn("kafka-configs", "--alter", *who, "--delete-config", setting.partition("=")[0])
    assert on.run("kafka-configs", "--alter", "--ip", "garbage", "--add-config", "connection_creation_rate=7").returncode == 1


def test_the_console(on, file):
    on.create("typed")
    on.cairn("kafka-console-producer", "--topic", "typed", "--reader-config", file("parse.key=true\nkey.separator=:\n"),
             "--producer-property", "acks=1", text="aaaa:aaab\nodd:x\n")
    on.cairn("kafka-console-producer", "--topic", "typed", "--producer.config", file("acks=all\n=nameless\n"), text="aaac\n")
    numbers = ["--topic", "typed", "--key-deserializer", INTEGER, "--value-deserializer", INTEGER, "--formatter-property", "print.key=true"]
    wanted = ["1633771873\t1633771874", "null\t1633771875"]
    said = on.cairn("kafka-console-consumer", *numbers, "--consumer.config", file("auto.offset.reset=earliest\n"), "--skip-message-on-error",
                    "--max-messages", 3)
    assert [line for line in said.splitlines() if line in wanted] == wanted
    on.cairn("kafka-configs", "--alter", "--group", "typists", "--add-config", "share.auto.offset.reset=earliest")
    said = on.cairn("kafka-console-share-consumer", *numbers, "--consumer-config", file("group.id=typists\n"), "--reject-message-on-error",
                    "--max-messages", 3)
    assert [line for line in said.splitlines() if line in wanted] == wanted
    assert "typists" in on.cairn("kafka-groups", "--list", "--protocol", "share")
    assert "typists" not in on.cairn("kafka-groups", "--list", "--protocol", "connect")


def test_the_load_generator_writes_keys(on):
    def keys(topic, *how):
        on.create(topic, partitions=3)
        on.cairn("kafka-producer-perf-test", "--topic", topic, "--throughput", -1, "--num-records", 40, "--record-size", 1,
                 "--record-key-range", 10, "--key-distribution", *how)
        return sorted(kcat(on, "-C", "-t", topic, "-e", "-q", "-f", "%k %p\n").splitlines())

    in_turn = keys("keys", "range")
    assert [line.split()[0] for line in in_turn] == sorted("0123456789" * 4) and len(set(in_turn)) == 10
    drawn = [keys("keys%d" % i, "random", "--random-seed", seed) for i, seed in enumerate((1, 1, 2))]
    assert drawn[0] == drawn[1] != drawn[2] and set(drawn[2]) <= set(in_turn)


def test_load_generators(on, file):
    load = ["kafka-producer-perf-test", "--topic", "made", "--throughput", -1, "--num-records", 20]
    on.create("made")
    on.cairn(*load, "--payload-monotonic", "--producer-props", "acks=all")
    on.cairn(*load, "--payload-file", file("red;green"), "--payload-delimiter", ";", "--producer.config", file("acks=all\n"))
    written = values(on, "made")
    assert written[:20] == list(map(str, range(20))) and len(written) == 40 and set(written[20:]) <= {"red", "green"}
    read = ["kafka-consumer-perf-test", "--topic", "made", "--messages", 40, "--consumer.config", file("client.id=c\n"), "--date-format", "yyyy"]
    assert re.search(r"^\d{4}, \d{4}, [\d.]+, [\d.]+, 40, ", on.cairn(*read), re.M)
    assert re.search(r"^\d{4}, \d{4}, [\d.]+, [\d.]+, 0, ", on.cairn(*read, "--from-latest", "--timeout", 300), re.M)
    assert "time, threadId, " in on.cairn(*read, "--show-detailed-stats")


def log_of(on, topic):
    return os.path.join(on.nodes[1].disks[0], topic + "-0", "0" * 20 + ".log")


def dump(on, topic, *flags):
    return subprocess.run([CAIRN, "kafka-dump-log", "--files", log_of(on, topic), *flags], capture_output=True, text=True, timeout=GUARD_S)


def test_the_producer_load_takes_its_brokers_from_properties(on, file):
    load = ["kafka-producer-perf-test", "--topic", "found", "--throughput", "-1", "--num-records", "1", "--payload-monotonic"]
    servers = "bootstrap.servers=" + on.bootstrap
    on.create("found")
    for options in ("--producer-props", servers), ("--command-property", servers), ("--command-config", file(servers)):
        subprocess.run([CAIRN, *load, *options], check=True, capture_output=True, timeout=GUARD_S)
    on.cairn(*load, "--command-property", "bootstrap.servers=127.0.0.1:1")  # --bootstrap-server wins.
    assert values(on, "found") == ["0"] * 4


def metrics(said):
    head, *rows = said.split("\n\n")[1].splitlines()
    assert re.fullmatch("Metric Name +Value", head) and rows == sorted(rows) and {row.index(" : ") + 3 for row in rows} == {head.index("Value")}
    found = [re.fullmatch(r"[a-z-]+-metrics:([a-z-]+):\{client-id=[\w-]+(?:, topic=\w+)?\} +: (\d+\.\d{3}|NaN)", row) for row in rows]
    return {row[1]: float(row[2]) for row in found}


def test_printed_metrics_agree_with_the_log(on, file):
    write = ["kafka-producer-perf-test", "--throughput", -1, "--num-records", 2000, "--payload-file", file("x" * 1000), "--print-metrics"]
    read = ["kafka-consumer-perf-test", "--topic", "metered", "--print-metrics", "--num-records"]
    on.create("metered")
    on.cairn("produce", "metered", text="its leader is there, so nothing has to be sent twice\n")
    wrote = metrics(on.cairn(*write, "--topic", "metered"))
    first, *sizes = map(int, re.findall(r" size: (\d+)", dump(on, "metered").stdout))
    assert (wrote["record-send-total"], wrote["record-retry-total"], wrote["compression-rate-avg"]) == (2000, 0, 1)
    assert (wrote["byte-total"], wrote["batch-size-max"]) == (sum(sizes), max(sizes))
    assert wrote["records-per-request-avg"] == pytest.approx(2000 / len(sizes), abs=0.001)
    assert 0 < metrics(on.cairn(*write, "--topic", "packed", "--command-property", "compression.type=gzip"))["compression-rate-avg"] < 0.2
    got = metrics(on.cairn(*read, 2001, "--timeout", GUARD_S * 1000))
    assert (got["records-consumed-total"], got["bytes-consumed-total"]) == (2001, sum(size - 61 for size in (first, *sizes)))
    assert got["fetch-total"] >= 2 and got["fetch-size-avg"] * got["fetch-total"] == pytest.approx(got["bytes-consumed-total"])
    assert metrics(on.cairn(*read, 11, "--timeout", GUARD_S * 1000))["records-lag-max"] == 1990
    assert math.isnan(metrics(on.cairn(*read, 0))["fetch-latency-max"]), "nothing was measured"


def test_the_line_reader_is_kafkas_own(on):
    write = ["kafka-console-producer", "--topic", "lines", "--reader-property", "parse.headers=true", "--line-reader"]
    own = ["org.apache.kafka.tools.LineMessageReader", "--reader-property"]
    assert "my.LineMessageReader cannot be loaded" in on.cairn(*write, "my.LineMessageReader", text="a:0\tv\n", status=1)
    for pattern in "|", r"\s", "\\":
        assert "not served" in on.cairn(*write, *own, "headers.separator=" + pattern, text="a:0\tv\n", status=1)
    on.cairn(*write, *own, r"headers.separator=\|", text="a:1|b:2\tv\n")
    assert on.cairn("kafka-console-consumer", "--topic", "lines", "--from-beginning", "--max-messages", 1,
                    "--formatter-property", "print.headers=true") == "a:1,b:2\tv\n"


def test_binary_records_are_decoded(on):
    decoder = "org.apache.kafka.tools.api.%sDecoder"
    on.create("binary")
    producer = Producer({"bootstrap.servers": on.bootstrap})
    producer.produce("binary", key=b"\xff\xff\xff\xfe", value=b"\0\0\0\1\0\0\\A")
    assert producer.flush(GUARD_S) == 0
    said = dump(on, "binary", "--key-decoder-class", decoder % "Integer", "--value-decoder-class", decoder % "Long").stdout
    assert said.endswith(" key: -2 payload: %d\n" % 0x100005c41)
    for text in [], [decoder % "String"]:
        assert dump(on, "binary", "--value-decoder-class", *text, "--key-decoder-class", decoder % "Integer").stdout.endswith("\0\\A\n")
    for name, why in (decoder % "Long", "needs 8 bytes, not 4"), ("my.Decoder", "cannot be loaded"):
        done = dump(on, "binary", "--key-decoder-class", name)
        assert done.returncode == 1 and why in done.stderr
    assert on.cairn("kafka-console-consumer", "--topic", "binary", "--from-beginning", "--max-messages", 1,
                    "--value-deserializer", INTEGER.replace("Integer", "Bytes")) == r"\x00\x00\x00\x01\x00\x00\x5CA" + "\n"


def test_reading_begins_a_while_ago(on):
    on.create("aged")
    producer = Producer({"bootstrap.servers": on.bootstrap})
    for hours in 30, 10, 0:
        producer.produce("aged", str(hours), timestamp=int(time.time() - hours * 3600) * 1000)
    assert producer.flush(GUARD_S) == 0
    read = ["kafka-console-consumer", "--topic", "aged", "--max-messages", 1, "--command-property"]
    for span, first, *group in ("PT20H", "10"), ("P99999D", "30"), ("P1D", "10", "--group", "aged"), ("P2D", "0", "--group", "aged"):
        assert on.cairn(*read, "auto.offset.reset=by_duration:" + span, *group) == first + "\n"
    for span in "", "-PT1H", "1h":
        assert "not served" in on.cairn(*read, "auto.offset.reset=by_duration:" + span, status=1)


def test_times_with_quoted_text_and_a_zone(on):
    read = ["kafka-consumer-perf-test", "--topic", "any", "--num-records", 0, "--hide-header", "--date-format"]
    assert re.match(r"\d\dT\d\d[+-]\d{4} day's', ", on.cairn(*read, "dd'T'HHZ 'day''s'''"))
    assert "does not end" in on.cairn(*read, "dd'T", status=1)


def test_rights_features_and_elections(on, file):
    on.cairn("kafka-acls", "--add", "--allow-principal", "User:a", "--allow-host", "10.0.0.1", "--topic", "t", "--operation", "Read")
    assert "host=10.0.0.1, operation=READ, permissionType=ALLOW" in on.cairn("kafka-acls", "--list")
    assert "metadata.version" in on.cairn("kafka-features", "describe", "--node-id", 1)
    on.create("led")
    said = on.cairn("kafka-leader-election", "--election-type", "preferred", "--path-to-json-file", file({"partitions": [{"topic": "led", "partition": 0}]}))
    assert "already elected" in said and "led-0" in said
    for command in ["kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions", "--admin.config"], ["kafka-cluster", "cluster-id", "--config"]:
        assert "the setting odd has no effect" in on.run(*command, file("odd=1\n")).stderr, "the file is not read"
    for what in ["--describe", "--all", "--broker", 3], ["--describe", "--broker-logger", 3]:
        assert on.run("kafka-configs", *what).returncode in (0, 1), "there is no such broker"


def test_an_empty_list_elects_nobody(clusters, file):
    cluster = clusters(**PATIENT)
    cluster.cairn("kafka-topics", "--create", "--topic", "e", "--replica-assignment", "1:2:3")
    cluster.cairn("kafka-reassign-partitions", "--execute", "--reassignment-json-file",
                  file({"version": 1, "partitions": [{"topic": "e", "partition": 0, "replicas": [2, 1, 3]}]}))
    cluster.cairn("kafka-leader-election", "--election-type", "preferred", "--path-to-json-file", file({"partitions": []}))
    assert cluster.partition("e")["leader"] == 1


def test_moves(clusters, file):
    cluster = clusters(start=False, disks=2)
    for node in cluster.nodes.values():
        node.start(**({"broker_rack": "east"} if node.id == 1 else {}))
    cluster.wait_ready()
    cluster.cairn("kafka-topics", "--create", "--topic", "m", "--replica-assignment", "1")
    generate = ["kafka-reassign-partitions", "--generate", "--broker-list", "1,2,3", "--topics-to-move-json-file", file({"version": 1, "topics": [{"topic": "m"}]})]
    assert cluster.run(*generate).returncode == 1, "only some have a rack"
    assert "Proposed partition reassignment" in cluster.cairn(*generate, "--disable-rack-aware")

    def plan(replicas, **more):
        return ["kafka-reassign-partitions", "--execute", "--reassignment-json-file",
                file({"version": 1, "partitions": [{"topic": "m", "partition": 0, "replicas": replicas, **more}]})]

    assert cluster.run(*plan([1, 2]), "--disallow-replication-factor-change").returncode == 1
    assert cluster.partition("m")["replicas"] == [1]
    other, = (disk for disk in cluster.nodes[1].disks if not os.path.exists(os.path.join(disk, "m-0")))
    cluster.cairn(*plan([1], log_dirs=[other]), "--replica-alter-log-dirs-throttle", 1234567)
    assert "replica.alter.log.dirs.io.max.bytes.per.second=1234567" in cluster.cairn("kafka-configs", "--describe", "--broker", 1)
    wait_for(lambda: os.path.exists(os.path.join(other, "m-0")), "the move")


def test_a_transaction_is_aborted_by_its_producers_numbers(on):
    on.create("hung")
    producer = Producer({"bootstrap.servers": on.bootstrap, "transactional.id": "hangs"})
    producer.init_transactions(GUARD_S)
    producer.begin_transaction()
    producer.produce("hung", "never")
    assert producer.flush(GUARD_S) == 0
    where = ["--topic", "hung", "--partition", 0]
    number, epoch, *_, first = on.cairn("kafka-transactions", "describe-producers", *where).splitlines()[1].split()
    assert first == "0"
    on.cairn("kafka-transactions", "abort", *where, "--producer-id", number, "--producer-epoch", epoch, "--coordinator-epoch", 0)
    assert on.cairn("kafka-transactions", "describe-producers", *where).split()[-1] == "None"


def test_directories_are_formatted_once(tmp_path, file):
    settings = file("node.id=1\nprocess.roles=controller\nlisteners=CONTROLLER://localhost:9093\ncontroller.listener.names=CONTROLLER\n"
                    "controller.quorum.bootstrap.servers=localhost:9093\nlog.dirs=%s\n" % (tmp_path / "data"))
    command = [CAIRN, "kafka-storage", "format", "--config", settings, "--cluster-id", "q1Sh-9_ISia_zwGINzRvyQ",
               "--initial-controllers", "1@localhost:9093:JEXY6aqzQY-32P5TStzaFg"]
    statuses = [subprocess.run(command + more, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).returncode for more in ([], [], ["--ignore-formatted"])]
    assert statuses == [0, 1, 0]
    assert "directory.id=JEXY6aqzQY-32P5TStzaFg" in (tmp_path / "data" / "meta.properties").read_text()


def test_events_for_kafkas_system_tests(on):
    for tool in "kafka-console-consumer", "kafka-console-share-consumer":
        assert on.cairn(tool, "--topic", "any", "--max-messages", 0, "--enable-systest-events") == "shutdown_complete\n"


def test_a_plan_without_groups_is_for_one_that_is_named(clusters, file):
    cluster = clusters(nodes=1)
    cluster.create("t")
    reset = ["kafka-consumer-groups", "--reset-offsets", "--export", "--execute"]
    assert cluster.cairn(*reset, "--group", "g", "--topic", "t", "--to-latest").split() == ["t,0,0"]
    assert cluster.cairn(*reset, "--all-groups", "--topic", "t", "--to-latest").split() == ["g,t,0,0"]
    done = cluster.run(*reset, "--all-groups", "--from-file", file("t,0,0"))
    assert "name one --group" in done.stdout + done.stderr


def test_separators_in_files_keep_their_white_space(on, file):
    on.cairn("kafka-console-producer", "--topic", "spaced", "--reader-config", file("parse.key=true \nkey.separator=: \n"), text="a: b\n")
    assert on.cairn("kafka-console-consumer", "--topic", "spaced", "--from-beginning", "--max-messages", 1,
                    "--formatter-config", file("print.key=true\nkey.separator=\\t\\t\n")) == "a\t\tb\n"


def test_what_could_be_misread_changes_nothing(on, file, tmp_path):
    on.create("kept")
    for why, *words in (
            ("not served", "kafka-topics", "--delete", "--topic", "kep[a-z&&[^t]]*"),
            ("Cannot parse", "kafka-topics", "--alter", "--topic", "kept", "--partitions", 2 ** 32 + 3),
            ("key=val", "kafka-configs", "--alter", "--topic", "kept", "--add-config", ""),
            ("key=val", "kafka-configs", "--alter", "--user", "u", "--add-config", "SCRAM-SHA-256=[password=a] SCRAM-SHA-512=[password=a]"),
            ("Unparseable", "kafka-consumer-groups", "--reset-offsets", "--group", "kept", "--topic", "kept", "--execute",
             "--to-datetime", "2026-02-31T00:00:00.000")):
        done = on.run(*words)
        assert why in done.stdout + done.stderr, words
    assert len(on.ask("topic", "describe", "kept")) == 1
    on.cairn("kafka-configs", "--alter", "--topic", "kept", "--add-config", "retention.ms=1,\n retention.ms=54321")
    assert "retention.ms=54321" in on.cairn("kafka-configs", "--describe", "--topic", "kept")
    config = file("node.id=1\nprocess.roles=controller\nlisteners=CONTROLLER://:1\nlog.dirs=%s/data\n" % tmp_path)
    voter = "1@a:1:JEXY6aqzQY-32P5TStzaFg"
    for why, *words in ("No voters", "-t", "c", "-I", ""), ("more than once", "-t", "c", "-I", voter + "," + voter), ("is empty", "-t", "", "-s"):
        done = subprocess.run([CAIRN, "kafka-storage", "format", "-c", config, *words], capture_output=True, text=True)
        assert done.returncode == 1 and why in done.stdout + done.stderr and not (tmp_path / "data").exists()
