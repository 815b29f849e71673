/*
 * status.c - DescribeBalancer.
 *
 * Replicas, leaders, marks and running moves are counted in the image, so "empty" is never an old finding.
 * Sizes, waiting moves and stalls are those of the last plan, without the repair of a broker that is back.
 */
#include "broker/core/balancer/state.h"
#include "common/minmax.h"

#include <stdlib.h>

enum { LISTED_MOVES_MAX = 10000 };

struct status {
    const struct balancer *balancer;
    const struct image *image;
    const struct balancer_plan *plan; /* NULL: there is none. */
    const struct balancer_call *call;
    struct describe_balancer_response *response;
    struct map brokers; /* Id -> its entry in the response. */
    int32_t moves_max;
    struct move_sum running[MOVE_REASONS];
    bool lacks_size[MOVE_REASONS];
    struct stall no_progress[MOVE_REASONS];
    VEC(struct describe_balancer_response_replication) replications;
};

/* ---- brokers ---- */

static int by_id(const void *a, const void *b)
{
    const struct describe_balancer_response_broker *first = a, *second = b;
    return (first->broker_id > second->broker_id) - (first->broker_id < second->broker_id);
}

/* The balancer learns of a return at its next tick, and its plan only after that. */
static bool has_returned(const struct status *status, int32_t id)
{
    const struct watched_broker *watched = balancer_watched(status->balancer, id);
    bool was_down = watched && watched->down_ms >= 0;
    return was_down && image_broker_alive(status->image, id);
}

static bool is_repair_outdated(const struct status *status, const struct stall *stall)
{
    for (size_t i = 0; stall->reason == MOVE_REPAIR && i < status->plan->brokers.count; i++) {
        const struct plan_broker *broker = &status->plan->brokers.items[i];
        if (broker->id == stall->broker_id)
            return broker->is_down && image_broker_alive(status->image, broker->id);
    }
    return false;
}

static void describe_broker(const struct status *status, const struct meta_broker *broker,
                            struct describe_balancer_response_broker *out)
{
    const struct watched_broker *watched = balancer_watched(status->balancer, broker->id);
    int64_t wall_ms = status->balancer->controller->wall_ms;

    out->broker_id = broker->id;
    out->is_fenced = broker->fenced;
    out->is_voter = ids_has(&status->call->voters->all, broker->id);
    out->is_removing = broker->removing;
    out->is_in_maintenance = broker->in_maintenance;
    out->repairs_held_ms =
        broker->repairs_held_until_ms > wall_ms ? broker->repairs_held_until_ms - wall_ms : 0;

    int64_t left_ms = watched && !broker->removing && !has_returned(status, broker->id)
                          ? balancer_repair_in_ms(status->balancer, watched, status->call->now_ms)
                          : 0;
    out->repair_in_ms = left_ms > 0 ? left_ms : -1;
}

/* If all repairs of a broker wait for its rack, the first one starts at the rack's threshold. */
static void count_rack_wait(const struct status *status, const struct plan_broker *found,
                            struct describe_balancer_response_broker *out)
{
    const struct balancer *balancer = status->balancer;
    const struct watched_broker *watched = balancer_watched(balancer, found->id);
    bool all_wait = found->failed_count > 0 && found->rack_wait_count == found->failed_count;
    if (!all_wait || !watched || out->is_removing || has_returned(status, found->id) ||
        balancer_repair_in_ms(balancer, watched, status->call->now_ms) < 0)
        return;

    int64_t left_ms = balancer_rack_wait_ms(balancer, watched, status->call->now_ms);
    if (left_ms < 0)
        out->repair_in_ms = -1;
    else if (left_ms > 0)
        out->repair_in_ms = max_of(left_ms, out->repair_in_ms);
}

