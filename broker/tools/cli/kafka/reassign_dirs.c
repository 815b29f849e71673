/* reassign_dirs.c - directories of replicas, for `kafka-reassign-partitions`; see reassign.h. */
#include "broker/tools/cli/kafka/reassign.h"

#include "broker/tools/cli/kafka/errors.h"

#include <stdlib.h>

enum { PAUSE_MS = 100, PATIENCE_MS = 10000 };

struct dir_view moves_dirs_find(struct admin *admin, struct str topic, int32_t partition, int32_t broker)
{
    struct dir_view view = {STR_NULL, STR_NULL};
    struct describe_log_dirs_request *request = wire_new(&admin->arena, describe_log_dirs_request);
    void *answer;
    wire_array(&admin->arena, &request->topics, describe_log_dirs_request_topic, 1);
    request->topics.items[0].topic = topic;
    request->topics.items[0].partitions.items = &partition;
    request->topics.items[0].partitions.count = 1;
    if (client_ask(admin->client, broker, API_DESCRIBE_LOG_DIRS, 4, request, &admin->arena, &answer))
        return view;
    const struct describe_log_dirs_response *response = answer;
    for (int32_t d = 0; d < response->results.count; d++)
        for (int32_t t = 0; t < response->results.items[d].topics.count; t++)
            for (int32_t p = 0; p < response->results.items[d].topics.items[t].partitions.count; p++)
                if (response->results.items[d].topics.items[t].partitions.items[p].is_future_key)
                    view.future = response->results.items[d].log_dir;
                else
                    view.current = response->results.items[d].log_dir;
    return view;
}

/* ---- printing ---- */

void moves_dirs_print(struct admin *admin, const struct moves *moves, bool dirs)
{
    struct buf out = {0};
    const struct metadata_response *all = admin_topics(admin);
    buf_printf(&out, "{\"version\":1,\"partitions\":[");
    for (size_t i = 0; i < moves->items.count; i++) {
        const struct move *move = &moves->items.items[i];
        int32_t count = move->count;
        const int32_t *replicas = dirs ? moves_current(all, move, &count) : move->replicas;
        buf_printf(&out, "%s{\"topic\":", i ? "," : "");
        buf_put_json(&out, move->topic);
        buf_printf(&out, ",\"partition\":%d,\"replicas\":[", move->partition);
        for (int32_t r = 0; r < count; r++)
            buf_printf(&out, "%s%d", r ? "," : "", replicas[r]);
        buf_printf(&out, "],\"log_dirs\":[");
        for (int32_t r = 0; r < count; r++) {
            struct str dir =
                dirs ? moves_dirs_find(admin, move->topic, move->partition, replicas[r]).current : STR_NULL;
            buf_printf(&out, r ? "," : "");
            buf_put_json(&out, dir.size < 0 ? STR("any") : dir);
        }
        buf_printf(&out, "]}");
    }
    printf("%.*s]}\n", (int)out.size, (char *)out.data);
    buf_free(&out);
}

/* ---- moves ---- */

struct dir_move {
    const struct move *move;
    int32_t broker;
    struct str dir;
};

struct dir_moves {
    VEC(struct dir_move) items; /* By broker, topic and partition. */
};

static int by_broker(const void *a, const void *b)
{
    const struct dir_move *first = a, *second = b;
    int order = (first->broker > second->broker) - (first->broker < second->broker);
    return order ? order : (first->move > second->move) - (first->move < second->move);
}

static void collect(struct dir_moves *out, const struct moves *moves)
{
    for (size_t i = 0; i < moves->items.count; i++)
        for (int32_t r = 0; r < moves->items.items[i].count; r++)
            if (moves->items.items[i].dirs[r].size >= 0)
                vec_push(&out->items,
                         ((struct dir_move){&moves->items.items[i], moves->items.items[i].replicas[r],
                                            moves->items.items[i].dirs[r]}));
    if (out->items.count)
        qsort(out->items.items, out->items.count, sizeof *out->items.items, by_broker);
}

