/* mirror_describe.c - `cairn mirror list|describe`. */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/terminal.h"
#include "common/printable.h"

#include <stdio.h>

static void table_lag(struct table *table, bool known, int64_t records, int64_t ms)
{
    table_int_if(table, known, records);
    if (known)
        table_real(table, (double)ms / 1000);
    else
        table_text(table, STR_NULL);
}

int cli_mirror_list(const struct args *args)
{
    struct client *client = mirror_client_open(args);
    struct mirror_view view = {0};
    struct table table =
        table_of(args, "name state source topics partitions failed unknown lag lag_seconds problems");
    bool loaded = mirror_view_require(&view, client, NULL);
    for (size_t i = 0; loaded && i < view.mirrors.count; i++) {
        const struct viewed_mirror *mirror = &view.mirrors.items[i];
        struct mirror_totals totals = viewed_totals(mirror);
        table_text(&table, mirror->about->name);
        table_text(&table, mirror->about->state);
        table_text(&table, viewed_setting(mirror, "bootstrap.servers"));
        table_int(&table, mirror->about->topics.count);
        table_int(&table, mirror->partition_count);
        table_int(&table, totals.failed);
        table_int(&table, totals.unknown);
        table_lag(&table, !totals.unknown && (mirror->partition_count || mirror->about->synced),
                  totals.lag_records, totals.lag_ms);
        table_int(&table, totals.troubled + mirror->about->problems.count);
    }
    if (loaded)
        table_print(&table);
    mirror_view_free(&view);
    client_close(client);
    return !loaded;
}

/* ---- describe, for people ---- */

static void print_settings(const struct describe_mirrors_response_mirror *about)
{
    for (int32_t i = 0; i < about->configs.count; i++) {
        struct str name = about->configs.items[i].name, value = about->configs.items[i].value;
        if (str_is(name, "bootstrap.servers"))
            continue;
        if (value.size < 0)
            value = STR("(hidden)");
        else if (str_is(name, "ssl.truststore.certificates") ||
                 str_is(name, "ssl.keystore.certificate.chain"))
            value = STR("(PEM text; -o json shows it)");
        printf("config   %.*s=%.*s\n", TERMINAL_ARG(name), TERMINAL_ARG(value));
    }
}

static void print_partitions(const struct args *args, const struct viewed_mirror *mirror)
{
    struct table table = table_of(args, "topic partition state leader end source_end lag lag_seconds");
    for (int32_t i = 0; i < mirror->partition_count; i++) {
        const struct viewed_partition *partition = &mirror->partitions[i];
        struct describe_mirrors_response_partition status = {.source_end_offset = -1};
        if (partition->status)
            status = *partition->status;
        table_text(&table, partition->topic->name);
        table_int(&table, partition->index);
        table_text(&table, viewed_state(partition));
        table_int_if(&table, partition->status, partition->leader);
        table_int_if(&table, partition->status, status.high_watermark);
        table_int_if(&table, status.source_end_offset >= 0, status.source_end_offset);
        table_lag(&table, viewed_has_lag(partition), status.lag_records, status.lag_ms);
    }
    table_print(&table);
}

static void print_remarks(const struct viewed_partition *partition, struct arena *arena)
{
    const struct describe_mirrors_response_topic *topic = partition->topic;
    struct str problem = viewed_problem(partition);
    if (problem.size > 0)
        printf("%.*s-%d: %.*s\n", TERMINAL_ARG(topic->name), partition->index, TERMINAL_ARG(problem));
    for (int32_t i = 0; i < topic->notes.count; i++) {
        const struct describe_mirrors_response_note *note = &topic->notes.items[i];
        if (note->partition != partition->index || str_eq(note->text, problem))
            continue;
        struct str words = mirror_note_explain(note, arena);
        printf("%.*s-%d: %.*s\n", TERMINAL_ARG(topic->name), partition->index, TERMINAL_ARG(words));
    }
}

static void print_mirror(const struct args *args, const struct viewed_mirror *mirror, struct arena *arena)
{
    const struct describe_mirrors_response_mirror *about = mirror->about;
    struct str source = viewed_setting(mirror, "bootstrap.servers");
    printf("mirror   %.*s\nstate    %.*s\nsource   %.*s", TERMINAL_ARG(about->name),
           TERMINAL_ARG(about->state), TERMINAL_ARG(source));
    if (about->source_cluster_id.size > 0)
        printf(" (cluster %.*s)", TERMINAL_ARG(about->source_cluster_id));
    printf("\n");
    print_settings(about);
    for (int32_t i = 0; i < about->problems.count; i++)
        printf("problem  %.*s\n", TERMINAL_ARG(about->problems.items[i]));
    if (!mirror->from_sync_broker)
        printf("problem  broker %d, which copies topics, configs and offsets, does not respond\n",
               about->sync_broker_id);
    printf("\n");
    if (mirror->partition_count)
        print_partitions(args, mirror);
    else
        printf("It has no topics.\n");
    for (int32_t i = 0; i < mirror->partition_count; i++)
        print_remarks(&mirror->partitions[i], arena);
}

