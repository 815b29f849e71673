/* rebalance_run.c - prepares, cancels and finishes the moves of `cairn rebalance`; see rebalance.h. */
#include "broker/tools/cli/elect.h"
#include "broker/tools/cli/rebalance.h"
#include "common/sort.h"

#include <stdio.h>

/* ---- moving ---- */

int rebalance_send(struct rebalance *it, const struct alter_partition_reassignments_request *request,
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

int rebalance_prepare(struct rebalance *it)
{
    VEC(struct copy) copies = {0};
    for (int32_t i = 0; it->throttle >= 0 && i < it->balance.partition_count; i++)
        if (!ids_eq(&it->balance.partitions[i].before, &it->balance.partitions[i].after))
            vec_push(&copies, copy_of(it, i));

    int status = rebalance_choose_dirs(it) || rebalance_throttle(it, copies.items, copies.count);
    vec_free(&copies);
    return status;
}

/* ---- moves that are running ---- */

static struct alter_partition_reassignments_request *cancel_request(struct rebalance *it, int32_t count)
{
    struct alter_partition_reassignments_request *request =
        wire_new(&it->arena, alter_partition_reassignments_request);
    wire_array(&it->arena, &request->topics, alter_partition_reassignments_request_topic, count);
    request->topics.count = 0;
    return request;
}

int rebalance_cancel(struct rebalance *it, const moving_partitions *moving, struct table *done)
{
    int32_t count = 0;
    for (int32_t t = 0; t < moving->topics.count; t++)
        count += moving->topics.items[t].partitions.count;

    struct alter_partition_reassignments_request *request = cancel_request(it, count);
    for (int32_t t = 0; t < moving->topics.count; t++)
        for (int32_t p = 0; p < moving->topics.items[t].partitions.count; p++)
            reassign_add(&it->arena, request, moving->topics.items[t].name,
                         moving->topics.items[t].partitions.items[p].partition_index, NULL, -1);
    return count ? rebalance_send(it, request, done) : 0;
}

static bool is_futile(const struct rebalance *it, const moving_partition *move)
{
    for (size_t i = 0; i < it->brokers.count; i++)
        if (it->brokers.items[i].role == BALANCE_LEAVES &&
            ids_include(move->adding_replicas.items, move->adding_replicas.count, it->carriers.items[i].id))
            return true;
    return false;
}

int rebalance_adopt(struct rebalance *it)
{
    struct alter_partition_reassignments_request *futile = cancel_request(it, it->manual_count);
    VEC(struct copy) copies = {0};
    for (size_t i = 0; i < it->carried.count; i++) {
        const struct carried *carried = &it->carried.items[i];
        const moving_partition *move = carried->manual;
        if (move && is_futile(it, move))
            reassign_add(&it->arena, futile, carried->topic, carried->partition, NULL, -1);
        else if (move)
            vec_push(&copies, ((struct copy){carried->topic, carried->partition, move->replicas.items,
                                             move->adding_replicas.items, move->replicas.count,
                                             move->adding_replicas.count}));
    }

    if (futile->topics.count)
        fprintf(stderr, "Cancelling %d reassignments to brokers that are down or excluded.\n",
                futile->topics.count);
    int status = (futile->topics.count && rebalance_send(it, futile, NULL)) ||
                 rebalance_throttle(it, copies.items, copies.count);
    vec_free(&copies);
    return status;
}

/* ---- afterwards ---- */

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
    int status = rebalance_lift_throttle(it);
    return elect_first(it) | status;
}
