/* iceberg.c - `cairn table list`, `describe` and `drop`. */
#include "broker/tools/cli/cli.h"

#include "broker/base/metadata/levels.h"
#include "broker/front/operations/tables.h"
#include "broker/tools/cli/balancer_client.h"
#include "broker/tools/cli/confirm_deletion.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/terminal.h"
#include "common/printable.h"

#include <stdlib.h>

#define SUMMARY "table id status rows files size committed lag_ms gaps problem"

enum { USAGE = 2, WRITER_MS = 3000 };

struct session {
    const struct args *args;
    struct client *client;
    struct arena arena;
    struct uuid id; /* Of --id, or zero. */
};

static void note(struct str text)
{
    (void)fprintf(stderr, "cairn: %.*s\n", TERMINAL_ARG(text));
}

/* Kafka and older releases would close the connection. */
static struct session open_session(const struct args *args, const char *id)
{
    struct session session = {.args = args};
    (void)arg_json(args);
    if (id && (!uuid_parse(str_of(id), &session.id) || uuid_is_zero(session.id))) {
        note(STR("--id must be a table's id, as `cairn table list` shows it"));
        exit(USAGE);
    }

    session.client = client_open(args);
    if (mirror_level(session.client).supported < CAIRN_NODE_CHECKS) {
        note(STR("this cluster has no tables: it is Kafka, or an older Cairn"));
        exit(1);
    }
    return session;
}

static int close_session(struct session *session, int status)
{
    client_close(session->client);
    arena_free(&session->arena);
    return status;
}

/* NULL: the broker has not answered in time. */
static void *ask_briefly(struct session *session, int32_t broker, int16_t key, const void *request)
{
    static const bool is_stopped = false;
    const struct patience patience = {&is_stopped, client_now(session->client) + WRITER_MS};
    void *response = NULL;

    session->client->patience = &patience;
    enum err err = client_ask(session->client, broker, key, 0, request, &session->arena, &response);
    session->client->patience = NULL;
    return err ? NULL : response;
}

static bool lacks_report_of(const struct describe_tables_response *all, int32_t broker)
{
    for (int32_t i = 0; i < all->tables.count; i++)
        if (all->tables.items[i].writer_id == broker && !all->tables.items[i].has_report)
            return true;
    return false;
}

static struct describe_tables_response *describe(struct session *session, struct str name)
{
    const struct describe_tables_request request = {name};
    struct describe_tables_response *all =
        client_must_ask(session->client, ANY_BROKER, API_DESCRIBE_TABLES, 0, &request, &session->arena);
    const struct describe_cluster_response *cluster =
        cluster_brokers(session->client, false, &session->arena);

    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        int32_t id = cluster->brokers.items[i].broker_id;
        const struct describe_tables_response *other =
            lacks_report_of(all, id) ? ask_briefly(session, id, API_DESCRIBE_TABLES, &request) : NULL;
        if (other)
            tables_merge(all, other);
    }

    tables_sort(all);
    return all;
}

static void put_summary(struct table *out, const struct describe_tables_response_table *table)
{
    char id[UUID_TEXT];
    table_text(out, table->name);
    table_text(out, str_of(uuid_print(table->table_id, id)));
    table_text(out, str_of(table_status_name(table->status)));
    table_int(out, table->rows);
    table_int(out, table->files);
    table_size(out, table->bytes);
    table_time(out, table->commit_ms);

    if (table->lag_ms >= 0)
        table_int(out, table->lag_ms);
    else
        table_text(out, STR_NULL);
    table_int(out, table->gap_count);
    table_text(out, table_problem_of(table));
}

int cli_table_list(const struct args *args)
{
    struct session session = open_session(args, NULL);
    struct table out = table_of(args, SUMMARY);
    const struct describe_tables_response *all = describe(&session, STR_NULL);

    for (int32_t i = 0; i < all->tables.count; i++)
        put_summary(&out, &all->tables.items[i]);
    if (out.cells.count || out.json)
        table_print(&out);
    else
        note(STR("There are no tables. To make one: cairn config set --topic TOPIC " TABLE_ENABLE "=true"));
    return close_session(&session, 0);
}

