/* rebalance_status.c - `cairn rebalance --status`: what moves and why, how much is left, and what stalls. */
#include "broker/tools/cli/rebalance.h"

#include "broker/tools/client/terminal.h"

#include <stdio.h>

enum { TEXT_MOVES_MAX = 100 };

/* JSON has every section, as a key of one object. People get those that have rows. */
static void print_section(struct table *table, const char *key)
{
    if (table->json)
        printf(",\"%s\":\n", key);
    else if (table->cells.count)
        printf("\n");

    if (table->cells.count)
        table_print(table);
    else
        table_print_if_json(table);
}

/* ---- the state ---- */

static void print_json_number(const char *key, int64_t value)
{
    if (value < 0)
        printf(",\"%s\":null", key);
    else
        printf(",\"%s\":%lld", key, (long long)value);
}

static void print_state_json(const balancer_status *status)
{
    struct buf state = {0};
    buf_put_json(&state, status->state);
    printf("{\"state\":%.*s,\"is_enabled\":%s,\"is_paused\":%s,\"is_current\":%s", (int)state.size,
           (const char *)state.data, status->is_enabled ? "true" : "false",
           status->is_paused ? "true" : "false", status->is_current ? "true" : "false");
    buf_free(&state);

    print_json_number("controller", status->controller_id);
    print_json_number("throttle_bytes", status->throttle_bytes);
    print_json_number("running", status->running_count);
    print_json_number("waiting", status->waiting_count);
    print_json_number("bytes_left", status->bytes_left);
    printf("\n");
}

static const char *describe_switch(const balancer_status *status)
{
    if (!status->is_enabled)
        return "The balancer is off; `cairn config set balancer.enable=true --all-brokers` turns it on.";
    if (status->is_paused)
        return "The balancer is paused; `cairn rebalance --resume` resumes it.";
    return "The balancer is on.";
}

static void print_state(const balancer_status *status)
{
    char size[SIZE_TEXT];
    printf("State: %.*s. %s\n", TERMINAL_ARG(status->state), describe_switch(status));

    if (status->running_count || status->waiting_count) {
        printf("%lld moves are running and %lld are waiting", (long long)status->running_count,
               (long long)status->waiting_count);
        if (status->bytes_left >= 0)
            printf(", with %s to copy", size_print(status->bytes_left, size));
        printf(".\n");
        if (status->throttle_bytes >= 0)
            printf("Each broker receives the balancer's moves at up to %s a second.\n",
                   size_print(status->throttle_bytes, size));
    }
    if (!status->is_current)
        printf("The controller has no recent plan, so sizes, waiting moves and stalls may be missing.\n");
}

/* ---- stalls ---- */

static void print_stalls_json(const struct args *args, const balancer_status *status)
{
    struct table table = table_of(args, "cause message remedy reason is_temporary partitions broker topic");
    for (int32_t i = 0; i < status->stalls.count; i++) {
        const struct describe_balancer_response_stall *stall = &status->stalls.items[i];
        table_stall(&table, stall);
        table_text(&table, stall->reason);
        table_bool(&table, stall->is_temporary);
        table_int(&table, stall->partition_count);
        table_int_if(&table, stall->broker_id >= 0, stall->broker_id);
        table_text(&table, stall->topic);
    }
    print_section(&table, "stalls");
}

static void print_stalls(const balancer_status *status)
{
    for (int32_t i = 0; i < status->stalls.count; i++) {
        const struct describe_balancer_response_stall *stall = &status->stalls.items[i];
        printf("\n%s (%.*s, %.*s): %.*s\n", stall->is_temporary ? "Waiting" : "Stalled",
               TERMINAL_ARG(stall->reason), TERMINAL_ARG(stall->cause), TERMINAL_ARG(stall->message));
        if (!str_empty(stall->remedy))
            printf("  Remedy: %.*s\n", TERMINAL_ARG(stall->remedy));
    }
}

/* ---- moves ---- */

static void print_reasons(const struct args *args, const balancer_status *status)
{
    struct table table = table_of(args, "reason running waiting bytes_left");
    for (int32_t i = 0; i < status->reasons.count; i++) {
        const struct describe_balancer_response_reason *reason = &status->reasons.items[i];
        table_text(&table, reason->reason);
        table_int(&table, reason->running_count);
        table_int(&table, reason->waiting_count);
        table_size_if_known(&table, reason->bytes_left);
    }
    print_section(&table, "reasons");
}

