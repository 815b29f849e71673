/* rebalance_run.c - carries a plan out, or takes it back, for `cairn rebalance`; see rebalance.h. */
#include "broker/cli/elect.h"
#include "broker/cli/rebalance.h"
#include "broker/cli/table.h"
#include "broker/cli/throttle.h"
#include "broker/client/terminal.h"
#include "broker/metadata/image.h"

#include <stdio.h>
#include <unistd.h>

enum { PORTION = 1000, PAUSE_MS = 500, TELL_MS = 5000, BLOCKED_MS = 15000 };

typedef struct list_partition_reassignments_response_partition moving_partition;

/* ---- moving ---- */

static int send_moves(struct rebalance *it, const struct alter_partition_reassignments_request *request,
                      struct table *done)
{
    const struct alter_partition_reassignments_response *response =
        client_must_ask(it->client, ANY_BROKER, API_ALTER_PARTITION_REASSIGNMENTS, 1, request, &it->arena);
    int status =
        client_complain("cannot reassign", STR("partitions"), response->error_code, response->error_message);
    for (int32_t t = 0; t < response->responses.count; t++)
        for (int32_t p = 0; p < response->responses.items[t].partitions.count; p++) {
            const struct alter_partition_reassignments_response_partition *result =
                &response->responses.items[t].partitions.items[p];
            if (result->error_code !=
                KE_NO_REASSIGNMENT_IN_PROGRESS) /* It has arrived before we took it back. */
                status |= client_complain("cannot reassign",
                                          arena_printf(&it->arena, "%.*s-%d",
                                                       STR_ARG(response->responses.items[t].name),
                                                       result->partition_index),
                                          result->error_code, result->error_message);
            if (result->error_code || !done)
                continue;
            table_text(done, response->responses.items[t].name);
            table_int(done, result->partition_index);
        }
    return status;
}

/* Settings are only for brokers that are registered. */
static void drop_gone(struct rebalance *it, struct copy *copy)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < copy->from_count; i++)
        if (client_peer(it->client, copy->from[i]))
            copy->from[kept++] = copy->from[i];
    copy->from_count = kept;
}

static int limit(struct rebalance *it, struct copy *copies, size_t count, int64_t rate)
{
    for (size_t i = 0; i < count; i++)
        drop_gone(it, &copies[i]);
    config_answer *refusal = rate < 0 ? NULL : throttle_copies(it->client, &it->arena, copies, count, rate);
    return refusal ? client_complain("cannot set the replication throttle of", refusal->resource_name,
                                     refusal->error_code, refusal->error_message)
                   : 0;
}

static struct copy copy_of(struct rebalance *it, int32_t index)
{
    const struct balance_partition *partition = &it->balance.partitions[index];
    struct id_list added = rebalance_without(&partition->after, &partition->before);
    return (struct copy){it->carried.items[index].topic,
                         it->carried.items[index].partition,
                         rebalance_ids(it, &partition->before),
                         rebalance_ids(it, &added),
                         partition->before.count,
                         added.count};
}

int rebalance_start(struct rebalance *it, int64_t throttle)
{
    VEC(struct copy) copies = {0};
    struct alter_partition_reassignments_request *request =
        wire_new(&it->arena, alter_partition_reassignments_request);
    for (int32_t i = 0; throttle >= 0 && i < it->balance.partition_count; i++)
        if (!ids_eq(&it->balance.partitions[i].before, &it->balance.partitions[i].after))
            vec_push(&copies, copy_of(it, i));
    int status = rebalance_choose_dirs(it) || limit(it, copies.items, copies.count, throttle);
    vec_free(&copies);
    wire_array(&it->arena, &request->topics, alter_partition_reassignments_request_topic, PORTION);
    request->topics.count = 0;
    request->allow_replication_factor_change = false;
    for (int32_t i = 0; i < it->balance.partition_count && !status; i++) {
        const struct balance_partition *partition = &it->balance.partitions[i];
        if (!ids_eq(&partition->before, &partition->after))
            reassign_add(&it->arena, request, it->carried.items[i].topic, it->carried.items[i].partition,
                         rebalance_ids(it, &partition->after), partition->after.count);
        if (request->topics.count == PORTION ||
            (request->topics.count && i + 1 == it->balance.partition_count)) {
            status = send_moves(it, request, NULL);
            request->topics.count = 0;
        }
    }
    return status;
}

static bool is_futile(const struct rebalance *it, const moving_partition *move)
{
    for (size_t i = 0; i < it->brokers.count; i++)
        if (it->brokers.items[i].role == BALANCE_LEAVES &&
            has_id(move->adding_replicas.items, move->adding_replicas.count, it->carriers.items[i].id))
            return true;
    return false;
}

