/*
 * rebalance_follow.c - starts the moves of `cairn rebalance` a few at a time, and follows them to their end.
 *
 * A move:   WAITING -> RUNNING -> ENDING -> OVER
 *           WAITING -> OVER      if the plan no longer fits its partition, or a target is down
 *
 * ENDING: the controller no longer lists it, and a broker's metadata has yet to confirm its replicas. If that
 * never happens, somebody has cancelled or replaced it, and no further move starts.
 *
 * Only the moves that it was given count. The balancer's, and those that others start meanwhile, do not.
 */
#include "broker/tools/cli/rebalance.h"
#include "common/backoff.h"
#include "common/minmax.h"
#include "common/sort.h"

#include <stdio.h>

enum { PAUSE_MS_MIN = 10, PAUSE_MS_MAX = 500, BLOCKED_MS = 15000, CONFIRM_MS = 5000 };

enum move_state { MOVE_WAITING, MOVE_RUNNING, MOVE_ENDING, MOVE_OVER };

struct move {
    enum move_state state;
    int32_t index;         /* Of its partition in the plan. */
    struct id_list adding; /* Broker ids. */
    bool is_planned;       /* false: it was running before this command. */
    int64_t confirm_by_ms;
};

struct follower {
    struct rebalance *it;
    VEC(struct move) moves;
    int64_t skipped_count;
    bool is_called_off, has_failed;

    /* These are renewed in each round. */
    struct arena arena;
    struct map listed; /* A partition's index to its moving_partition. */
    const struct describe_cluster_response *brokers;
    int64_t counts[MOVE_OVER + 1], blocked_count;
};

/* ---- what the cluster says ---- */

static void look(struct follower *follower)
{
    struct rebalance *it = follower->it;
    arena_free(&follower->arena);
    map_free(&follower->listed);

    const moving_partitions *moving = rebalance_moving(it->client, &follower->arena);
    for (int32_t t = 0; t < moving->topics.count; t++)
        for (int32_t p = 0; p < moving->topics.items[t].partitions.count; p++) {
            moving_partition *listed = &moving->topics.items[t].partitions.items[p];
            const struct balance_partition *partition =
                rebalance_find(it, moving->topics.items[t].name, listed->partition_index);
            if (partition)
                map_put_int(&follower->listed, partition - it->partitions.items, listed);
        }
    follower->brokers = cluster_brokers(it->client, false, &follower->arena);
}

/* NULL: the partition does not move, or to other brokers. */
static const moving_partition *find_listed(const struct follower *follower, const struct move *move)
{
    const moving_partition *listed = map_get_int(&follower->listed, move->index);
    if (!listed || listed->adding_replicas.count != move->adding.count)
        return NULL;

    for (int32_t r = 0; r < listed->adding_replicas.count; r++)
        if (!ids_has(&move->adding, listed->adding_replicas.items[r]))
            return NULL;
    return listed;
}

enum placement { PLACED_THERE, PLACED_ELSEWHERE, PLACED_NOWHERE /* Its topic was deleted. */ };

/* Whether the partition's replicas are at these places of the plan, in any order. */
static enum placement find_placement(struct follower *follower, int32_t index, const struct id_list *places)
{
    struct rebalance *it = follower->it;
    const struct carried *carried = &it->carried.items[index];
    struct describe_topic_partitions_request_topic topic = {carried->topic};
    struct describe_topic_partitions_request_cursor cursor = {carried->topic, carried->partition};
    const struct describe_topic_partitions_request request = {
        .topics = {&topic, 1}, .response_partition_limit = 1, .cursor = &cursor};
    const struct describe_topic_partitions_response *response =
        client_must_ask(it->client, ANY_BROKER, API_DESCRIBE_TOPIC_PARTITIONS, 0, &request, &follower->arena);
    if (response->topics.count < 1 || response->topics.items[0].partitions.count < 1)
        return PLACED_NOWHERE;

    const struct describe_topic_partitions_response_partition *found =
        &response->topics.items[0].partitions.items[0];
    bool is_same = found->replica_nodes.count == places->count;
    for (int32_t r = 0; r < places->count && is_same; r++)
        is_same = ids_include(found->replica_nodes.items, found->replica_nodes.count,
                              it->carriers.items[places->ids[r]].id);
    return is_same ? PLACED_THERE : PLACED_ELSEWHERE;
}

