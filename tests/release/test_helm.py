"""The Helm chart: its checks, its objects in a real kube-apiserver, and its pods as local processes. Needs root."""
import json
import os
import subprocess

import pytest
import yaml
from kube_api import CHART, ControlPlane
from kube_pods import HOST_IP, ZONE, Machine
from support.cluster import CAIRN, GUARD_S, ROOT, wait_for

PASSWORD = "s3cret-Of/the+admin="
SECURE = {"tls": {"secretName": "tls"}, "sasl": {"secretName": "sasl", "admins": ["admin", "second"]},
          "external": {"enabled": True, "host": "kafka-{id}.outside.test"}}


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    subprocess.run([os.path.join(ROOT, "deploy/deps.sh"), "drill"], check=True)
    control_plane = ControlPlane(tmp_path_factory.mktemp("kubernetes"))
    try:
        control_plane.start()
        yield control_plane
    finally:
        control_plane.close()


@pytest.fixture
def namespace(plane):
    return plane.namespace("test-" + os.urandom(4).hex())


@pytest.fixture
def machine(tmp_path, namespace):
    made = Machine(tmp_path, namespace)
    yield made
    made.close()


def create_secrets(namespace, directory):
    subprocess.run([CAIRN, "certs", "dev", "--dir", directory, "--host", f"*.cairn-headless.{namespace.name}.svc.cluster.local",
                    "--host", "*.outside.test"], check=True, capture_output=True)
    combined = directory / "server.pem"
    key, chain = (subprocess.run(["openssl", part, "-in", combined], check=True, capture_output=True, text=True).stdout
                  for part in ("pkey", "x509"))
    namespace.secret("tls", {"tls.key": key, "tls.crt": chain, "ca.crt": (directory / "ca.crt").read_text(),
                             "tls-combined.pem": combined.read_text()})
    namespace.secret("sasl", {"admin": PASSWORD, "second": "another"})


def start_all(machine, manifests):
    pods = [machine.start(manifest, f"kafka-{index}.outside.test") for index, manifest in enumerate(manifests)]
    for pod in pods:
        pod.wait_ready()
    return pods


def roles(pod):
    return {row["node"]: row["role"] for row in json.loads(pod.exec("cairn", "quorum", "describe", "-o", "json"))}


def test_lint(plane):
    for values in ({}, SECURE, {"zones": {"enabled": True}}, {"zones": None}):
        done = plane.run("helm", "lint", "--strict", CHART, "-f", "-", text=json.dumps(values))
        assert done.returncode == 0, done.stdout


@pytest.mark.parametrize("values, error", [
    ({"replica": 3}, "replica"),
    ({"controllers": 2}, "controllers"),
    ({"storage": {"size": "10GB"}}, "size"),
    ({"replicas": 1}, "replicas (1) is less than controllers (3)"),
    ({"fullnameOverride": "x" * 45}, "Set fullnameOverride"),
    ({"tls": {"clientAuth": "required"}}, "Set tls.secretName"),
    ({"sasl": {"acls": True}}, "Set sasl.secretName"),
    ({"external": {"enabled": True, "host": "kafka.outside.test"}}, "must contain {id}"),
    ({"external": {"type": "NodePort", "loadBalancerSourceRanges": ["10.0.0.0/8"]}}, "does not restrict a NodePort"),
    ({"config": {"log.dirs": "/data"}}, "config.log.dirs cannot be set"),
    ({"zones": {"enabled": True}, "config": {"broker.rack": "a"}}, "config.broker.rack cannot be set"),
    ({"config": {"a\nnode.id": 1}}, "pattern"),
    ({"config": {"delegation.token.secret.key": PASSWORD}}, "would put a secret into a ConfigMap"),
    ({"config": {"remote.log.storage.azure.account.key": PASSWORD}}, "would put a secret into a ConfigMap"),
    ({"metrics": {"rules": "deploy/alerts.yml"}}, "--set-file"),
])
def test_wrong_values_are_explained(plane, values, error):
    done = plane.run("helm", "template", CHART, "-f", "-", text=json.dumps(values))
    assert done.returncode == 1 and error in done.stderr and PASSWORD not in done.stderr, done.stderr


