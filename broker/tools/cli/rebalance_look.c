/* rebalance_look.c - what each broker carries, for `cairn rebalance`; see rebalance.h. */
#include "broker/tools/cli/rebalance.h"
#include "common/sort.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- brokers ---- */

/* `state` is NULL unless the broker is down. Then its replicas move to others. */
static void add_broker(struct rebalance *it, int32_t id, struct str rack, const char *state)
{
    vec_push(&it->carriers,
             ((struct carrier){.id = id, .state = state ? state : "serves", .is_down = state != NULL}));
    vec_push(&it->brokers,
             ((struct balance_broker){.rack = rack, .role = state ? BALANCE_LEAVES : BALANCE_TAKES}));
    map_put_int(&it->ids, id, (void *)it->brokers.count);
}

/* A replica can stand where there is no broker any more. */
static int32_t place_of(struct rebalance *it, int32_t id)
{
    if (!map_get_int(&it->ids, id))
        add_broker(it, id, STR_NULL, "gone");
    return (int32_t)(intptr_t)map_get_int(&it->ids, id) - 1;
}

static void exclude_brokers(struct rebalance *it)
{
    const char *text;
    for (int at = 0; (text = arg_next(it->args, "--exclude-broker", &at));) {
        int32_t id = (int32_t)arg_number("--exclude-broker", text, 0, INT32_MAX);
        size_t place = (size_t)(intptr_t)map_get_int(&it->ids, id);
        if (!place && it->looked) /* It was known only by its replicas, and they have gone. */
            continue;
        if (!place) {
            fprintf(stderr,
                    "cairn: broker %d is not registered; `cairn cluster describe` lists the brokers\n", id);
            exit(1);
        }
        it->brokers.items[place - 1].role = BALANCE_LEAVES;
        it->carriers.items[place - 1].state = "leaves";
        it->carriers.items[place - 1].is_excluded = true;
    }
}

/* The balancer empties a broker that is being removed, and one in maintenance is expected back. */
static void respect_marks(struct rebalance *it, const balancer_status *status)
{
    for (size_t i = 0; status && i < it->carriers.count; i++) {
        struct carrier *carrier = &it->carriers.items[i];
        const struct describe_balancer_response_broker *marks = balancer_status_broker(status, carrier->id);
        if (!marks)
            continue;

        if (marks->is_removing && !carrier->is_down) {
            carrier->state = "removing";
            it->brokers.items[i].role = BALANCE_KEEPS;
        } else if (marks->is_in_maintenance || (carrier->is_down && marks->repairs_held_ms > 0)) {
            carrier->state = "maintenance";
            carrier->is_down = false;
            it->brokers.items[i].role = BALANCE_KEEPS;
        }
    }
}

/* ---- partitions ---- */

struct visit {
    struct rebalance *it;
    const balancer_status *status;
};

/* The controller elects no broker in maintenance. */
static bool awaits_election(const struct visit *visit,
                            const struct describe_topic_partitions_response_partition *partition)
{
    if (partition->replica_nodes.count < 1)
        return false;

    int32_t first = partition->replica_nodes.items[0];
    if (partition->leader_id == first ||
        !ids_include(partition->isr_nodes.items, partition->isr_nodes.count, first))
        return false;

    const struct describe_balancer_response_broker *marks =
        visit->status ? balancer_status_broker(visit->status, first) : NULL;
    return !marks || !marks->is_in_maintenance;
}

static void visit_topic(void *context, const struct describe_topic_partitions_response_topic *topic)
{
    const struct visit *visit = context;
    struct rebalance *it = visit->it;
    struct str name = topic->name;
    if (!map_get_str(&it->topics, name)) { /* Otherwise it goes on from the page before. */
        name = arena_str(&it->arena, name);
        map_put_str(&it->topics, name, (void *)(it->carried.count + 1));
        it->balance.topic_count++;
    } else {
        name = vec_last(&it->carried).topic;
    }
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct describe_topic_partitions_response_partition *from = &topic->partitions.items[i];
        int32_t count = from->replica_nodes.count, *ids = from->replica_nodes.items;
        struct balance_partition *to = vec_add(&it->partitions);
        to->topic = it->balance.topic_count - 1;
        to->stuck = from->leader_id < 0 || count > REPLICAS_MAX;
        for (int32_t r = 0; r < count && r < REPLICAS_MAX; r++)
            ids_add(&to->before, place_of(it, ids[r]));

        struct carried carried = {.topic = name,
                                  .partition = from->partition_index,
                                  .led_by_first = !awaits_election(visit, from),
                                  .obstacle =
                                      to->stuck ? "the partition has no leader to replicate from" : NULL,
                                  .leader_place = from->leader_id < 0 ? 0 : place_of(it, from->leader_id)};
        vec_push(&it->carried, carried);
    }
}

