/*
 * reassign.c - moving replicas (KIP-455).
 *
 * The new replicas join the old ones, catch up, and once all of them are in sync the old ones go, unless
 * too few would be left in sync. Until then the partition remembers who is coming (`adding`) and who will
 * leave (`removing`), which is also what a cancellation needs.
 */
#include "broker/core/controller/controller.h"

#include "broker/base/metadata/balancing.h"
#include "broker/base/metadata/cordons.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/core/controller/default_factor.h"
#include "broker/core/controller/policy.h"
#include "common/bugs.h"
#include "common/minmax.h"

static void forget_move(struct meta_partition *next)
{
    next->adding.count = next->removing.count = 0;
    next->move_reason = MOVE_MANUAL;
    next->former_count = 0;
}

/* The targets stand first in `replicas`, so a cancellation needs to be told the order of `origin`. */
static void store_order(const struct controller *controller, struct meta_partition *next,
                        const struct id_list *origin)
{
    next->former_count = 0;
    struct id_list natural = meta_origin(next);
    if (!meta_is_moving(next) || ids_eq(&natural, origin) ||
        !controller_supports_level(controller, CAIRN_BALANCER, NULL))
        return;

    for (int32_t i = 0; i < origin->count; i++)
        for (int32_t at = 0; at < next->replicas.count; at++)
            if (next->replicas.ids[at] == origin->ids[i])
                next->former_order[next->former_count++] = (uint8_t)at;
}

void controller_finish_reassignment(struct meta_partition *next)
{
    if (next->adding.count == 0 && next->removing.count == 0)
        return;
    struct id_list target = meta_target(next);
    bool all = true, come = true;
    for (int32_t i = 0; i < target.count; i++)
        if (!ids_has(&next->isr, target.ids[i])) {
            all = false;
            come &= !ids_has(&next->adding, target.ids[i]);
        }
    /*
     * One that stays may be away for long. Nobody waits for it if as many come as go, or if the balancer
     * lowers the replication factor and keeps it for its rack.
     */
    bool may_wait = next->adding.count < next->removing.count && next->move_reason != MOVE_REPLICATION;
    if (!come || (!all && may_wait))
        return;
    for (int32_t i = 0; i < next->removing.count; i++) {
        ids_remove(&next->isr, next->removing.ids[i]);
        ids_remove(&next->eligible, next->removing.ids[i]);
        ids_remove(&next->offline, next->removing.ids[i]);
    }
    next->replicas = target;
    forget_move(next);
}

/* The new replicas are deleted. One of them that counts is given up only for an old one that is in sync now:
 * of one that is merely eligible nobody knows whether it still has its disk. */
static bool can_go_back(const struct meta_partition *partition)
{
    bool old_in_sync = false, old_counts = false, new_counts = false;
    for (int32_t i = 0; i < partition->replicas.count; i++) {
        int32_t id = partition->replicas.ids[i];
        bool is_new = ids_has(&partition->adding, id);
        old_in_sync |= !is_new && ids_has(&partition->isr, id);
        *(is_new ? &new_counts : &old_counts) |= meta_counts_on(partition, id);
    }
    return old_in_sync || (old_counts && !new_counts);
}

static int16_t cancel(struct controller *controller, const struct topic *topic, struct meta_partition *next,
                      struct str *message)
{
    if (next->adding.count == 0 && next->removing.count == 0) {
        *message = STR("No partition reassignment is in progress.");
        return KE_NO_REASSIGNMENT_IN_PROGRESS;
    }
    if (!can_go_back(next) &&
        !topic_setting_bool(&controller->settings, str_of(topic->name), "unclean.leader.election.enable")) {
        *message = STR("Cannot cancel the reassignment: only the adding replicas are in sync, so reverting "
                       "would require an unclean leader election.");
        return KE_INVALID_REPLICA_ASSIGNMENT;
    }
    next->replicas = meta_origin(next);
    for (int32_t i = 0; i < next->adding.count; i++)
        ids_remove(&next->isr, next->adding.ids[i]);
    forget_move(next);
    controller_settle(controller, topic, next, ELECT_NEEDED);
    return KE_NONE;
}