@pytest.mark.parametrize("values, lines", [
    ({}, []),
    ({**SECURE, "schemaRegistry": None}, []),
    ({"schemaRegistry": {"enabled": True}}, ["schema.registry.listeners=http://:8081"]),
    ({"schemaRegistry": {"enabled": True}, "tls": {"secretName": "tls", "clientAuth": "required"}},
     ["schema.registry.listeners=https://:8081", "listener.name.registry.ssl.client.auth=required"]),
    ({**SECURE, "schemaRegistry": {"enabled": True}, "tls": {"secretName": "tls", "clientAuth": "required"}},
     ["schema.registry.listeners=https://:8081"]),
])
def test_the_schema_registry_is_opened_only_when_asked_for(plane, values, lines):
    done = plane.run("helm", "template", "cairn", CHART, "-n", "shop", "-f", "-", text=json.dumps(values))
    assert done.returncode == 0, done.stderr
    objects = {(one["kind"], one["metadata"]["name"]): one for one in yaml.safe_load_all(done.stdout) if one}

    hosts = ["schema.registry.allowed.hosts=cairn.shop,cairn.shop.svc.cluster.local"] if lines else []
    properties = objects["ConfigMap", "cairn"]["data"]["cairn-0.properties"]
    assert [line for line in properties.splitlines() if "registry" in line] == lines + hosts
    assert (8081 in [port["port"] for port in objects["Service", "cairn"]["spec"]["ports"]]) == bool(lines)


@pytest.mark.parametrize("values, options, claims, lines", [
    ({}, [], ["data", "marker"], ["controller.quorum.formation.marker.file=/var/lib/cairn-marker/cluster-id"]),
    ({"storage": {"markerSize": ""}}, [], ["data"], []),
    ({"storage": {"markerSize": ""}}, ["--is-upgrade"], ["data"], ["controller.quorum.formation.enable=false"]),
])
def test_an_empty_volume_forms_no_second_cluster(plane, values, options, claims, lines):
    done = plane.run("helm", "template", "cairn", CHART, *options, "-f", "-", text=json.dumps(values))
    assert done.returncode == 0, done.stderr
    objects = {one["kind"]: one for one in yaml.safe_load_all(done.stdout) if one}

    assert [claim["metadata"]["name"] for claim in objects["StatefulSet"]["spec"]["volumeClaimTemplates"]] == claims
    assert [line for line in objects["ConfigMap"]["data"]["cairn-0.properties"].splitlines() if "formation" in line] == lines


def test_the_namespace_does_reject_a_pod_that_may_run_as_root(namespace):
    assert namespace.try_install({"podSecurityContext": {"runAsNonRoot": False}}).returncode == 0
    wait_for(lambda: 'violates PodSecurity \\"restricted' in json.dumps(namespace.get("events")), "the rejection")
    assert not namespace.get("pods")["items"]


