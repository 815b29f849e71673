/* connections.c - `cairn connection list|close`: who is connected, and closing their connections. */
#include "broker/tools/cli/ask_connections.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/confirm_deletion.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/terminal.h"
#include "common/printable.h"

#include <stdio.h>

enum { USAGE = 2 };

/* The short table is the beginning of the long one. */
#define RECENT "produced_1m fetched_1m requests_1m throttled_ms_1m"
#define SHORT_COLUMNS "id user address client_id written read " RECENT
#define TOTALS "batches_1m produced fetched requests throttled_ms batches idle_ms"
#define LONG_COLUMNS                                                                   \
    SHORT_COLUMNS                                                                      \
    " close_reason " TOTALS " software version broker listener port mechanism opened " \
    "login_expires closed acks rack group transactional_id last_error last_error_api last_error_time"

static const char *const group_columns[CONNECTION_GROUPINGS] = {
    [GROUPED_BY_USER] = "user connections " RECENT " " TOTALS,
    [GROUPED_BY_CLIENT_ID] = "client_id connections " RECENT " " TOTALS,
    [GROUPED_BY_ADDRESS] = "address connections " RECENT " " TOTALS,
    [GROUPED_BY_SOFTWARE] = "software version connections " RECENT " " TOTALS};

/* NULL: it is wrong, and the user has been told. */
static const struct connection_filter *read_filter(const struct args *args, struct arena *arena, bool closes)
{
    struct connection_filter *filter = wire_new(arena, connection_filter);
    filter->broker_id = (int32_t)arg_int(args, "--broker", -1, 0, INT32_MAX);
    filter->user = str_of(arg_text(args, "--user", NULL));
    (void)str_take_prefix(&filter->user, "User:");
    filter->client_id = str_of(arg_text(args, "--client-id", NULL));
    filter->address = str_of(arg_text(args, "--address", NULL));
    filter->listener = str_of(arg_text(args, "--listener", NULL));
    filter->group_id = str_of(arg_text(args, "--group", NULL));

    filter->topics.items = arena_alloc(arena, sizeof(struct str));
    filter->topics.items[0] = str_of(arg_text(args, "--topic", NULL));
    filter->topics.count = filter->topics.items[0].size >= 0;

    const char *id = NULL;
    filter->ids.items = arena_alloc(arena, ((size_t)args->argc + 1) * sizeof(struct str));
    for (int at = 0; (id = arg_operand(args, &at));)
        filter->ids.items[filter->ids.count++] = str_of(id);

    const char *fault = connection_filter_check(filter, closes);
    if (fault)
        (void)fprintf(stderr, "cairn: %s\n", fault);
    return fault ? NULL : filter;
}

/* Returns the exit status. */
static int report_problems(const struct connections *result)
{
    for (size_t i = 0; i < result->problems.count; i++)
        (void)fprintf(stderr, "cairn: the result is incomplete: %.*s\n",
                      TERMINAL_ARG(result->problems.items[i].message));
    return client_complain("connections", STR(""), result->denial, result->denial_message) ||
           result->problems.count > 0;
}

/* ---- listing ---- */

static void put_recent(struct table *table, const connection_row *row)
{
    table_size(table, row->last_minute.items[COUNTER_PRODUCED_BYTES]);
    table_size(table, row->last_minute.items[COUNTER_FETCHED_BYTES]);
    table_int(table, row->last_minute.items[COUNTER_REQUESTS]);
    table_int(table, row->last_minute.items[COUNTER_THROTTLED_MS]);
}

static void put_totals(struct table *table, const connection_row *row)
{
    table_int(table, row->last_minute.items[COUNTER_PRODUCED_BATCHES]);
    table_size(table, row->total.items[COUNTER_PRODUCED_BYTES]);
    table_size(table, row->total.items[COUNTER_FETCHED_BYTES]);
    table_int(table, row->total.items[COUNTER_REQUESTS]);
    table_int(table, row->total.items[COUNTER_THROTTLED_MS]);
    table_int(table, row->total.items[COUNTER_PRODUCED_BATCHES]);
    table_int(table, row->idle_ms);
}

static void put_topics(struct table *table, const connection_row *row, bool written)
{
    struct buf names = {0};
    for (int32_t i = 0; i < row->topics.count; i++) {
        const struct describe_connections_response_topic *topic = &row->topics.items[i];
        if (!(written ? topic->is_written : topic->is_read))
            continue;

        buf_printf(&names, "%s", names.size ? "," : "");
        if (table->json)
            printable_put_json(&names, topic->name);
        else
            buf_printf(&names, "%.*s", STR_ARG(topic->name));
    }

    struct arena arena = {0};
    struct str text = {(const char *)names.data, (int32_t)names.size};
    if (table->json)
        table_json(table, arena_printf(&arena, "[%.*s]", STR_ARG(text)));
    else
        table_text(table, text.size ? text : STR_NULL);
    arena_free(&arena);
    buf_free(&names);
}

