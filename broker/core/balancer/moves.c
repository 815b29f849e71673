/*
 * moves.c - starts the moves of the last plan, and watches those that run.
 *
 * A move starts only if its partition is still as it was planned, each broker that it copies from or to has
 * fewer than balancer.max.moves.per.broker, and the emptiest disk of each target has room for it beside all
 * that is on its way there.
 */
#include "broker/core/balancer/state.h"

#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"

enum { STARTS_MAX = 200 }; /* In one tick. */
enum { NO_GROUND_MS_MIN = 10000, NO_GROUND_INTERVALS = 4, BATCH_BYTES_MAX = 100 << 20, MS_PER_S = 1000 };

const struct meta_partition *move_partition(const struct image *image, struct move_key key)
{
    return topic_partition(image_topic_by_id(image, key.topic_id), key.index);
}

/* ---- running moves ---- */

static struct own_move *track(struct balancer *balancer, const struct running_move *figures, int64_t now_ms)
{
    struct own_move *move = map_get(&balancer->moves, &figures->key, sizeof figures->key);
    if (!move) {
        move = mem_alloc(sizeof *move);
        *move = (struct own_move){.least_left = INT64_MAX, .gained_ms = now_ms};
        map_put(&balancer->moves, &figures->key, sizeof figures->key, move);
    }

    move->figures = *figures;
    if (figures->bytes_left < move->least_left) {
        int64_t before = move->least_left == INT64_MAX ? figures->size : move->least_left;
        move->gained_bytes =
            figures->bytes_left >= 0 && before > figures->bytes_left ? before - figures->bytes_left : 0;
        move->least_left = figures->bytes_left < 0 ? move->least_left : figures->bytes_left;
        move->gained_ms = now_ms;
    }
    return move;
}

void moves_take_plan(struct balancer *balancer, int64_t now_ms)
{
    mark_if(!balancer->moves.count && balancer->plan->own_moves.count, "balancer",
            "the balancer takes over moves that it does not track");
    for (size_t i = 0; i < balancer->plan->own_moves.count; i++)
        track(balancer, balancer->plan->own_moves.items[i], now_ms);
}

/* After a batch, a replica pauses until its share of the throttle has paid for that. */
static int64_t throttle_pause_ms(const struct balancer *balancer, const struct own_move *move)
{
    int64_t bytes = min_of(move->gained_bytes, BATCH_BYTES_MAX);
    int64_t rate = balancer->settings.throttle_bytes;
    return rate > 0 ? bytes * balancer->settings.moves_max * MS_PER_S / rate : 0;
}

bool move_gains_no_ground(const struct balancer *balancer, const struct own_move *move, int64_t now_ms)
{
    int64_t idle_ms = now_ms - move->gained_ms - throttle_pause_ms(balancer, move);
    return idle_ms >= NO_GROUND_MS_MIN && idle_ms >= balancer_grace_ms(balancer) &&
           idle_ms >= NO_GROUND_INTERVALS * balancer_interval_ms(balancer, now_ms);
}

static void forget_ended(struct balancer *balancer, struct own_move *move)
{
    map_remove(&balancer->moves, &move->figures.key, sizeof move->figures.key);
    mem_free(move);
    balancer->is_plan_due |= balancer->moves.count == 0;
}

static void count_move(struct balancer *balancer, const struct meta_partition *state, int sign)
{
    struct watched_broker *leader = balancer_watched(balancer, state->leader);
    for (int32_t i = 0; leader && state->move_reason != MOVE_MANUAL && i < state->adding.count; i++) {
        struct watched_broker *target = balancer_watched(balancer, state->adding.ids[i]);
        if (target && !ids_has(&state->isr, target->id)) {
            target->moves_in += sign;
            leader->moves_out += sign;
        }
    }
}

static void count_running(struct balancer *balancer)
{
    struct watched_broker *watched;
    struct own_move *move;

    for (size_t at = 0; map_next(&balancer->brokers, &at, &watched);)
        watched->moves_in = watched->moves_out = 0;

    for (size_t at = 0; map_next(&balancer->moves, &at, &move);) {
        const struct meta_partition *state = move_partition(balancer->controller->image, move->figures.key);
        if (!state || state->move_reason == MOVE_MANUAL) {
            forget_ended(balancer, move);
            continue;
        }
        count_move(balancer, state, 1);
    }
}

/* ---- starting ---- */

/* A move with several new replicas may start when the leader has one place free. */
static bool may_start(const struct balancer *balancer, const struct planned_move *move,
                      const struct meta_partition *state)
{
    const struct watched_broker *leader = balancer_watched(balancer, state->leader);
    if (move->added_count && leader->moves_out >= balancer->settings.moves_max)
        return false;

    for (int32_t i = 0; i < move->target.count; i++) {
        if (ids_has(&state->replicas, move->target.ids[i]))
            continue;

        const struct watched_broker *target = balancer_watched(balancer, move->target.ids[i]);
        int64_t room = move->reason < MOVE_DISK ? target->needed_room : target->optional_room;
        if (target->moves_in >= balancer->settings.moves_max ||
            (room < move->size && !has_bug(BUG_DISK_OVERFILLED)))
            return false;
    }
    return true;
}

static const char *ids_text(const struct id_list *ids, struct arena *arena)
{
    const char *text = "";
    for (int32_t i = 0; i < ids->count; i++)
        text = arena_printf(arena, "%s%s%d", text, i ? "," : "", ids->ids[i]).data;
    return text;
}

