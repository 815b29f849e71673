"""Our own commands as a user types them; stock clients check what they did."""
import json
import os
import re
import signal
import socket
import struct
import subprocess
import threading
import time

import kafka
from kafka.partitioner.default import DefaultPartitioner

from support.clients import PATIENTLY, Writer, commit, heartbeat, kcat, packed, read_all
from support.cluster import CAIRN, GUARD_S, PATIENT, own_address, wait_for

DESCRIBE_QUORUM = 55


def lines(text):
    return text.splitlines()


def test_produce_writes_what_kcat_reads(cluster):
    cluster.create("t", partitions=3)
    text = "".join("k%d:v%d\n" % (i, i) for i in range(3000))
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        cluster.cairn("produce", "t", "--key-separator", ":", "--compression", codec, "--header", "c=" + codec, text=text)
    found = [line.split(" ") for line in lines(kcat(cluster, "-C", "-t", "t", "-e", "-q", "-f", "%p %k %s %h\n"))]
    assert len(found) == 5 * 3000
    partitioner = DefaultPartitioner()
    for partition, key, value, header in found:
        assert value == "v" + key[1:] and header.startswith("c=")
        assert int(partition) == partitioner(key.encode(), [0, 1, 2], [0, 1, 2]), "a key has the place that Java gives it"
    for partition in "012":  # In the order in which they were written, five times.
        order = [int(value[1:]) for p, _, value, header in found if p == partition and header == "c=zstd"]
        assert order == sorted(order)


def test_produce_reads_lines_as_they_are(cluster):
    cluster.create("t")
    cluster.cairn("produce", "t", text="\nno end of line: ü")
    assert read_all(cluster, "t")[0] == [(0, b""), (1, "no end of line: ü".encode())]
    cluster.cairn("produce", "t", text="")
    assert len(read_all(cluster, "t")[0]) == 2


def test_a_typed_line_is_there_at_once(cluster):
    cluster.create("t")
    with subprocess.Popen([CAIRN, "produce", "t", "--bootstrap-server", cluster.bootstrap], stdin=subprocess.PIPE) as process:
        for number in range(3):
            process.stdin.write(b"line %d\n" % number)
            process.stdin.flush()
            assert cluster.cairn("consume", "t", "--from", number, "--count", 1) == "line %d\n" % number
        process.stdin.close()
        assert process.wait(GUARD_S) == 0


def test_produce_says_what_was_not_written(cluster):
    cluster.create("t", max_message_bytes=1000)
    cluster.cairn("produce", "t", text="".join("%d\n" % i for i in range(5000)))  # Batches fit by themselves.
    assert "MESSAGE_TOO_LARGE" in cluster.cairn("produce", "t", text="x" * 2000, status=1)
    assert "partitions 0 to 0" in cluster.cairn("produce", "t", "--partition", 1, text="x", status=1)
    assert len(read_all(cluster, "t")[0]) == 5000


def test_consume_begins_where_it_is_told(clusters):
    cluster = clusters(**PATIENT)
    cluster.create("t")
    producer = kafka.KafkaProducer(bootstrap_servers=cluster.bootstrap.split(","), acks="all", retries=100, **PATIENTLY)
    now = int(time.time() * 1000)
    for number in range(10):  # An hour apart, the last one now.
        producer.send("t", b"%d" % number, timestamp_ms=now - (9 - number) * 3600000).get(GUARD_S)
    producer.close()

    def read(*options):
        return [int(line) for line in lines(cluster.cairn("consume", "t", "--until-end", *options))]

    assert read() == read("--from", "earliest") == list(range(10))
    assert read("--from", "latest") == []
    assert read("--from", 7) == read("--from", -3) == [7, 8, 9]
    assert read("--from", "-150m") == [7, 8, 9]
    assert read("--from", "@%d" % (now - 3600000)) == [8, 9]
    assert read("--from", time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now / 1000 + 60))) == []
    assert read("--from", 99) == [] and read("--from", -99) == list(range(10))
    assert read("--count", 2) == [0, 1]
    assert cluster.ask("topic", "offsets", "t") == [{"topic": "t", "partition": 0, "earliest": 0, "latest": 10}]
    assert [row["at_time"] for row in cluster.ask("topic", "offsets", "t", "--time", "-150m")] == [7]
    assert "--from" in cluster.cairn("consume", "t", "--from", "yesterday", status=2)
    assert "UNKNOWN_TOPIC" in cluster.cairn("consume", "missing", status=1)