static int16_t start(struct controller *controller, const struct topic *topic, struct meta_partition *next,
                     const int32_t *ids, int32_t count, struct arena *arena, struct str *message)
{
    struct id_list origin = meta_origin(next);
    /* A move that is under way starts over from the replicas that it began with. */
    for (int32_t i = 0; i < next->adding.count; i++)
        if (!meta_counts_on(next, next->adding.ids[i]))
            ids_remove(&next->replicas, next->adding.ids[i]);
    struct id_list target = {0}, old = next->replicas, coming = next->adding;
    *message = arena_printf(arena, "A partition must have 1 to %d replicas.", REPLICAS_MAX);
    if (count < 1 || count > REPLICAS_MAX)
        return KE_INVALID_REPLICA_ASSIGNMENT;
    for (int32_t i = 0; i < count; i++) {
        if (!image_broker(controller->image, ids[i]) || ids_has(&target, ids[i])) {
            *message = arena_printf(arena,
                                    "The replica assignment includes broker %d, which is not registered or "
                                    "is listed more than once.",
                                    ids[i]);
            return KE_INVALID_REPLICA_ASSIGNMENT;
        }
        /* Unlike in Kafka a replica may stay on a cordoned broker, so that it does not pin the others. */
        bool is_new = !ids_has(&old, ids[i]) && !ids_has(&coming, ids[i]);
        const char *cordoned = is_new ? cordon_refusal(controller->image, ids[i], arena) : NULL;
        if (cordoned) {
            *message = str_of(cordoned);
            return KE_INVALID_REPLICA_ASSIGNMENT;
        }
        ids_add(&target, ids[i]);
    }
    struct next_topic moved = next_topic_of(controller, TOPIC_REASSIGN, str_of(topic->name));
    moved.replication_factor = count;
    moved.former_factor = min_of(origin.count, meta_target(&topic->partitions[next->index]).count);
    int16_t error = policies_check_topic(controller, &moved, arena, message);
    if (error)
        return error;
    forget_move(next);
    next->replicas = target;
    for (int32_t i = 0; i < old.count; i++)
        if (!ids_has(&target, old.ids[i])) {
            if (next->replicas.count == REPLICAS_MAX)
                return KE_INVALID_REPLICA_ASSIGNMENT;
            ids_add(&next->replicas, old.ids[i]);
            ids_add(&next->removing, old.ids[i]);
        }
    for (int32_t i = 0; i < target.count; i++)
        if (!ids_has(&old, target.ids[i]) || ids_has(&coming, target.ids[i]))
            ids_add(&next->adding, target.ids[i]);
    *message = STR_NULL;
    store_order(controller, next, &origin);
    controller_settle(controller, topic, next, ELECT_NEEDED);
    return KE_NONE;
}

bool controller_move(struct controller *controller, const struct topic *topic, int32_t index,
                     const struct id_list *target, uint8_t reason)
{
    const struct meta_partition *now = &topic->partitions[index];
    struct meta_partition next = *now;
    struct id_list origin = meta_origin(now);
    verify(reason != MOVE_MANUAL);
    verify(implies(meta_is_moving(now), now->move_reason != MOVE_MANUAL));

    forget_move(&next);
    next.replicas = *target;
    for (int32_t i = 0; i < origin.count; i++) {
        if (ids_has(target, origin.ids[i]))
            continue;
        if (next.replicas.count == REPLICAS_MAX)
            return false;
        ids_add(&next.replicas, origin.ids[i]);
        ids_add(&next.removing, origin.ids[i]);
    }
    for (int32_t i = 0; i < target->count; i++)
        if (!ids_has(&origin, target->ids[i]))
            ids_add(&next.adding, target->ids[i]);

    for (int32_t i = 0; i < now->isr.count; i++)
        verify(ids_has(&next.replicas, now->isr.ids[i]));
    if (has_bug(BUG_MOVE_ENDS_EARLY) && next.adding.count)
        ids_add(&next.isr, next.adding.ids[0]);

    bool only_reorders = !meta_is_moving(now) && !meta_is_moving(&next);
    next.move_reason = meta_is_moving(&next) ? reason : MOVE_MANUAL;
    store_order(controller, &next, &origin);
    controller_settle(controller, topic, &next, only_reorders ? ELECT_PREFERRED : ELECT_NEEDED);
    return true;
}

