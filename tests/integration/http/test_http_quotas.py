"""A call that goes to several brokers and gets 429 has changed nothing on any of them."""
import pytest
from support.clients import kcat
from support.cluster import PATIENT, wait_for
from support.http_api import Api

RECORDS = "/v1/topics/t/records"
BOTH = {"records": [{"partition": 0, "value": "a"}, {"partition": 1, "value": "b"}]}


@pytest.mark.parametrize(("path", "body"), [(RECORDS, BOTH), ("/v1/topics/t/delete-records", {"offset": 1})])
def test_a_quota_on_the_second_leader_leaves_the_first_unchanged(clusters, path, body):
    cluster = clusters(nodes=2, admin_access="full", **PATIENT)
    api = Api(cluster.nodes[1])
    cluster.place("t", "1,2")
    wait_for(lambda: api.request("GET", RECORDS).status == 200, "the topic")
    api.post(RECORDS, BOTH, 200)
    api.at(cluster.nodes[2]).patch("/v1/quotas", {"entity": {"clientId": None}, "values": {"producer_byte_rate": 1}}, 204)
    api.post(RECORDS, {"partition": 1, "value": "x" * 1000}, 200)
    assert api.post(path, body, 429)["error"]["code"] == "THROTTLING_QUOTA_EXCEEDED"
    assert kcat(cluster, "-C", "-t", "t", "-p", 0, "-e", "-q", "-f", "%o\n").split() == ["0"]
