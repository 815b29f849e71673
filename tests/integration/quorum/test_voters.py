"""The quorum on the move: controllers come, go, and come back without their disks."""
import glob
import ipaddress
import os
import re
import shutil
import signal
import subprocess
import time

import pytest

from support.clients import Writer, check_complete
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, Node, free_port, own_address, wait_for


def voters(cluster):
    return {row["node"] for row in cluster.quorum() if row["role"] != "observer"}


def test_a_fourth_joins_and_the_first_leaves(cluster):
    cluster.create("t", partitions=3)
    writer = Writer(cluster, "t")
    servers = ",".join("%s:%d" % (node.host, CONTROLLER_PORT) for node in cluster.nodes.values())
    fourth = cluster.nodes[4] = Node(cluster, 4)
    fourth.start(controller_quorum_voters="", controller_quorum_bootstrap_servers=servers, controller_quorum_auto_join_enable="true")

    def joined():
        """A set of voters shows when it is written, and may change again when it is committed."""
        rows = [row for row in cluster.quorum() if row["role"] != "observer"]
        return {row["node"] for row in rows} == {1, 2, 3, 4} and len({row["end"] for row in rows}) == 1

    wait_for(joined, "the fourth to join")
    cluster.cairn("quorum", "remove", 1)
    wait_for(lambda: voters(cluster) == {2, 3, 4}, "the first to leave")
    for i in range(1000):
        writer.write(b"%d" % i)
    cluster.controller().kill()  # Two of the three voters are left, and among them the fourth node.
    for i in range(1000):
        writer.write(b"%d" % i)
    check_complete(cluster, "t", writer, 3)


@pytest.mark.parametrize("apart", [False, True])
def test_a_voter_that_lost_its_disk_is_taken_in_again(clusters, apart):
    """Also if only its metadata was there."""
    cluster = clusters(start=False, controller_quorum_auto_join_enable="true")
    for node in cluster.nodes.values():
        node.start(**{"metadata_log_dir": node.directory + "/metadata"} if apart else {})
    cluster.wait_ready()
    cluster.create("t")
    victim = next(node for node in cluster.nodes.values() if node is not cluster.controller())
    before = {row["node"]: row["directory"] for row in cluster.ask("quorum", "describe")}
    victim.kill()
    shutil.rmtree(victim.directory + ("/metadata" if apart else "/data"))
    victim.start(**{"metadata_log_dir": victim.directory + "/metadata"} if apart else {})

    def again():
        rows = [row for row in cluster.quorum() if row["node"] == victim.id and row["role"] != "observer"]
        return rows and rows[0]["directory"] != before[victim.id] and rows[0]["lag"] == 0

    wait_for(again, "the voter with its new disk")
    cluster.wait_ready()


def lose_state(node):
    node.kill()
    os.remove(node.disks[0] + "/__cluster_metadata-0/quorum-state")


def test_a_voter_that_lost_its_state_has_no_vote_until_it_has_heard_all_others(cluster):
    """The one that is away may have got its vote, for an epoch of which the third knows nothing."""
    cluster.create("t")
    third = cluster.controller()
    victim, away = (node for node in cluster.nodes.values() if node is not third)
    away.kill()
    lose_state(victim)
    third.kill()
    seen = len(victim.log())
    victim.start()
    third.start()
    wait_for(lambda: "has lost its quorum-state" in victim.log() or cluster.quorum(), "a word, or a leader")
    victim.kill()  # It has a file again, and must not take that for the old one.
    victim.start()
    wait_for(lambda: "If a voter is permanently lost" in victim.log()[seen:] or cluster.quorum(), "advice, or a leader")
    assert not cluster.quorum()
    away.start()
    wait_for(lambda: "can vote again" in victim.log(), "its vote")
    cluster.wait_ready()
    away.kill()
    wait_for(lambda: cluster.run("topic", "create", "u", "--replication-factor", 1).returncode == 0, "two to decide")


