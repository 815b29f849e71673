"""remote.backup.encryption.key: the credentials in checkpoints and restore plans."""
import pathlib
import shutil
import struct
import subprocess

import pytest
from support.backup_keys import FIRST, KEY, OLD_KEYS, SECOND
from support.backup_tools import backup_settings, holding, produce, records_of, wait_for_backup
from support.cluster import CAIRN, GUARD_S, wait_for
from support.restoring import checkpoints, incomplete, lose, refusal, restore, run
from support.wire_numbers import crc32c

PASSWORD, USER = "password-of-a-keystore", "user-with-a-hash"
ALL_ENCRYPT = "all brokers encrypt their checkpoints"


def start(clusters, store, nodes=1, **more):
    cluster = clusters(nodes, **backup_settings(store, remote_backup_delete_delay_ms=400, **more))
    cluster.create("orders")
    produce(cluster, "orders", [("k", "v")])
    cluster.cairn("config", "set", "--broker", 1, "listener.name.other.ssl.keystore.password=" + PASSWORD)
    cluster.cairn("kafka-configs", "--alter", "--entity-type", "users", "--entity-name", USER, "--add-config", "SCRAM-SHA-256=[password=p]")
    wait_for_backup(cluster)
    return cluster


def with_secrets(store):
    objects = [pathlib.Path(path) for path in checkpoints(store, "*")]
    return holding(objects, PASSWORD) + holding(objects, USER)


def verify(node):
    return subprocess.run([CAIRN, "backup", "verify", node.configure()[-1]], capture_output=True, text=True, timeout=GUARD_S)


def restart(cluster, node, **more):
    assert node.stop() == 0
    node.start(**more)
    cluster.wait_ready()


def test_the_store_has_no_secrets_and_a_restore_needs_the_key(clusters, tmp_path):
    store, secrets = tmp_path / "store", tmp_path / "secrets"
    secrets.write_text(f"key={FIRST}\n")
    cluster = start(clusters, store, remote_backup_encryption_key="${file:%s:key}" % secrets, config_providers="file",
                    config_providers_file_class="org.apache.kafka.common.config.provider.FileConfigProvider")
    node = cluster.nodes[1]
    shown = cluster.cairn("kafka-configs", "--describe", "--all", "--entity-type", "brokers", "--entity-name", 1)
    assert KEY in shown and FIRST not in shown and ALL_ENCRYPT in node.log()
    lose(cluster)

    provided = cluster.settings.pop(KEY)
    for more, words in [((), "is encrypted, and the config has no key"),
                        (("--override", f"{KEY}={SECOND}"), "is encrypted with another key"),
                        (("--override", f"{OLD_KEYS}={FIRST}"), "no key for the plan")]:
        said = refusal(node, *more)
        assert words in said and "damaged" not in said and FIRST not in said and SECOND not in said
    assert "the config has no key" in verify(node).stderr

    cluster.settings[KEY] = provided
    assert verify(node).returncode == 0
    report = restore(node)
    assert report["users"] == 1 and "encrypted" not in str(report["differences"])
    assert ".plan is encrypted with another key" in refusal(node, "--override", f"{KEY}={SECOND}")
    cluster.start()
    assert records_of(cluster, "orders") == ["0 0 k v"]
    wait_for_backup(cluster)
    assert node.stop() == 0

    objects = [path for path in store.rglob("*") if path.is_file()]
    assert list(store.glob("restores/*/*.plan")) and FIRST not in node.log()
    assert [holding(objects, secret) for secret in (PASSWORD, USER, FIRST)] == [[], [], []]
    assert holding([path for path in pathlib.Path(node.disks[0]).rglob("*") if path.is_file()], PASSWORD)


def test_old_keys_open_what_they_encrypted(clusters, tmp_path):
    cluster = start(clusters, tmp_path, remote_backup_encryption_key=FIRST)
    node = cluster.nodes[1]
    lose(cluster)
    cluster.settings.update({KEY: SECOND, OLD_KEYS: f"{'x' * 32}, {FIRST}"})
    first = restore(node)
    cluster.start()
    wait_for_backup(cluster)
    lose(cluster)

    # The restored cluster has replaced its source, which therefore needs no key any more.
    del cluster.settings[OLD_KEYS]
    second = restore(node)
    assert second["source_generation"] == first["generation"] and "encrypted with another key" in str(second["differences"])
    assert records_of(cluster.start(), "orders") == ["0 0 k v"]


def test_the_plan_of_an_earlier_restore_needs_no_key_once_it_is_deleted(clusters, tmp_path):
    cluster = start(clusters, tmp_path, remote_backup_encryption_key=FIRST)
    node = cluster.nodes[1]
    lose(cluster)
    restore(node)
    cluster.settings.update({KEY: SECOND, OLD_KEYS: FIRST})
    wait_for_backup(cluster.start())
    lose(cluster)
    del cluster.settings[OLD_KEYS]

    plans, = tmp_path.glob("restores/*")
    assert f"delete all objects under restores/{plans.name}/" in refusal(node)
    shutil.rmtree(plans)
    restore(node)
    assert records_of(cluster.start(), "orders") == ["0 0 k v"]