def test_consume_of_several_topics_and_in_a_wrong_group(clusters):
    cluster = clusters(nodes=1, create_topics="full:1:1,empty:3:1")
    wait_for(lambda: len(cluster.ask("topic", "list")) == 2, "the topics")
    cluster.cairn("produce", "full", text="a\nb\n")
    assert cluster.cairn("consume", "full", "empty", "full", "--until-end") == "a\nb\n"
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "shared")
    cluster.cairn("kafka-console-share-consumer", "--topic", "full", "--group", "shared", "--max-messages", 1)
    assert "GROUP_ID_NOT_FOUND" in cluster.cairn("consume", "full", "--group", "shared", status=1)


def test_consume_formats(clusters):
    cluster = clusters(**PATIENT)
    cluster.create("t", partitions=2)
    producer = kafka.KafkaProducer(bootstrap_servers=cluster.bootstrap.split(","), acks="all", retries=100, **PATIENTLY)
    producer.send("t", b'a "b"\n', key=b"k", partition=1, timestamp_ms=5, headers=[("h", b"1"), ("h", b"\xff")]).get(GUARD_S)
    producer.send("t", None, key=b"\xfe\x00\x01", partition=1, timestamp_ms=6).get(GUARD_S)
    producer.close()
    records = [json.loads(line) for line in lines(cluster.cairn("consume", "t", "--until-end", "-o", "json"))]
    assert records == [
        {"topic": "t", "partition": 1, "offset": 0, "timestamp": 5, "key": "k", "value": 'a "b"\n',
         "headers": [{"name": "h", "value": "1"}, {"name": "h", "value_base64": "/w=="}]},
        {"topic": "t", "partition": 1, "offset": 1, "timestamp": 6, "key_base64": "/gAB", "value": None, "headers": []},
    ]
    text = cluster.cairn("consume", "t", "--until-end", "--count", 1, "--format", r"%t/%p/%o %K=%k %S %T%%\x21\t|")
    assert text == "t/1/0 1=k 6 5%!\t|"
    assert "--format" in cluster.cairn("consume", "t", "--format", "%z", status=2)


def test_partitions_are_added(cluster):
    cluster.create("t", partitions=2)
    assert cluster.cairn("topic", "add-partitions", "t") == ""
    assert cluster.ask("topic", "add-partitions", "t", "--count", 3) == [{"topic": "t", "partitions": 6}]
    assert [row["partition"] for row in cluster.ask("topic", "describe", "t")] == list(range(6))
    assert "UNKNOWN_TOPIC" in cluster.cairn("topic", "add-partitions", "missing", status=1)


def test_what_was_done_is_told_in_json(clusters, tmp_path):
    cluster = clusters(nodes=1)
    made, = cluster.ask("topic", "create", "t")
    assert cluster.ask("config", "set", "retention.ms=5", "--topic", "t") == [{"name": "retention.ms", "value": "5"}]
    assert cluster.ask("config", "unset", "retention.ms", "--topic", "t") == [{"name": "retention.ms", "value": None}]
    assert cluster.ask("txn", "abort", "t", "--producer", 7, "--epoch", 1) == [
        {"topic": "t", "partition": 0, "producer": 7, "epoch": 1}]
    added = json.loads(cluster.cairn("user", "add", "bob", "-o", "json", text="secret\n"))
    assert added == cluster.ask("user", "remove", "bob") == [{"user": "bob", "mechanism": "SCRAM-SHA-512"}]
    assert cluster.ask("topic", "elect-leaders") == cluster.ask("rebalance", "--cancel") == []
    assert "text or json" in cluster.cairn("topic", "delete", "t", "-o", "yaml", status=2)
    done = cluster.run("topic", "delete", "t", "missing", "-o", "json")
    assert (done.returncode, json.loads(done.stdout)) == (1, [{"topic": "t", "id": made["id"]}])
    files = json.loads(subprocess.check_output([CAIRN, "certs", "dev", "--dir", tmp_path, "--user", "a", "--user", "b", "-o", "json"]))
    assert [row["name"] for row in files if os.path.exists(row["settings"])] == ["server", "admin", "a", "b"]