def test_services_and_monitoring_select_the_pods(namespace):
    values = {**SECURE, "metrics": {"serviceMonitor": {"enabled": True}, "labels": {"release": "prometheus"}},
              "antiAffinity": "required", "priorityClassName": "system-cluster-critical", "nodeSelector": {"disk": "ssd"},
              "tolerations": [{"key": "kafka", "operator": "Exists"}], "podLabels": {"team": "a"}, "podAnnotations": {"a": "b"},
              "image": {"pullSecrets": ["registry"]}, "storage": {"className": "fast"},
              "extraEnv": [{"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "tokens", "key": "key"}}}],
              "config": {"delegation.token.secret.key": "${env:KEY}"}}
    pods = namespace.install(values, "--set-file", f"metrics.rules={ROOT}/deploy/alerts.yml")

    def selected(selector, objects):
        return [one["metadata"]["name"] for one in objects if selector.items() <= one["metadata"]["labels"].items()]

    services, everything = namespace.get("services")["items"], ["cairn-0", "cairn-1", "cairn-2"]
    assert {one["metadata"]["name"]: (selected(one["spec"]["selector"], pods), one["spec"].get("publishNotReadyAddresses", False))
            for one in services} == {
        "cairn": (everything, False), "cairn-headless": (everything, True), "cairn-external-bootstrap": (everything, False),
        **{f"cairn-external-{index}": ([name], True) for index, name in enumerate(everything)}}
    ports = {port["name"] for port in pods[0]["spec"]["containers"][0]["ports"]}
    assert {port["targetPort"] for one in services for port in one["spec"]["ports"]} == ports
    assert selected(namespace.get("pdb", "cairn")["spec"]["selector"]["matchLabels"], pods) == everything
    assert selected(namespace.get("servicemonitor", "cairn")["spec"]["selector"]["matchLabels"], services) == ["cairn-headless"]
    with open(os.path.join(ROOT, "deploy/alerts.yml")) as file:
        assert namespace.get("prometheusrule", "cairn")["spec"] == yaml.safe_load(file)


def test_upgrades_that_would_break_the_quorum_are_rejected(plane, namespace):
    namespace.install({})
    assert "controllers cannot change from 3 to 1" in namespace.try_install({"controllers": 1}).stderr
    assert "from PLAINTEXT to SASL_SSL" in namespace.try_install(SECURE).stderr
    plane.kubectl("scale", "-n", namespace.name, "statefulset", "cairn", "--replicas=0")
    namespace.install(SECURE, "--force-conflicts")


def test_sasl_brings_acls_but_an_upgrade_asks_first(namespace):
    def has_acls():
        return "super.users=User:admin;User:second" in namespace.get("configmap", "cairn")["data"]["cairn-0.properties"]

    namespace.install(SECURE)
    assert has_acls()
    namespace.install({**SECURE, "sasl": {**SECURE["sasl"], "acls": False}})
    assert not has_acls() and "Set sasl.acls=true" in namespace.try_install(SECURE).stderr
    namespace.install({**SECURE, "sasl": {**SECURE["sasl"], "acls": True}})
    assert has_acls()


def balancer_lines(namespace):
    return [line for line in namespace.get("configmap", "cairn")["data"]["cairn-0.properties"].splitlines() if "balancer" in line]


def test_a_new_cluster_has_the_balancer_and_keeps_it(namespace):
    for values, line in (({}, "balancer.enable=true"), ({"replicas": 4}, "balancer.enable=true"),
                         ({"config": {"balancer.enable": False}}, "balancer.enable=false"),
                         ({"config": {"confluent.balancer.enable": False}}, "confluent.balancer.enable=false"),
                         ({"replicas": 3}, "balancer.enable=true")):
        assert namespace.try_install(values).returncode == 0
        assert balancer_lines(namespace) == [line]


def test_an_existing_cluster_gets_the_balancer_only_when_asked_for(plane, namespace, tmp_path):
    archive = subprocess.run(["git", "archive", "fdf600c5:deploy/helm/cairn"], cwd=ROOT, capture_output=True, check=True).stdout
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive, check=True)
    assert plane.run("helm", "install", "cairn", tmp_path, "-n", namespace.name).returncode == 0
    revision = namespace.get("statefulset", "cairn")["spec"]["template"]

    for options in (), ("--reuse-values",):
        namespace.install({}, *options)
        assert balancer_lines(namespace) == []
        assert namespace.get("statefulset", "cairn")["spec"]["template"] == revision
        assert "formation.enable=false" in namespace.get("configmap", "cairn")["data"]["cairn-0.properties"]

    assert plane.run("helm", "uninstall", "cairn", "-n", namespace.name).returncode == 0
    assert namespace.try_install({}).returncode == 0
    assert balancer_lines(namespace) == [], "the claims have an existing cluster"

    assert namespace.try_install({"config": {"balancer.enable": True}}).returncode == 0
    assert balancer_lines(namespace) == ["balancer.enable=true"]


def test_plain_cluster_starts_rolls_grows_and_replaces_a_volume(namespace, machine):
    # The load balancers of other tests get random node ports, but none below 30086.
    values = {"external": {"enabled": True, "type": "NodePort", "nodePort": 30010}, "config": {"num.partitions": 6, "log.retention.bytes": 10 ** 12}}
    first, *rest = namespace.install(values)
    alone = machine.start(first)
    wait_for(lambda: alone.probe("startup"), "the first pod to be live without a quorum")
    assert not alone.probe("readiness")
    pods = [alone, *start_all(machine, rest)]
    alone.wait_ready()
    alone.exec("cairn", "topic", "create", "t")
    alone.exec("cairn", "produce", "t", text="first\n")

    for pod in reversed(pods):
        pod.stop()
        pods[pod.id - 1].exec("cairn", "produce", "t", text=f"without {pod.id}\n")
        pod.start()
        pod.wait_ready()
        partitions = json.loads(pod.exec("cairn", "topic", "describe", "t", "-o", "json"))
        assert [len(partition["isr"]) for partition in partitions] == [3] * 6

    revision = namespace.get("statefulset", "cairn")["spec"]["template"]
    fourth = machine.start(namespace.install({**values, "replicas": 4})[3])
    assert namespace.get("statefulset", "cairn")["spec"]["template"] == revision, "scaling would restart the pods"
    fourth.wait_ready()
    assert roles(fourth)[3] == "observer"
    listed = subprocess.run([*machine.network.enter, "kcat", "-L", "-b", f"{fourth.ip}:9094"], capture_output=True, text=True, check=True)
    for index in range(4):
        port = namespace.get("service", f"cairn-external-{index}")["spec"]["ports"][0]["nodePort"]
        assert f"broker {index} at {HOST_IP}:{port}" in listed.stdout

    pods[1].stop()
    pods[1].new_volume()
    pods[1].start()
    pods[1].wait_ready()
    wait_for(lambda: [row["role"] for row in json.loads(alone.exec("cairn", "quorum", "describe", "-o", "json"))
                      if row["node"] == 1] == ["voter"], "the new volume to become a voter")
    pods[0].stop()
    fourth.exec("cairn", "topic", "create", "needs-the-new-voter")
    assert sorted(fourth.exec("cairn", "consume", "t", "--until-end").splitlines()) == ["first", "without 0", "without 1", "without 2"]

    namespace.install({**values, "replicas": 4, "config": {"num.partitions": 2}})
    assert namespace.get("statefulset", "cairn")["spec"]["template"] != revision, "a new config would not restart the pods"


def test_the_balancer_fills_a_new_pod_and_the_last_one_is_removed(namespace, machine):
    """The steps of "Scaling" in docs/start/kubernetes.md. The short threshold replaces the wait of a minute."""
    values = {"config": {"balancer.heal.broker.failure.threshold.ms": 3000, "balancer.disk.max.load": 1}}
    first, *_ = start_all(machine, namespace.install(values))
    first.exec("cairn", "topic", "create", "t", "--partitions", "8")
    first.exec("cairn", "produce", "t", text="first\n")

    def ask(*words):
        return json.loads(first.exec("cairn", *words, "-o", "json"))

    fourth = machine.start(namespace.install({**values, "replicas": 4})[3])
    first.exec("cairn", "rebalance", "--status")
    wait_for(lambda: any(3 in row["isr"] for row in ask("topic", "describe", "t")), "the new broker to get replicas")

    first.exec("cairn", "broker", "remove", "3")
    assert namespace.try_install({**values, "replicas": 3}).returncode == 0
    fourth.stop()
    wait_for(lambda: len(ask("cluster", "describe")) == 3, "broker 3 to be unregistered")
    assert first.exec("cairn", "consume", "t", "--until-end") == "first\n"


def test_zones_spread_the_voters_and_become_racks(namespace, machine):
    manifests = namespace.install({"zones": {"enabled": True}, "replicas": 4})
    voters, everyone = manifests[0]["spec"]["topologySpreadConstraints"]
    (names,) = voters["labelSelector"]["matchExpressions"]
    assert [(one["topologyKey"], one["whenUnsatisfiable"]) for one in (voters, everyone)] == [(ZONE, "DoNotSchedule"), (ZONE, "ScheduleAnyway")]
    assert [one["metadata"]["labels"][names["key"]] in names["values"] for one in manifests] == [True, True, True, False]
    assert all(everyone["labelSelector"]["matchLabels"].items() <= one["metadata"]["labels"].items() for one in manifests)

    for manifest, zone in zip(manifests[:3], "abc", strict=True):
        manifest["metadata"]["labels"][ZONE] = zone  # Kubernetes does this when it binds the pod to a node.
    first, *_ = start_all(machine, manifests[:3])
    assert [row["rack"] for row in json.loads(first.exec("cairn", "cluster", "describe", "-o", "json"))] == ["a", "b", "c"]
    assert "RackAwareReplicaSelector" in first.exec("cairn", "config", "get", "replica.selector.class", "--broker", "0")

    without_zone = machine.start(manifests[3])
    assert without_zone.process.wait(GUARD_S) != 0
    assert "broker.rack is empty" in without_zone.log.read_text() and ZONE in without_zone.log.read_text()


def test_own_spread_constraints_replace_those_of_zones(namespace):
    own = [{"topologyKey": ZONE, "maxSkew": 2, "whenUnsatisfiable": "DoNotSchedule"}]
    first, *_ = namespace.install({"zones": {"enabled": True}, "topologySpreadConstraints": own})
    assert first["spec"]["topologySpreadConstraints"] == own


def test_tls_and_sasl_come_from_secrets(namespace, machine, tmp_path):
    create_secrets(namespace, tmp_path / "certs")
    pods = start_all(machine, namespace.install(SECURE))
    pod = pods[0]
    pod.exec("cairn", "topic", "create", "t")
    pod.exec("cairn", "produce", "t", text="inside\n")
    pod.exec("cairn", "user", "add", "alice", text="wonderland\n")
    for password, file in (("wonderland", "alice"), ("wrong", "intruder")):
        pod.write(f"/{file}", ("security.protocol=SASL_SSL\nssl.ca.location=/etc/cairn/tls/ca.crt\nsasl.mechanism=SCRAM-SHA-512\n"
                               f"sasl.username=alice\nsasl.password={password}\n").encode())
    outside = ("--bootstrap-server", "kafka-1.outside.test:9094", "--command-config")
    assert "authoriz" in pod.exec("cairn", "produce", "t", *outside, "/alice", text="denied\n", status=1).lower()
    pod.write("/second", b"security.protocol=SASL_SSL\nssl.ca.location=/etc/cairn/tls/ca.crt\nsasl.mechanism=PLAIN\n"
                         b"sasl.username=second\nsasl.password=another\n")
    pod.exec("cairn", "acl", "add", "alice", "read", "write", "--topic", "t", *outside, "/second")
    pod.exec("cairn", "produce", "t", *outside, "/alice", text="outside\n")
    assert pod.exec("cairn", "consume", "t", "--until-end", *outside, "/alice") == "inside\noutside\n"
    pod.exec("cairn", "topic", "list", *outside, "/intruder", status=1)

    public = json.dumps(namespace.get("configmaps,statefulsets,pods,services")) + "".join(one.log.read_text() for one in pods)
    public += pod.exec("cairn", "config", "list", "--broker", "0", "--defaults")
    assert PASSWORD not in public and "PRIVATE KEY" not in public


def test_one_pod_with_client_certificates_and_a_cluster_id(namespace, machine, tmp_path):
    create_secrets(namespace, tmp_path / "certs")
    (pod,) = start_all(machine, namespace.install({
        "replicas": 1, "controllers": 1, "clusterId": "MkU3OEVBNTcwNTJENDM2Qk",
        "tls": {"secretName": "tls", "combinedKey": "tls-combined.pem", "clientAuth": "required"}}))
    pod.exec("cairn", "topic", "create", "t")
    pod.exec("cairn", "produce", "t", text="one\n")
    assert pod.exec("cairn", "consume", "t", "--until-end") == "one\n"
    assert "cluster.id=MkU3OEVBNTcwNTJENDM2Qk" in (pod.claim / "data/meta.properties").read_text()
    pod.write("/anonymous", b"security.protocol=SSL\nssl.ca.location=/etc/cairn/tls/ca.crt\n")
    pod.exec("cairn", "topic", "list", "--command-config", "/anonymous", status=1)
