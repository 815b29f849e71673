/* rest_racks.c - GET /v1/racks; see rest_cluster.h. It names no topic, so it counts all of them. */
#include "broker/front/diagnosis/findings.h"
#include "broker/front/http/routes/rest_cluster.h"

static void put_rack(struct json_out *out, const struct racks *racks, const struct rack *rack)
{
    enum quorum_fate fate = racks_quorum_without(racks, rack);
    bool has_cost = !str_empty(rack->name);

    json_out_object(out, NULL);
    json_out_str(out, "rack", rack->name);
    json_out_ints(out, "brokers", rack->brokers.items, (int32_t)rack->brokers.count);
    json_out_ints(out, "voters", rack->voters.items, (int32_t)rack->voters.count);
    json_out_int(out, "leaders", rack->leaders);
    json_out_int(out, "replicas", rack->replicas);
    json_out_count(out, "wouldBeOffline", has_cost ? rack->offline : -1);
    json_out_count(out, "wouldBeUnderMinIsr", has_cost ? rack->under_min_isr : -1);
    if (fate == QUORUM_FATE_UNKNOWN)
        json_out_text(out, "quorumSurvives", NULL);
    else
        json_out_bool(out, "quorumSurvives", fate == QUORUM_FATE_SURVIVES);
    json_out_end(out);
}

static void reply_racks(struct rest_call *call)
{
    const struct rest_answer *quorum = call->state;
    struct diagnosis diagnosis = {.voters = described_quorum(quorum) ? quorum->response : NULL};
    struct rest_answers brokers = rest_list_brokers(call);

    for (size_t i = 0; i < brokers.count; i++) {
        const struct meta_broker *broker = image_broker(call->admin->view->image, brokers.items[i]->broker);
        diagnosis_add_broker(&diagnosis, broker->id, broker->rack, broker->fenced);
    }
    rest_diagnose_partitions(call, &diagnosis, true);

    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "racks");
    for (size_t i = 0; i < diagnosis.racks.all.count; i++)
        put_rack(&call->out, &diagnosis.racks, diagnosis.racks.all.items[i]);
    json_out_end(&call->out);
    json_out_end(&call->out);
    diagnosis_free(&diagnosis);
    rest_reply(call, 200);
}

void rest_get_racks(struct rest_call *call)
{
    if (!rest_authorize_cluster(call))
        return;

    call->state = rest_ask_quorum(call);
    rest_then(call, reply_racks);
}
