"""A partition does not know the producer of a batch whose sequence is not 0 (broker/front/api/data/refusals.c)."""
from support.backup_tools import delete_records
from support.validation_tools import NOT_ENOUGH_REPLICAS, exchange, produce_request, record_batch


def test_it_is_sent_back_once_also_after_deletions(clusters):
    cluster = clusters(1)
    cluster.create("t")
    cluster.cairn("produce", "t", text="deleted\n")
    assert delete_records(cluster, "t", 1).returncode == 0

    def errors_of(producer_id, *sequences):
        requests = [produce_request("t", record_batch(b"%d" % number, producer=(producer_id, 0, number))) for number in sequences]
        return [response["topics"][0]["partitions"][0]["error_code"] for response in exchange(cluster.nodes[1], 0, "produce", 8, requests)]

    assert errors_of(7, 1, 0, 1) == [NOT_ENOUGH_REPLICAS, 0, 0]  # The second batch has overtaken the first.
    assert errors_of(8, 50, 50, 51) == [NOT_ENOUGH_REPLICAS, 0, 0]  # The producer's state has expired.
    assert cluster.cairn("consume", "t", "--until-end").split() == ["0", "1", "50", "51"]