struct balance_partition *rebalance_find(struct rebalance *it, struct str topic, int32_t partition)
{
    size_t first = (size_t)(intptr_t)map_get_str(&it->topics, topic), at = first + (size_t)partition - 1;
    if (!first || partition < 0 || at >= it->carried.count || it->carried.items[at].partition != partition ||
        !str_eq(it->carried.items[at].topic, topic))
        return NULL;
    return &it->partitions.items[at];
}

const moving_partitions *rebalance_moving(struct client *client, struct arena *arena)
{
    struct list_partition_reassignments_request *request =
        wire_new(arena, list_partition_reassignments_request);
    request->topics.count = -1;
    const moving_partitions *moving =
        client_must_ask(client, ANY_BROKER, API_LIST_PARTITION_REASSIGNMENTS, 0, request, arena);
    if (client_complain("cannot describe", STR("partition reassignments"), moving->error_code,
                        moving->error_message))
        exit(1);
    return moving;
}

/* Replicas that are on their way out count no more. */
static void note_moves(struct rebalance *it, const moving_partitions *moving)
{
    for (int32_t t = 0; t < moving->topics.count; t++)
        for (int32_t p = 0; p < moving->topics.items[t].partitions.count; p++) {
            const moving_partition *move = &moving->topics.items[t].partitions.items[p];
            struct balance_partition *partition =
                rebalance_find(it, moving->topics.items[t].name, move->partition_index);
            if (!partition)
                continue;

            it->carried.items[partition - it->partitions.items].running = move;
            for (int32_t r = 0; r < move->removing_replicas.count; r++) {
                int32_t place = place_of(it, move->removing_replicas.items[r]);
                ids_remove(&partition->before, place);
                it->carriers.items[place].departing++;
            }
        }
}

static void note_manual(struct rebalance *it, struct carried *carried)
{
    carried->manual = carried->running;
    it->manual_count += carried->manual != NULL;
}

/* A status lists only so many moves, but counts all. */
static bool has_only_manual_moves(const balancer_status *status)
{
    for (int32_t i = 0; i < status->reasons.count; i++)
        if (str_is(status->reasons.items[i].reason, move_reason_name(MOVE_MANUAL)))
            return status->reasons.items[i].running_count == status->running_count;
    return false;
}

/* Where there is a balancer, a move is manual only if the status says so. */
static void note_owners(struct rebalance *it, const balancer_status *status)
{
    if (!status || (status->moves.count < status->running_count && has_only_manual_moves(status))) {
        for (size_t i = 0; i < it->carried.count; i++)
            note_manual(it, &it->carried.items[i]);
        return;
    }

    for (int32_t i = 0; i < status->moves.count; i++) {
        const struct describe_balancer_response_move *move = &status->moves.items[i];
        struct balance_partition *partition = rebalance_find(it, move->topic, move->partition);
        if (!partition)
            continue;

        struct carried *carried = &it->carried.items[partition - it->partitions.items];
        if (is_balancers_move(move)) {
            it->balancer_count++;
            carried->obstacle = "the balancer is moving it; see `cairn rebalance --status`";
            partition->stuck = true;
        } else {
            note_manual(it, carried);
        }
    }
}

/* ---- bytes ---- */

static void weigh_dir(struct rebalance *it, struct carrier *carrier,
                      const struct describe_log_dirs_response_result *dir)
{
    for (int32_t t = 0; t < dir->topics.count; t++)
        for (int32_t p = 0; p < dir->topics.items[t].partitions.count; p++) {
            const struct describe_log_dirs_response_partition *log =
                &dir->topics.items[t].partitions.items[p];
            struct balance_partition *partition =
                rebalance_find(it, dir->topics.items[t].name, log->partition_index);
            carrier->unseen += !partition;
            if (!partition || log->is_future_key)
                continue;
            if (ids_has(&partition->before, (int32_t)(carrier - it->carriers.items)))
                carrier->stored_bytes += log->partition_size;
            if (log->partition_size > partition->size)
                partition->size = log->partition_size;
        }
}

static void weigh_broker(struct rebalance *it, struct carrier *carrier, struct balance_broker *broker)
{
    struct describe_log_dirs_request *request = wire_new(&it->arena, describe_log_dirs_request);
    void *answer;
    request->topics.count = -1;
    if (client_ask(it->client, carrier->id, API_DESCRIBE_LOG_DIRS, 5, request, &it->arena, &answer)) {
        broker->role = BALANCE_KEEPS;
        carrier->state = "silent";
        return;
    }
    const struct describe_log_dirs_response *response = answer;
    if (client_complain("cannot describe", STR("log directories"), response->error_code, STR_NULL))
        exit(1);
    carrier->has_responded = true;
    carrier->dirs = arena_alloc(&it->arena, ((size_t)response->results.count + 1) * sizeof *carrier->dirs);
    for (int32_t d = 0; d < response->results.count; d++) {
        const struct describe_log_dirs_response_result *dir = &response->results.items[d];
        weigh_dir(it, carrier, dir);
        if (!dir->error_code && !dir->is_cordoned)
            rebalance_add_dir(carrier, dir);
    }
    broker->capacity = rebalance_capacity(carrier);
    if (!carrier->dir_count) {
        broker->role = BALANCE_KEEPS;
        carrier->state = "cordoned";
    }
}