void controller_reassign(struct controller *controller,
                         const struct alter_partition_reassignments_request *request, struct arena *arena,
                         struct alter_partition_reassignments_response *response)
{
    struct map seen = {0};
    if (!controller_may(controller, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        response->error_code = KE_CLUSTER_AUTHORIZATION_FAILED;
        response->error_message = STR("Cluster authorization failed.");
    }
    wire_array(arena, &response->responses, alter_partition_reassignments_response_response,
               request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        const struct alter_partition_reassignments_request_topic *asked = &request->topics.items[t];
        struct alter_partition_reassignments_response_response *answer = &response->responses.items[t];
        answer->name = asked->name;
        wire_array(arena, &answer->partitions, alter_partition_reassignments_response_partition,
                   asked->partitions.count);
        for (int32_t p = 0; p < asked->partitions.count; p++) {
            const struct alter_partition_reassignments_request_partition *move = &asked->partitions.items[p];
            struct alter_partition_reassignments_response_partition *result = &answer->partitions.items[p];
            const struct topic *topic = image_topic(controller->image, asked->name);
            result->partition_index = move->partition_index;
            if (response->error_code) { /* Clients look for it here, too. */
                result->error_code = response->error_code;
                result->error_message = response->error_message;
                continue;
            }
            if (!topic || move->partition_index < 0 || move->partition_index >= topic->partition_count) {
                result->error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
                result->error_message = STR("This server does not host this topic-partition.");
                continue;
            }
            if (topic_partition_again(&seen, topic, move->partition_index)) {
                result->error_code = KE_INVALID_REQUEST;
                result->error_message = STR("Duplicate partition.");
                continue;
            }
            struct meta_partition next = topic->partitions[move->partition_index];
            int32_t wanted = move->replicas.count, has = meta_target(&next).count;
            if (!request->allow_replication_factor_change && wanted > 0 && wanted != has) { /* KIP-860 */
                result->error_code = KE_INVALID_REPLICATION_FACTOR;
                result->error_message =
                    arena_printf(arena, "The replication factor is changed from %d to %d", has, wanted);
                continue;
            }
            result->error_code = move->replicas.count < 0
                                     ? cancel(controller, topic, &next, &result->error_message)
                                     : start(controller, topic, &next, move->replicas.items,
                                             move->replicas.count, arena, &result->error_message);
            if (!result->error_code && meta_target(&next).count < has)
                default_factor_unmark(controller, asked->name);
        }
        if (!response->error_code)
            default_factor_review(controller, asked->name);
    }
    map_free(&seen);
}

static void put_ids(struct arena *arena, const struct id_list *from, int32_t **items, int32_t *count)
{
    *count = from->count;
    *items = arena_alloc(arena, (size_t)from->count * sizeof(int32_t));
    memcpy(*items, from->ids, (size_t)from->count * sizeof(int32_t));
}

/* Those that are asked for, by where they stand in the image. */
static void note_wanted(const struct image *image, const struct list_partition_reassignments_request *request,
                        struct map *wanted)
{
    for (int32_t t = 0; t < request->topics.count; t++) {
        const struct topic *topic = image_topic(image, request->topics.items[t].name);
        for (int32_t p = 0; p < request->topics.items[t].partition_indexes.count; p++) {
            int32_t index = request->topics.items[t].partition_indexes.items[p];
            if (topic_partition(topic, index))
                map_put_int(wanted, (intptr_t)topic_partition(topic, index), wanted);
        }
    }
}

void controller_list_reassignments(const struct image *image,
                                   const struct list_partition_reassignments_request *request,
                                   struct arena *arena,
                                   struct list_partition_reassignments_response *response)
{
    struct topic *topic;
    struct map wanted = {0};
    note_wanted(image, request, &wanted);
    wire_array(arena, &response->topics, list_partition_reassignments_response_topic,
               (int32_t)image->topics.count);
    response->topics.count = 0;
    for (size_t at = 0; image_next_visible(image, &at, &topic);) {
        struct list_partition_reassignments_response_topic *answer =
            &response->topics.items[response->topics.count];
        int32_t count = 0;
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *partition = &topic->partitions[i];
            if ((partition->adding.count == 0 && partition->removing.count == 0) ||
                (request->topics.count >= 0 && !map_get_int(&wanted, (intptr_t)partition)))
                continue;
            if (count == 0) {
                answer->name = str_of(topic->name);
                wire_array(arena, &answer->partitions, list_partition_reassignments_response_partition,
                           topic->partition_count);
            }
            struct list_partition_reassignments_response_partition *result =
                &answer->partitions.items[count++];
            result->partition_index = i;
            put_ids(arena, &partition->replicas, &result->replicas.items, &result->replicas.count);
            put_ids(arena, &partition->adding, &result->adding_replicas.items,
                    &result->adding_replicas.count);
            put_ids(arena, &partition->removing, &result->removing_replicas.items,
                    &result->removing_replicas.count);
        }
        answer->partitions.count = count;
        response->topics.count += count > 0;
    }
    map_free(&wanted);
}
