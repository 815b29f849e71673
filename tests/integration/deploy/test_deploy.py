"""What is handed out to run Cairn for real does run."""
import json
import os
import pathlib
import shutil
import subprocess

import confluent_kafka
import yaml

from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, ROOT, Cluster, free_port, wait_for

SETTINGS = os.path.join(ROOT, "deploy/server.properties")


def start(node, arguments=(), environment=None):
    with open(node.directory + ".log", "w") as log:
        node.process = subprocess.Popen([CAIRN, "server", SETTINGS, *arguments], stdout=log, stderr=log,
                                        env={**os.environ, "KAFKA_LOG_DIRS": node.directory, **(environment or {})})


def test_the_settings_make_a_cluster_of_one():
    cluster = Cluster(nodes=1)
    node = cluster.nodes[1]
    try:
        controller = node.host + ":9093"
        start(node, ["--override", "listeners=PLAINTEXT://%s,CONTROLLER://%s" % (node.address, controller),
                     "--override", "controller.quorum.voters=1@" + controller,
                     "--override", "admin.listeners=http://%s:9644" % node.host])
        cluster.wait_ready()
        cluster.cairn("produce", "t", text="hello\n")
        assert cluster.cairn("consume", "t", "--until-end") == "hello\n"
        wait_for(lambda: node.get("/readyz", None) == "ok\n", "it to be ready")
    finally:
        cluster.close()


def controllers_at(*places):
    """As in the files that come with Kafka 4: they name no voters."""
    return {"controller_quorum_voters": "", "controller_quorum_bootstrap_servers": ",".join(places)}


def test_kafkas_own_settings_make_a_cluster_of_one(clusters):
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    node.start(**controllers_at("%s:%d" % (node.host, CONTROLLER_PORT)))
    cluster.wait_ready()
    cluster.cairn("produce", "t", text="hello\n")
    assert node.stop() == 0
    node.start(**controllers_at("%s:%d" % (node.host, CONTROLLER_PORT)))
    cluster.wait_ready()
    assert cluster.cairn("consume", "t", "--until-end") == "hello\n"


def test_localhost_is_a_node_that_listens_everywhere(clusters):
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    port = free_port()
    node.start(listeners="PLAINTEXT://%s,CONTROLLER://:%d" % (node.address, port), **controllers_at("localhost:%d" % port))
    cluster.wait_ready()


def test_a_node_that_lost_only_its_metadata_founds_no_other_cluster(clusters):
    """Its replicas would be strays there, and removed."""
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    settings = {"metadata_log_dir": node.directory + "/metadata", **controllers_at("%s:%d" % (node.host, CONTROLLER_PORT))}
    node.start(**settings)
    cluster.wait_ready()
    cluster.cairn("produce", "t", text="hello\n")
    assert node.stop() == 0
    shutil.rmtree(node.directory + "/metadata")
    node.start(**settings)
    wait_for(lambda: "the metadata quorum has no known leader" in node.log(), "it to say what is missing")
    assert "removed a replica" not in node.log()


def test_a_node_founds_no_cluster_in_which_its_replicas_are_strays(clusters):
    """The disk with its metadata is gone, and nobody else has them."""
    cluster = clusters(nodes=1, disks=2)
    node = cluster.nodes[1]
    cluster.create("t", partitions=2)
    kept = sorted(name for name in os.listdir(node.disks[1]) if name.startswith("t-"))
    assert kept
    assert node.stop() == 0
    shutil.rmtree(node.disks[0])
    node.start()
    assert node.process.wait(GUARD_S) != 0
    assert "the cluster metadata is missing" in node.log()
    assert sorted(name for name in os.listdir(node.disks[1]) if name.startswith("t-")) == kept
    node.process = None


def test_a_node_that_was_started_before_it_was_formatted_can_be_formatted(clusters):
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    settings = controllers_at("%s:%d" % (node.host, CONTROLLER_PORT), "%s:%d" % (node.host, CONTROLLER_PORT + 1))
    node.start(**settings)
    wait_for(lambda: "`kafka-storage format`" in node.log(), "it to say what is missing")
    assert node.stop() == 0
    subprocess.run([CAIRN, "kafka-storage", "format", "--standalone", "-t", "mine", "-c", node.directory + "/server.properties"], check=True)
    node.start(**settings)
    cluster.wait_ready()
    assert cluster.ask("cluster", "describe")[0]["cluster"] == "mine"


