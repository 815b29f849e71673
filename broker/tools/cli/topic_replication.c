/* topic_replication.c - `cairn topic set-replication`. */
#include "broker/tools/cli/balancer_client.h"
#include "broker/tools/cli/cli.h"

#include <stdio.h>

struct factor_check {
    int32_t factor;
    int32_t other_count; /* Partitions with another number of replicas. */
};

static void count_others(void *context, const struct describe_topic_partitions_response_topic *topic)
{
    struct factor_check *check = context;
    for (int32_t i = 0; i < topic->partitions.count; i++)
        check->other_count += topic->partitions.items[i].replica_nodes.count != check->factor;
}

/*
 * A change that is done and one that was cancelled look alike in the balancer's status. Returns how many
 * partitions lack the factor, or -1 if the topic cannot be described.
 */
static int32_t count_unchanged(struct client *client, const struct alter_balancer_request *request)
{
    enum { ATTEMPTS = 50, PAUSE_MS = 100 }; /* A broker's metadata follows the controller's. */
    for (int attempt = 1;; attempt++) {
        struct factor_check check = {.factor = request->replication_factor};
        if (cluster_topics(client, &request->topic, 1, count_others, &check))
            return -1;
        if (check.other_count == 0 || attempt == ATTEMPTS)
            return check.other_count;
        cluster_pause(client, PAUSE_MS);
    }
}

static bool is_running(const struct factor_progress *change, const struct alter_balancer_request *request)
{
    return change->state != FACTOR_SETTLED && change->replication_factor == request->replication_factor;
}

static struct factor_progress follow(struct balancer_watch *watch,
                                     const struct alter_balancer_request *request)
{
    struct factor_progress change = factor_progress_of(balancer_watch_next(watch), request->topic);
    if (is_running(&change, request))
        fprintf(stderr,
                "Changing the replication factor of %.*s to %d. The change continues if this command exits;\n"
                "run it again to follow the progress, or with the former factor to undo it.\n",
                STR_ARG(request->topic), request->replication_factor);

    for (; is_running(&change, request);
         change = factor_progress_of(balancer_watch_next(watch), request->topic)) {
        const struct work_left left = {"partitions", change.partitions_left, change.bytes_left, change.stall};
        if (!balancer_watch_show(watch, &left))
            break;
    }

    progress_clear(&watch->progress);
    return change;
}

/* Returns done, stalled, cancelled, or unknown if the topic cannot be described. Prints why it is not done.
 */
static const char *conclude(struct client *client, const struct alter_balancer_request *request,
                            struct factor_progress *change)
{
    if (is_running(change, request))
        return "stalled";
    if (change->state != FACTOR_SETTLED) {
        fprintf(stderr, "cairn: another command has set the replication factor of %.*s to %d meanwhile\n",
                STR_ARG(request->topic), change->replication_factor);
        return "cancelled";
    }

    change->partitions_left = count_unchanged(client, request);
    if (change->partitions_left == 0)
        return "done";
    if (change->partitions_left < 0) {
        fprintf(stderr, "cairn: the change has ended, but its result cannot be checked\n");
        return "unknown";
    }

    fprintf(
        stderr,
        "cairn: the change was cancelled by another command: %d partitions of %.*s do not have %d replicas; "
        "run this command again to complete it\n",
        change->partitions_left, STR_ARG(request->topic), request->replication_factor);
    return "cancelled";
}

static void print_json(const struct args *args, const struct alter_balancer_request *request,
                       const struct factor_progress *change, const char *state)
{
    struct table table = table_of(
        args, "topic replication_factor state partitions_left stall_cause stall_message stall_remedy");
    table_text(&table, request->topic);
    table_int(&table, request->replication_factor);
    table_text(&table, str_of(state));
    if (change->partitions_left < 0)
        table_text(&table, STR_NULL);
    else
        table_int(&table, change->partitions_left);
    table_stall(&table, change->stall);
    table_print(&table);
}

int cli_topic_set_replication(const struct args *args)
{
    int at = 0;
    struct balancer_change wanted = {.action = BALANCER_SET_REPLICATION};
    wanted.topic = str_of(arg_operand(args, &at));
    wanted.replication_factor = arg_number("N", arg_operand(args, &at), 1, REPLICAS_MAX);
    const struct alter_balancer_request request = balancer_client_request(&wanted);

    struct balancer_watch watch = {
        .client = balancer_client_open(args),
        .aftermath = "the change stays in force; run this command again to follow it, or with the former "
                     "factor to undo it"};
    balancer_client_alter(
        watch.client, &request,
        arena_printf(&watch.arena, "set the replication factor of %.*s", STR_ARG(request.topic)));

    struct factor_progress change = follow(&watch, &request);
    const char *state = conclude(watch.client, &request, &change);
    bool is_done = strcmp(state, "done") == 0;
    if (arg_json(args))
        print_json(args, &request, &change, state);
    else if (is_done)
        printf("Topic %.*s has replication factor %d.\n", STR_ARG(request.topic), request.replication_factor);

    arena_free(&watch.arena);
    client_close(watch.client);
    return !is_done;
}