def test_settings_are_made_shown_and_explained(cluster):
    cluster.create("t")

    def settings(*whose, names=()):
        return {row["name"]: (row["value"], row["source"])
                for row in cluster.ask("config", "get" if names else "list", *names, *whose)}

    topic, everybody = ("--topic", "t"), ("--all-brokers",)
    cluster.cairn("config", "set", "retention.ms=-1", "cleanup.policy=compact,delete", *topic)
    assert settings(*topic) == {"retention.ms": ("-1", "topic"), "cleanup.policy": ("compact,delete", "topic"),
                                "min.insync.replicas": ("2", "server.properties")}
    cluster.cairn("config", "unset", "retention.ms", *topic)
    cluster.cairn("config", "set", "log.retention.ms=7200000", *everybody)
    cluster.cairn("config", "set", "log.retention.ms=3600000", "--broker", 2)
    assert settings(*everybody) == {"log.retention.ms": ("7200000", "all brokers")}
    assert settings("--broker", 2, names=["log.retention.ms"]) == {"log.retention.ms": ("3600000", "broker")}
    assert settings("--broker", 3, names=["log.retention.ms"]) == {"log.retention.ms": ("7200000", "all brokers")}
    assert settings("--broker", 1)["node.id"] == ("1", "server.properties")
    cluster.cairn("config", "set", "consumer.session.timeout.ms=50000", "--group", "g")
    assert settings("--group", "g") == {"consumer.session.timeout.ms": ("50000", "group")}
    assert "group.consumer.max.session.timeout.ms, which is 60000" in cluster.cairn(
        "config", "set", "consumer.session.timeout.ms=60001", "--group", "g", status=1)

    assert "did you mean retention.ms?" in cluster.cairn("config", "set", "retension.ms=1", *topic, status=2)
    assert "not an integer" in cluster.cairn("config", "set", "retention.ms=week", *topic, status=1)
    assert "UNKNOWN_TOPIC" in cluster.cairn("config", "list", "--topic", "missing", status=1)
    assert "broker 9 is not registered" in cluster.cairn("config", "list", "--broker", 9, status=1)
    assert "--topic" in cluster.cairn("config", "list", status=2)
    assert "dynamically" in cluster.cairn("config", "set", "node.id=7", "--broker", 1, status=1)

    explained = cluster.ask("config", "explain", "min.insync.replicas", "node.id")
    assert [(row["name"], row["of"], row["scope"][:9]) for row in explained] == [
        ("min.insync.replicas", "topics", "per topic"), ("min.insync.replicas", "brokers", "per broke"),
        ("node.id", "brokers", "read-only")]
    assert "\ndefault       604800000\n" in cluster.cairn("config", "explain", "retention.ms")
    assert "did you mean log.dirs?" in cluster.cairn("config", "explain", "log.dirrs", status=1)
    assert {"retention.ms", "listeners", "background.threads"} < {row["name"] for row in cluster.ask("config", "explain")}
    # What Kafka changes at run time is taken here as well, and whoever looks is told that it is in vain.
    cluster.cairn("config", "set", "background.threads=9", "--all-brokers")
    wait_for(lambda: any("no effect in Cairn\" setting=background.threads" in node.log() for node in cluster.nodes.values()), "a word of it")
    cluster.cairn("config", "set", "num.network.buffers=9", "--all-brokers", status=2)
    cluster.cairn("config", "set", "socket.send.buffer.bytes=9", "--all-brokers", status=1)


def test_a_stream_survives_the_loss_of_leaders(cluster):
    """Through a pipe from one command to the other, while brokers are killed: each line once and in order."""
    cluster.create("t", partitions=3)
    count = 300000
    reader = subprocess.Popen([CAIRN, "consume", "t", "--count", str(count), "--format", "%p %s\\n", "--bootstrap-server",
                               cluster.bootstrap], stdout=subprocess.PIPE, text=True)
    writer = subprocess.Popen([CAIRN, "produce", "t", "--bootstrap-server", cluster.bootstrap], stdin=subprocess.PIPE)
    last, seen, killed = {}, 0, 0
    for number in range(count):
        writer.stdin.write(b"%d\n" % number)
        if number % 1000 == 999:
            writer.stdin.flush()
            while seen < number - 50000:
                partition, value = reader.stdout.readline().split()
                assert last.get(partition, -1) < int(value)
                last[partition], seen = int(value), seen + 1
        if number in (100000, 200000):
            victim = cluster.leader("t", killed)
            victim.kill()
            victim.start()
            cluster.wait_in_sync("t")
            killed += 1
    writer.stdin.close()
    assert writer.wait(GUARD_S) == 0
    rest = lines(reader.stdout.read())
    assert reader.wait(GUARD_S) == 0 and seen + len(rest) == count
    everything = lines(cluster.cairn("consume", "t", "--until-end"))
    assert len(everything) == count and set(map(int, everything)) == set(range(count))


