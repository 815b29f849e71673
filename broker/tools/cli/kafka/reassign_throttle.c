/* reassign_throttle.c - limits for what moves copy, for `kafka-reassign-partitions`; see reassign.h. */
#include "broker/tools/cli/kafka/reassign.h"

#include "broker/base/metadata/image.h"
#include "broker/tools/cli/throttle.h"
#include "common/sort.h"

static void must(struct admin *admin, config_answer *refusal)
{
    if (refusal)
        opts_refuse(admin->opts, refusal->error_code, refusal->error_message);
}

/* What has gone meanwhile has no throttle, and must not keep the others' from being lifted. */
static void must_lift(struct admin *admin, config_answer *refusal)
{
    bool unknown_broker =
        refusal && refusal->resource_type == RESOURCE_BROKER && refusal->error_code == KE_INVALID_REQUEST;
    if (refusal && !unknown_broker && refusal->error_code != KE_UNKNOWN_TOPIC_OR_PARTITION &&
        refusal->error_code != KE_BROKER_ID_NOT_REGISTERED)
        must(admin, refusal);
}

/* ---- clearing ---- */

void moves_throttle_clear(struct admin *admin, const struct moves *moves)
{
    VEC(int32_t) ids = {0};
    int topics = 0;
    for (int32_t i = 0; i < admin->cluster->brokers.count; i++)
        vec_push(&ids, admin->cluster->brokers.items[i].broker_id);
    for (size_t i = 0; i < moves->items.count; i++)
        for (int32_t r = 0; r < moves->items.items[i].count; r++)
            if (!ids_include(ids.items, (int32_t)ids.count, moves->items.items[i].replicas[r]))
                vec_push(&ids, moves->items.items[i].replicas[r]);
    sort_array(&ids, sort_by_int32);
    printf("Clearing broker-level throttles on broker%s ", ids.count == 1 ? "" : "s");
    for (size_t i = 0; i < ids.count; i++)
        printf("%s%d", i ? "," : "", ids.items[i]);
    putchar('\n');
    for (size_t i = 0; i < ids.count; i++)
        must_lift(admin, throttle_lift_broker(admin->client, &admin->arena, ids.items[i]));
    for (size_t i = 0; i < moves->items.count; i++)
        topics += !i || !str_eq(moves->items.items[i - 1].topic, moves->items.items[i].topic);
    printf("Clearing topic-level throttles on topic%s ", topics == 1 ? "" : "s");
    for (size_t i = 0; i < moves->items.count; i++)
        if (!i || !str_eq(moves->items.items[i - 1].topic, moves->items.items[i].topic))
            printf("%s%.*s", i ? "," : "", STR_ARG(moves->items.items[i].topic));
    putchar('\n');
    for (size_t i = 0; i < moves->items.count; i++)
        if (!i || !str_eq(moves->items.items[i - 1].topic, moves->items.items[i].topic))
            must_lift(admin, throttle_lift_topic(admin->client, &admin->arena, moves->items.items[i].topic));
    vec_free(&ids);
}

/* ---- setting ---- */

struct copies {
    VEC(struct copy) items;
};

/* Adds `wanted` to what it is copied to, unless it has been there before it began to move. */
static void add_copy(struct admin *admin, struct copies *copies, const struct move *wanted,
                     const struct metadata_response *all, const active_move *active)
{
    int32_t count = 0;
    const int32_t *now = moves_current(all, wanted, &count);
    size_t size = (size_t)(count > 0 ? count : 0) + (size_t)wanted->count + 1;
    struct copy copy = {.topic = wanted->topic,
                        .partition = wanted->partition,
                        .from = arena_alloc(&admin->arena, size * sizeof(int32_t)),
                        .to = arena_alloc(&admin->arena, size * sizeof(int32_t))};
    for (int32_t i = 0; i < count; i++)
        if (!active || !ids_include(active->adding_replicas.items, active->adding_replicas.count, now[i]))
            copy.from[copy.from_count++] = now[i];
    for (int32_t i = 0; i < wanted->count; i++)
        if (!ids_include(copy.from, copy.from_count, wanted->replicas[i]))
            copy.to[copy.to_count++] = wanted->replicas[i];
    vec_push(&copies->items, copy);
}

/* What this command moves, and what moves already: the limits are for all of it. */
static void collect(struct admin *admin, struct copies *copies, const struct moves *moves,
                    const struct metadata_response *all,
                    const struct list_partition_reassignments_response *active)
{
    for (size_t i = 0; i < moves->items.count; i++)
        add_copy(admin, copies, &moves->items.items[i], all, moves_active(active, &moves->items.items[i]));
    for (int32_t t = 0; t < active->topics.count; t++)
        for (int32_t p = 0; p < active->topics.items[t].partitions.count; p++) {
            const active_move *other = &active->topics.items[t].partitions.items[p];
            const struct move move = {.topic = active->topics.items[t].name,
                                      .partition = other->partition_index,
                                      .replicas = other->adding_replicas.items,
                                      .count = other->adding_replicas.count};
            if (!sort_find(&move, moves->items.items, moves->items.count, sizeof move, moves_compare))
                add_copy(admin, copies, &move, all, other);
        }
}

/* The same limit for what goes to directories that were named. */
static void limit_dirs(struct admin *admin, const struct moves *moves, int64_t rate)
{
    VEC(int32_t) ids = {0};
    for (size_t i = 0; i < moves->items.count; i++)
        for (int32_t r = 0; r < moves->items.items[i].count; r++)
            if (moves->items.items[i].dirs[r].size >= 0 &&
                !ids_include(ids.items, (int32_t)ids.count, moves->items.items[i].replicas[r]))
                vec_push(&ids, moves->items.items[i].replicas[r]);
    must(admin, throttle_dirs(admin->client, &admin->arena, ids.items, ids.count, rate));
    printf("The replica-alter-dir throttle limit was set to %lld B/s\n", (long long)rate);
    vec_free(&ids);
}

void moves_throttle_set(struct admin *admin, const struct moves *moves, const struct metadata_response *all,
                        const struct list_partition_reassignments_response *active)
{
    int64_t rate = opts_int(admin->opts, "throttle", -1),
            dirs = opts_int(admin->opts, "replica-alter-log-dirs-throttle", -1);
    if (rate < 0 && dirs < 0)
        return;
    puts("Warning: You must run --verify periodically, until the reassignment completes, to ensure the "
         "throttle is removed.");
    if (rate >= 0) {
        struct copies copies = {0};
        collect(admin, &copies, moves, all, active);
        must(admin,
             throttle_copies(admin->client, &admin->arena, copies.items.items, copies.items.count, rate));
        printf("The inter-broker throttle limit was set to %lld B/s\n", (long long)rate);
        vec_free(&copies.items);
    }
    if (dirs >= 0)
        limit_dirs(admin, moves, dirs);
}
