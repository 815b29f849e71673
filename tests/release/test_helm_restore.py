"""The chart's backup and restore: what `helm template` renders runs on local directories and loopback addresses."""
import json
import pathlib
import shutil
import subprocess

import pytest
import yaml
from kube_api import CHART, TOOLS, install_tools
from support import restoring
from support.cluster import CAIRN, GUARD_S, Cluster, Node

BACKUP = {"backup": {"url": "file:///mnt/backup", "claimName": "shared"},
          "config": {"remote.log.upload.interval.ms": 400, "offsets.topic.num.partitions": 1}}
ALONE = {"replicas": 1, "controllers": 1}
SKIPPED = "Nothing was restored"


def with_restore(*args):
    return {**BACKUP, "restore": {"enabled": True, "args": args}}


def template(values):
    if not shutil.which("helm"):
        install_tools()
    return subprocess.run([shutil.which("helm") or TOOLS / "bin/helm", "template", "cairn", CHART, "-n", "shop", "-f", "-"],
                          input=json.dumps(values), capture_output=True, text=True, check=False)


def render(values):
    """Returns the pods' spec and the files of the ConfigMap."""
    done = template(values)
    assert done.returncode == 0, done.stderr
    objects = {one["kind"]: one for one in yaml.safe_load_all(done.stdout) if one}
    return objects["StatefulSet"]["spec"]["template"]["spec"], objects["ConfigMap"]["data"]


class Pod(Node):
    def localize(self, text, container):
        """Replaces mount points with directories, and the pods' names with their addresses."""
        for mount in sorted(container["volumeMounts"], key=lambda mount: -len(mount["mountPath"])):
            text = text.replace(mount["mountPath"], str(self.volume(mount["name"])))
        for pod in self.cluster.nodes.values():
            text = text.replace(f"cairn-{pod.id}.cairn-headless.shop.svc.cluster.local", pod.host)
        return text.replace("://:", f"://{self.host}:").replace("$(POD_NAME)", f"cairn-{self.id}")

    def volume(self, name):
        path = pathlib.Path(self.cluster.directory if name == "backup" else self.directory, name)
        path.mkdir(parents=True, exist_ok=True)
        return path

    def command_of(self, kind):
        (container,) = self.cluster.spec[kind]
        assert container["command"] == ["cairn"]
        for name, text in self.cluster.files.items():
            (self.volume("config") / name).write_text(self.localize(text, container))
        return [CAIRN, *(self.localize(word, container) for word in container["args"])]

    def configure(self):
        return self.command_of("containers")

    def init(self, status=0):
        (container,) = self.cluster.spec["initContainers"]
        variables = {one["name"]: self.localize(one["value"], container) for one in container["env"] if "value" in one}
        done = subprocess.run(self.command_of("initContainers"), env=variables, capture_output=True, text=True, timeout=GUARD_S, check=False)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stderr if status else done.stdout

    def lose(self, *volumes):
        self.kill()
        for name in volumes:
            shutil.rmtree(self.volume(name))


class Release(Cluster):
    def install(self, values):
        self.spec, self.files = render(values)
        self.nodes = self.nodes or {index: Pod(self, index) for index in range(values.get("replicas", 3))}
        return list(self.nodes.values())

    def start_and_back_up(self):
        self.start()
        self.create("t")
        restoring.write(self, "t", ["first"])
        restoring.wait_for_cut(self.nodes[0])


@pytest.fixture
def cluster_class():
    return Release


@pytest.fixture
def release(clusters):
    return clusters(nodes=0, start=False)


@pytest.mark.parametrize("values, error", [
    ({"backup": {"url": "my-bucket"}}, "pattern"),
    ({"backup": {"url": "file:///mnt/backup"}}, "needs both"),
    ({"backup": {"url": "s3://a", "claimName": "shared"}}, "needs both"),
    ({"backup": {"url": "s3://a"}, "config": {"remote.log.storage.url": "s3://b"}}, "one remote store"),
    ({"restore": {"enabled": True}}, "Set backup.url"),
    (with_restore("--dry-run"), "would start without its data"),
    (with_restore("--new"), "would replace the plan"),
])
def test_wrong_values_are_explained(values, error):
    done = template(values)
    assert done.returncode == 1 and error in done.stderr, done.stderr


@pytest.mark.parametrize("values", [{}, {"backup": None, "restore": None}])
def test_both_are_off_unless_asked_for(values):
    spec, files = render(values)
    assert "initContainers" not in spec and "remote." not in files["cairn-0.properties"]


def test_the_restore_sees_what_the_node_sees():
    spec, files = render({**with_restore(), "tls": {"secretName": "tls"}, "sasl": {"secretName": "sasl"},
                          "extraEnv": [{"name": "KEY", "value": "key"}]})
    for key in "image", "env", "volumeMounts", "securityContext", "resources":
        assert spec["initContainers"][0][key] == spec["containers"][0][key]

    assert {"name": "backup", "persistentVolumeClaim": {"claimName": "shared"}} in spec["volumes"]
    assert "controller.quorum.formation.enable=false" in files["cairn-0.properties"].splitlines()
    assert "balancer" not in files["cairn-0.properties"]


def test_a_release_is_restored_and_the_value_may_stay_on(release):
    first, second, third = pods = release.install(BACKUP)
    release.start_and_back_up()
    for pod in pods:
        pod.lose("data", "marker")

    release.install(with_restore())
    for pod in pods:
        assert SKIPPED not in pod.init()
        pod.start()
    release.wait_ready()
    restoring.write(release, "t", ["second"])
    restoring.wait_for_cut(first)

    first.kill()
    assert SKIPPED in first.init()
    first.start()

    third.lose("data", "marker")
    assert "is running" in third.init(status=1)
    first.kill()
    second.kill()
    assert "was restored before" in third.init(status=1)
    assert not list(third.volume("data").iterdir())

    release.install(BACKUP)
    release.start()
    assert restoring.values_of(release, "t") == ["first", "second"]


def test_a_pod_fails_until_its_restore_can_succeed(release):
    (pod,) = release.install({**BACKUP, **ALONE})
    release.start_and_back_up()
    (generation,) = (path.parent.name for path in pod.volume("backup").glob("*/*/checkpoints"))

    pod.lose("data")
    release.install({**with_restore("--from", "0123456789abcdef"), **ALONE})
    assert "belongs to a cluster" in pod.init(status=1)
    pod.lose("marker")
    assert "--from" in pod.init(status=1)

    release.install({**with_restore("--from", generation), **ALONE})
    pod.init()
    release.start()
    assert restoring.values_of(release, "t") == ["first"]


def test_a_drill_runs_in_one_pod_beside_the_original(release, clusters):
    first, *_ = release.install(BACKUP)
    release.start_and_back_up()

    drill = clusters(nodes=0, start=False)
    pathlib.Path(drill.directory, "backup").symlink_to(first.volume("backup"))
    (pod,) = drill.install({**with_restore("--drill", "--brokers", "0"), **ALONE})
    assert SKIPPED not in pod.init()
    assert restoring.values_of(drill.start(), "t") == ["first"]

    pod.kill()
    assert SKIPPED in pod.init()
    assert len(list(first.volume("backup").glob("*/" + "[0-9a-f]" * 16))) == 1
