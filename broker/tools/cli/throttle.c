/* throttle.c - see throttle.h. */
#include "broker/tools/cli/throttle.h"

#include "broker/base/metadata/image.h"

#define LEADER_RATE STR("leader.replication.throttled.rate")
#define FOLLOWER_RATE STR("follower.replication.throttled.rate")
#define DIRECTORY_RATE STR("replica.alter.log.dirs.io.max.bytes.per.second")

static config_answer *change(struct client *client, struct arena *arena, int8_t type, struct str name,
                             const struct config_change *changes, int32_t count)
{
    config_answer *answer = cluster_alter(client, arena, type, name, changes, count);
    return answer->error_code ? answer : NULL;
}

config_answer *throttle_lift_broker(struct client *client, struct arena *arena, int32_t broker)
{
    const struct config_change rates[] = {
        {LEADER_RATE, STR_NULL}, {FOLLOWER_RATE, STR_NULL}, {DIRECTORY_RATE, STR_NULL}};
    return change(client, arena, RESOURCE_BROKER, arena_printf(arena, "%d", broker), rates, 3);
}

config_answer *throttle_lift_topic(struct client *client, struct arena *arena, struct str topic)
{
    const struct config_change replicas[] = {{THROTTLED_LEADERS, STR_NULL}, {THROTTLED_FOLLOWERS, STR_NULL}};
    return change(client, arena, RESOURCE_TOPIC, topic, replicas, 2);
}

/* "0:1,0:2,1:3": replicas of a topic that are read from, or written to. */
static struct str replicas_of(struct arena *arena, const struct copy *copies, size_t count, struct str topic,
                              bool readers)
{
    struct buf out = {0};
    for (size_t i = 0; i < count; i++) {
        const struct copy *copy = &copies[i];
        const int32_t *ids = readers ? copy->to : copy->from;
        for (int32_t r = 0; str_eq(copy->topic, topic) && r < (readers ? copy->to_count : copy->from_count);
             r++)
            buf_printf(&out, "%s%d:%d", out.size ? "," : "", copy->partition, ids[r]);
    }
    struct str text = arena_str(arena, (struct str){out.data ? (char *)out.data : "", (int32_t)out.size});
    buf_free(&out);
    return text;
}

static config_answer *set_rates(struct client *client, struct arena *arena, int32_t broker,
                                const struct config_change *rates, int32_t count)
{
    return change(client, arena, RESOURCE_BROKER, arena_printf(arena, "%d", broker), rates, count);
}

config_answer *throttle_dirs(struct client *client, struct arena *arena, const int32_t *brokers, size_t count,
                             int64_t rate)
{
    const struct config_change change_rate = {DIRECTORY_RATE, arena_printf(arena, "%lld", (long long)rate)};
    config_answer *refusal = NULL;
    for (size_t i = 0; i < count && !refusal; i++)
        refusal = set_rates(client, arena, brokers[i], &change_rate, 1);
    return refusal;
}

config_answer *throttle_copies(struct client *client, struct arena *arena, const struct copy *copies,
                               size_t count, int64_t rate)
{
    const struct str value = arena_printf(arena, "%lld", (long long)rate);
    const struct config_change rates[] = {{LEADER_RATE, value}, {FOLLOWER_RATE, value}};
    struct map topics = {0}, brokers = {0};
    config_answer *refusal = NULL;
    for (size_t i = 0; i < count && !refusal; i++) {
        const struct copy *copy = &copies[i];
        if (!map_put_str(&topics, copy->topic, &topics)) {
            const struct config_change replicas[] = {
                {THROTTLED_LEADERS, replicas_of(arena, copies, count, copy->topic, false)},
                {THROTTLED_FOLLOWERS, replicas_of(arena, copies, count, copy->topic, true)}};
            refusal = change(client, arena, RESOURCE_TOPIC, copy->topic, replicas, 2);
        }
    }
    for (size_t i = 0; i < count; i++)
        for (int32_t r = 0; r < copies[i].from_count + copies[i].to_count && !refusal; r++) {
            int32_t broker =
                r < copies[i].from_count ? copies[i].from[r] : copies[i].to[r - copies[i].from_count];
            if (!map_put_int(&brokers, broker, &brokers))
                refusal = set_rates(client, arena, broker, rates, 2);
        }
    map_free(&topics);
    map_free(&brokers);
    return refusal;
}