/* ---- moves that end ---- */

static void confirm(struct follower *follower, struct move *move)
{
    const struct id_list *after = &follower->it->partitions.items[move->index].after;
    if (!move->is_planned || find_placement(follower, move->index, after) != PLACED_ELSEWHERE) {
        move->state = MOVE_OVER;
    } else if (client_now(follower->it->client) >= move->confirm_by_ms) {
        move->state = MOVE_OVER;
        follower->is_called_off = true;
    }
}

/* Returns whether one is still to be confirmed. */
static bool end_moves(struct follower *follower)
{
    bool is_unsure = false;
    for (size_t i = 0; i < follower->moves.count; i++) {
        struct move *move = &follower->moves.items[i];
        if (move->state == MOVE_RUNNING && !find_listed(follower, move)) {
            move->state = MOVE_ENDING;
            move->confirm_by_ms = client_now(follower->it->client) + CONFIRM_MS;
        }
        if (move->state == MOVE_ENDING)
            confirm(follower, move);
        is_unsure |= move->state == MOVE_ENDING;
    }
    return is_unsure;
}

/* ---- moves that start ---- */

struct traffic { /* Of one broker. */
    int32_t sending, receiving;
};

/* Counts the move for its leader and its targets, unless `limit` forbids it. One that copies nothing is free.
 */
static bool take_slots(const struct rebalance *it, struct traffic *traffic, int32_t index, int32_t limit)
{
    const struct balance_partition *partition = &it->partitions.items[index];
    struct id_list targets = rebalance_without(&partition->after, &partition->before);
    struct traffic *source = &traffic[it->carried.items[index].leader_place];
    if (targets.count == 0)
        return true;

    for (int32_t r = 0; r < targets.count; r++)
        if (traffic[targets.ids[r]].receiving >= limit || source->sending >= limit)
            return false;

    source->sending++;
    for (int32_t r = 0; r < targets.count; r++)
        traffic[targets.ids[r]].receiving++;
    return true;
}

static bool has_down_target(const struct follower *follower, const struct move *move)
{
    for (int32_t r = 0; r < move->adding.count; r++)
        if (!cluster_broker(follower->brokers, move->adding.ids[r]))
            return true;
    return false;
}

/* A request would replace the reassignment of somebody else, or undo it if it has ended. */
static bool still_fits(struct follower *follower, const struct move *move)
{
    const struct id_list *before = &follower->it->partitions.items[move->index].before;
    enum placement placement = find_placement(follower, move->index, before);
    bool fits = placement == PLACED_THERE && !map_get_int(&follower->listed, move->index) &&
                !has_down_target(follower, move);

    follower->skipped_count += !fits && placement != PLACED_NOWHERE;
    return fits;
}

static void start_moves(struct follower *follower)
{
    enum { REQUEST_MOVES_MAX = 1000 };
    struct rebalance *it = follower->it;
    struct arena *arena = &follower->arena;
    struct traffic *traffic = arena_zalloc(arena, it->carriers.count * sizeof *traffic);
    for (size_t i = 0; i < follower->moves.count; i++)
        if (follower->moves.items[i].state == MOVE_RUNNING)
            take_slots(it, traffic, follower->moves.items[i].index, INT32_MAX);

    struct alter_partition_reassignments_request *request =
        wire_new(arena, alter_partition_reassignments_request);
    wire_array(arena, &request->topics, alter_partition_reassignments_request_topic, REQUEST_MOVES_MAX);
    request->topics.count = 0;
    request->allow_replication_factor_change = false;

    for (size_t i = 0; i < follower->moves.count && request->topics.count < REQUEST_MOVES_MAX; i++) {
        struct move *move = &follower->moves.items[i];
        if (move->state != MOVE_WAITING || !take_slots(it, traffic, move->index, it->moves_max))
            continue;

        const struct carried *carried = &it->carried.items[move->index];
        const struct id_list *after = &it->partitions.items[move->index].after;
        move->state = still_fits(follower, move) ? MOVE_RUNNING : MOVE_OVER;
        if (move->state == MOVE_RUNNING)
            reassign_add(arena, request, carried->topic, carried->partition, rebalance_ids(it, after),
                         after->count);
    }

    if (request->topics.count)
        follower->has_failed |= rebalance_send(it, request, NULL) != 0;
}

/* ---- progress ---- */