/* ---- describing ---- */

static struct table_catalog find_catalog(struct session *session, const struct describe_tables_response *all)
{
    if (!all->has_catalog)
        return (struct table_catalog){STR_NULL, false};

    const struct describe_node_response *node =
        ask_briefly(session, ANY_BROKER, API_DESCRIBE_NODE, wire_new(&session->arena, describe_node_request));
    if (node && node->error_code)
        return (struct table_catalog){STR("http://BROKER:ADMIN_PORT"), true};
    return (struct table_catalog){node ? node->console_url : STR_NULL, node && node->requires_login};
}

static void put_json_details(struct table *out, const struct describe_tables_response_table *table)
{
    struct buf json = {0};
    for (int32_t i = 0; i < table->columns.count; i++) {
        buf_printf(&json, "%s{\"name\": ", i ? ", " : "[");
        printable_put_json(&json, table->columns.items[i].name);
        buf_printf(&json, ", \"type\": ");
        printable_put_json(&json, table->columns.items[i].type);
        buf_put_u8(&json, '}');
    }
    buf_printf(&json, "%s", json.size ? "]" : "[]");
    table_json(out, (struct str){(const char *)json.data, (int32_t)json.size});

    json.size = 0;
    for (int32_t i = 0; i < table->gaps.count; i++) {
        const struct describe_tables_response_gap *gap = &table->gaps.items[i];
        buf_printf(&json,
                   "%s{\"partition\": %d, \"first\": %lld, \"last\": %lld, \"found\": %lld, \"reason\": ",
                   i ? ", " : "[", gap->partition, (long long)gap->first_offset,
                   (long long)gap->end_offset - 1, (long long)gap->time_ms);
        printable_put_json(&json, gap->reason);
        buf_put_u8(&json, '}');
    }
    buf_printf(&json, "%s", json.size ? "]" : "[]");
    table_json(out, (struct str){(const char *)json.data, (int32_t)json.size});
    buf_free(&json);
}

static void put_json_notes(struct table *out, const struct describe_tables_response_table *table)
{
    struct buf json = {0};
    buf_put_u8(&json, '[');
    for (int32_t i = 0; i < table->notes.count; i++) {
        buf_printf(&json, "%s", i ? ", " : "");
        printable_put_json(&json, table->notes.items[i]);
    }
    buf_put_u8(&json, ']');

    table_json(out, (struct str){(const char *)json.data, (int32_t)json.size});
    buf_free(&json);
}

static struct str erasure_text(const struct describe_tables_response_table *table, struct arena *arena)
{
    char span[SPAN_TEXT];
    if (table->erasure_ms < 0)
        return arena_printf(arena, "no deadline, because %.*s", STR_ARG(table_erasure_obstacle_of(table)));
    return arena_printf(arena, "within %s of a tombstone", span_print(table->erasure_ms, span));
}

static void print_details(const struct args *args, const struct describe_tables_response_table *table)
{
    struct table columns = table_of(args, "column type"),
                 gaps = table_of(args, "gap_in_partition first last reason found");
    for (int32_t i = 0; i < table->columns.count; i++) {
        table_text(&columns, table->columns.items[i].name);
        table_text(&columns, table->columns.items[i].type);
    }
    if (table->columns.count > 0) {
        (void)putchar('\n');
        table_print(&columns);
    }

    for (int32_t i = 0; i < table->notes.count; i++)
        (void)printf("%sNote: %.*s\n", i ? "" : "\n", TERMINAL_ARG(table->notes.items[i]));

    for (int32_t i = 0; i < table->gaps.count; i++) {
        const struct describe_tables_response_gap *gap = &table->gaps.items[i];
        table_int(&gaps, gap->partition);
        table_int(&gaps, gap->first_offset);
        table_int(&gaps, gap->end_offset - 1);
        table_text(&gaps, gap->reason);
        table_time(&gaps, gap->time_ms);
    }
    if (table->gaps.count > 0) {
        (void)putchar('\n');
        table_print(&gaps);
    }
}