static int cancel_moves(struct rebalance *it, const moving_partitions *moving, bool all, struct table *done)
{
    struct alter_partition_reassignments_request *request =
        wire_new(&it->arena, alter_partition_reassignments_request);
    int32_t count = 0;
    for (int32_t t = 0; t < moving->topics.count; t++)
        count += moving->topics.items[t].partitions.count;
    wire_array(&it->arena, &request->topics, alter_partition_reassignments_request_topic, count);
    request->topics.count = 0;
    for (int32_t t = 0; t < moving->topics.count; t++)
        for (int32_t p = 0; p < moving->topics.items[t].partitions.count; p++)
            if (all || is_futile(it, &moving->topics.items[t].partitions.items[p]))
                reassign_add(&it->arena, request, moving->topics.items[t].name,
                             moving->topics.items[t].partitions.items[p].partition_index, NULL, -1);
    if (!all && request->topics.count)
        fprintf(stderr, "Cancelling %d reassignments to brokers that are down or excluded.\n",
                request->topics.count);
    return request->topics.count ? send_moves(it, request, done) : 0;
}

int rebalance_cancel(struct rebalance *it, const moving_partitions *moving, struct table *done)
{
    return cancel_moves(it, moving, true, done);
}

int rebalance_cancel_futile(struct rebalance *it, const moving_partitions *moving)
{
    return cancel_moves(it, moving, false, NULL);
}

int rebalance_throttle(struct rebalance *it, const moving_partitions *moving, int64_t rate)
{
    VEC(struct copy) copies = {0};
    for (int32_t t = 0; t < moving->topics.count; t++)
        for (int32_t p = 0; p < moving->topics.items[t].partitions.count; p++) {
            const moving_partition *move = &moving->topics.items[t].partitions.items[p];
            vec_push(&copies, ((struct copy){moving->topics.items[t].name, move->partition_index,
                                             move->replicas.items, move->adding_replicas.items,
                                             move->replicas.count, move->adding_replicas.count}));
        }
    int status = limit(it, copies.items, copies.count, rate);
    vec_free(&copies);
    return status;
}

/* ---- telling how far it is ---- */

struct progress { /* What is still to come. */
    int64_t partitions, bytes;
    int64_t blocked; /* Partitions that wait for a broker that is down. */
};

/* What a broker has of those that come to it. */
static int64_t copied_to(struct rebalance *it, const moving_partitions *moving, int32_t broker,
                         struct arena *arena)
{
    struct describe_log_dirs_request *request = wire_new(arena, describe_log_dirs_request);
    int64_t bytes = 0;
    void *answer;
    wire_array(arena, &request->topics, describe_log_dirs_request_topic, moving->topics.count);
    request->topics.count = 0;
    for (int32_t t = 0; t < moving->topics.count; t++) {
        struct describe_log_dirs_request_topic *topic = &request->topics.items[request->topics.count];
        int32_t count = moving->topics.items[t].partitions.count;
        topic->topic = moving->topics.items[t].name;
        topic->partitions.items = arena_alloc(arena, (size_t)count * sizeof(int32_t));
        for (int32_t p = 0; p < count; p++) {
            const moving_partition *move = &moving->topics.items[t].partitions.items[p];
            if (has_id(move->adding_replicas.items, move->adding_replicas.count, broker))
                topic->partitions.items[topic->partitions.count++] = move->partition_index;
        }
        request->topics.count += topic->partitions.count > 0;
    }
    if (!request->topics.count ||
        client_ask(it->client, broker, API_DESCRIBE_LOG_DIRS, 4, request, arena, &answer))
        return 0;
    const struct describe_log_dirs_response *response = answer;
    for (int32_t d = 0; d < response->results.count; d++)
        for (int32_t t = 0; t < response->results.items[d].topics.count; t++) {
            const struct describe_log_dirs_response_topic *topic =
                &response->results.items[d].topics.items[t];
            for (int32_t p = 0; p < topic->partitions.count; p++) {
                const struct balance_partition *partition =
                    rebalance_find(it, topic->name, topic->partitions.items[p].partition_index);
                int64_t size = topic->partitions.items[p].partition_size;
                bytes += !partition ? 0 : size < partition->size ? size : partition->size;
            }
        }
    return bytes;
}

/* A move needs all of its new replicas, and one to copy from. */
static bool is_blocked(const struct describe_cluster_response *running, const moving_partition *move)
{
    bool has_source = false;
    for (int32_t r = 0; r < move->replicas.count; r++) {
        int32_t id = move->replicas.items[r];
        bool is_new = has_id(move->adding_replicas.items, move->adding_replicas.count, id);
        if (is_new && !cluster_broker(running, id))
            return true;
        has_source |= !is_new && cluster_broker(running, id);
    }
    return !has_source;
}

static struct progress look_ahead(struct rebalance *it)
{
    struct arena arena = {0};
    struct progress left = {0};
    const moving_partitions *moving = rebalance_moving(it->client, &arena);
    const struct describe_cluster_response *running = cluster_brokers(it->client, false, &arena);
    for (int32_t t = 0; t < moving->topics.count; t++)
        for (int32_t p = 0; p < moving->topics.items[t].partitions.count; p++) {
            const moving_partition *move = &moving->topics.items[t].partitions.items[p];
            const struct balance_partition *partition =
                rebalance_find(it, moving->topics.items[t].name, move->partition_index);
            left.partitions++;
            left.blocked += is_blocked(running, move);
            left.bytes += partition ? partition->size * move->adding_replicas.count : 0;
        }
    for (size_t i = 0; i < it->carriers.count && left.partitions; i++)
        if (cluster_broker(running, it->carriers.items[i].id))
            left.bytes -= copied_to(it, moving, it->carriers.items[i].id, &arena);
    arena_free(&arena);
    return left;
}