def test_a_voter_that_lost_its_state_keeps_no_leader_in_power(cluster):
    """The one that hangs may have won a later epoch with its vote."""
    leader = cluster.controller()
    victim, away = (node for node in cluster.nodes.values() if node is not leader)
    lose_state(victim)
    away.signal(signal.SIGSTOP)
    victim.start()
    wait_for(lambda: "the metadata quorum has no known leader" in leader.log(), "the leader to step down")
    away.signal(signal.SIGCONT)
    wait_for(lambda: "can vote again" in victim.log(), "its vote")
    cluster.wait_ready()


def test_a_voter_that_lost_its_state_is_helped_as_it_says_if_another_is_gone(cluster):
    cluster.create("t")
    third = cluster.controller()
    victim, gone = (node for node in cluster.nodes.values() if node is not third)
    gone.kill()
    lose_state(victim)
    third.kill()
    subprocess.check_call([CAIRN, "quorum", "recover", third.directory + "/server.properties"])
    subprocess.check_call([CAIRN, "quorum", "recover", "--join", victim.directory + "/server.properties"])
    victim.start()
    third.start()
    assert cluster.controller() is third
    wait_for(lambda: victim.id in cluster.partition("t")["isr"], "its replica")


@pytest.mark.parametrize("nodes", [1, 3])
def test_all_voters_lose_their_state(clusters, nodes):
    cluster = clusters(nodes=nodes)
    cluster.create("t")
    writer = Writer(cluster, "t")
    for i in range(100):
        writer.write(b"%d" % i)
    writer.finish()
    for node in cluster.nodes.values():
        lose_state(node)
    cluster.start()
    cluster.create("u")
    check_complete(cluster, "t", writer)


def addresses(cluster):
    return {row["node"]: row["address"] for row in cluster.quorum() if row["role"] != "observer"}


def home(node):
    return "%s:%d" % (node.host, CONTROLLER_PORT)


def test_a_voter_moves_and_only_it_knows(cluster):
    cluster.create("t")
    moved = next(node for node in cluster.nodes.values() if node is not cluster.controller())
    stale = {node.id: node.host for node in cluster.nodes.values()}
    voters = ",".join("%d@%s:%d" % (number, host, CONTROLLER_PORT) for number, host in stale.items())
    moved.stop()
    moved.host = own_address()
    moved.start()
    wait_for(lambda: addresses(cluster).get(moved.id) == home(moved), "the quorum to know its new address")
    for node in cluster.nodes.values():  # Their files still have the old one; the quorum's own log knows better.
        if node is not moved:
            node.stop()
            node.start(controller_quorum_voters=voters)
            cluster.wait_ready()
    wait_for(lambda: addresses(cluster) == {node.id: home(node) for node in cluster.nodes.values()}, "all to know it")
    cluster.controller().kill()  # The other two have to find each other.
    wait_for(lambda: [row["role"] for row in cluster.quorum()].count("leader") == 1, "the next controller")


def move_unawares(cluster, node, wait=True):
    """To another port of all addresses: it cannot know by which of them the others find it. Yields one."""
    port = free_port()
    node.stop()
    node.start(listeners="PLAINTEXT://%s,CONTROLLER://:%d" % (node.address, port), controller_quorum_voters="",
               controller_quorum_bootstrap_servers=",".join(home(other) for other in cluster.nodes.values() if other is not node))
    if wait:
        cluster.wait_ready()
    return "%s:%d" % (node.host, port)


def update(cluster, node, address, *options, via=None):
    """How the command ends when no election comes in between."""
    def attempt():
        done = subprocess.run([CAIRN, "quorum", "update", "%d@%s" % (node.id, address), "--bootstrap-server", via or cluster.bootstrap, *options],
                              capture_output=True, text=True, timeout=GUARD_S)
        return "try again" not in done.stderr and (done.returncode, done.stderr)
    return wait_for(attempt, "a quorum at rest")


