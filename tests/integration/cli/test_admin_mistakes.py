"""Cairn's commands and the HTTP API refuse names that match nothing, and changes that lock the nodes out."""
import pytest
from support.cluster import CONTROLLER_PORT, PATIENT, wait_for
from support.http_api import Api, basic
from support.sasl import SCRAM

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


@pytest.fixture
def cluster(clusters):
    """Node N logs in as the user nodeN. The commands use a listener without a login."""
    made = clusters(nodes=2, start=False, admin_access="full", inter_broker_listener_name="NODES",
                    listener_security_protocol_map="PLAINTEXT:PLAINTEXT,NODES:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
                    sasl_enabled_mechanisms="SCRAM-SHA-512", sasl_mechanism_inter_broker_protocol="SCRAM-SHA-512",
                    authorizer_class_name=AUTHORIZER, super_users="User:ANONYMOUS;User:node1;User:node2", **PATIENT)
    for number, node in made.nodes.items():
        ports = {"PLAINTEXT": 9092, "NODES": 9094, "CONTROLLER": CONTROLLER_PORT}
        node.launch(node.configure(**{
            "listeners": ",".join(f"{name}://{node.host}:{port}" for name, port in ports.items()),
            "listener.name.nodes.scram-sha-512.sasl.jaas.config": f'{SCRAM}username="node{number}" password="line";'}))
    made.wait_ready()
    for user in "node1", "node2":
        made.cairn("user", "add", user, text="line\n")
    for node in made.nodes.values():
        wait_for(lambda node=node: Api(node, basic("node2", "line")).request("GET", "/v1/users").status == 200, "the users")
    return made


def test_the_nodes_users_change_only_by_force(cluster):
    api = Api(cluster.nodes[1], basic("node1", "line"))
    for user in "node1", "node2":
        assert "lock them out" in cluster.cairn("user", "remove", user, status=1)
        assert "--force" in cluster.cairn("user", "add", user, text="other\n", status=1)
        assert api.delete(f"/v1/users/{user}", status=409)["error"]["code"] == "USED_BY_NODES"
        api.put(f"/v1/users/{user}", {"password": "other"}, 409)

        cluster.cairn("user", "add", user, text="line\n")
        api.put(f"/v1/users/{user}", {"password": "line"}, 204)
        done = cluster.run("user", "add", user, "--mechanism", "SCRAM-SHA-256", text="other\n")
        assert (done.returncode, done.stderr) == (0, "cairn: warning: the former password still logs in with SCRAM-SHA-512\n")
        api.delete(f"/v1/users/{user}?mechanism=SCRAM-SHA-256", status=204)

    api.put("/v1/users/node2", {"password": "other", "force": True}, 204)
    cluster.cairn("user", "add", "node1", "--force", text="other\n")


def test_bad_names_are_refused_and_stay_removable(cluster):
    api = Api(cluster.nodes[1], basic("node1", "line"))
    for principal, topic, host in [("user:eve", "t", "*"), ("User:eve ", "t", "*"), ("User:ev*", "t", "*"), ("User:eve", "t ", "*"),
                                   ("User:eve", "t*", "*"), ("User:eve", "a,b", "*"), ("User:eve", "t", "localhost"),
                                   ("User:oidc: bob", "t", "*"), ("User:oidc :bob", "t", "*")]:
        cluster.cairn("acl", "add", principal, "read", "--topic", topic, "--host", host, status=2)
        api.post("/v1/acls", {"acls": [{"principal": principal, "resourceType": "TOPIC", "resourceName": topic, "host": host,
                                        "operation": "READ"}]}, 400)
    for principal in "User:*", "User:oidc:ann", "User:CN=*.example.com,O=A: B", "Group:ops":
        api.post("/v1/acls", {"acls": [{"principal": principal, "resourceType": "TOPIC", "resourceName": "*", "host": "::1",
                                        "operation": "READ"}]}, 201)

    assert "white space" in cluster.cairn("user", "add", "eve ", text="secret\n", status=1)
    api.put("/v1/users/eve%20", {"password": "secret"}, 400)
    assert "white space" in cluster.cairn("quota", "set", "producer_byte_rate=1", "--user", "eve ", status=2)
    for user in "User:eve", "Group:analysts", "oidc: bob":
        api.patch("/v1/quotas", {"entity": {"user": user}, "values": {"producer_byte_rate": 1}}, 400)
    assert "did you mean message.max.bytes?" in api.patch("/v1/brokers/default/configs", {"configs": {"mesage.max.bytes": "1"}}, 400)["error"]["message"]
    assert "did you mean" in cluster.cairn("config", "unset", "mesage.max.bytes", "--all-brokers", status=2)

    for entity, config in [(("--user", "eve "), "SCRAM-SHA-512=[password=secret]"), (("--user", "eve "), "producer_byte_rate=1"),
                           (("--broker-defaults",), "mesage.max.bytes=1")]:
        cluster.cairn("kafka-configs", "--alter", *entity, "--add-config", config)
    for words in [("config", "unset", "mesage.max.bytes", "--all-brokers"), ("quota", "delete", "--user", "eve "), ("user", "remove", "eve ")]:
        wait_for(lambda words=words: cluster.run(*words).returncode == 0, "the removal")


def test_commands_warn_of_risks_and_of_changes_without_effect(cluster):
    def warnings(*words, **options):
        done = cluster.run(*words, **options)
        assert done.returncode == 0, done.stderr
        return done.stderr

    assert "more than once" in cluster.cairn("topic", "create", "t", "--config", "retention.ms=1", "--config", "retention.ms=2", status=2)
    cluster.create("t", partitions=1, replicas=2)
    assert "has this replication factor already" in warnings("topic", "set-replication", "t", 2)
    assert "With one replica, the loss of a disk loses records" in warnings("topic", "set-replication", "t", 1)
    assert "single sign-on user ann" in warnings("user", "add", "oidc:ann", text="secret\n")

    api = Api(cluster.nodes[1], basic("node1", "line"))
    for listener in "clinet", "nodes", "controller":
        name = f"listener.name.{listener}.max.connections"
        note = f"{name} has no effect until a broker has a listener named clinet" if listener == "clinet" else None
        assert api.post("/v1/brokers/default/configs/preview", {"configs": {name: "100"}}, 200)["note"] == note
        assert warnings("config", "set", f"{name}=100", "--all-brokers") == (f"cairn: {note}\n" if note else "")


def test_a_topic_is_deleted_only_under_its_own_id(cluster):
    api = Api(cluster.nodes[1], basic("node1", "line"))

    def create(name):
        api.post("/v1/topics", {"name": name}, 201)
        return wait_for(lambda: api.request("GET", f"/v1/topics/{name}").json.get("id"), "the topic")

    former, other = create("t"), create("other")
    api.delete(f"/v1/topics/t?id={former}", status=204)
    wait_for(lambda: api.request("GET", "/v1/topics/t").status == 404, "the deletion")
    current = create("t")
    for wrong in former, other:
        assert api.delete(f"/v1/topics/t?id={wrong}", status=404)["error"]["code"] == "UNKNOWN_TOPIC_ID"
    assert [api.get(f"/v1/topics/{name}")["id"] for name in ("t", "other")] == [current, other]