def test_bash_completes_what_the_commands_take(cluster):
    cluster.create("orders")
    cluster.cairn("consume", "orders", "--group", "readers", "--until-end")
    script = cluster.cairn("completion", "bash")

    def complete(line):
        words = " ".join("'%s'" % word for word in line.split(" "))
        run = script + "\nCOMP_WORDS=(%s)\nCOMP_CWORD=$((${#COMP_WORDS[@]} - 1))\n_cairn\necho ${COMPREPLY[@]}" % words
        places = {**os.environ, "PATH": os.path.dirname(CAIRN) + ":" + os.environ["PATH"], "CAIRN_BOOTSTRAP": cluster.bootstrap}
        done = subprocess.run(["bash", "-c", run], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=places)
        assert done.stderr == ""
        return done.stdout.split()

    assert complete("cairn co") == ["consume", "config", "connection", "completion"]
    assert complete("cairn topic de") == ["describe", "delete"]
    assert complete("cairn topic create --p") == ["--partitions"]
    assert complete("cairn consume o") == ["orders"]
    assert complete("cairn consume orders --group ") == ["readers"]
    assert complete("cairn config explain unclean") == ["unclean.leader.election.enable"] * 2 + ["unclean.leader.election.interval.ms"]
    assert complete("cairn topic list -o j") == ["json"]


def test_the_doctor_finds_what_is_wrong(cluster):
    cluster.create("t", partitions=6)
    wait_for(lambda: "No problems found in 3 brokers" in cluster.run("doctor").stdout, "the doctor to find nothing")

    def findings():
        done = subprocess.run([CAIRN, "doctor", "-o", "json", "--bootstrap-server", cluster.bootstrap],
                              stdout=subprocess.PIPE, text=True, timeout=GUARD_S)
        found = {row["finding"]: row["cure"] for row in json.loads(done.stdout)}
        assert done.returncode == (1 if found else 0)
        return found

    cluster.cairn("config", "set", "min.insync.replicas=3", "--topic", "t")
    cure = findings()["topic t needs all of its 3 replicas in the ISR"]
    victim = cluster.leader("t", 0)
    victim.kill()
    missed = ("broker %d is down" % victim.id, "6 partitions are under min ISR, for example t-0",
              "broker %d is out of the ISR of 6 partitions, for example t-0" % victim.id)
    wait_for(lambda: findings().keys() >= set(missed), "the doctor to miss a broker")
    subprocess.run([CAIRN, *cure.split()[1:], "--bootstrap-server", cluster.bootstrap], check=True)

    victim.start(**{"advertised.listeners": "PLAINTEXT://%s:1" % victim.host})
    cluster.cairn("ready", "--wait", GUARD_S, "--brokers", 3)
    wait_for(lambda: any("cannot be reached at %s:1" % victim.host in finding for finding in findings()), "the wrong address")
    victim.stop()
    victim.start()
    cluster.wait_in_sync("t")
    wait_for(lambda: findings() == {}, "the doctor to find nothing any more")
    assert "cairn topic elect-leaders" in cluster.run("doctor").stderr
    wait_for(lambda: cluster.run("topic", "elect-leaders").returncode == 0, "the first replicas to lead again")
    wait_for(lambda: cluster.run("doctor").stderr == "", "the note to go")


def test_ready_answers_in_json(cluster):
    def ready(*options):
        done = cluster.run("ready", "-o", "json", *options)
        return done.returncode, json.loads(done.stdout)

    assert cluster.cairn("ready") == "", "for people the status is enough"
    assert ready() == ready("--self") == (0, {"ready": True, "brokers_in_service": 3, "reason": None})
    assert ready("--brokers", 4) == (1, {"ready": False, "brokers_in_service": 3, "reason": "some brokers have not registered"})
    done = subprocess.run([CAIRN, "ready", "-o", "json", "--bootstrap-server", own_address() + ":1"], stdout=subprocess.PIPE)
    silent = json.loads(done.stdout)
    assert (done.returncode, silent["ready"], silent["brokers_in_service"]) == (1, False, None)
    assert "connection refused" in silent["reason"]


