/* brokers.c - `cairn broker remove`, `cairn broker release` and `cairn broker maintenance`. */
#include "broker/tools/cli/balancer_client.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/client/when.h"
#include "common/shell_word.h"

#include <stdio.h>

struct broker_command {
    const struct args *args;
    struct client *client;
    struct arena arena;
    int32_t id;
    bool has_warned; /* The change was needless, or was forced though it is not safe. */
};

/* Connects and sends the change. `verb` is what cannot be done to the broker if that is refused. */
static struct broker_command begin(const struct args *args, struct balancer_change change, const char *verb)
{
    change.broker_id = arg_number("ID", arg_operand(args, &(int){0}), 0, INT32_MAX);
    const struct alter_balancer_request request = balancer_client_request(&change);

    struct broker_command command = {args, balancer_client_open(args), .id = request.broker_id};
    command.has_warned = balancer_client_alter(
        command.client, &request, arena_printf(&command.arena, "%s broker %d", verb, command.id));
    return command;
}

static int end(struct broker_command *command, int status)
{
    client_close(command->client);
    arena_free(&command->arena);
    return status;
}

/* ---- removal ---- */

static void print_removal_json(const struct broker_command *command, const struct removal_progress *removal)
{
    struct table table = table_of(command->args, "broker state is_safe_to_stop is_voter replicas_left "
                                                 "bytes_left stall_cause stall_message stall_remedy");
    table_int(&table, command->id);
    table_text(&table, str_of(removal_state_name(removal->state)));
    table_bool(&table, removal_is_safe_to_stop(removal->state));
    table_bool(&table, removal->is_voter);
    table_int(&table, removal->replicas_left);
    table_size_if_known(&table, removal->bytes_left);
    table_stall(&table, removal->stall);
    table_print_if_json(&table);
}

static void print_removal_end(const struct broker_command *command, const struct removal_progress *removal)
{
    int32_t id = command->id;
    if (removal->state == REMOVAL_NONE)
        fprintf(stderr,
                "cairn: the removal of broker %d was cancelled by another command; do not stop the broker, "
                "which has %lld replicas and gets new ones again\n",
                id, (long long)removal->replicas_left);
    if (removal->state == REMOVAL_VOTER)
        fprintf(stderr,
                "cairn: broker %d has no replicas left, but is still a voter of the metadata quorum; run "
                "`cairn quorum remove %d`, and then this command again, before you stop it\n",
                id, id);
    if (arg_json(command->args))
        print_removal_json(command, removal);
    else if (removal->state == REMOVAL_GONE)
        printf("Broker %d is unregistered: its removal is complete.\n", id);
    else if (removal->state == REMOVAL_SAFE && removal->is_fenced)
        printf("Broker %d has no replicas left and is down, so it is about to be unregistered.\n", id);
    else if (removal->state == REMOVAL_SAFE)
        printf(
            "Broker %d has no replicas left and is safe to stop. It is unregistered once it has stopped.\n",
            id);
}

static bool is_draining(const struct removal_progress *removal)
{
    return removal->state == REMOVAL_DRAINING || removal->state == REMOVAL_STALLED;
}

static int follow_removal(struct broker_command *command)
{
    int32_t id = command->id;
    struct str aftermath = arena_printf(&command->arena,
                                        "the removal stays in force, so do not stop the broker yet; run this "
                                        "command again to follow it, or `cairn broker remove %d --cancel`",
                                        id);
    struct balancer_watch watch = {.client = command->client, .aftermath = aftermath.data};

    struct removal_progress removal = removal_progress_of(balancer_watch_next(&watch), id);
    if (is_draining(&removal))
        fprintf(
            stderr,
            "Draining broker %d. The removal continues if this command exits; run it again to follow the\n"
            "progress. `cairn broker remove %d --cancel` cancels it.\n",
            id, id);

    for (; is_draining(&removal); removal = removal_progress_of(balancer_watch_next(&watch), id)) {
        const struct work_left left = {"replicas", removal.replicas_left, removal.bytes_left, removal.stall};
        if (!balancer_watch_show(&watch, &left))
            break;
    }

    progress_clear(&watch.progress);
    print_removal_end(command, &removal);
    arena_free(&watch.arena);
    return !removal_is_safe_to_stop(removal.state);
}

static int cancel_removal(const struct args *args)
{
    struct broker_command command =
        begin(args, (struct balancer_change){.action = BALANCER_CANCEL_REMOVAL}, "cancel the removal of");

    if (arg_json(args)) {
        const balancer_status *status = balancer_client_describe(command.client, 0, &command.arena);
        const struct removal_progress removal = removal_progress_of(status, command.id);
        print_removal_json(&command, &removal);
    } else if (!command.has_warned) {
        printf("The removal of broker %d is cancelled. Replicas that have left it stay where they are;\n"
               "`cairn rebalance` plans moves that fill it again.\n",
               command.id);
    }
    return end(&command, 0);
}

int cli_broker_remove(const struct args *args)
{
    if (arg_flag(args, "--cancel"))
        return cancel_removal(args);

    struct broker_command command =
        begin(args, (struct balancer_change){.action = BALANCER_REMOVE_BROKER}, "remove");
    return end(&command, follow_removal(&command));
}

/* ---- release ---- */

