"""delete.protection.enable makes a topic refuse deletion."""
PROTECTION = "delete.protection.enable"


def test_a_protected_topic_is_deleted_only_after_the_config_is_unset(clusters):
    cluster = clusters(1)
    cluster.create("t", delete_protection_enable="TRUE")
    cluster.cairn("produce", "t", text="kept\n")

    for command in ("topic", "delete", "t"), ("kafka-topics", "--delete", "--topic", "t"):
        done = cluster.run(*command)
        assert done.returncode == 1 and PROTECTION + "=true" in done.stdout + done.stderr
    assert cluster.cairn("consume", "t", "--until-end") == "kept\n"

    done = cluster.run("kafka-features", "downgrade", "--feature", "cairn.version=7")
    assert done.returncode == 1 and PROTECTION in done.stdout + done.stderr

    cluster.cairn("config", "unset", "--topic", "t", PROTECTION)
    cluster.cairn("topic", "delete", "t")