/* A move needs all of its new replicas, and one to copy from. */
static bool is_blocked(const struct follower *follower, const struct move *move)
{
    const moving_partition *listed = find_listed(follower, move);
    if (!listed)
        return false;

    bool has_source = false;
    for (int32_t r = 0; r < listed->replicas.count; r++)
        has_source |= !ids_has(&move->adding, listed->replicas.items[r]) &&
                      cluster_broker(follower->brokers, listed->replicas.items[r]);
    return !has_source || has_down_target(follower, move);
}

static void count_moves(struct follower *follower)
{
    memset(follower->counts, 0, sizeof follower->counts);
    follower->blocked_count = 0;
    for (size_t i = 0; i < follower->moves.count; i++) {
        const struct move *move = &follower->moves.items[i];
        follower->counts[move->state]++;
        follower->blocked_count += move->state == MOVE_RUNNING && is_blocked(follower, move);
    }
}

static int64_t sum_sizes(struct rebalance *it, const struct describe_log_dirs_response_topic *topic)
{
    int64_t bytes = 0;
    for (int32_t p = 0; p < topic->partitions.count; p++) {
        const struct balance_partition *partition =
            rebalance_find(it, topic->name, topic->partitions.items[p].partition_index);
        int64_t size = topic->partitions.items[p].partition_size;
        if (partition)
            bytes += min_of(size, partition->size);
    }
    return bytes;
}

/* What a broker has of the replicas that are on their way to it. */
static int64_t copied_to(struct follower *follower, int32_t broker)
{
    struct rebalance *it = follower->it;
    struct describe_log_dirs_request *request = wire_new(&follower->arena, describe_log_dirs_request);
    wire_array(&follower->arena, &request->topics, describe_log_dirs_request_topic,
               (int32_t)follower->counts[MOVE_RUNNING]);
    request->topics.count = 0;

    /* The moves are in the order of their topics. */
    struct describe_log_dirs_request_topic *topic = NULL;
    int32_t *next =
        arena_alloc(&follower->arena, (size_t)(follower->counts[MOVE_RUNNING] + 1) * sizeof *next);
    for (size_t i = 0; i < follower->moves.count; i++) {
        const struct move *move = &follower->moves.items[i];
        const struct carried *carried = &it->carried.items[move->index];
        if (move->state != MOVE_RUNNING || !ids_has(&move->adding, broker))
            continue;
        if (!topic || !str_eq(topic->topic, carried->topic)) {
            topic = &request->topics.items[request->topics.count++];
            *topic = (struct describe_log_dirs_request_topic){carried->topic, {next, 0}};
        }
        *next++ = carried->partition;
        topic->partitions.count++;
    }

    void *body;
    if (!topic || client_ask(it->client, broker, API_DESCRIBE_LOG_DIRS, 4, request, &follower->arena, &body))
        return 0;

    int64_t bytes = 0;
    const struct describe_log_dirs_response *response = body;
    for (int32_t d = 0; d < response->results.count; d++)
        for (int32_t t = 0; t < response->results.items[d].topics.count; t++)
            bytes += sum_sizes(it, &response->results.items[d].topics.items[t]);
    return bytes;
}

static void show_progress(struct follower *follower, struct progress *progress)
{
    struct rebalance *it = follower->it;
    int64_t bytes = 0, left = follower->counts[MOVE_WAITING] + follower->counts[MOVE_RUNNING];
    for (size_t i = 0; i < follower->moves.count; i++) {
        const struct move *move = &follower->moves.items[i];
        if (move->state == MOVE_WAITING || move->state == MOVE_RUNNING)
            bytes += it->partitions.items[move->index].size * move->adding.count;
    }
    for (int32_t i = 0; i < follower->brokers->brokers.count; i++)
        bytes -= copied_to(follower, follower->brokers->brokers.items[i].broker_id);

    char size[SIZE_TEXT];
    progress_show(progress, client_now(it->client), left,
                  "%lld of %zu partitions are still being reassigned, %s remaining", (long long)left,
                  follower->moves.count, size_print(max_of(bytes, 0), size));
}

/* ---- all of it ---- */

