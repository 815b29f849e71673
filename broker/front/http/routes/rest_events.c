/* rest_events.c - GET /v1/events: those of events.h, with a sentence each; see rest_cluster.h. */
#include "broker/front/http/routes/rest_cluster.h"

struct subject {
    struct str topic; /* Null: there is none, or the principal may not describe it. */
    int64_t partition;
    struct str text; /* "partition orders-0", "3 partitions (orders-0 and others)" */
};

static struct subject subject_of(struct rest_call *call, const struct happening *event)
{
    bool is_topic = event->type == EVENT_CREATED || event->type == EVENT_DELETED;
    const char *noun = is_topic ? "topic" : "partition",
               *dash = is_topic ? NULL : strrchr(event->subject, '-');
    struct subject subject = {str_of(event->subject), -1, STR_NULL};
    if (dash && rest_parse_int(str_of(dash + 1), &subject.partition))
        subject.topic.size = (int32_t)(dash - event->subject);
    if (str_empty(subject.topic) || !rest_may_describe_topic(call, subject.topic))
        return (struct subject){
            STR_NULL, -1,
            arena_printf(&call->arena, "%d %s%s", event->count, noun, event->count == 1 ? "" : "s")};
    subject.text = event->count == 1
                       ? arena_printf(&call->arena, "%s %s", noun, event->subject)
                       : arena_printf(&call->arena, "%d %ss (first: %s)", event->count, noun, event->subject);
    return subject;
}

static struct str leader_message(struct arena *arena, const struct happening *event, struct str subject)
{
    const char *warning =
        event->type == EVENT_UNCLEAN ? " in an unclean election; acknowledged records may be lost" : "";
    if (event->to < 0)
        return arena_printf(arena, "No replica could replace broker %d as the leader of %.*s", event->from,
                            STR_ARG(subject));
    if (event->from < 0)
        return arena_printf(arena, "Broker %d became the leader of %.*s%s", event->to, STR_ARG(subject),
                            warning);
    return arena_printf(arena, "Broker %d took over %.*s from broker %d%s", event->to, STR_ARG(subject),
                        event->from, warning);
}

static struct str message_of(struct arena *arena, const struct happening *event, struct str subject)
{
    switch (event->type) {
    case EVENT_CONTROLLER:
        return arena_printf(arena, "Node %d is the active controller in epoch %d", event->to, event->number);
    case EVENT_REGISTERED: return arena_printf(arena, "Broker %d registered", event->to);
    case EVENT_IN_SERVICE: return arena_printf(arena, "Broker %d was unfenced", event->to);
    case EVENT_FENCED: return arena_printf(arena, "Broker %d was fenced", event->to);
    case EVENT_UNREGISTERED: return arena_printf(arena, "Broker %d was unregistered", event->to);
    case EVENT_ISR_LEFT:
        return arena_printf(arena, "Broker %d left the ISR of %.*s", event->to, STR_ARG(subject));
    case EVENT_ISR_JOINED:
        return arena_printf(arena, "Broker %d joined the ISR of %.*s", event->to, STR_ARG(subject));
    case EVENT_CREATED: return arena_printf(arena, "Created %.*s", STR_ARG(subject));
    case EVENT_DELETED: return arena_printf(arena, "Deleted %.*s", STR_ARG(subject));
    default: return leader_message(arena, event, subject);
    }
}

void rest_get_events(struct rest_call *call)
{
    const struct events *events = &call->admin->events;
    struct json_out *out = &call->out;
    if (!rest_authorize_cluster(call))
        return;
    json_out_object(out, NULL);
    json_out_array(out, "events");
    for (uint32_t i = 1; i <= events->count && i <= EVENTS_KEPT; i++) {
        const struct happening *event = &events->list[(events->count - i) % EVENTS_KEPT];
        struct subject subject = subject_of(call, event);
        json_out_object(out, NULL);
        json_out_int(out, "atMs", event->wall_ms);
        json_out_text(out, "type", event_type_name(event->type));
        json_out_count(out, "broker", event->to);
        json_out_count(out, "previous", event->from);
        json_out_count(out, "epoch", event->type == EVENT_CONTROLLER ? event->number : -1);
        json_out_count(out, "count", event->count ? event->count : -1);
        json_out_str(out, "topic", subject.topic);
        json_out_count(out, "partition", subject.partition);
        json_out_str(out, "message", message_of(&call->arena, event, subject.text));
        json_out_end(out);
    }
    json_out_end(out);
    json_out_end(out);
    rest_reply(call, 200);
}