int cli_broker_release(const struct args *args)
{
    struct broker_command command =
        begin(args, (struct balancer_change){.action = BALANCER_RELEASE_ID}, "release the id of");

    if (arg_json(args)) {
        struct table table = table_of(args, "broker is_changed");
        table_int(&table, command.id);
        table_bool(&table, !command.has_warned);
        table_print(&table);
    } else if (!command.has_warned) {
        printf("Node id %d is released. A running node keeps it; otherwise the next one to start gets it.\n",
               command.id);
    }
    return end(&command, 0);
}

/* ---- maintenance ---- */

#define MAINTENANCE_COLUMNS "broker is_in_maintenance is_safe_to_stop repairs_held_ms leaders"

static void add_maintenance_row(struct table *table, const struct broker_command *command,
                                const struct describe_balancer_response_broker *broker)
{
    table_int(table, command->id);
    table_bool(table, broker && broker->is_in_maintenance);
    table_bool(table, broker && broker->is_in_maintenance && !command->has_warned);
    table_int(table, broker ? broker->repairs_held_ms : 0);
    table_int(table, broker ? broker->leader_count : 0);
}

static void print_maintenance(const struct broker_command *command,
                              const struct describe_balancer_response_broker *broker)
{
    char span[SPAN_TEXT];
    printf("Broker %d is in maintenance, and its replicas are not replaced for %s. %s\n", command->id,
           span_print(broker->repairs_held_ms, span),
           command->has_warned ? "Stopping it is not safe." : "It is safe to stop.");

    if (broker->leader_count)
        printf("It still leads %lld partitions that no other replica can lead. They are offline while it is "
               "down.\n",
               (long long)broker->leader_count);
}

/* Reports on the broker `command->id`. Returns whether a maintenance that was to begin is over already. */
static bool report_maintenance(const struct broker_command *command, const balancer_status *status,
                               struct table *table)
{
    const struct describe_balancer_response_broker *broker = balancer_status_broker(status, command->id);
    bool ends = arg_flag(command->args, "--end");
    bool is_over = !ends && !(broker && broker->is_in_maintenance);
    if (is_over)
        fprintf(stderr,
                "cairn: the maintenance of broker %d has already ended, by a restart, its duration or "
                "--end; run this command again before you stop it\n",
                command->id);

    add_maintenance_row(table, command, broker);
    if (table->json)
        return is_over;

    if (ends && !command->has_warned)
        printf("The maintenance of broker %d has ended.\n", command->id);
    else if (!ends && !is_over)
        print_maintenance(command, broker);
    return is_over;
}

static int maintain_broker(const struct args *args, struct balancer_change change, struct table *table)
{
    bool ends = arg_flag(args, "--end");
    change.action = ends ? BALANCER_END_MAINTENANCE : BALANCER_BEGIN_MAINTENANCE;
    struct broker_command command =
        begin(args, change, ends ? "end the maintenance of" : "begin the maintenance of");

    bool is_over =
        report_maintenance(&command, balancer_client_describe(command.client, 0, &command.arena), table);
    if (!table->json && !ends && !is_over)
        printf("Its leaders return after a restart, or with `cairn broker maintenance %d --end`.\n",
               command.id);
    return end(&command, is_over);
}

static int maintain_rack(const struct args *args, struct balancer_change change, struct table *table)
{
    bool ends = arg_flag(args, "--end"), is_over = false;
    change.action = ends ? BALANCER_END_RACK_MAINTENANCE : BALANCER_BEGIN_RACK_MAINTENANCE;
    const struct alter_balancer_request request = balancer_client_request(&change);

    struct broker_command command = {.args = args, .client = balancer_client_open(args)};
    struct str what = arena_printf(&command.arena, "%s the maintenance of rack %.*s", ends ? "end" : "begin",
                                   STR_ARG(change.rack));
    command.has_warned = balancer_client_alter(command.client, &request, what);

    const balancer_status *status = balancer_client_describe(command.client, 0, &command.arena);
    const struct describe_cluster_response *cluster = cluster_brokers(command.client, true, &command.arena);
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        command.id = cluster->brokers.items[i].broker_id;
        if (str_eq(cluster->brokers.items[i].rack, change.rack))
            is_over |= report_maintenance(&command, status, table);
    }

    if (!table->json && !ends && !is_over)
        printf("Their leaders return after a restart, or with `cairn broker maintenance --rack %s --end`.\n",
               shell_word(&command.arena, change.rack));
    return end(&command, is_over);
}

int cli_broker_maintenance(const struct args *args)
{
    const char *duration = arg_text(args, "--for", NULL), *rack = arg_text(args, "--rack", NULL);
    bool force = arg_flag(args, "--force"), has_id = arg_operand(args, &(int){0}) != NULL;
    if (has_id == (rack != NULL)) {
        fprintf(stderr, "cairn: %s\n", has_id ? "use either ID or --rack" : "ID is missing; or use --rack");
        return 2;
    }
    if (arg_flag(args, "--end") && (duration || force)) {
        fprintf(stderr, "cairn: use --end without --for and --force\n");
        return 2;
    }

    const struct balancer_change change = {.rack = str_of(rack),
                                           .has_duration = duration != NULL,
                                           .duration_ms = duration ? span_parse("--for", duration) : 0,
                                           .force = force};
    struct table table = table_of(args, MAINTENANCE_COLUMNS);
    int status = rack ? maintain_rack(args, change, &table) : maintain_broker(args, change, &table);
    table_print_if_json(&table);
    return status;
}
