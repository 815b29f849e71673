/* rest_send_back.c - POST /v1/topics/{topic}/send-back: one dead letter; see operations/send_back.h. */
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/rest_groups.h"
#include "broker/front/operations/send_back.h"

struct sending {
    struct send_back letter;
    const struct rest_answer *answer; /* NULL: nothing has been asked yet. */
    int64_t timestamp;                /* That the dead letter must have; -1: any. */
    bool dry_run;
};

static struct send_back_topic find(void *context, struct topic_partition_id id)
{
    const struct rest_call *call = context;
    const struct topic *topic = image_topic(call->admin->view->image, id.topic);
    const struct meta_partition *partition = topic_partition(topic, id.index);

    if (!rest_may(call, ACL_DESCRIBE, ACL_TOPIC, id.topic, false))
        return (struct send_back_topic){.error = KE_TOPIC_AUTHORIZATION_FAILED};
    if (!topic)
        return (struct send_back_topic){.error = KE_UNKNOWN_TOPIC_OR_PARTITION};
    return (struct send_back_topic){
        .id = topic->id, .has_partition = partition != NULL, .leader = partition ? partition->leader : -1};
}

static void reply(struct rest_call *call, const char *state, struct str note)
{
    const struct send_back *letter = &((struct sending *)call->state)->letter;
    struct json_out *out = &call->out;

    json_out_object(out, NULL);
    json_out_text(out, "state", state);
    json_out_str(out, "note", note);
    json_out_str(out, "originalId", letter->original_id);
    json_out_count(out, "offset", letter->state == SEND_BACK_SENT ? letter->sent_offset : -1);
    if (letter->source.topic.size >= 0) {
        json_out_object(out, "source");
        json_out_str(out, "topic", letter->source.topic);
        json_out_int(out, "partition", letter->source.index);
        json_out_int(out, "offset", letter->source_offset);
        json_out_end(out);
    } else {
        json_out_text(out, "source", NULL);
    }
    json_out_end(out);
    rest_reply(call, 200);
}

static void go_on(struct rest_call *call)
{
    struct sending *sending = call->state;
    struct send_back *letter = &sending->letter;
    if (sending->answer && !rest_require(call, sending->answer))
        return;
    if (sending->answer)
        send_back_take(letter, sending->answer->response);

    /* A new topic of the same name may have another record at that offset. */
    bool is_other =
        letter->letter && sending->timestamp >= 0 && letter->letter->timestamp != sending->timestamp;
    if (letter->state == SEND_BACK_ABSENT || is_other) {
        reply(call, "skipped", STR("The dead letter has been deleted."));
        return;
    }
    if (letter->state == SEND_BACK_READY && !sending->dry_run)
        send_back_write(letter, env_wall(call->admin->runtime->env));

    if (letter->request.body) {
        sending->answer = rest_ask(call, letter->broker, letter->request.key, letter->request.version,
                                   letter->request.body);
        rest_then(call, go_on);
    } else if (letter->state == SEND_BACK_FAILED) {
        rest_fails_with(call, letter->error, letter->note);
    } else if (letter->state == SEND_BACK_SKIPPED) {
        reply(call, "skipped", letter->note);
    } else {
        reply(call, sending->dry_run ? "ready" : "sent", letter->note);
    }
}

void rest_send_back(struct rest_call *call)
{
    struct sending *sending = call->state = arena_zalloc(&call->arena, sizeof *sending);
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "partition,offset,timestamp,unverified,dryRun");
    rest_member(call, call->body, "partition", true);
    rest_member(call, call->body, "offset", true);

    int64_t index = rest_member_int(call, call->body, "partition", (struct rest_range){0, INT32_MAX, 0});
    int64_t offset = rest_member_int(call, call->body, "offset", (struct rest_range){0, INT64_MAX - 1, 0});
    sending->timestamp =
        rest_member_int(call, call->body, "timestamp", (struct rest_range){0, INT64_MAX, -1});
    sending->dry_run = rest_member_bool(call, call->body, "dryRun", false);
    sending->letter =
        (struct send_back){.letters = {call->params[0], (int32_t)index},
                           .from = offset,
                           .until = offset + 1,
                           .group = STR_NULL,
                           .allows_unverified = rest_member_bool(call, call->body, "unverified", false),
                           .find = find,
                           .context = call,
                           .arena = &call->arena};
    if (call->ended || !rest_authorize(call, ACL_READ, ACL_TOPIC, call->params[0]))
        return;

    send_back_begin(&sending->letter);
    go_on(call);
}