static void print_lines(enum table_reader reader, struct str lines)
{
    struct buf text = {0};
    if (lines.size < 0)
        return;

    printable_put_lines(&text, lines);
    (void)printf("\n%s:\n%.*s\n", table_reader_name(reader), (int)text.size, (const char *)text.data);
    buf_free(&text);
}

static void print_table(struct session *session, const struct describe_tables_response_table *table,
                        struct table_catalog catalog)
{
    bool is_json = arg_json(session->args);
    struct table out = table_of(
        session->args, is_json ? SUMMARY " location mode erasure_ms erasure_obstacle notes metadata columns "
                                         "gap_ranges duckdb pyiceberg spark"
                               : SUMMARY " location mode erasure");
    out.tall = true;
    put_summary(&out, table);
    table_text(&out, table->location);
    table_text(&out, str_of(table_mode_name(table->mode)));

    if (is_json) {
        table_int_if(&out, table->erasure_ms >= 0, table->erasure_ms);
        table_text(&out, table_erasure_obstacle_of(table));
        put_json_notes(&out, table);
        table_text(&out, table_metadata_url(table, &session->arena));
        put_json_details(&out, table);
        for (int reader = 0; reader < TABLE_READERS; reader++)
            table_text(&out, table_reader_lines(table, (enum table_reader)reader, catalog, &session->arena));
    } else {
        table_text(&out, erasure_text(table, &session->arena));
    }
    table_print(&out);
    if (is_json)
        return;

    print_details(session->args, table);
    for (int i = 0; i < TABLE_READERS; i++)
        print_lines((enum table_reader)i,
                    table_reader_lines(table, (enum table_reader)i, catalog, &session->arena));
}

/* Without --id it is the first by status, which is the topic's present table if there is one. */
static const struct describe_tables_response_table *choose(const struct session *session, struct str name,
                                                           const struct describe_tables_response *all)
{
    if (client_complain("cannot describe the table", name, all->error_code, STR_NULL))
        return NULL;

    for (int32_t i = 0; i < all->tables.count; i++)
        if (uuid_is_zero(session->id) || uuid_eq(session->id, all->tables.items[i].table_id))
            return &all->tables.items[i];

    (void)fprintf(stderr, "cairn: there is no table %.*s%s; see cairn table list\n", TERMINAL_ARG(name),
                  all->tables.count ? " with this id" : "");
    return NULL;
}

int cli_table_describe(const struct args *args)
{
    struct session session = open_session(args, arg_text(args, "--id", NULL));
    int at = 0;
    struct str name = str_of(arg_operand(args, &at));

    const struct describe_tables_response *all = describe(&session, name);
    const struct describe_tables_response_table *table = choose(&session, name, all);
    if (table)
        print_table(&session, table, find_catalog(&session, all));
    if (table && all->tables.count > 1 && uuid_is_zero(session.id))
        note(STR("Other tables have this name too; see `cairn table list`, and --id."));
    return close_session(&session, table ? 0 : 1);
}

/* ---- dropping ---- */

int cli_table_drop(const struct args *args)
{
    struct session session = open_session(args, arg_text(args, "--id", NULL));
    struct table out = table_of(args, "table id");
    char id[UUID_TEXT];
    int at = 0;

    const struct drop_table_request request = {.name = str_of(arg_operand(args, &at)),
                                               .table_id = session.id,
                                               .keeps_files = arg_flag(args, "--keep-files")};
    if (!request.keeps_files &&
        !confirm_on_terminal(
            args, STR("this deletes the table's files for good, also rows that its topic no longer has")))
        return close_session(&session, 1);

    const struct drop_table_response *response =
        client_must_ask(session.client, ANY_BROKER, API_DROP_TABLE, 0, &request, &session.arena);
    if (client_complain("cannot drop the table", request.name, response->error_code, response->error_message))
        return close_session(&session, 1);

    table_text(&out, request.name);
    table_text(&out, str_of(uuid_print(response->table_id, id)));
    table_print_if_json(&out);
    return close_session(&session, 0);
}