def test_the_doctor_sees_readers_that_fall_behind(clusters):
    cluster = clusters(nodes=1)
    cluster.create("t")
    writer, written = Writer(cluster, "t"), time.time()
    for number in range(7):
        writer.write(str(number), timestamp=int(written * 1000) - 3600000)
    writer.finish()
    cluster.run("group", "describe", "slow")  # Then there is a coordinator.
    wait_for(lambda: heartbeat(cluster.nodes[1], "slow", "m", 0, names=[packed("t")]) == 0, "a member")
    assert commit(cluster.nodes[1], "slow", "m", 2, "t") == 0
    found = cluster.run("doctor", "-o", "json")
    finding, = json.loads(found.stdout)
    minutes, = re.fullmatch(r"group slow has a lag of (\d+) minutes in t-0 \(2 records\)", finding["finding"]).groups()
    assert 60 <= int(minutes) <= (time.time() - written) / 60 + 60


def test_the_doctor_takes_no_slow_answer_for_a_wrong_clock(clusters):
    node = clusters(nodes=1).nodes[1]
    slow = []

    def carry():
        """All that the doctor asks, to the broker; and the answer that has a time in it comes back late."""
        with door.accept()[0] as asks, socket.create_connection((node.host, node.port)) as broker:
            requests, answers = asks.makefile("rb"), broker.makefile("rb")
            while size := requests.read(4):
                request = requests.read(struct.unpack(">i", size)[0])
                broker.sendall(size + request)
                size = answers.read(4)
                answer = answers.read(struct.unpack(">i", size)[0])
                if request[:2] == struct.pack(">h", DESCRIBE_QUORUM):
                    time.sleep(2.5)
                    slow.append(answer)
                asks.sendall(size + answer)

    with socket.create_server((own_address(), 0)) as door:
        threading.Thread(target=carry, daemon=True).start()
        done = subprocess.run([CAIRN, "doctor", "--bootstrap-server", "%s:%d" % door.getsockname()], stdout=subprocess.PIPE, text=True,
                              timeout=GUARD_S)
    assert slow and "No problems found" in done.stdout, done.stdout


def test_one_partition_without_a_leader_keeps_no_writer_waiting(clusters):
    cluster = clusters()
    cluster.create("t", partitions=3, replicas=1)
    victim = cluster.leader("t", 0)
    victim.kill()
    wait_for(lambda: cluster.partition("t")["leader"] == -1, "a partition without a leader")
    for line in "a", "b", "c":
        cluster.cairn("produce", "t", text=line)
    others = [row["partition"] for row in cluster.ask("topic", "describe", "t") if row["leader"] != -1]
    written = [line for partition in others
               for line in kcat(cluster, "-C", "-t", "t", "-p", partition, "-e", "-q").splitlines()]
    assert sorted(written) == ["a", "b", "c"]


def test_members_of_a_group_hand_over_exactly(clusters):
    """They come and go in an orderly way, and a coordinator dies: each line is printed once, by one of them."""
    cluster = clusters(group_consumer_min_heartbeat_interval_ms=100)
    cluster.create("t", partitions=6)
    cluster.cairn("config", "set", "consumer.heartbeat.interval.ms=100", "--group", "g")
    outputs, members = [], []

    def join(*options):
        outputs.append(open(os.path.join(cluster.directory, "member%d" % len(outputs)), "w+b"))
        members.append(subprocess.Popen([CAIRN, "consume", "t", "--group", "g", *options, "--bootstrap-server", cluster.bootstrap],
                                        stdout=outputs[-1]))
        return members[-1]

    def wait_members(count):
        wait_for(lambda: len({row["member"] for row in cluster.ask("group", "describe", "g")} - {None}) == count,
                 "%d members with partitions" % count)

    def leave(member, how=signal.SIGINT):
        wait_for(lambda: os.fstat(outputs[members.index(member)].fileno()).st_size, "its share")
        member.send_signal(how)
        assert member.wait(GUARD_S) == 0

    writer = subprocess.Popen([CAIRN, "produce", "t", "--key-separator", ":", "--bootstrap-server", cluster.bootstrap],
                              stdin=subprocess.PIPE)
    count = 0

    def write():
        nonlocal count
        writer.stdin.write(b"".join(b"%d:%d\n" % (number, number) for number in range(count, count + 20000)))
        writer.stdin.flush()
        count += 20000

    join()
    write()
    wait_for(lambda: cluster.ask("group", "list"), "the group")
    wait_members(1)
    join()
    write()
    wait_members(2)
    write()
    leave(members[0])
    write()
    join()
    wait_members(2)
    coordinator = cluster.nodes[next(row["coordinator"] for row in cluster.ask("group", "list") if row["group"] == "g")]
    coordinator.kill()
    write()
    coordinator.start()
    cluster.wait_ready()
    join()
    wait_members(3)
    write()
    leave(members[1], signal.SIGTERM)
    writer.stdin.close()
    assert writer.wait(GUARD_S) == 0
    assert join("--until-end").wait(GUARD_S) == 0
    assert {row["lag"] for row in cluster.ask("group", "describe", "g")} == {0}, "the end is the end of all"
    leave(members[2])
    leave(members[3])
    printed = []
    for output in outputs:
        output.seek(0)
        printed.append([int(line) for line in output.read().splitlines()])
        output.close()
    assert sorted(number for lines_of_one in printed for number in lines_of_one) == list(range(count))
    assert cluster.cairn("consume", "t", "--group", "g", "--until-end") == ""
    assert "--partition" in cluster.cairn("consume", "t", "--group", "g", "--partition", 1, status=2)