static void describe_brokers(struct status *status)
{
    struct describe_balancer_response *response = status->response;
    const struct image_broker *broker;
    int32_t count = 0;

    wire_array(status->call->arena, &response->brokers, describe_balancer_response_broker,
               (int32_t)status->image->brokers.count);
    for (size_t at = 0; map_next(&status->image->brokers, &at, &broker);)
        describe_broker(status, &broker->info, &response->brokers.items[count++]);
    if (count)
        qsort(response->brokers.items, (size_t)count, sizeof *response->brokers.items, by_id);
    for (int32_t i = 0; i < count; i++)
        map_put_int(&status->brokers, response->brokers.items[i].broker_id, &response->brokers.items[i]);

    for (size_t i = 0; status->plan && i < status->plan->brokers.count; i++) {
        const struct plan_broker *found = &status->plan->brokers.items[i];
        struct describe_balancer_response_broker *out = map_get_int(&status->brokers, found->id);
        if (out) {
            out->bytes = found->bytes;
            out->disk_percent = found->disk_percent;
            count_rack_wait(status, found, out);
        }
    }
}

/* ---- partitions ---- */

static void put_ids(struct arena *arena, const struct id_list *ids, int32_t **items, int32_t *count)
{
    *items = arena_alloc(arena, sizeof ids->ids);
    *count = ids->count;
    memcpy(*items, ids->ids, sizeof ids->ids);
}

static void describe_move(struct status *status, const struct topic *topic,
                          const struct meta_partition *state)
{
    struct describe_balancer_response *response = status->response;
    struct move_key key = {state->topic_id, state->index};
    const struct own_move *own =
        state->move_reason ? map_get(&status->balancer->moves, &key, sizeof key) : NULL;
    const struct running_move *figures =
        status->plan ? map_get(&status->plan->running, &key, sizeof key) : NULL;
    enum move_reason reason = state->move_reason;

    figures = own ? &own->figures : figures;
    status->running[reason].count++;
    status->running[reason].bytes += figures && figures->bytes_left > 0 ? figures->bytes_left : 0;
    status->lacks_size[reason] |= !figures || figures->bytes_left < 0;

    if (own && move_gains_no_ground(status->balancer, own, status->call->now_ms) &&
        status->no_progress[reason].partition_count++ == 0)
        status->no_progress[reason].first = key;
    if (response->moves.count == status->moves_max)
        return;

    struct describe_balancer_response_move *out = &response->moves.items[response->moves.count++];
    out->topic = arena_str(status->call->arena, str_of(topic->name));
    out->partition = state->index;
    out->reason = str_of(move_reason_name(reason));
    out->bytes = figures && figures->size >= 0 ? figures->size * state->adding.count : -1;
    out->bytes_left = figures ? figures->bytes_left : -1;
    put_ids(status->call->arena, &state->adding, &out->adding.items, &out->adding.count);
    put_ids(status->call->arena, &state->removing, &out->removing.items, &out->removing.count);
}

static void describe_topic(struct status *status, const struct topic *topic)
{
    int32_t factor =
                status->balancer->may_have_work ? image_wanted_factor(status->image, str_of(topic->name)) : 0,
            left = 0;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct meta_partition *state = &topic->partitions[i];
        for (int32_t slot = 0; slot < state->replicas.count; slot++) {
            struct describe_balancer_response_broker *broker =
                map_get_int(&status->brokers, state->replicas.ids[slot]);
            if (broker) {
                broker->replica_count++;
                broker->leader_count += broker->broker_id == state->leader;
            }
        }

        left += meta_is_moving(state) || state->replicas.count != factor;
        if (meta_is_moving(state))
            describe_move(status, topic, state);
    }

    if (factor)
        vec_push(&status->replications,
                 ((struct describe_balancer_response_replication){
                     arena_str(status->call->arena, str_of(topic->name)), factor, left}));
}

static void describe_topics(struct status *status)
{
    struct describe_balancer_response *response = status->response;
    const struct topic *topic;

    wire_array(status->call->arena, &response->moves, describe_balancer_response_move, status->moves_max);
    response->moves.count = 0;
    for (size_t at = 0; map_next(&status->image->topics, &at, &topic);)
        describe_topic(status, topic);

    wire_array(status->call->arena, &response->replications, describe_balancer_response_replication,
               (int32_t)status->replications.count);
    for (size_t i = 0; i < status->replications.count; i++)
        response->replications.items[i] = status->replications.items[i];
    vec_free(&status->replications);

    for (int32_t i = 0; i < response->brokers.count; i++)
        if (response->brokers.items[i].replica_count == 0)
            response->brokers.items[i].repair_in_ms = -1;
}

