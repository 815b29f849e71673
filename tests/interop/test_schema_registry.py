"""Stock clients of the schema registry write and read each other's records while the leader of _schemas is killed.

A client is a program in registry/ that takes the registry's URLs, and answers each line of JSON with one:

    {format, topic, schema, reference, descriptors, value}  ->  {bytes}, in hex
    {format, topic, descriptors, bytes}                      ->  {value}

or with {error}. It uses a new client for each line, so that no cache stands in for the registry.
"""
import base64
import concurrent.futures
import itertools
import json
import os
import subprocess

import pytest

from jvm import BUILT
from only_long import ONLY_LONG
from programs import HERE, PYTHON
from support.clients import Writer, lines_of
from support.cluster import GUARD_S
from support.registry_tools import RegistryCluster

HOME = os.path.join(BUILT, "registry")
CLIENTS = {
    "python": [PYTHON, "confluent.py"],
    "javascript": ["node", "confluent.js"],
    "go": [os.path.join(HOME, "bin", "registry"), "confluent"],
    "franz": [os.path.join(HOME, "bin", "registry"), "franz"],
}
FORMATS = ("AVRO", "JSON", "PROTOBUF")

# The second version adds a field, and the third breaks one.
VALUES = {1: {"name": "Åse", "address": {"city": "Oslo"}},
          2: {"name": "Bo", "address": {"city": "Lund"}, "email": "bo@example.com"},
          3: {"name": 7, "address": {"city": "Kiel"}}}


def avro(version, _directory):
    fields = [{"name": "name", "type": "int" if version == 3 else "string"}, {"name": "address", "type": "shop.Address"}]
    fields += [{"name": "email", "type": "string", "default": ""}] if version == 2 else []
    address = {"type": "record", "name": "Address", "namespace": "shop", "fields": [{"name": "city", "type": "string"}]}
    return {"schema": json.dumps({"type": "record", "name": "Customer", "namespace": "shop", "fields": fields}),
            "reference": {"name": "shop.Address", "subject": "shop.Address", "schema": json.dumps(address)}}


def json_schema(version, _directory):
    properties = {"name": {"type": "integer" if version == 3 else "string"}, "address": {"$ref": "address.json"}}
    properties |= {"email": {"type": "string"}} if version == 2 else {}
    customer = {"title": "Customer", "type": "object", "properties": properties, "additionalProperties": False}
    address = {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}
    return {"schema": json.dumps(customer),
            "reference": {"name": "address.json", "subject": "address.json", "schema": json.dumps(address)}}


def protobuf(version, directory):
    head = 'syntax = "proto3";\npackage shop;\n'
    address = head + "message Address { string city = 1; }\n"
    customer = head + 'import "address.proto";\nmessage Customer { %s name = 1; Address address = 2; %s}\n' % (
        "int32" if version == 3 else "string", "string email = 3; " if version == 2 else "")

    (directory / "address.proto").write_text(address)
    (directory / "customer.proto").write_text(customer)
    subprocess.run(["protoc-c", "--include_imports", "--descriptor_set_out=set", "customer.proto"], cwd=directory, check=True)
    return {"schema": customer, "descriptors": base64.b64encode((directory / "set").read_bytes()).decode(),
            "reference": {"name": "address.proto", "subject": "address.proto", "schema": address}}


class Client:
    def __init__(self, name, urls, schemas):
        self.name, self.schemas = name, schemas
        paths = {"PYTHONPATH": os.path.join(HOME, "python"), "NODE_PATH": os.path.join(HOME, "node", "node_modules")}
        self.process = subprocess.Popen([*CLIENTS[name], urls], cwd=os.path.join(HERE, "registry"), env={**os.environ, **paths},
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def ask(self, request):
        print(json.dumps(request), file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line, f"{self.name} has ended at {request}"
        return json.loads(line)

    def try_write(self, kind, version):
        return self.ask({"format": kind, "topic": f"{self.name}-{kind}", "value": VALUES[version], **self.schemas[kind, version]})

    def write(self, kind, version):
        response = self.try_write(kind, version)
        assert "bytes" in response, (self.name, kind, version, response)
        return bytes.fromhex(response["bytes"])

    def read(self, kind, topic, data):
        """As an application that has the second version."""
        return self.ask({"format": kind, "topic": topic, "bytes": data.hex(), "descriptors": self.schemas[kind, 2].get("descriptors")})


@pytest.fixture
def cluster_class():
    return RegistryCluster


@pytest.fixture
def start_client(tmp_path):
    schemas = {(kind, version): make(version, tmp_path)
               for kind, make in zip(FORMATS, (avro, json_schema, protobuf), strict=True) for version in VALUES}
    started = []

    def start(name, urls):
        started.append(Client(name, urls, schemas))
        return started[-1]

    yield start
    for client in started:
        client.process.kill()
        client.process.wait()


def write_all(pool, clients, version):
    """Each client's records of that version, as they become ready."""
    return [pool.submit(lambda client=client: {(client.name, kind, version): client.write(kind, version) for kind in FORMATS})
            for client in clients]


def results(futures):
    return {key: data for future in futures for key, data in future.result(GUARD_S).items()}


def pass_through_topics(cluster, records):
    """The brokers validate each record's id against its topic's subject."""
    for name, kind in {key[:2] for key in records}:
        topic = f"{name}-{kind}"
        cluster.create(topic, confluent_value_schema_validation="true")
        writer = Writer(cluster, topic)
        for version in 1, 2:
            writer.write(records[name, kind, version])
        writer.finish()
        assert lines_of(cluster, topic, "%S") == [str(len(records[name, kind, version])) for version in (1, 2)]


# The JavaScript and Go clients take minutes to install and to compile.
@pytest.mark.parametrize("names", [pytest.param(["python"], id="python"), pytest.param(list(CLIENTS), id="all", marks=ONLY_LONG)])
def test_round_trips_with_references_and_evolution_while_the_leader_is_killed(cluster, start_client, names):
    cluster.registry.register("first", '"long"')
    cluster.wait_in_sync("_schemas")
    victim = cluster.leader("_schemas")
    others = [node for node in cluster.nodes.values() if node is not victim]

    # Some clients lose their own broker, and the others only the leader that it forwards to.
    orders = itertools.cycle([[victim, *others], [*others, victim]])
    clients = [start_client(name, ",".join(node.registry.url for node in next(orders))) for name in names]
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        records = results(write_all(pool, clients, 1))
        evolving = write_all(pool, clients, 2)
        victim.kill()
        records |= results(evolving)

    for client, ((name, kind, version), data) in itertools.product(clients, records.items()):
        assert client.read(kind, f"{name}-{kind}", data) == {"value": VALUES[version]}, (client.name, name, kind)

    victim.start()
    cluster.wait_ready()
    victim.registry.wait_ready()
    for client, kind in itertools.product(clients, FORMATS):
        assert "incompatible with an earlier schema" in client.try_write(kind, 3).get("error", ""), (client.name, kind)

    for node, name, kind in itertools.product(cluster.nodes.values(), names, FORMATS):
        registry = node.registry
        assert registry.ok("GET", f"/subjects/{name}-{kind}-value/versions") == [1, 2]
        for version in 1, 2:
            stored = registry.ok("GET", f"/subjects/{name}-{kind}-value/versions/{version}")
            assert records[name, kind, version][:5] == b"\0" + stored["id"].to_bytes(4, "big") and len(stored["references"]) == 1
    pass_through_topics(cluster, records)
