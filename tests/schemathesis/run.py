"""run.py PACKAGES SECONDS [OPTION...]: Schemathesis, as a super user, against a throwaway cluster on loopback.

Fails on a status of 500 or above, on a response that differs from /v1/openapi.json, and if a node exits.
"""
import json
import os
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent))
from support.cluster import ADMIN_PORT, GUARD_S, PATIENT, Cluster  # noqa: E402
from support.http_api import Api, password_of, start_secured  # noqa: E402

CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"


def fill(cluster: Cluster, root: Api) -> dict[str, object]:
    """Creates topics, records and a group; returns the names that hooks.py needs."""
    def configs(path: str) -> list[str]:
        return [config["name"] for config in root.get(path + "/configs")["configs"]]

    topics = ["orders", "payments", "clicks"]
    for topic in topics:
        cluster.create(topic, partitions=3, retention_ms=-1, retention_bytes=-1)
        cluster.cairn("produce", topic, text="".join(f"record {number}\n" for number in range(1000)))
    cluster.cairn("kafka-consumer-groups", "--reset-offsets", "--group", "billing", "--topic", "orders", "--to-earliest",
                  "--execute")
    return {"topics": topics, "groups": ["billing"], "principals": ["admin", "ANONYMOUS"],
            "internalTopics": ["__consumer_offsets", "__transaction_state", "__share_group_state"],
            "configs": {"topics": configs("/v1/topics/orders"), "groups": configs("/v1/groups/billing")},
            "brokerConfigs": configs("/v1/brokers/1")}


def run(cluster: Cluster, packages: str, seconds: str, options: list[str]) -> int:
    # A PLAIN user, because the API could change a SCRAM user's password.
    jaas = f'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="{password_of("admin")}";'
    start_secured(cluster, users=(), sasl_enabled_mechanisms="PLAIN", sasl_jaas_config=jaas)
    root = Api(cluster.nodes[1]).login("admin")
    environment = {**os.environ, "SCHEMATHESIS_HOOKS": str(HERE / "hooks.py"), "NO_PROXY": "*",
                   "PYTHONPATH": os.path.abspath(packages), "PYTHONDONTWRITEBYTECODE": "1",
                   "CAIRN_NAMES": json.dumps(fill(cluster, root))}
    command = [os.path.abspath(packages) + "/bin/st", "run", f"http://{root.node.host}:{ADMIN_PORT}/v1/openapi.json",
               "--header", "Authorization: " + root.headers["Authorization"], "--checks", CHECKS, "--max-time", seconds, "--workers", "1",
               "--request-timeout", str(GUARD_S), "--max-redirects", "0", "--generation-database", "none",
               "--continue-on-failure", *options]
    status = subprocess.run(command, env=environment, cwd=cluster.directory, check=False).returncode
    for node in cluster.nodes.values():
        assert node.answers()
        total = root.at(node).get("/v1/topics")["total"]
        print(f"node {node.id} is still running, still accepts the token, and lists {total} topics")
    return status


def main() -> int:
    cluster, status = Cluster(3, offsets_topic_num_partitions=3, **PATIENT), None
    try:
        status = run(cluster, sys.argv[1], sys.argv[2], sys.argv[3:])
        return status
    finally:
        try:
            cluster.end(failed=status is None)
        finally:
            cluster.close()  # end() prints first, which fails if the output is a closed pipe.


if __name__ == "__main__":
    sys.exit(main())