static void put_connection(struct table *table, const connection_row *row)
{
    table_text(table, row->id);
    table_text(table, row->user);
    table_text(table, row->address);
    table_text(table, row->client_id);
    put_topics(table, row, true);
    put_topics(table, row, false);
    put_recent(table, row);
    table_text(table, row->close_reason);
    put_totals(table, row);

    table_text(table, row->software);
    table_text(table, row->software_version);
    table_int(table, row->broker_id);
    table_text(table, row->listener);
    table_int_if(table, row->port >= 0, row->port);
    table_text(table, row->mechanism);
    table_time(table, row->opened_ms);
    table_time(table, row->login_expires_ms);
    table_time(table, row->closed_ms);

    table_int_if(table, row->has_acks, row->acks);
    table_text(table, row->rack);
    table_text(table, row->group_id);
    table_text(table, row->transactional_id);
    table_text(table, str_of(row->last_error ? kafka_error_name(row->last_error) : NULL));
    table_text(table, row->last_error_api);
    table_time(table, row->last_error_ms);
}

static void put_group(struct table *table, const connection_row *row, enum connection_grouping by)
{
    table_text(table, connection_group_name(row, by));
    if (by == GROUPED_BY_SOFTWARE)
        table_text(table, row->software_version);
    table_int(table, row->connection_count);
    put_recent(table, row);
    put_totals(table, row);
}

static void print_rows(const struct args *args, const struct connections *result)
{
    enum connection_grouping by = result->list.by;
    struct table table = table_of(args, by == GROUPED_BY_NOTHING ? LONG_COLUMNS : group_columns[by]);
    int64_t shown = 0;

    for (size_t i = 0; i < result->list.rows.count; i++) {
        shown += result->list.rows.items[i]->connection_count;
        if (by == GROUPED_BY_NOTHING)
            put_connection(&table, result->list.rows.items[i]);
        else
            put_group(&table, result->list.rows.items[i], by);
    }

    table.tall = arg_flag(args, "--long") || result->filter->ids.count > 0;
    if (by == GROUPED_BY_NOTHING && !table.json && !table.tall)
        table_narrow(&table, result->with_closed ? SHORT_COLUMNS " close_reason" : SHORT_COLUMNS);
    table_print(&table);
    if (shown < result->matched)
        (void)fprintf(stderr, "cairn: these are the busiest %lld of %lld connections\n", (long long)shown,
                      (long long)result->matched);
}

int cli_connection_list(const struct args *args)
{
    struct arena arena = {0};
    struct connections result = {.arena = &arena,
                                 .filter = read_filter(args, &arena, false),
                                 .with_closed = arg_flag(args, "--closed"),
                                 .with_nodes = arg_flag(args, "--nodes")};
    int status = result.filter ? 0 : USAGE;
    result.max_rows = (int32_t)arg_int(args, "--limit", CONNECTION_ROWS_MAX, 1, CONNECTION_ROWS_MAX);
    if (!connections_grouping_of(str_of(arg_text(args, "--by", NULL)), &result.list.by)) {
        (void)fputs("cairn: --by must be " CONNECTION_GROUPINGS_TEXT "\n", stderr);
        status = USAGE;
    }

    if (!status) {
        struct client *client = client_open(args);
        ask_connections(client, &result);
        if (!result.denial)
            print_rows(args, &result);
        status = report_problems(&result);
        client_close(client);
    }

    connections_clear(&result);
    arena_free(&arena);
    return status;
}

/* ---- closing ---- */

static int close_matching(const struct args *args, struct client *client, struct connections *result)
{
    if (!arg_flag(args, "--yes")) {
        ask_connections(client, result);
        struct str warning = arena_printf(result->arena,
                                          "this closes %lld connection%s; a producer without idempotence may "
                                          "then write duplicates",
                                          (long long)result->matched, result->matched == 1 ? "" : "s");
        if (result->matched > 0 && !confirm_on_terminal(args, warning))
            return 1;
    }

    /* With nothing to confirm, a connection that comes now must not be closed unasked. */
    if (arg_flag(args, "--yes") || result->matched > 0) {
        result->action = CONNECTIONS_CLOSE;
        ask_connections(client, result);
    }
    if (result->denial)
        return report_problems(result);

    struct table table = table_of(args, "closed");
    table_int(&table, result->matched);
    if (!table.json)
        printf("Closed %lld connection%s.%s\n", (long long)result->matched, result->matched == 1 ? "" : "s",
               result->matched
                   ? " Clients reconnect, unless a removed credential, an ACL or a quota keeps them out."
                   : "");
    table_print_if_json(&table);
    return report_problems(result);
}

int cli_connection_close(const struct args *args)
{
    struct arena arena = {0};
    struct connections result = {
        .arena = &arena, .action = CONNECTIONS_COUNT_CLOSABLE, .filter = read_filter(args, &arena, true)};
    int status = USAGE;

    if (result.filter) {
        (void)arg_json(args); /* A wrong format ends the command before anything is closed. */
        struct client *client = client_open(args);
        status = close_matching(args, client, &result);
        client_close(client);
    }

    connections_clear(&result);
    arena_free(&arena);
    return status;
}
