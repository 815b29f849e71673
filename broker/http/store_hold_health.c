/* store_hold_health.c - the finding about held objects in the remote store; see node_health.h. */
#include "broker/http/node_health.h"
#include "broker/metadata/store_holds.h"

enum { TOPICS_NAMED_MAX = 10 };

static void put_topics(const struct config_set *holds, struct buf *out)
{
    struct map seen = {0};
    const char *text;

    for (size_t at = 0; map_next(&holds->values, &at, (void *)&text);) {
        struct str topic = store_hold_parse(text).topic;
        if (map_get_str(&seen, topic))
            continue;

        if (seen.count < TOPICS_NAMED_MAX)
            buf_printf(out, "%s%.*s", seen.count > 0 ? ", " : "", STR_ARG(topic));
        map_put_str(&seen, topic, out);
    }

    if (seen.count > TOPICS_NAMED_MAX)
        buf_printf(out, " and %zu more", seen.count - TOPICS_NAMED_MAX);
    map_free(&seen);
}

void store_hold_health_describe(const struct admin *admin, struct arena *arena,
                                struct describe_node_response *response)
{
    const struct config_set *holds = image_store_holds(admin->view->image);
    struct buf topics = {0};
    if (image_holds_all_objects(admin->view->image))
        node_health_add_finding(
            arena, response, STR("no broker frees space in the remote store below cairn.version 8"),
            STR("Below that level a cluster cannot tell whether it is a copy of another one's disks."),
            STR("finish the upgrade or the rollback. If the level was lowered: cairn kafka-features upgrade "
                "--feature cairn.version=8"));
    if (!holds)
        return;

    put_topics(holds, &topics);
    node_health_add_finding(
        arena, response,
        arena_printf(arena, "deleted records stay in the remote store until a confirmation: %.*s",
                     (int)topics.size, (const char *)topics.data),
        STR("The cluster was upgraded, or all brokers have rebooted or moved at once, so it may be a copy of "
            "the disks of another that still needs those objects."),
        STR("if this is the original, or has replaced it for good: cairn cluster confirm-store"));
    buf_free(&topics);
}