/* Returns whether there is something left to wait for. */
static bool run_round(struct follower *follower)
{
    look(follower);
    bool is_unsure = end_moves(follower);
    if (!is_unsure && !follower->is_called_off && !follower->has_failed)
        start_moves(follower);
    count_moves(follower);

    bool may_start = !follower->is_called_off && !follower->has_failed && follower->counts[MOVE_WAITING];
    return may_start || follower->counts[MOVE_RUNNING] || follower->counts[MOVE_ENDING];
}

static enum follow_result conclude(const struct follower *follower)
{
    if (follower->counts[MOVE_RUNNING]) {
        fprintf(stderr,
                "cairn: %lld reassignments wait for brokers that are down, and continue when those are back. "
                "To use other brokers, run this command again\n",
                (long long)follower->counts[MOVE_RUNNING]);
        return FOLLOW_BLOCKED;
    }

    if (follower->is_called_off && !follower->has_failed)
        fprintf(stderr, "cairn: another command has cancelled or replaced a reassignment of this plan\n");
    if (follower->counts[MOVE_WAITING])
        fprintf(stderr,
                "cairn: %lld planned moves were not started; run this command again to plan them again\n",
                (long long)follower->counts[MOVE_WAITING]);
    if (follower->skipped_count)
        fprintf(stderr,
                "cairn: %lld planned moves were skipped, because their target is down or another command has "
                "moved their partition; run this command again\n",
                (long long)follower->skipped_count);

    bool is_complete = !follower->is_called_off && !follower->has_failed && !follower->skipped_count;
    return is_complete ? FOLLOW_DONE : FOLLOW_INCOMPLETE;
}

static enum follow_result follow(struct follower *follower)
{
    struct client *client = follower->it->client;
    struct progress progress = {.total = (int64_t)follower->moves.count};
    int64_t pause_ms = PAUSE_MS_MIN, over_count = 0, show_ms = 0, moved_ms = client_now(client);

    bool goes_on = run_round(follower);
    if (goes_on)
        fprintf(
            stderr,
            "Reassigning %zu partitions. A reassignment that has started continues if this command exits;\n"
            "run it again to do the rest. `cairn rebalance --cancel` cancels the unfinished ones.\n",
            follower->moves.count);

    for (; goes_on; goes_on = run_round(follower)) {
        int64_t now_ms = client_now(client);
        if (!follower->blocked_count || follower->blocked_count < follower->counts[MOVE_RUNNING])
            moved_ms = now_ms;
        else if (now_ms - moved_ms >= BLOCKED_MS)
            break;

        if (now_ms >= show_ms) {
            show_progress(follower, &progress);
            show_ms = now_ms + PAUSE_MS_MAX;
        }

        /* Small partitions move in an instant, and the next ones should not wait long for their turn. */
        bool has_moved = follower->counts[MOVE_OVER] > over_count;
        pause_ms = backoff_next_ms(has_moved ? 0 : pause_ms, PAUSE_MS_MIN, PAUSE_MS_MAX);
        over_count = follower->counts[MOVE_OVER];
        cluster_pause(client, pause_ms);
    }

    progress_clear(&progress);
    enum follow_result result = conclude(follower);
    vec_free(&follower->moves);
    map_free(&follower->listed);
    arena_free(&follower->arena);
    return result;
}

enum follow_result rebalance_follow_plan(struct rebalance *it)
{
    struct follower follower = {.it = it};
    for (int32_t i = 0; i < it->balance.partition_count; i++) {
        const struct balance_partition *partition = &it->partitions.items[i];
        if (ids_eq(&partition->before, &partition->after))
            continue;

        struct move move = {.state = MOVE_WAITING, .index = i, .is_planned = true};
        struct id_list targets = rebalance_without(&partition->after, &partition->before);
        for (int32_t r = 0; r < targets.count; r++)
            ids_add(&move.adding, it->carriers.items[targets.ids[r]].id);
        vec_push(&follower.moves, move);
    }
    return follow(&follower);
}

enum follow_result rebalance_follow_running(struct rebalance *it)
{
    struct follower follower = {.it = it};
    for (int32_t i = 0; i < it->balance.partition_count; i++) {
        const moving_partition *manual = it->carried.items[i].manual;
        if (!manual)
            continue;

        struct move move = {.state = MOVE_RUNNING, .index = i};
        for (int32_t r = 0; r < manual->adding_replicas.count && r < REPLICAS_MAX; r++)
            ids_add(&move.adding, manual->adding_replicas.items[r]);
        vec_push(&follower.moves, move);
    }
    return follow(&follower);
}