/* ---- sums and stalls ---- */

static void describe_reasons(struct status *status)
{
    struct describe_balancer_response *response = status->response;
    wire_array(status->call->arena, &response->reasons, describe_balancer_response_reason, MOVE_REASONS);
    response->reasons.count = 0;
    response->bytes_left = 0;

    for (enum move_reason reason = 0; reason < MOVE_REASONS; reason++) {
        struct move_sum running = status->running[reason], waiting = {0};
        if (status->plan)
            waiting = status->plan->waiting[reason];
        if (!running.count && !waiting.count)
            continue;

        int64_t bytes = status->lacks_size[reason] ? -1 : running.bytes + waiting.bytes;
        response->reasons.items[response->reasons.count++] = (struct describe_balancer_response_reason){
            str_of(move_reason_name(reason)), running.count, waiting.count, bytes};
        response->running_count += running.count;
        response->waiting_count += waiting.count;
        response->bytes_left = bytes < 0 || response->bytes_left < 0 ? -1 : response->bytes_left + bytes;
    }
}

static void add_stall(struct status *status, const struct stall *stall)
{
    struct describe_balancer_response *response = status->response;
    stall_describe(status->balancer, stall, status->call->arena,
                   &response->stalls.items[response->stalls.count++]);
}

static void describe_stalls(struct status *status)
{
    const struct balancer_plan *plan = status->plan;
    size_t planned = plan ? plan->stalls.count : 0;
    wire_array(status->call->arena, &status->response->stalls, describe_balancer_response_stall,
               (int32_t)planned + MOVE_REASONS + 1);
    status->response->stalls.count = 0;

    if (plan && status->balancer->lacks_level && plan->moves.count)
        add_stall(status, &(struct stall){STALL_UPGRADE_NEEDED, plan->moves.items[0].reason, -1,
                                          status->response->waiting_count, plan->moves.items[0].key});

    for (enum move_reason reason = 0; reason < MOVE_REASONS; reason++) {
        const struct stall *stall = &status->no_progress[reason];
        if (stall->partition_count)
            add_stall(status,
                      &(struct stall){STALL_NO_PROGRESS, reason, -1, stall->partition_count, stall->first});
    }
    for (size_t i = 0; i < planned; i++)
        if (!is_repair_outdated(status, &plan->stalls.items[i]))
            add_stall(status, &plan->stalls.items[i]);
}

static struct str state_of(const struct describe_balancer_response *response)
{
    for (int32_t i = 0; i < response->stalls.count; i++)
        if (!response->stalls.items[i].is_temporary)
            return STR("stalled");

    if (response->running_count || response->waiting_count)
        return STR("moving");
    if (!response->is_enabled)
        return STR("off");
    return response->is_paused ? STR("paused") : STR("idle");
}

void balancer_describe(const struct balancer *balancer, const struct balancer_call *call, int32_t moves_max,
                       struct describe_balancer_response *response)
{
    const struct controller *controller = balancer->controller;
    const struct balancer_plan *plan = balancer->plan;
    struct balancer_settings settings = balancer_settings_of(&controller->settings);
    struct status status = {
        .balancer = balancer, .image = controller->image, .plan = plan, .call = call, .response = response};

    status.moves_max = min_of(moves_max, LISTED_MOVES_MAX);
    status.moves_max = moves_max > 0 ? status.moves_max : 0;
    response->controller_id = controller->settings.node_id;
    response->is_enabled = settings.is_enabled;
    response->is_paused = image_has_balancer_flag(controller->image, BALANCER_PAUSED);
    response->is_current = plan && plan->has_all_sizes && plan->changes == balancer->changes;
    response->throttle_bytes = settings.throttle_bytes;

    describe_brokers(&status);
    describe_topics(&status);
    describe_reasons(&status);
    describe_stalls(&status);
    response->state = state_of(response);
    map_free(&status.brokers);
}