int rebalance_follow(struct rebalance *it)
{
    bool typed = isatty(STDERR_FILENO); /* One line that changes; or else one now and then. */
    struct progress left = look_ahead(it), all = left;
    int64_t next_ms = 0, moved_ms = client_now(it->client);
    if (left.partitions)
        fprintf(
            stderr,
            "Reassigning %lld partitions. The reassignment continues if this command exits; run it again\n"
            "to follow the progress. `cairn rebalance --cancel` cancels the unfinished reassignments.\n",
            (long long)left.partitions);
    for (; left.partitions; left = look_ahead(it)) {
        char bytes[SIZE_TEXT];
        if (left.blocked < left.partitions)
            moved_ms = client_now(it->client);
        else if (client_now(it->client) - moved_ms >= BLOCKED_MS)
            break;
        if (typed || client_now(it->client) >= next_ms) {
            if (typed)
                terminal_erase_line();
            fprintf(stderr, "%lld of %lld partitions are still being reassigned, %s remaining%s",
                    (long long)left.partitions, (long long)all.partitions, size_print(left.bytes, bytes),
                    typed ? "" : "\n");
            next_ms = client_now(it->client) + TELL_MS;
        }
        cluster_pause(it->client, PAUSE_MS);
    }
    if (typed && all.partitions)
        terminal_erase_line();
    if (left.partitions)
        fprintf(stderr,
                "cairn: %lld reassignments wait for brokers that are down, and continue when those are back. "
                "To use other brokers, run this command again\n",
                (long long)left.partitions);
    return left.partitions > 0;
}

/* ---- afterwards ---- */

/* Also those of a command that was interrupted: which topics have any, the cluster knows. */
static int lift_throttles(struct rebalance *it)
{
    struct str keys[] = {THROTTLED_LEADERS, THROTTLED_FOLLOWERS}, topic;
    struct describe_configs_request *request = wire_new(&it->arena, describe_configs_request);
    void *ignored;
    config_answer *refusal = NULL;
    bool any = false;
    wire_array(&it->arena, &request->resources, describe_configs_request_resource, it->balance.topic_count);
    request->resources.count = 0;
    for (size_t at = 0; map_next_key(&it->topics, &at, &topic, &ignored);) {
        struct describe_configs_request_resource *resource =
            &request->resources.items[request->resources.count++];
        resource->resource_type = RESOURCE_TOPIC;
        resource->resource_name = topic;
        resource->configuration_keys.items = keys;
        resource->configuration_keys.count = countof(keys);
    }
    const struct describe_configs_response *response =
        client_must_ask(it->client, ANY_BROKER, API_DESCRIBE_CONFIGS, 4, request, &it->arena);
    for (int32_t i = 0; i < response->results.count && !refusal; i++) {
        bool limited = false;
        for (int32_t c = 0; c < response->results.items[i].configs.count; c++)
            limited |=
                !str_empty(response->results.items[i].configs.items[c].value) &&
                !str_is(response->results.items[i].configs.items[c].value, "*"); /* That is an operator's. */
        any |= limited;
        if (limited)
            refusal = throttle_lift_topic(it->client, &it->arena, response->results.items[i].resource_name);
    }
    for (int32_t i = 0; i < it->balance.broker_count && any && !refusal; i++)
        if (client_peer(it->client, it->carriers.items[i].id))
            refusal = throttle_lift_broker(it->client, &it->arena, it->carriers.items[i].id);
    return refusal ? client_complain("cannot remove the replication throttle of", refusal->resource_name,
                                     refusal->error_code, refusal->error_message)
                   : 0;
}

static int elect_first(struct rebalance *it)
{
    struct elect_leaders_request *request = wire_new(&it->arena, elect_leaders_request);
    wire_array(&it->arena, &request->topic_partitions, elect_leaders_request_topic_partition,
               it->balance.partition_count);
    request->topic_partitions.count = 0;
    for (size_t i = 0; i < it->carried.count; i++) {
        struct carried *carried = &it->carried.items[i];
        if (carried->led_by_first)
            continue;
        struct elect_leaders_request_topic_partition *wanted =
            &request->topic_partitions.items[request->topic_partitions.count++];
        wanted->topic = carried->topic;
        wanted->partitions.items = &carried->partition;
        wanted->partitions.count = 1;
    }
    return request->topic_partitions.count ? cluster_elect(it->client, request, NULL) : 0;
}

int rebalance_finish(struct rebalance *it)
{
    rebalance_look(it);
    int status = lift_throttles(it);
    return elect_first(it) | status;
}
