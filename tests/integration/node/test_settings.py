"""Settings that are altered while a node runs, and what its log then says."""
import itertools
import pathlib
import re

from support.cluster import PATIENT, ROOT, wait_for


def alterable_in_vain():
    """{name: a value that is not its default}"""
    rows = re.findall(r'^ +DYNAMIC\("(.+?)", (\w+), (\S+),', pathlib.Path(ROOT, "common/options_inert.c").read_text(), re.M)
    return {name: str(value != '"true"').lower() if form == "BOOLEAN" else "7" for name, form, value in rows}


def test_settings_without_effect_are_altered_where_kafka_allows_it_and_named(clusters):
    cluster = clusters(nodes=1, **PATIENT)
    node, values = cluster.nodes[1], alterable_in_vain()
    assert {"background.threads", "metric.reporters", "remote.fetch.max.wait.ms"} < set(values)
    assert not {"remote.log.reader.threads", "log.local.retention.ms"} & set(values)

    def listed(owner):
        return {row["name"]: row["value"] for row in cluster.ask("config", "list", *owner) if row["name"] in values}

    for owner, of in (["--broker", 1], "1"), (["--all-brokers"], ""):
        done = cluster.run("config", "set", *("%s=%s" % item for item in values.items()), *owner)
        assert done.returncode == 0, done.stderr
        assert set(re.findall(r"(\S+) is accepted, but has no effect", done.stderr)) == set(values)
        assert node.stop() == 0
        assert set(re.findall(r'no effect in Cairn" setting=(\S+) of="%s"' % of, node.log())) == set(values)
        cluster.start()
        assert listed(owner) == values
        cluster.cairn("config", "unset", *values, *owner)
        wait_for(lambda: not listed(owner), "them to be gone")
    cluster.cairn("config", "set", "num.replica.fetchers=many", "--broker", 1, status=1)
    said = cluster.cairn("config", "set", "queued.max.requests=7", "--broker", 1, status=1)
    assert "dynamically" in said, said


def test_levels_of_the_log_decide_what_is_written_until_the_process_ends(clusters):
    cluster = clusters(nodes=1, **PATIENT)
    node, numbers = cluster.nodes[1], itertools.count()

    def alter(how, what):
        cluster.cairn("kafka-configs", "--alter", "--broker-logger", 1, "--%s-config" % how, what)

    def heard():
        """Two parts have something to say of this topic at INFO, before it is answered."""
        topic = "t%d" % next(numbers)
        cluster.create(topic, local_retention_ms=1000)
        lines = {"controller": 'created a topic" topic=%s ', "config": 'setting=local.retention.ms of="%s"'}
        return {part for part, line in lines.items() if line % topic in node.log()}

    assert heard() == {"controller", "config"}
    alter("add", "controller=WARN")
    assert heard() == {"config"}
    alter("add", "root=ERROR,controller=DEBUG")
    assert heard() == {"controller"}
    alter("delete", "controller")
    assert heard() == set()
    assert node.stop() == 0
    cluster.start()
    assert heard() == {"controller", "config"}


def test_stored_configs_without_effect_are_logged_at_once_and_at_each_start(clusters):
    """Kafka stores these too. Nobody shall believe in a protection that is not in force."""
    cluster = clusters(nodes=1, **PATIENT)
    node, secret = cluster.nodes[1], "correct-horse"
    static = {"listener.name.plaintext." + name: value for name, value in {
        "ssl.client.auth": "required", "ssl.enabled.protocols": "TLSv1.3", "ssl.cipher.suites": "TLS_AES_128_GCM_SHA256",
        "ssl.endpoint.identification.algorithm": "https", "sasl.enabled.mechanisms": "PLAIN", "plain.sasl.jaas.config": secret}.items()}
    static.update({"sasl.mechanism.inter.broker.protocol": "NONSENSE", "config.providers": "missing", "num.recovery.threads.per.data.dir": 2})
    unknown = {"example.plugin.token": secret, "config.providers.file.param.allowed.paths": "/"}
    for prefixed in True, False:  # Kafka rejects an existing listener's configs beside a general SASL config.
        cluster.cairn("kafka-configs", "--alter", "--broker", 1, "--add-config", ",".join(
            "%s=%s" % item for item in {**static, **unknown, "log.retention.ms": 77777}.items() if item[0].startswith("listener.") == prefixed))

    def warned(words):
        return sorted(re.findall(r'level=warn.*%s.*" setting=(\S+) of="1"' % words, node.log(), re.I))

    for times in 1, 2:
        said = cluster.cairn("kafka-configs", "--describe", "--broker", 1)
        assert "example.plugin.token=null sensitive=true" in said and "log.retention.ms=77777" in said
        assert node.stop() == 0
        assert warned("even after a restart") == sorted([*static] * times)
        assert warned("unknown dynamic config") == sorted([*unknown] * times)
        assert secret not in said + node.log()
        cluster.start()
    done = cluster.run("config", "set", "ssl.client.auth=required", "--broker", 1)
    assert done.returncode == 0 and "when the broker restarts" in done.stderr
    done = cluster.run("config", "set", "sasl.mechanism.inter.broker.protocol=PLAIN", "--broker", 1)
    assert done.returncode == 0 and "set it in server.properties" in done.stderr


def test_a_cordon_for_all_brokers_is_refused_but_not_its_deletion(clusters):
    """An older version may have stored one."""
    cluster = clusters(nodes=1, **PATIENT)
    said = cluster.cairn("config", "set", "cordoned.log.dirs=*", "--all-brokers", status=1)
    assert "broker id must be specified" in said, said
    cluster.cairn("config", "unset", "cordoned.log.dirs", "--all-brokers")