def test_a_restore_does_not_fall_back_to_clear_text(clusters, tmp_path):
    store = tmp_path / "store"
    cluster = start(clusters, store)
    node = cluster.nodes[1]
    assert node.stop() == 0
    clear = pathlib.Path(checkpoints(store, "metadata")[-1])
    shutil.copy(clear, tmp_path / "clear")
    node.start(remote_backup_encryption_key=FIRST)
    wait_for(lambda: not with_secrets(store), "the clear text to leave")
    lose(cluster)
    shutil.copy(tmp_path / "clear", clear)

    assert "the config has no key" in refusal(node)

    cluster.settings[KEY] = FIRST
    newest = pathlib.Path(checkpoints(store, "metadata")[-1])
    changed = bytearray(newest.read_bytes()[:-4])
    changed[-20] ^= 1
    newest.write_bytes(changed + struct.pack(">I", crc32c(bytes(changed))))
    assert "was changed or renamed after it was encrypted" in refusal(node)

    newest.write_bytes(changed)
    assert newest.name + " is damaged, and the metadata of" in refusal(node)
    assert any(newest.name + " is damaged" in note for note in incomplete(node, "--allow-weaker-security")["missing"])


def test_brokers_get_the_key_one_by_one_and_none_goes_back_in_silence(clusters, tmp_path):
    cluster = start(clusters, tmp_path, 3)
    first, second, third = cluster.nodes.values()
    restart(cluster, third, remote_backup_encryption_key=FIRST)
    wait_for(lambda: "this broker has no key" in first.log() and "others may write clear text" in third.log(), "warnings")
    assert f"broker 1 has no {KEY}, and others have one" in cluster.run("doctor").stdout
    wait_for(lambda: "this broker has no key" in second.log(), "the other broker to stop too")
    wait_for_backup(cluster, "--override", f"{OLD_KEYS}={FIRST}", "--override", f"{KEY}=none")
    earlier = set(with_secrets(tmp_path))
    cluster.create("meanwhile")
    assert wait_for_backup(cluster, "--override", f"{OLD_KEYS}={FIRST}", "--override", f"{KEY}=none")["topics"] == 2
    assert earlier and set(with_secrets(tmp_path)) <= earlier

    for node in second, first:
        restart(cluster, node, remote_backup_encryption_key=FIRST)
    wait_for(lambda: ALL_ENCRYPT in first.log() and not with_secrets(tmp_path), "the clear text to leave")

    assert first.stop() == 0
    first.start()
    wait_for(lambda: "this broker has no key" in first.log(), "an error")
    wait_for(lambda: "this broker has no key" in cluster.run("doctor").stdout, "doctor to say so")
    cluster.create("later")
    assert wait_for_backup(cluster, "--override", f"{KEY}={FIRST}")["topics"] == 3
    assert first.stop() == 0
    assert not with_secrets(tmp_path)

    first.start(remote_backup_encryption_key="none")
    wait_for(lambda: with_secrets(tmp_path), "clear text on request")
    wait_for(lambda: "checkpoints/1/ is not encrypted" in run(second, "--dry-run", "--override", f"{KEY}={FIRST}").stdout, "a note")


@pytest.mark.parametrize(("name", "value"), [(KEY, "too-short-to-be-a-key"), (KEY, ""), (KEY, f"{FIRST},{SECOND}"),
                                             (OLD_KEYS, f"{FIRST},too-short-to-be-a-key")])
def test_a_weak_key_is_refused(clusters, tmp_path, name, value):
    cluster = clusters(1, start=False, **backup_settings(tmp_path))
    cluster.settings[name] = value
    done = subprocess.run(cluster.nodes[1].configure(), capture_output=True, text=True, timeout=GUARD_S)

    assert done.returncode != 0
    for said in done.stderr, refusal(cluster.nodes[1]):
        assert name + ": a key must have at least 32 characters" in said
        assert "too-short" not in said and FIRST not in said


@pytest.mark.parametrize("name", [KEY, OLD_KEYS])
def test_a_reference_without_its_provider_is_no_key(clusters, tmp_path, name):
    cluster = clusters(1, start=False, **backup_settings(tmp_path))
    cluster.settings[name] = "${file:/etc/cairn/secrets.properties:backup.key}"
    done = subprocess.run(cluster.nodes[1].configure(), capture_output=True, text=True, timeout=GUARD_S)

    assert done.returncode != 0
    for said in done.stderr, refusal(cluster.nodes[1]):
        assert name + ": no config provider resolves" in said


def test_doctor_names_a_broker_with_another_key(clusters, tmp_path):
    cluster = clusters(3, **backup_settings(tmp_path), **{KEY: FIRST})
    cluster.create("orders")
    wait_for_backup(cluster)
    assert "key that this broker lacks" not in cluster.run("doctor").stdout

    assert cluster.nodes[3].stop() == 0
    cluster.nodes[3].start(**{KEY: SECOND})
    wait_for(lambda: "broker 3 encrypts its checkpoints with a key that this broker lacks" in cluster.run("doctor").stdout,
             "the finding")

    assert cluster.nodes[3].stop() == 0
    cluster.nodes[3].start()
    wait_for(lambda: (done := cluster.run("doctor")).returncode == 0 and "lacks" not in done.stdout, "the finding to end")