/* ---- describe, as JSON ---- */

static void put_text(struct buf *out, const char *before, struct str text)
{
    buf_printf(out, "%s", before);
    printable_put_json(out, text);
}

static void put_number(struct buf *out, const char *key, bool known, int64_t value)
{
    if (known)
        buf_printf(out, ",\"%s\":%lld", key, (long long)value);
    else
        buf_printf(out, ",\"%s\":null", key);
}

static void put_partition(struct buf *out, const struct viewed_partition *partition, struct arena *arena)
{
    struct describe_mirrors_response_partition status = {.source_end_offset = -1};
    const char *before = "{\"kind\":";
    if (partition->status)
        status = *partition->status;
    put_text(out, "{\"topic\":", partition->topic->name);
    put_number(out, "partition", true, partition->index);
    put_text(out, ",\"state\":", viewed_state(partition));
    put_number(out, "leader", partition->status, partition->leader);
    put_number(out, "start", partition->status, status.start_offset);
    put_number(out, "end", partition->status, status.high_watermark);
    put_number(out, "source_end", status.source_end_offset >= 0, status.source_end_offset);
    put_number(out, "lag", viewed_has_lag(partition), status.lag_records);
    if (viewed_has_lag(partition))
        buf_printf(out, ",\"lag_seconds\":%.15g", (double)status.lag_ms / 1000);
    else
        put_number(out, "lag_seconds", false, 0);
    put_text(out, ",\"problem\":", viewed_problem(partition));
    buf_printf(out, ",\"notes\":[");
    for (int32_t i = 0; i < partition->topic->notes.count; i++) {
        const struct describe_mirrors_response_note *note = &partition->topic->notes.items[i];
        if (note->partition != partition->index)
            continue;
        put_text(out, before, note->kind);
        put_text(out, ",\"text\":", note->text);
        put_text(out, ",\"message\":", mirror_note_explain(note, arena));
        buf_printf(out, "}");
        before = ",{\"kind\":";
    }
    buf_printf(out, "]}");
}

static void end_cell(struct table *table, struct buf *json, const char *end)
{
    buf_printf(json, "%s", end);
    table_json(table, (struct str){(const char *)json->data, (int32_t)json->size});
    json->size = 0;
}

static void add_json_row(struct table *table, const struct viewed_mirror *mirror, struct arena *arena)
{
    const struct describe_mirrors_response_mirror *about = mirror->about;
    struct buf json = {0};
    table_text(table, about->name);
    table_text(table, about->state);
    table_text(table, viewed_setting(mirror, "bootstrap.servers"));
    table_text(table, about->source_cluster_id);
    table_bool(table, about->synced);
    buf_printf(&json, "[");
    for (int32_t i = 0; i < about->problems.count; i++)
        put_text(&json, i ? "," : "", about->problems.items[i]);
    end_cell(table, &json, "]");
    buf_printf(&json, "{");
    for (int32_t i = 0; i < about->configs.count; i++) {
        put_text(&json, i ? "," : "", about->configs.items[i].name);
        put_text(&json, ":", about->configs.items[i].value);
    }
    end_cell(table, &json, "}");
    buf_printf(&json, "[");
    for (int32_t i = 0; i < mirror->partition_count; i++) {
        buf_printf(&json, "%s", i ? ",\n  " : "");
        put_partition(&json, &mirror->partitions[i], arena);
    }
    end_cell(table, &json, "]");
    buf_free(&json);
}

int cli_mirror_describe(const struct args *args)
{
    struct client *client = mirror_client_open(args);
    struct mirror_view view = {0};
    struct table table =
        table_of(args, "name state source source_cluster_id synced problems configs partitions");
    bool loaded = mirror_view_require(&view, client, arg_operand(args, &(int){0}));
    for (size_t i = 0; loaded && i < view.mirrors.count; i++) {
        if (table.json) {
            add_json_row(&table, &view.mirrors.items[i], &view.arena);
            continue;
        }
        printf("%s", i ? "\n" : "");
        print_mirror(args, &view.mirrors.items[i], &view.arena);
    }
    if (loaded && !table.json && !view.mirrors.count)
        printf("This cluster has no mirrors.\n");
    if (loaded)
        table_print_if_json(&table);
    mirror_view_free(&view);
    client_close(client);
    return !loaded;
}
