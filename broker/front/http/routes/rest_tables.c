/* rest_tables.c - /v1/tables: Iceberg tables as their writers describe them. */
#include "broker/front/http/access.h"
#include "broker/front/http/consoles.h"
#include "broker/front/http/routes/rest_cluster.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/front/operations/tables.h"
#include "broker/services/table/tables.h"

struct listing {
    struct describe_tables_response all;
    struct rest_answers answers;
};

static void put_details(struct rest_call *call, const struct describe_tables_response_table *table)
{
    struct json_out *out = &call->out;
    json_out_array(out, "columns");
    for (int32_t i = 0; i < table->columns.count; i++) {
        json_out_object(out, NULL);
        json_out_str(out, "name", table->columns.items[i].name);
        json_out_str(out, "type", table->columns.items[i].type);
        json_out_end(out);
    }
    json_out_end(out);

    json_out_array(out, "gaps");
    for (int32_t i = 0; i < table->gaps.count; i++) {
        const struct describe_tables_response_gap *gap = &table->gaps.items[i];
        json_out_object(out, NULL);
        json_out_int(out, "partition", gap->partition);
        json_out_int(out, "firstOffset", gap->first_offset);
        json_out_int(out, "lastOffset", gap->end_offset - 1);
        json_out_str(out, "reason", gap->reason);
        json_out_int(out, "foundMs", gap->time_ms);
        json_out_end(out);
    }
    json_out_end(out);

    const struct table_catalog catalog = {consoles_describe(call->admin->consoles, &call->arena),
                                          access_requires_login(call->admin)};
    json_out_array(out, "readers");
    for (int i = 0; i < TABLE_READERS; i++) {
        struct str lines = table_reader_lines(table, (enum table_reader)i, catalog, &call->arena);
        if (lines.size < 0)
            continue;

        json_out_object(out, NULL);
        json_out_text(out, "name", table_reader_name((enum table_reader)i));
        json_out_str(out, "lines", lines);
        json_out_end(out);
    }
    json_out_end(out);
}

static void put_table(struct rest_call *call, const struct describe_tables_response_table *table)
{
    struct json_out *out = &call->out;
    char id[UUID_TEXT];

    json_out_object(out, NULL);
    json_out_str(out, "name", table->name);
    json_out_text(out, "id", uuid_print(table->table_id, id));
    json_out_text(out, "status", table_status_name(table->status));
    json_out_str(out, "location", table->location);
    json_out_count(out, "writer", table->writer_id);
    json_out_count(out, "committedMs", table->commit_ms);
    json_out_int(out, "rows", table->rows);
    json_out_int(out, "files", table->files);
    json_out_int(out, "bytes", table->bytes);
    rest_put_thousands(call, "lagSeconds", table->lag_ms);
    json_out_int(out, "gapCount", table->gap_count);
    json_out_str(out, "problem", table_problem_of(table));
    json_out_bool(out, "waiting", table_is_waiting(table));
    json_out_text(out, "mode", table_mode_name(table->mode));
    json_out_count(out, "erasureMs", table->erasure_ms);
    json_out_str(out, "erasureObstacle", table_erasure_obstacle_of(table));

    json_out_array(out, "notes");
    for (int32_t i = 0; i < table->notes.count; i++)
        json_out_str(out, NULL, table->notes.items[i]);
    json_out_end(out);

    if (call->params[0].size >= 0)
        put_details(call, table);
    json_out_end(out);
}

static void reply_tables(struct rest_call *call)
{
    struct listing *listing = call->state;
    for (size_t i = 0; i < listing->answers.count; i++)
        if (listing->answers.items[i]->response)
            tables_merge(&listing->all, listing->answers.items[i]->response);
    tables_sort(&listing->all);

    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "tables");
    for (int32_t i = 0; i < listing->all.tables.count; i++)
        put_table(call, &listing->all.tables.items[i]);
    json_out_end(&call->out);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

/* Older brokers are never asked, as a cluster that has some has no tables. */
static void list_tables(struct rest_call *call)
{
    const struct image *image = call->admin->view->image;
    struct listing *listing = call->state = arena_zalloc(&call->arena, sizeof *listing);
    struct str wanted = call->params[0];
    struct table_record record;
    if (wanted.size >= 0 && !rest_authorize(call, ACL_DESCRIBE, ACL_TOPIC, wanted))
        return;

    listing->all.tables.items =
        arena_alloc(&call->arena, (image_table_count(image) + 1) * sizeof *listing->all.tables.items);
    for (size_t at = 0; image_next_table(image, &at, &record);) {
        struct str name = table_name_of(image, &record);
        if (!table_is_listed(&record))
            continue;

        if (wanted.size >= 0 ? str_eq(name, wanted) : rest_may(call, ACL_DESCRIBE, ACL_TOPIC, name, true))
            tables_describe(call->admin->tables, &record, wanted.size >= 0, &call->arena,
                            &listing->all.tables.items[listing->all.tables.count++]);
    }

    if (listing->all.tables.count > 0)
        listing->answers =
            rest_ask_all(call, API_DESCRIBE_TABLES, 0, &(struct describe_tables_request){wanted});
    else if (wanted.size >= 0)
        rest_fail(call, 404, "RESOURCE_NOT_FOUND", "there is no table of this name; /v1/tables lists them");
    rest_then(call, reply_tables);
}

const struct rest_route rest_table_routes[] = {
    {"GET", "/v1/tables", list_tables},
    {"GET", "/v1/tables/{topic}", list_tables},
    {0},
};
