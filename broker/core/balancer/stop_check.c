/*
 * stop_check.c - whether a broker or a rack can be stopped without a partition below min.insync.replicas, and
 * without losing the quorum.
 *
 * Other brokers in maintenance count as stopped, since their operators were told the same. A node counts as
 * running only if it was heard after the question, because one that has just begun to hang is still in the
 * ISR.
 */
#include "broker/base/metadata/min_isr.h"
#include "broker/core/balancer/state.h"
#include "common/minmax.h"
#include "common/shell_word.h"

enum { SILENCE_MS = 3000 };   /* A node that was not heard for so long counts as stopped. */
enum { FETCH_WAIT_MS = 600 }; /* A voter's waiting fetch makes it look caught up for so long. */

static bool is_leaving(const struct image *image, int32_t id)
{
    const struct meta_broker *broker = image_broker(image, id);
    return broker && (broker->in_maintenance || broker->in_shutdown);
}

static bool is_running(const struct controller *controller, int32_t id, int64_t since_ms)
{
    const struct live_broker *live = map_get_int(&controller->live, id);
    return live && !is_leaving(controller->image, id) &&
           (id == controller->settings.node_id || live->proved_ms >= since_ms);
}

static int32_t count_covered(const struct image *image, struct maintenance_scope scope,
                             const struct id_list *list)
{
    int32_t count = 0;
    for (int32_t i = 0; i < list->count; i++)
        count += maintenance_covers(image, scope, list->ids[i]);
    return count;
}

static bool covers_any(const struct image *image, struct maintenance_scope scope, const struct id_list *list)
{
    return count_covered(image, scope, list) > 0;
}

/* `noun` is what a single one is called. */
static const char *name_of(struct maintenance_scope scope, const char *noun, struct arena *arena)
{
    if (str_empty(scope.rack))
        return arena_printf(arena, "%s %d", noun, scope.broker_id).data;
    return arena_printf(arena, "rack %.*s", STR_ARG(scope.rack)).data;
}

static bool falls_short(const struct controller *controller, const struct id_list *isr,
                        struct maintenance_scope scope, int64_t since_ms, int32_t needed)
{
    int32_t left = 0;
    for (int32_t i = 0; i < isr->count; i++)
        left += !maintenance_covers(controller->image, scope, isr->ids[i]) &&
                is_running(controller, isr->ids[i], since_ms);
    return covers_any(controller->image, scope, isr) && left < needed;
}

/* A running reassignment may end before the broker is stopped, so the ISR after it counts too. */
static bool endangers(const struct controller *controller, const struct meta_partition *partition,
                      struct maintenance_scope scope, int64_t since_ms, int32_t min_isr)
{
    struct id_list later = partition->isr;
    for (int32_t i = 0; i < partition->adding.count; i++)
        ids_add(&later, partition->adding.ids[i]);
    for (int32_t i = 0; i < partition->removing.count; i++)
        ids_remove(&later, partition->removing.ids[i]);

    int32_t target = meta_target(partition).count;
    return falls_short(controller, &partition->isr, scope, since_ms,
                       min_of(min_isr_of(min_isr, partition), partition->replicas.count)) ||
           falls_short(controller, &later, scope, since_ms, min_of(min_isr_for(min_isr, target), target));
}

static const char *remedy_for(const struct image *image, struct maintenance_scope scope,
                              const struct meta_partition *partition, int32_t min_isr, struct arena *arena)
{
    const struct topic *topic = image_topic_by_id(image, partition->topic_id);
    struct id_list target = meta_target(partition);

    min_isr = min_isr_for(min_isr, target.count);
    if (target.count <= min_isr)
        return arena_printf(
                   arena,
                   "It has no replica to spare: raise its factor with `cairn topic set-replication %s %d`",
                   shell_operand(arena, str_of(topic->name)), min_isr + 1)
            .data;
    if (target.count - count_covered(image, scope, &target) < min_isr)
        return "Its replicas share that rack: spread them over three or more racks with `cairn rebalance "
               "--execute`";
    return "Wait until its other brokers are running, in sync and out of maintenance";
}

/* Null: there is none. */
static struct str partition_objection(const struct controller *controller, struct maintenance_scope scope,
                                      int64_t since_ms, struct arena *arena)
{
    const struct topic *topic;
    struct str example = STR_NULL;
    int64_t count = 0;

    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);) {
        int32_t min_isr = 0;
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *partition = &topic->partitions[i];
            if (!covers_any(controller->image, scope, &partition->replicas))
                continue;

            if (!min_isr)
                min_isr = min_isr_config(&controller->settings, str_of(topic->name));
            if (endangers(controller, partition, scope, since_ms, min_isr) && count++ == 0)
                example = arena_printf(arena, "%s-%d. %s", topic->name, i,
                                       remedy_for(controller->image, scope, partition, min_isr, arena));
        }
    }

    if (!count)
        return STR_NULL;
    return arena_printf(arena,
                        "Stopping %s would take %lld partitions below min.insync.replicas, for example %.*s.",
                        name_of(scope, "broker", arena), (long long)count, STR_ARG(example));
}

static struct str quorum_objection(const struct controller *controller, const struct balancer_call *call,
                                   struct maintenance_scope scope, int64_t since_ms)
{
    const struct id_list *voters = &call->voters->all;
    int32_t left = 0, majority = voters->count / 2 + 1;

    for (int32_t i = 0; i < voters->count; i++)
        left += !maintenance_covers(controller->image, scope, voters->ids[i]) &&
                !is_leaving(controller->image, voters->ids[i]) && call->voters->caught_up_ms[i] >= since_ms;
    if (!covers_any(controller->image, scope, voters) || left >= majority)
        return STR_NULL;

    return arena_printf(call->arena,
                        "Stopping %s would cost the metadata quorum: it needs %d of its %d voters, and "
                        "%d would be left. "
                        "Start the other voters and end their maintenance.",
                        name_of(scope, "node", call->arena), majority, voters->count, left);
}

static bool has_heard_all(const struct controller *controller, const struct voter_health *voters,
                          int64_t since_ms)
{
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&controller->image->brokers, &at, &broker);) {
        int32_t id = broker->info.id;
        if (!broker->info.fenced && !is_leaving(controller->image, id) &&
            !is_running(controller, id, since_ms))
            return false;
    }

    for (int32_t i = 0; i < voters->all.count; i++) {
        const struct meta_broker *voter = image_broker(controller->image, voters->all.ids[i]);
        if (!(voter && voter->fenced) && voters->caught_up_ms[i] < since_ms + FETCH_WAIT_MS)
            return false;
    }
    return true;
}

enum stop_verdict stop_check(const struct controller *controller, const struct balancer_call *call,
                             struct maintenance_scope scope, int64_t since_ms, struct str *why)
{
    if (call->now_ms - since_ms < SILENCE_MS && !has_heard_all(controller, call->voters, since_ms))
        return STOP_UNKNOWN;

    *why = quorum_objection(controller, call, scope, since_ms + FETCH_WAIT_MS);
    if (why->size < 0)
        *why = partition_objection(controller, scope, since_ms, call->arena);
    return why->size < 0 ? STOP_SAFE : STOP_UNSAFE;
}

bool stop_has_happened(const struct controller *controller, const struct balancer_call *call,
                       struct maintenance_scope scope)
{
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&controller->image->brokers, &at, &broker);)
        if (!broker->info.fenced && maintenance_covers(controller->image, scope, broker->info.id))
            return false;
    return !covers_any(controller->image, scope, &call->voters->all);
}
