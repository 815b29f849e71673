/* rebalance_cancel.c - `cairn rebalance --cancel` and `--resume`. */
#include "broker/tools/cli/rebalance.h"

#include "broker/tools/client/terminal.h"

#include <stdio.h>

static void print_cancelled_work(FILE *out, const balancer_status *before, const balancer_status *after)
{
    for (int32_t i = 0; i < before->brokers.count; i++) {
        const struct describe_balancer_response_broker *broker = &before->brokers.items[i];
        if (broker->is_removing && removal_progress_of(after, broker->broker_id).state == REMOVAL_NONE)
            fprintf(out, "Cancelled the removal of broker %d.\n", broker->broker_id);
    }
    for (int32_t i = 0; i < before->replications.count; i++)
        fprintf(out,
                "Cancelled the change of %.*s to replication factor %d; its finished partitions keep that "
                "factor.\n",
                TERMINAL_ARG(before->replications.items[i].topic),
                before->replications.items[i].replication_factor);

    if (after->is_enabled && after->is_paused)
        fprintf(out,
                "The balancer is paused, and repairs nothing until you run `cairn rebalance --resume`.\n");
}

/* It comes first, since the balancer would start its moves again. `done` gets those that it had. */
static int stop_balancer(struct rebalance *it, struct table *done, struct arena *arena)
{
    const balancer_status *before = balancer_client_describe_if_any(it->client, arena);
    if (!before)
        return 0;

    const struct alter_balancer_request request =
        balancer_client_request(&(struct balancer_change){.action = BALANCER_CANCEL_ALL});
    const struct alter_balancer_response *response = balancer_client_send(it->client, &request, arena);

    /* During an upgrade the balancer can have no moves, and the manual ones can be cancelled all the same. */
    if (client_complain("cannot stop", STR("the balancer"), response->error_code, response->error_message))
        return response->error_code != KE_UNSUPPORTED_VERSION;
    if (!str_empty(response->warning))
        fprintf(stderr, "%.*s\n", TERMINAL_ARG(response->warning));

    int32_t count = 0;
    for (int32_t i = 0; i < before->moves.count; i++) {
        if (!is_balancers_move(&before->moves.items[i]))
            continue;
        table_text(done, before->moves.items[i].topic);
        table_int(done, before->moves.items[i].partition);
        count++;
    }

    FILE *out = done->json ? stderr : stdout;
    if (count)
        fprintf(out, "Cancelled %d moves of the balancer.\n", count);
    print_cancelled_work(out, before, balancer_client_describe(it->client, 0, arena));
    return 0;
}

int rebalance_cancel_all(struct rebalance *it)
{
    struct arena arena = {0};
    struct table done = table_of(it->args, "topic partition");
    int status = stop_balancer(it, &done, &arena);

    const moving_partitions *moving = rebalance_moving(it->client, &arena);
    if (!moving->topics.count && !done.cells.count && !done.json)
        printf("No partition reassignment is in progress.\n");

    size_t before = done.cells.count;
    status |= rebalance_cancel(it, moving, &done);
    if (done.cells.count > before)
        fprintf(done.json ? stderr : stdout, "Cancelled %zu manual reassignments.\n",
                (done.cells.count - before) / 2);

    table_print_if_json(&done);
    arena_free(&arena);
    return rebalance_finish(it) | status;
}

int rebalance_resume(const struct args *args)
{
    const struct alter_balancer_request request =
        balancer_client_request(&(struct balancer_change){.action = BALANCER_RESUME});
    struct client *client = balancer_client_open(args);
    balancer_client_alter(client, &request, STR("resume the balancer"));

    struct arena arena = {0};
    const balancer_status *status = balancer_client_describe(client, 0, &arena);
    struct table table = table_of(args, "state is_enabled is_paused");
    table_text(&table, status->state);
    table_bool(&table, status->is_enabled);
    table_bool(&table, status->is_paused);
    table_print_if_json(&table);

    if (!table.json && status->is_enabled)
        printf("The balancer is running.\n");

    arena_free(&arena);
    client_close(client);
    return 0;
}