bool moves_dirs_report(struct admin *admin, const struct moves *moves)
{
    struct dir_moves all = {0};
    bool done = true;
    collect(&all, moves);
    for (size_t i = 0; i < all.items.count; i++) {
        const struct dir_move *at = &all.items.items[i];
        struct str topic = at->move->topic;
        int32_t partition = at->move->partition;
        struct dir_view view = moves_dirs_find(admin, topic, partition, at->broker);
        if (view.current.size < 0)
            printf(
                "Partition %.*s-%d is not found in any live log dir on broker %d. There is likely an offline "
                "log directory on the broker.\n",
                STR_ARG(topic), partition, at->broker);
        else if (view.future.size >= 0 && str_eq(view.future, at->dir))
            printf("Reassignment of replica %.*s-%d-%d is still in progress.\n", STR_ARG(topic), partition,
                   at->broker);
        else if (view.future.size >= 0)
            printf("Partition %.*s-%d on broker %d is being moved to log dir %.*s instead of %.*s.\n",
                   STR_ARG(topic), partition, at->broker, STR_ARG(view.future), STR_ARG(at->dir));
        else if (str_eq(view.current, at->dir))
            printf("Reassignment of replica %.*s-%d-%d completed successfully.\n", STR_ARG(topic), partition,
                   at->broker);
        else
            printf("Partition %.*s-%d on broker %d is not being moved from log dir %.*s to %.*s.\n",
                   STR_ARG(topic), partition, at->broker, STR_ARG(view.current), STR_ARG(at->dir));
        done &= view.current.size >= 0 && view.future.size < 0;
    }
    if (!all.items.count)
        putchar('\n');
    vec_free(&all.items);
    return done;
}

/* false: the broker does not have the replica yet. */
static bool start(struct admin *admin, const struct dir_move *move)
{
    struct alter_replica_log_dirs_request *request = wire_new(&admin->arena, alter_replica_log_dirs_request);
    int32_t partition = move->move->partition;
    wire_array(&admin->arena, &request->dirs, alter_replica_log_dirs_request_dir, 1);
    request->dirs.items[0].path = move->dir;
    wire_array(&admin->arena, &request->dirs.items[0].topics, alter_replica_log_dirs_request_topic, 1);
    request->dirs.items[0].topics.items[0].name = move->move->topic;
    request->dirs.items[0].topics.items[0].partitions.items = &partition;
    request->dirs.items[0].topics.items[0].partitions.count = 1;
    const struct alter_replica_log_dirs_response *response =
        admin_ask(admin, move->broker, API_ALTER_REPLICA_LOG_DIRS, 2, request);
    int16_t error = client_first(client_first(response->results)->partitions)->error_code;
    if (error && error != KE_REPLICA_NOT_AVAILABLE && error != KE_UNKNOWN_TOPIC_OR_PARTITION)
        opts_fail(admin->opts, "Failed to alter dir for %.*s-%d-%d\nCaused by: %.*s",
                  STR_ARG(move->move->topic), partition, move->broker,
                  STR_ARG(exception_text(&admin->arena, error, STR_NULL)));
    return !error;
}

void moves_dirs_move(struct admin *admin, const struct moves *moves, bool back)
{
    struct dir_moves all = {0};
    int64_t until = client_now(admin->client) + opts_int(admin->opts, "timeout", PATIENCE_MS);
    collect(&all, moves);
    if (all.items.count && opts_has(admin->opts, "bootstrap-controller"))
        opts_fail(
            admin->opts,
            "Controllers do not know of moves between directories. Ask a broker, by --bootstrap-server");
    for (size_t i = all.items.count; back && i-- > 0;) { /* Back to where it is read from now. */
        struct dir_move *at = &all.items.items[i];
        struct dir_view view = moves_dirs_find(admin, at->move->topic, at->move->partition, at->broker);
        at->dir = view.current;
        if (view.future.size < 0)
            vec_remove(&all.items, i);
    }
    if (back && !all.items.count)
        printf("None of the specified partition moves are active.");
    for (size_t i = 0; i < all.items.count; i++) {
        const struct dir_move *at = &all.items.items[i];
        while (!start(admin, at)) {
            if (client_now(admin->client) > until) {
                printf("Timed out before log directory move could be started for: %.*s-%d-%d\n",
                       STR_ARG(at->move->topic), at->move->partition, at->broker);
                exit(1);
            }
            cluster_pause(admin->client, PAUSE_MS);
        }
        printf("Successfully started moving log directory to %.*s for replica %.*s-%d with broker %d \n",
               STR_ARG(at->dir), STR_ARG(at->move->topic), at->move->partition, at->broker);
    }
    vec_free(&all.items);
}