static void log_move(const struct balancer *balancer, const struct planned_move *move,
                     const struct topic *topic)
{
    struct id_list from = meta_target(&topic->partitions[move->key.index]);
    int64_t bytes = move->size * move->added_count;
    struct arena arena = {0};

    log_event(balancer->controller->logger, LOG_INFO, "balancer",
              move->is_withdrawal ? "taking back a reassignment that cannot end or is no longer needed"
                                  : "reassigning a partition",
              "topic=%s partition=%d reason=%s from=%s to=%s bytes=%lld", topic->name, move->key.index,
              move_reason_name(move->reason), ids_text(&from, &arena), ids_text(&move->target, &arena),
              (long long)bytes);
    arena_free(&arena);
}

static void take_room(struct balancer *balancer, const struct planned_move *move,
                      const struct meta_partition *state)
{
    for (int32_t i = 0; i < move->target.count; i++) {
        if (ids_has(&state->replicas, move->target.ids[i]))
            continue;

        struct watched_broker *target = balancer_watched(balancer, move->target.ids[i]);
        target->needed_room -= move->size;
        target->optional_room -= move->size;
    }
}

static void start(struct balancer *balancer, const struct planned_move *move, int64_t now_ms)
{
    struct controller *controller = balancer->controller;
    const struct topic *topic = image_topic_by_id(controller->image, move->key.topic_id);
    const struct meta_partition *state = &topic->partitions[move->key.index];

    log_move(balancer, move, topic);
    take_room(balancer, move, state);
    count_move(balancer, state, -1);
    /* Moves for racks add only followers, so evening out has to follow them, also after a failover. */
    if (move->reason >= MOVE_RACK && !move->is_withdrawal)
        balancer_set_flag(balancer, BALANCER_EVENING, true);
    controller_move(controller, topic, move->key.index, &move->target, (uint8_t)move->reason);

    state = move_partition(controller->image, move->key);
    count_move(balancer, state, 1);
    if (state->move_reason == MOVE_MANUAL)
        return;

    struct own_move *own = track(
        balancer, &(struct running_move){move->key, move->size, move->size * state->adding.count}, now_ms);
    own->least_left = own->figures.bytes_left;
    own->gained_ms = now_ms;
}

static bool has_level(struct balancer *balancer)
{
    struct buf why = {0};
    balancer->lacks_level = !balancer_raise_level(balancer, &why);
    buf_free(&why);
    return !balancer->lacks_level;
}

static void start_planned(struct balancer *balancer, int64_t now_ms)
{
    struct balancer_plan *plan = balancer->plan;
    size_t started = 0, kept = 0;

    for (size_t i = 0; i < plan->moves.count; i++) {
        const struct planned_move *move = &plan->moves.items[i];
        const struct meta_partition *state = move_partition(balancer->controller->image, move->key);
        bool is_valid = state && state->partition_epoch == move->partition_epoch;

        mark_if(!is_valid, "balancer", "a planned move is dropped because its partition changed");
        if (is_valid &&
            (started == STARTS_MAX || !may_start(balancer, move, state) || !has_level(balancer))) {
            plan->moves.items[kept++] = *move;
            continue;
        }
        if (is_valid) {
            start(balancer, move, now_ms);
            started++;
        }
        if (is_valid && !move->is_withdrawal) {
            plan->waiting[move->reason].count--;
            plan->waiting[move->reason].bytes -= move->size * move->added_count;
        }
        balancer->is_plan_due |= move->is_withdrawal;
    }

    balancer->is_plan_due |= kept == 0 && plan->moves.count > 0 && balancer->moves.count == 0;
    plan->moves.count = kept;
}

/* A plan in the background counts on the room that the brokers had when it began. */
void moves_advance(struct balancer *balancer, int64_t now_ms)
{
    count_running(balancer);
    if (balancer->plan && balancer->plan->changes == balancer->changes && !balancer->is_planning) {
        balancer->lacks_level = false;
        start_planned(balancer, now_ms);
    }
}

/* ---- cancelling ---- */

/* A replica that may be the only one with committed records stays. */
static void cancel(struct controller *controller, const struct topic *topic, int32_t index)
{
    const struct meta_partition *state = &topic->partitions[index];
    struct id_list withdrawn = {0};

    for (int32_t i = 0; i < state->adding.count; i++) {
        int32_t id = state->adding.ids[i];
        mark_if(meta_counts_on(state, id), "balancer",
                "a cancelled move keeps a replica with committed records");
        if (!meta_counts_on(state, id))
            ids_add(&withdrawn, id);
    }

    struct id_list target = move_target_without(state, &withdrawn, &(struct id_list){0});
    controller_move(controller, topic, index, &target, state->move_reason);
}

/* After a failover the balancer may not know its moves yet, so it looks at all partitions. */
void moves_cancel_all(struct balancer *balancer)
{
    struct controller *controller = balancer->controller;
    struct topic *topic;

    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            struct uuid id = topic->id;
            if (topic->partitions[i].move_reason == MOVE_MANUAL)
                continue;
            mark_reached("balancer", "an operator cancels a running balancer move");
            cancel(controller, topic, i);
            topic = image_topic_by_id(controller->image, id);
        }
}

void moves_free(struct balancer *balancer)
{
    map_free_with_values(&balancer->moves);
}