/* Replicas that are still catching up count with their full size. */
static void set_rooms(struct rebalance *it)
{
    int64_t largest = 0;
    for (size_t p = 0; p < it->partitions.count; p++)
        largest = it->partitions.items[p].size > largest ? it->partitions.items[p].size : largest;

    for (size_t i = 0; i < it->brokers.count; i++) {
        const struct carrier *carrier = &it->carriers.items[i];
        it->brokers.items[i].room =
            carrier->dir_count ? rebalance_room(carrier, largest) + carrier->stored_bytes : 0;
    }

    for (size_t p = 0; p < it->partitions.count; p++) {
        const struct balance_partition *partition = &it->partitions.items[p];
        for (int32_t r = 0; r < partition->before.count; r++)
            it->brokers.items[partition->before.ids[r]].room -= partition->size;
    }
}

/* ---- the plan ---- */

/* Why a planned move must not start; NULL: it may. */
static const char *find_obstacle(struct rebalance *it, const struct balance_partition *partition)
{
    bool has_size = false;
    for (int32_t r = 0; r < partition->before.count; r++) {
        has_size |= it->carriers.items[partition->before.ids[r]].has_responded;
        if (!client_peer(it->client, it->carriers.items[partition->after.ids[r]].id))
            return "too few brokers have room to replace all of its replicas on unregistered brokers";
    }
    return has_size ? NULL : "its size is not known, because none of its brokers responds";
}

static void plan(struct rebalance *it)
{
    for (bool again = true; again;) {
        set_rooms(it);
        balance_plan(&it->balance);

        again = false;
        for (size_t p = 0; p < it->partitions.count; p++) {
            struct balance_partition *partition = &it->partitions.items[p];
            const char *obstacle = partition->stuck ? NULL : find_obstacle(it, partition);
            if (!obstacle)
                continue;
            it->carried.items[p].obstacle = obstacle;
            partition->stuck = true;
            again |= !ids_eq(&partition->before, &partition->after);
        }
    }
}

/* ---- all of it ---- */

void rebalance_forget(struct rebalance *it)
{
    vec_free(&it->carriers);
    vec_free(&it->carried);
    vec_free(&it->brokers);
    vec_free(&it->partitions);
    map_free(&it->ids);
    map_free(&it->topics);
    arena_free(&it->arena);
    it->balance = (struct balance){0};
    it->manual_count = it->balancer_count = 0;
}

void rebalance_look(struct rebalance *it)
{
    rebalance_forget(it);
    const struct describe_cluster_response *cluster = cluster_brokers(it->client, true, &it->arena);
    for (int32_t i = 0; i < cluster->brokers.count; i++)
        add_broker(it, cluster->brokers.items[i].broker_id, cluster->brokers.items[i].rack,
                   cluster->brokers.items[i].is_fenced ? "fenced" : NULL);

    const moving_partitions *moving = rebalance_moving(it->client, &it->arena);
    struct visit visit = {it, balancer_client_describe_if_any(it->client, &it->arena)};
    if (cluster_topics(it->client, NULL, 0, visit_topic, &visit))
        exit(1);
    note_moves(it, moving);
    note_owners(it, visit.status);

    for (size_t i = 0; i < it->brokers.count; i++)
        if (it->brokers.items[i].role == BALANCE_TAKES)
            weigh_broker(it, &it->carriers.items[i], &it->brokers.items[i]);
    respect_marks(it, visit.status);
    exclude_brokers(it);

    it->looked = true;
    it->balance.scope = arg_flag(it->args, "--repair-only") ? BALANCE_LEAVING_ONLY : BALANCE_ALL;
    it->balance.brokers = it->brokers.items;
    it->balance.broker_count = (int32_t)it->brokers.count;
    it->balance.partitions = it->partitions.items;
    it->balance.partition_count = (int32_t)it->partitions.count;
    plan(it);
}

int32_t *rebalance_ids(struct rebalance *it, const struct id_list *places)
{
    int32_t *ids = arena_alloc(&it->arena, ((size_t)places->count + 1) * sizeof *ids);
    for (int32_t i = 0; i < places->count; i++)
        ids[i] = it->carriers.items[places->ids[i]].id;
    return ids;
}

struct id_list rebalance_without(const struct id_list *these, const struct id_list *others)
{
    struct id_list left = *these;
    for (int32_t i = 0; i < others->count; i++)
        ids_remove(&left, others->ids[i]);
    return left;
}