def test_a_single_node_finds_itself_after_a_move(clusters):
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    cluster.create("t")
    writer = Writer(cluster, "t")
    writer.write(b"before")
    move_unawares(cluster, node)
    writer.write(b"after")
    check_complete(cluster, "t", writer)
    assert node.log().count("not reachable at its address in the voter set") == 1
    assert addresses(cluster) == {1: home(node)}  # What others should call it, it cannot know.


@pytest.mark.parametrize("nodes", [1, 3])
def test_the_quorum_is_told_where_a_voter_is(clusters, nodes):
    cluster = clusters(nodes=nodes)
    leader = cluster.controller()
    moved = cluster.nodes[leader.id % nodes + 1]
    address = move_unawares(cluster, moved)
    assert update(cluster, moved, address) == (0, "")
    if moved is not leader:  # Whichever of the other two comes next, they need the new address for it.
        leader.kill()
    wait_for(lambda: cluster.run("topic", "create", "t", "--replication-factor", 1).returncode == 0, "a decision")
    wait_for(lambda: addresses(cluster).get(moved.id) == address, "the new address")


def test_a_node_does_not_cling_to_a_name_that_its_certificate_lacks(clusters, tmp_path):
    pem, how = tmp_path / "node.pem", tmp_path / "client.properties"
    cluster = clusters(nodes=1, start=False, listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
                       ssl_keystore_location=pem, ssl_truststore_location=pem)
    node = cluster.nodes[1]
    pem.write_bytes(subprocess.check_output(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", "-",
                                             "-subj", "/CN=only-by-number", "-addext", "subjectAltName=IP:" + node.host]))
    how.write_text("security.protocol=SSL\nssl.truststore.location=%s\n" % pem)
    address = move_unawares(cluster.start(), node, wait=False)
    wait_for(lambda: "not reachable at its address in the voter set" in node.log(), "it to try the machine's name")
    assert update(cluster, node, address, "--command-config", how, via=address) == (0, "")
    cluster.wait_ready()


def test_an_address_that_is_not_committed_is_no_success(clusters):
    cluster = clusters(nodes=4)
    moved = cluster.nodes[cluster.controller().id % 4 + 1]
    address = move_unawares(cluster, moved)
    for node in set(cluster.nodes.values()) - {moved, cluster.controller()}:
        node.kill()
    assert "try again" in cluster.cairn("quorum", "update", "%d@%s" % (moved.id, address), status=1)


def test_a_moved_voter_that_the_quorum_needs_is_helped_by_its_settings(cluster):
    leader = cluster.controller()
    moved = cluster.nodes[leader.id % 3 + 1]
    address = move_unawares(cluster, moved)
    leader.kill()
    moved.kill()
    moved.launch(moved.process.args + ["--override", "advertised.listeners=PLAINTEXT://%s,CONTROLLER://%s" % (moved.address, address)])
    wait_for(lambda: addresses(cluster).get(moved.id) == address, "the new address")
    wait_for(lambda: cluster.run("topic", "create", "t", "--replication-factor", 1).returncode == 0, "a decision")


def test_a_voter_is_not_put_where_only_its_own_machine_finds_it(cluster):
    node = cluster.nodes[1]
    address = move_unawares(cluster, node)
    for host in "0.0.0.0", "localhost":
        status, said = update(cluster, node, address.replace(node.host, host))
        assert status == 1 and "other machines" in said