static void print_moves(const struct args *args, const balancer_status *status)
{
    struct table table = table_of(args, "topic partition reason from to bytes bytes_left");
    for (int32_t i = 0; i < status->moves.count; i++) {
        const struct describe_balancer_response_move *move = &status->moves.items[i];
        table_text(&table, move->topic);
        table_int(&table, move->partition);
        table_text(&table, move->reason);
        table_ids(&table, move->removing.items, move->removing.count);
        table_ids(&table, move->adding.items, move->adding.count);
        table_size_if_known(&table, move->bytes);
        table_size_if_known(&table, move->bytes_left);
    }
    print_section(&table, "moves");

    if (!arg_json(args) && status->running_count > status->moves.count)
        printf("%lld more moves are running; -o json lists more.\n",
               (long long)(status->running_count - status->moves.count));
}

static void print_replications(const struct args *args, const balancer_status *status)
{
    struct table table = table_of(args, "topic replication_factor partitions_left");
    for (int32_t i = 0; i < status->replications.count; i++) {
        table_text(&table, status->replications.items[i].topic);
        table_int(&table, status->replications.items[i].replication_factor);
        table_int(&table, status->replications.items[i].partitions_left);
    }
    print_section(&table, "replications");
}

/* ---- brokers ---- */

static void table_marks(struct table *table, const balancer_status *status,
                        const struct describe_balancer_response_broker *broker)
{
    static const char *const removals[] = {[REMOVAL_DRAINING] = ", being removed",
                                           [REMOVAL_STALLED] = ", being removed (stalled)",
                                           [REMOVAL_VOTER] = ", drained but still in the quorum",
                                           [REMOVAL_SAFE] = ", drained and safe to stop"};
    char span[SPAN_TEXT];
    struct buf text = {0};
    enum removal_state removal = removal_progress_of(status, broker->broker_id).state;

    buf_printf(&text, "%s%s", broker->is_fenced ? "down" : "up", broker->is_voter ? ", voter" : "");
    if (removal < countof(removals) && removals[removal])
        buf_printf(&text, "%s", removals[removal]);
    if (broker->is_in_maintenance)
        buf_printf(&text, ", in maintenance");
    if (broker->repairs_held_ms > 0)
        buf_printf(&text, ", repairs held for %s", span_print(broker->repairs_held_ms, span));
    if (broker->repair_in_ms >= 0)
        buf_printf(&text, ", repair in %s", span_print(broker->repair_in_ms, span));

    table_text(table, (struct str){(const char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

static void table_marks_json(struct table *table, const balancer_status *status,
                             const struct describe_balancer_response_broker *broker)
{
    table_bool(table, broker->is_fenced);
    table_bool(table, broker->is_voter);
    table_text(table, str_of(removal_state_name(removal_progress_of(status, broker->broker_id).state)));
    table_bool(table, broker->is_in_maintenance);
    table_int(table, broker->repairs_held_ms);
    table_int_if(table, broker->repair_in_ms >= 0, broker->repair_in_ms);
}

#define LOAD_COLUMNS "broker replicas leaders bytes disk_percent "

static void print_brokers(const struct args *args, const balancer_status *status)
{
    bool json = arg_json(args);
    struct table table = table_of(
        args, json ? LOAD_COLUMNS "is_fenced is_voter removal is_in_maintenance repairs_held_ms repair_in_ms"
                   : LOAD_COLUMNS "state");

    for (int32_t i = 0; i < status->brokers.count; i++) {
        const struct describe_balancer_response_broker *broker = &status->brokers.items[i];
        table_int(&table, broker->broker_id);
        table_int(&table, broker->replica_count);
        table_int(&table, broker->leader_count);
        table_size_if_known(&table, broker->bytes);
        table_int_if(&table, broker->disk_percent >= 0, broker->disk_percent);
        (json ? table_marks_json : table_marks)(&table, status, broker);
    }
    print_section(&table, "brokers");

    if (!json && status->running_count)
        printf("BYTES counts the running moves as complete.\n");
}

/* ---- the command ---- */

static const balancer_status *describe_current(struct client *client, int32_t moves_max, struct arena *arena)
{
    for (int64_t end_ms = client_now(client) + BALANCER_CURRENT_MS_MAX;; arena_free(arena)) {
        const balancer_status *status = balancer_client_describe(client, moves_max, arena);
        if (status->is_current || client_now(client) >= end_ms)
            return status;
        cluster_pause(client, BALANCER_RETRY_MS);
    }
}

int rebalance_status(const struct args *args)
{
    struct arena arena = {0};
    bool json = arg_json(args);
    struct client *client = balancer_client_open(args);
    const balancer_status *status = describe_current(client, json ? INT32_MAX : TEXT_MOVES_MAX, &arena);

    if (json) {
        print_state_json(status);
        print_stalls_json(args, status);
    } else {
        print_state(status);
        print_stalls(status);
    }
    print_reasons(args, status);
    print_moves(args, status);
    print_replications(args, status);
    print_brokers(args, status);
    if (json)
        printf("}\n");

    arena_free(&arena);
    client_close(client);
    return 0;
}