def test_the_compose_file_makes_a_cluster_of_three():
    """With loopback addresses in place of the names that a container network would know."""
    with open(os.path.join(ROOT, "deploy/docker-compose.yml")) as file:
        services = yaml.safe_load(file)["services"]
    cluster = Cluster(nodes=len(services))
    hosts = dict(zip(services, (node.host for node in cluster.nodes.values())))

    def place(value, host):
        value = value.replace("//127.0.0.1:", "//localhost:")
        for name, address in hosts.items():
            value = value.replace(name, address)
        return value.replace("://:", "://%s:" % host).replace("localhost", host)

    def start_all():
        for node, service in zip(cluster.nodes.values(), services.values()):
            os.makedirs(node.directory + "-marker", exist_ok=True)
            start(node, environment={name: place(str(value), node.host).replace("/var/lib/cairn", node.directory)
                                     for name, value in service["environment"].items()})

    try:
        start_all()
        cluster.wait_ready()
        wait_for(lambda: all(node.get("/readyz", None) == "ok\n" for node in cluster.nodes.values()), "them to be ready")
        cluster.create("t")
        partition = cluster.partition("t")
        assert len(partition["replicas"]) == 3

        cluster.nodes[2].kill()
        alive = cluster.nodes[1].address
        assert subprocess.run([CAIRN, "ready", "--self", "--bootstrap-server", alive]).returncode == 0
        assert subprocess.run([CAIRN, "ready", "--self", "--bootstrap-server", cluster.nodes[2].address]).returncode == 1

        for node in cluster.nodes.values():
            node.kill()
            shutil.rmtree(node.directory)
        start_all()
        for node in cluster.nodes.values():
            wait_for(lambda: "has been formed before" in pathlib.Path(node.directory + ".log").read_text(), "the refusal")
    finally:
        cluster.close()


def test_the_environment_of_kafkas_images_sets_a_node_up(clusters):
    cluster = clusters(nodes=1, environment={
        "KAFKA_NUM_PARTITIONS": "7", "KAFKA_LOG4J_ROOT_LOGLEVEL": "WARN", "KAFKA_HEAP_OPTS": "-Xmx1G",
        "KAFKA_JMX_PORT": "9101", "KAFKA_PORT": "tcp://10.0.0.1:9092", "KAFKA_SERVICE_HOST": "10.0.0.1"})
    found = {row["name"]: row["value"] for row in cluster.ask("config", "get", "num.partitions", "log.level", "--broker", 1)}
    assert found == {"num.partitions": "7", "log.level": "warn"}
    assert "level=info" not in cluster.nodes[1].log()


def test_the_loggers_of_kafkas_images_set_the_levels_of_parts(clusters):
    cluster = clusters(nodes=1, environment={
        "KAFKA_LOG4J_LOGGERS": "kafka.controller=WARN, kafka.producer.async.DefaultEventHandler=INFO,raft=loud"})
    cluster.create("t")
    told = cluster.nodes[1].log
    wait_for(lambda: "RECOVERY to RUNNING" in told(), "the log")
    assert 'no effect in Cairn" logger=kafka.producer.async.DefaultEventHandler' in told() and "raft=loud" in told()
    assert "level=info node=1 subsystem=controller" not in told()


def test_a_topic_that_a_client_needs_goes_by_the_settings_of_his_broker(clusters):
    """The controller has other ones, and they hold for what the broker does not say."""
    cluster = clusters(nodes=3, start=False, default_replication_factor="", min_insync_replicas=1)
    controller, first, second = cluster.nodes.values()
    voters = {"controller_quorum_voters": "1@%s:%d" % (controller.host, CONTROLLER_PORT)}
    controller.start(process_roles="controller", listeners="CONTROLLER://%s:%d" % (controller.host, CONTROLLER_PORT),
                     num_partitions=5, **voters)
    for node, own in (first, {"num_partitions": 3, "default_replication_factor": 1}), (second, {}):
        node.start(process_roles="broker", listeners="PLAINTEXT://" + node.address, **voters, **own)
    subprocess.run([CAIRN, "ready", "--wait", str(GUARD_S), "--brokers", "2", "--bootstrap-server", first.address], check=True)
    for node, replicas in (first, [1] * 3), (second, [2] * 5):
        topic = "by-%d" % node.id
        wait_for(node.answers, "the broker")
        subprocess.run(["kcat", "-b", node.address, "-L", "-m", str(GUARD_S), "-t", topic], check=True, capture_output=True)
        rows = wait_for(lambda: json.loads(cluster.run("topic", "describe", topic, "-o", "json").stdout or "[]"), "the topic")
        assert [len(row["replicas"]) for row in rows] == replicas


def test_topics_of_the_environment_are_there_when_all_brokers_are(clusters):
    cluster = clusters(nodes=2, environment={"KAFKA_CREATE_TOPICS": "one:3:1, two:1:2:compact"})
    wait_for(lambda: {"one", "two"} <= {row["topic"] for row in cluster.ask("topic", "list")}, "both topics")
    assert len(cluster.ask("topic", "describe", "one")) == 3
    assert len(cluster.partition("two")["replicas"]) == 2
    assert cluster.ask("config", "get", "cleanup.policy", "--topic", "two")[0]["value"] == "compact"


def test_a_leader_that_lacks_the_listener_of_a_client_is_not_named_to_him(clusters):
    cluster = clusters(start=False, listener_security_protocol_map="PLAINTEXT:PLAINTEXT,NEW:PLAINTEXT", **PATIENT)
    first, *others = cluster.nodes.values()
    first.start(listeners="PLAINTEXT://{0}:9092,CONTROLLER://{0}:9093,NEW://{0}:9094".format(first.host))
    for node in others:
        node.start()
    cluster.wait_ready()
    cluster.create("t", partitions=3)
    client = confluent_kafka.Producer({"bootstrap.servers": first.host + ":9094"})
    partitions = wait_for(lambda: client.list_topics("t", GUARD_S).topics["t"].partitions, "it to know the topic").values()
    assert sorted((one.leader, one.error is not None) for one in partitions) == [(-1, True), (-1, True), (first.id, False)]