def is_alive(process):
    """Its parent may not have noticed yet that it has ended."""
    try:
        with open("/proc/%d/stat" % process) as file:
            return file.read().rpartition(")")[2].split()[0] not in "ZX"
    except (FileNotFoundError, ProcessLookupError):
        return False


def test_a_node_has_its_name_however_it_was_started(clusters, tmp_path):
    """As ps and top show it. `cairn dev` starts its nodes by /proc/self/exe."""
    os.symlink(CAIRN, tmp_path / "exe")
    cluster = clusters(nodes=1, start=False)
    cluster.nodes[1].command = lambda properties: [str(tmp_path / "exe"), "server", properties]
    with open("/proc/%d/comm" % cluster.start().nodes[1].process.pid) as file:
        assert file.read() == "cairn\n"


def test_a_drill_counts_and_brings_everybody_back(tmp_path, dev_loops, time_limit):
    host = own_address()
    place = ["--dir", str(tmp_path)]
    # Longer than a drill waits: it fails if anybody has to wait for the end of a session.
    environment = {**os.environ, "KAFKA_BROKER_SESSION_TIMEOUT_MS": str(GUARD_S * 1000)}

    def run(*arguments):
        return subprocess.run([CAIRN, *arguments, *place], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              timeout=GUARD_S * 3, env=environment)
    assert "needs 3 nodes" in run("drill", "roll").stderr
    try:
        # The drill is somewhere else than this, and has to find the disks of its victims all the same.
        subprocess.run([CAIRN, "dev", "--detach", "--host", host, "--dir", "."], cwd=tmp_path, env=environment, check=True)
        done = run("drill", "kill-leader", "kill-controller", "roll", "-o", "json")
        assert done.returncode == 0, done.stdout + done.stderr
        report = json.loads(done.stdout)
        assert [row["fault"] for row in report["faults"]] == ["kill-leader", "kill-controller"] + ["roll"] * 3
        assert report["faults"][1]["controller"]
        assert all(0 < row["write_gap_ms"] < GUARD_S * 1000 for row in report["faults"]), "nobody waits for a session to end"
        time_limit("write gap of a fault", max(row["write_gap_ms"] for row in report["faults"]) / 1000, 5)
        assert report["acknowledged"] > 1000
        assert report["lost"] == report["duplicated"] == report["reordered"] == 0
        assert subprocess.run([CAIRN, "ready", "--brokers", "3", "--bootstrap-server", host + ":9092"]).returncode == 0
        assert run("drill", "fire").returncode == 2
        watch = subprocess.run([CAIRN, "drill", "watch", "--bootstrap-server", host + ":9092", "-o", "json"], input="\n\n",
                               stdout=subprocess.PIPE, text=True, timeout=GUARD_S)
        rounds = [json.loads(line) for line in watch.stdout.splitlines()]
        assert watch.returncode == 0 and len(rounds) == 4, watch.stdout
        time_limit("write gap without a fault", max(row["write_gap_ms"] for row in rounds[:3]) / 1000, 5)
        assert rounds[3]["acknowledged"] >= 6 * 3 and rounds[3]["lost"] == 0
        processes = [int((tmp_path / str(node) / "data/.lock").read_text()) for node in (1, 2, 3)]
        assert run("dev", "--stop").stdout == "Stopped 3 nodes.\n"
        assert not any(is_alive(process) for process in processes)
    finally:
        run("dev", "--stop")