def test_a_voter_is_not_put_where_it_is_not(clusters):
    cluster, stranger = clusters(start=False), clusters(nodes=1).nodes[1]
    port = free_port()
    for node in cluster.nodes.values():
        node.start(listeners="PLAINTEXT://%s,CONTROLLER://%s,TOOLS://%s:%d" % (node.address, home(node), node.host, port),
                   controller_listener_names="CONTROLLER,TOOLS",
                   listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TOOLS:PLAINTEXT")
    cluster.wait_ready()
    node = cluster.nodes[1]
    for address, complaint in ((node.host + ":1", "connection refused"), (node.address, "sent to a broker endpoint"),
                               (home(cluster.nodes[2]), "a different node.id"), (home(stranger), "another cluster"),
                               ("%s:%d" % (node.host, port), "must belong to the first listener")):
        status, said = update(cluster, node, address)
        assert status == 1 and complaint in said
    assert update(cluster, node, home(node) + "x")[0] == 2
    assert update(cluster, node, home(node)) == (0, "")
    assert not any("updating the address of a voter" in node.log() for node in cluster.nodes.values())


def test_only_who_has_the_rights_of_a_node_moves_a_voter(clusters, tmp_path):
    login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="%s" password="p"%s;'
    cluster = clusters(authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer", super_users="User:node;User:ANONYMOUS",
                       listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                       sasl_enabled_mechanisms="PLAIN", sasl_mechanism_controller_protocol="PLAIN",
                       listener_name_controller_plain_sasl_jaas_config=login % ("node", ' user_node="p" user_guest="p"'))
    address = move_unawares(cluster, cluster.nodes[1])

    def update_as(user):
        (tmp_path / user).write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" + login % (user, ""))
        return update(cluster, cluster.nodes[1], address, "--command-config", tmp_path / user, via=home(cluster.nodes[2]))

    assert "CLUSTER_AUTHORIZATION_FAILED" in update_as("guest")[1]
    assert update_as("node") == (0, "")
    wait_for(lambda: addresses(cluster).get(1) == address, "the new address")


def test_the_settings_of_a_voter_count_more_than_a_command(cluster):
    leader = cluster.controller()
    for node in leader, cluster.nodes[leader.id % 3 + 1]:
        status, said = update(cluster, node, "%d:%d" % (int(ipaddress.ip_address(node.host)), CONTROLLER_PORT))  # The same, as one number.
        assert status == 1 and "its own config advertises " + home(node) in said
        wait_for(lambda node=node: addresses(cluster).get(node.id) == home(node), "it to be taken back")


def test_the_whole_quorum_moves(cluster):
    """All at once, as when machines get new numbers: now the files are right and the log is wrong."""
    cluster.create("t", partitions=3)
    for node in cluster.nodes.values():
        node.kill()
        node.host = own_address()
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_ready()
    wait_for(lambda: addresses(cluster) == {node.id: home(node) for node in cluster.nodes.values()}, "the new addresses")
    writer = Writer(cluster, "t")
    for i in range(100):
        writer.write(b"%d" % i)
    check_complete(cluster, "t", writer, 3)


def test_a_voter_is_replaced_by_hand(cluster):
    """Its disk is lost: it is taken out and added again, while the others go on."""
    cluster.create("t", partitions=3)
    writer = Writer(cluster, "t")
    victim = next(node for node in cluster.nodes.values() if node is not cluster.controller())
    victim.kill()
    shutil.rmtree(victim.directory + "/data")
    victim.start()
    cluster.wait_ready()
    wait_for(lambda: "so it is only an observer" in victim.log(), "it to say so")
    assert not any("has a new directory id" in node.log() for node in cluster.nodes.values() if node is not victim)
    wait_for(lambda: "controller %d has a new directory id" % victim.id in cluster.run("doctor").stdout, "the doctor to see it")
    assert "already" in cluster.cairn("quorum", "add", "%d@%s" % (victim.id, home(victim)), status=1)
    assert cluster.ask("quorum", "remove", victim.id)[0]["node"] == victim.id
    for i in range(100):
        writer.write(b"%d" % i)
    wait_for(lambda: any(row["node"] == victim.id and row["role"] == "observer" for row in cluster.quorum()), "it to follow")
    assert cluster.ask("quorum", "add", "%d@%s" % (victim.id, home(victim)))[0]["node"] == victim.id
    wait_for(lambda: voters(cluster) == {1, 2, 3}, "its vote")
    assert "not ID@HOST:PORT" in cluster.cairn("quorum", "add", "4", status=2)
    assert "cannot add" in cluster.cairn("quorum", "add", "9@127.0.0.1:1", status=1)
    next(node for node in cluster.nodes.values() if node is not victim).kill()
    for i in range(100):  # Its vote counts again.
        writer.write(b"%d" % i)
    check_complete(cluster, "t", writer, 3)


def test_a_majority_founds_the_cluster_when_its_id_is_given(clusters):
    cluster = clusters(nodes=3, start=False, cluster_id="a-cluster-of-ours00000")
    late = cluster.nodes[3]
    for node in (cluster.nodes[1], cluster.nodes[2]):
        node.start()
    wait_for(lambda: [row["role"] for row in cluster.quorum()].count("leader") == 1, "two of three to begin")
    wait_for(lambda: "voter 3 has not fetched from the quorum leader yet" in cluster.cairn("ready", status=1), "the third to be missed")
    late.start()
    cluster.wait_ready()
    wait_for(lambda: [row["role"] for row in cluster.quorum()].count("voter") == 2, "the third")
    cluster.create("t", partitions=3)
    cluster.nodes[1].kill()  # The third has to vote now.
    writer = Writer(cluster, "t")
    for i in range(100):
        writer.write(b"%d" % i)
    wait_for(lambda: "broker 1 is fenced" in cluster.run("ready").stderr, "the first to be missed")
    cluster.nodes[1].start()
    cluster.wait_ready()
    check_complete(cluster, "t", writer, 3)


def test_brokers_are_ready_without_a_controller_that_is_no_broker(clusters):
    cluster = clusters(nodes=3, start=False)
    for node in cluster.nodes.values():
        node.start(process_roles="controller", listeners="CONTROLLER://" + home(node))
    servers = ",".join("%d@%s" % (node.id, home(node)) for node in cluster.nodes.values())
    broker = cluster.nodes[4] = Node(cluster, 4)
    broker.start(process_roles="broker", listeners="PLAINTEXT://" + broker.address, controller_listener_names="CONTROLLER",
                 controller_quorum_voters=servers)
    cluster.cairn("ready", "--wait", GUARD_S)
    assert "ask a broker" in cluster.nodes[1].get("/v1/groups", 404)
    cluster.cairn("kafka-features", "downgrade", "--feature", "share.version=0")
    wait_for(lambda: cluster.run("kafka-features", "upgrade", "--feature", "share.version=1").returncode == 0,
             "all controllers to say which features they have")
    gone = cluster.controller()
    gone.kill()  # One that stops in good order is still heard by the next leader.
    wait_for(lambda: any(row["node"] == gone.id and row["end"] < 0 for row in cluster.quorum()), "a leader that never heard it")
    cluster.cairn("ready", "--wait", GUARD_S)


def test_a_node_of_another_cluster_is_turned_away_and_keeps_its_records(clusters):
    ours, theirs = clusters(nodes=1), clusters(nodes=1)

    def controllers(cluster):
        return {"controller_quorum_voters": "", "controller_quorum_bootstrap_servers":
                "%s:%d" % (cluster.nodes[1].host, CONTROLLER_PORT)}

    stray = theirs.nodes[7] = Node(theirs, 7)
    stray.start(**controllers(theirs))
    theirs.wait_ready()
    theirs.create("t", replicas=2)
    assert stray.stop() == 0
    shutil.rmtree(stray.directory + "/data/__cluster_metadata-0")
    stray.start(**controllers(ours))
    ids = [cluster.ask("cluster", "describe")[0]["cluster"] for cluster in (ours, theirs)]
    wait_for(lambda: "has a different cluster id" in stray.log(), "the stranger to hear of it")
    line = next(line for line in stray.log().splitlines() if "has a different cluster id" in line)
    assert all(id in line for id in ids) and "/data/meta.properties" in line
    assert "rejected a request from a node with a different cluster id" in ours.nodes[1].log()
    assert len(ours.ask("cluster", "describe")) == 1
    stray.stop()
    stray.start(**controllers(theirs))
    theirs.wait_ready()
    theirs.wait_in_sync("t")
    assert "removed a replica" not in stray.log()


def test_voters_that_were_given_different_clusters_name_both(clusters):
    cluster = clusters(nodes=2, start=False)
    ids = "MkU3OEVBNTcwNTJENDM2Qk", "4L6g3nShT-eMCtK--X86sw"
    for node, id in zip(cluster.nodes.values(), ids):
        node.start(cluster_id=id)
    told = wait_for(lambda: [line for node in cluster.nodes.values() for line in node.log().splitlines()
                             if "has a different cluster id" in line], "one to hear of it")
    assert all(id in told[0] for id in ids)


def test_directories_must_be_of_one_cluster_and_no_copies(clusters):
    one, other = clusters(nodes=1), clusters(nodes=1)
    node = one.nodes[1]
    other.nodes[1].stop()
    data, more = node.disks[0], node.directory + "/more"
    for source, complaint in ((other.nodes[1].disks[0], "inconsistent cluster id"), (data, "is a copy of the other")):
        node.stop()
        shutil.copytree(source, more)
        node.start(log_dirs=data + "," + more)
        assert node.process.wait(GUARD_S) == 1
        assert complaint in node.log().splitlines()[-1]
        shutil.rmtree(more)
        node.start()
        one.wait_ready()


def test_a_lonely_controller_says_whom_it_misses(clusters):
    cluster = clusters(start=False)
    one = cluster.nodes[1].start()
    wait_for(lambda: "the metadata quorum has no known leader" in one.log(), "a word")
    line = next(line for line in one.log().splitlines() if "no known leader" in line)
    assert line.endswith(" silent=" + ",".join("%s:%d" % (cluster.nodes[n].host, CONTROLLER_PORT) for n in (2, 3)))


@pytest.mark.parametrize("roles", ["broker,controller", "controller"])
def test_a_controller_that_was_away_while_all_others_were_replaced(clusters, roles):
    """It knows none of the voters of today. But it has heard of a broker that does."""
    cluster = clusters(nodes=3)
    old = [cluster.nodes[n] for n in (1, 2, 3)]
    servers = ",".join(home(node) for node in old)
    heir = cluster.nodes[4] = Node(cluster, 4)
    heir.start(controller_quorum_voters="", controller_quorum_bootstrap_servers=servers)
    cluster.wait_ready()
    cluster.create("t", partitions=3)
    old[0].stop()
    wait_for(lambda: any(row["node"] == 4 for row in cluster.quorum()), "a controller that hears the heir")
    cluster.cairn("quorum", "add", "4@%s" % home(heir))
    for node in old:  # The leader goes as well, and the next one has to be there first.
        wait_for(lambda node=node: cluster.run("quorum", "remove", node.id).returncode == 0, "a voter to leave")
    wait_for(lambda: voters(cluster) == {4}, "a quorum of one")
    old[1].kill()
    old[2].kill()
    listeners = {"listeners": "CONTROLLER://" + home(old[0])} if roles == "controller" else {}
    voters_then = ",".join("%d@%s" % (node.id, home(node)) for node in old)
    old[0].start(process_roles=roles, controller_quorum_voters=voters_then, **listeners)
    wait_for(lambda: any(row["node"] == 1 and row["role"] == "observer" for row in cluster.quorum()), "it to follow")


def test_controllers_are_replaced_for_a_long_life(clusters):
    """More of them than a quorum can have at a time. The first node stays as a broker, and has to find each."""
    cluster = clusters(nodes=1)
    broker = last = cluster.nodes[1]
    for number in range(2, 41):
        heir = cluster.nodes[number] = Node(cluster, number)
        heir.start(process_roles="controller", listeners="CONTROLLER://" + home(heir), controller_quorum_voters="",
                   controller_quorum_bootstrap_servers=home(last))
        wait_for(lambda: any(row["node"] == heir.id for row in cluster.quorum()), "%d to follow" % number)
        wait_for(lambda: cluster.run("quorum", "add", "%d@%s" % (heir.id, home(heir))).returncode == 0, "%d to vote" % number)
        cluster.run("quorum", "remove", last.id)
        wait_for(lambda: voters(cluster) == {heir.id}, "%d to be on its own" % number)
        if last is not broker:
            last.kill()
            del cluster.nodes[last.id]
        last = heir
    broker.stop()  # Its log tells of them all.
    broker.start(controller_quorum_voters="1@" + home(broker))
    wait_for(lambda: broker.answers() and voters(cluster) == {last.id}, "the broker to find the last one")
    cluster.create("t", replicas=1)
    last.kill()
    wait_for(lambda: "the metadata quorum has no known leader" in broker.log(), "the broker to miss it")
    assert re.findall("the metadata quorum has no known leader.* silent=(.*)", broker.log())[-1] == home(last)


def test_no_voter_is_removed_whom_the_others_need(cluster):
    leader = cluster.controller()
    dead, needed = (node for node in cluster.nodes.values() if node is not leader)
    dead.kill()

    def silent_ms():
        said = cluster.run("kafka-metadata-quorum", "describe", "--replication").stdout
        fetched = {int(row[0]): int(row[4]) for row in map(str.split, said.splitlines()[1:])}
        return fetched[needed.id] - fetched[dead.id] if fetched else 0
    wait_for(lambda: silent_ms() > 2000, "the time to pass in which it counts as being there")
    assert "would not have a reachable majority" in cluster.cairn("quorum", "remove", needed.id, status=1)
    cluster.cairn("quorum", "remove", dead.id)
    cluster.create("t", replicas=1)


def test_who_was_removed_does_not_join_again_by_itself(clusters):
    cluster = clusters(controller_quorum_auto_join_enable="true")
    gone = next(node for node in cluster.nodes.values() if node is not cluster.controller())
    cluster.cairn("quorum", "remove", gone.id)
    time.sleep(3)  # It asks once in two seconds.
    assert gone.id not in voters(cluster)


def test_who_was_removed_while_it_was_down_joins_again_at_its_start(clusters):
    """What it hears first, one batch at a time, still counts it among the voters."""
    cluster = clusters(controller_quorum_auto_join_enable="true", controller_quorum_fetch_max_bytes=1)
    leader = cluster.controller()
    gone = next(node for node in cluster.nodes.values() if node is not leader)
    gone.stop()
    cluster.create("t", replicas=1)
    cluster.cairn("quorum", "remove", gone.id)
    gone.start()
    wait_for(lambda: gone.id in voters(cluster), "it to join")


def test_records_outlive_a_controller_that_begins_anew_under_the_same_name(clusters):
    cluster = clusters(nodes=1, start=False, cluster_id="q1Sh-9_ISia_zwGINzRvyQ", controller_quorum_formation_wait_ms=0)
    controller, broker = cluster.nodes[1], Node(cluster, 2)
    starts = [controller.configure(process_roles="controller", listeners="CONTROLLER://" + home(controller)),
              broker.configure(process_roles="broker", listeners="PLAINTEXT://" + broker.address, controller_listener_names="CONTROLLER")]
    cluster.nodes[2] = broker
    controller.launch(starts[0]), broker.launch(starts[1])
    cluster.cairn("ready", "--wait", GUARD_S)
    cluster.create("dear")
    cluster.cairn("produce", "dear", text="irreplaceable\n")
    controller.kill(), broker.kill()
    shutil.rmtree(controller.disks[0])
    controller.launch(starts[0])
    wait_for(lambda: controller.log().count("Becoming the active controller") == 2, "a second cluster")
    broker.launch(starts[1])
    assert controller.process.wait(GUARD_S) == 1 and "this is a second cluster" in controller.log()
    broker.kill()
    # As somebody might who wants them to start.
    shutil.rmtree(os.path.join(broker.disks[0], "__cluster_metadata-0"))
    os.remove(os.path.join(controller.disks[0], "__cluster_metadata-0", "second-cluster"))
    controller.launch(starts[0]), broker.launch(starts[1])
    cluster.cairn("ready", "--wait", GUARD_S)
    kept, = glob.glob(os.path.join(broker.disks[0], "dear-0.*-stray", "*.log"))
    with open(kept, "rb") as file:
        assert b"irreplaceable" in file.read()
