/* iceberg_metadata.c - a table's metadata.json; see iceberg.h. */
#include "broker/base/schema/schema_id.h"
#include "broker/services/table/format/iceberg.h"
#include "broker/services/table/format/upkeep.h"

void iceberg_put_url(const struct table_state *state, struct object_name name, struct buf *out)
{
    struct buf url = {0};
    buf_printf(&url, "%.*s/%s", STR_ARG(state->location), object_key_of(name).text);
    buf_put_json(out, (struct str){(const char *)url.data, (int32_t)url.size});
    buf_free(&url);
}

static const char *operation_name(int operation)
{
    static const char *const NAMES[TABLE_OPERATIONS] = {"append", "replace", "delete", "overwrite"};
    return operation >= 0 && operation < TABLE_OPERATIONS ? NAMES[operation] : "overwrite";
}

static int32_t schema_id_of(const struct table_state *state)
{
    return state_is_converting(state) ? state->former_schema_id : state->schema_id;
}

/* Release 1.2.0 has not noted what a commit has changed, so that is left out where it is zero. */
static void put_summary(const struct table_state_snapshot *snapshot, struct buf *out)
{
    const struct {
        const char *name;
        int64_t number;
        bool is_total;
    } numbers[] = {{"added-data-files", snapshot->added_files, false},
                   {"added-records", snapshot->added_rows, false},
                   {"deleted-data-files", snapshot->removed_files, false},
                   {"deleted-records", snapshot->removed_rows, false},
                   {"total-records", snapshot->rows, true},
                   {"total-data-files", snapshot->files, true},
                   {"total-files-size", snapshot->bytes, true},
                   {"total-delete-files", snapshot->delete_files, true},
                   {"total-position-deletes", snapshot->deleted_rows, true},
                   {"total-equality-deletes", 0, true}};

    buf_printf(out, "\"summary\":{\"operation\":\"%s\"", operation_name(snapshot->operation));
    for (size_t i = 0; i < countof(numbers); i++)
        if (numbers[i].is_total || numbers[i].number)
            buf_printf(out, ",\"%s\":\"%lld\"", numbers[i].name, (long long)numbers[i].number);
    buf_put_u8(out, '}');
}

static void put_snapshot(const struct table_state *state, const struct table_state_snapshot *snapshot,
                         struct buf *out)
{
    buf_printf(out, "{\"snapshot-id\":%lld,\"sequence-number\":%lld,\"timestamp-ms\":%lld,\"schema-id\":%d,",
               (long long)snapshot->id, (long long)snapshot->sequence, (long long)snapshot->time_ms,
               schema_id_of(state));
    if (snapshot->parent_id)
        buf_printf(out, "\"parent-snapshot-id\":%lld,", (long long)snapshot->parent_id);

    put_summary(snapshot, out);
    buf_printf(out, ",\"manifest-list\":");
    iceberg_put_url(state, (struct object_name){OBJECT_MANIFEST_LIST, snapshot->sequence, snapshot->id, 0},
                    out);
    buf_put_u8(out, '}');
}

static void put_snapshots(const struct table_state *state, struct buf *out)
{
    int32_t first = upkeep_first_listed_snapshot(state), count = state->snapshots.count - first;
    const struct table_state_snapshot *all = count > 0 ? &state->snapshots.items[first] : NULL;

    buf_printf(out, "\"snapshots\":[");
    for (int32_t i = 0; i < count; i++) {
        buf_put(out, ",", i > 0);
        put_snapshot(state, &all[i], out);
    }

    buf_printf(out, "],\"snapshot-log\":[");
    for (int32_t i = 0; i < count; i++)
        buf_printf(out, "%s{\"snapshot-id\":%lld,\"timestamp-ms\":%lld}", i ? "," : "", (long long)all[i].id,
                   (long long)all[i].time_ms);
    buf_printf(out, "],");

    if (count > 0)
        buf_printf(
            out,
            "\"current-snapshot-id\":%lld,\"refs\":{\"main\":{\"type\":\"branch\",\"snapshot-id\":%lld}},",
            (long long)all[count - 1].id, (long long)all[count - 1].id);
}

static void put_properties(const struct table_state *state, struct buf *out)
{
    buf_printf(out, "\"properties\":{\"cairn.gap.count\":\"%lld\",\"cairn.gaps\":\"",
               (long long)state->gap_count);
    for (int32_t i = 0; i < state->gaps.count; i++) {
        const struct table_state_gap *gap = &state->gaps.items[i];
        buf_printf(out, "%s%d:%lld-%lld:%s", i ? "," : "", gap->partition, (long long)gap->first_offset,
                   (long long)gap->end_offset - 1, gap_reason_name(gap->reason));
    }
    buf_printf(out, "\"},");
}

void iceberg_put_metadata(const struct table_state *state, const struct columns *columns,
                          struct uuid table_id, struct buf *out)
{
    char id[SCHEMA_GUID_TEXT_SIZE];
    schema_guid_print(table_id.bytes, id);

    buf_printf(out, "{\"format-version\":2,\"table-uuid\":\"%s\",\"location\":", id);
    buf_put_json(out, state->location);
    buf_printf(out, ",\"last-sequence-number\":%lld,\"last-updated-ms\":%lld,\"last-column-id\":%d,",
               (long long)state->sequence, (long long)state->time_ms, columns->last_id);

    buf_printf(out, "\"current-schema-id\":%d,\"schemas\":[",
               state_is_converting(state) ? state->former_schema_id : columns->schema_id);
    if (state_is_converting(state))
        buf_put_str(out, state->former_schema);
    else
        columns_put_json(columns, out);
    buf_printf(out, "],");

    put_properties(state, out);
    put_snapshots(state, out);
    buf_printf(out, "\"default-spec-id\":0,\"partition-specs\":[{\"spec-id\":0,\"fields\":[]}],"
                    "\"last-partition-id\":999,\"default-sort-order-id\":0,"
                    "\"sort-orders\":[{\"order-id\":0,\"fields\":[]}],\"metadata-log\":[]}");
}
