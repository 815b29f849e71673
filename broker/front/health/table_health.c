/* table_health.c - the lag, the failures and the gaps of the tables that this broker writes. */
#include "broker/front/health/node_health.h"

#include "broker/base/telemetry/exposition.h"
#include "broker/services/table/tables.h"

enum {
    LISTED_MAX = 10,
    NOTES_OF_TABLE_MAX = 3,
    LAGGING_MS = 600000,
    GAP_SHOWN_MS = 86400000,
};

struct finding {
    struct str text, meaning, cure; /* The text is empty if nothing is wrong. */
};

static struct finding find_delay(const struct health *health, const struct written_table *table,
                                 struct arena *arena)
{
    const struct table_trouble *trouble = table_worst_trouble(table);
    struct str name = table_name_of(health->view->image, &table->record);
    int64_t lag_ms = table_lag_ms(health->tables, table);

    if (trouble && (trouble == &table->upkeep_trouble || table->record.role == TABLE_DROPPING))
        return (struct finding){arena_printf(arena, "the files of table %.*s cannot be merged or deleted: %s",
                                             STR_ARG(name), trouble->why),
                                STR("They take more room, and queries get slower. A query that needs a "
                                    "missing or damaged file fails."),
                                STR("remove the cause; the broker keeps trying")};
    if (trouble)
        return (struct finding){
            arena_printf(arena, "table %.*s is not written: %s", STR_ARG(name), trouble->why),
            STR("It lacks the topic's newer records, and retention keeps them until the disk runs short."),
            STR("remove the cause; the broker keeps trying")};
    if (lag_ms < LAGGING_MS)
        return (struct finding){0};

    return (struct finding){
        arena_printf(arena, "table %.*s has been behind its topic for %lld minutes", STR_ARG(name),
                     (long long)lag_ms / 60000),
        STR("A new table first copies the topic's earlier records. Retention keeps them until the disk runs "
            "short."),
        STR("watch its rows with `cairn table list`; if it does not catch up, move the leader of partition 0 "
            "to a broker with free CPU time")};
}

static struct finding find_gap(const struct health *health, const struct written_table *table,
                               struct arena *arena)
{
    const struct table_commit *commit = &table->record.commit;
    struct str name = table_name_of(health->view->image, &table->record);
    if (!commit->gaps || env_wall(health->runtime->env) - commit->gap_ms >= GAP_SHOWN_MS)
        return (struct finding){0};

    return (struct finding){
        arena_printf(arena, "table %.*s has %lld gap%s", STR_ARG(name), (long long)commit->gaps,
                     commit->gaps == 1 ? "" : "s"),
        STR("Records were deleted before the table had them, or it has records that the topic has lost. This "
            "is reported for a day."),
        arena_printf(arena, "see the offsets with: cairn table describe %.*s", STR_ARG(name))};
}

static void describe_claim(const struct health *health, struct arena *arena,
                           struct describe_node_response *response)
{
    const struct claimer *claimer = &health->tables->claimer;
    if (claimer->trouble && env_now(health->runtime->env) - claimer->trouble_ms >= TABLE_FAILING_MS)
        node_health_add_finding(arena, response,
                                arena_printf(arena,
                                             "broker %d cannot renew the cluster's claim on its tables: %s",
                                             health->runtime->id, claimer->trouble),
                                STR("If no other broker can, one that restarts writes no tables, and a copy "
                                    "of the cluster's disks "
                                    "could take them over."),
                                STR("remove the cause; the broker keeps trying"));

    if (claimer->lost_ms && env_now(health->runtime->env) - claimer->lost_ms < GAP_SHOWN_MS)
        node_health_add_finding(
            arena, response, STR("this cluster has left its tables to another copy of it"),
            STR("It was started from copied or old disks, or a copy was started before it. Its new tables "
                "have only "
                "what the topics still have. This is reported for a day, or until the broker restarts."),
            STR("stop the copy that should not run; `cairn table list` shows the old tables, which can be "
                "read "
                "by their locations"));
}

static void describe_notes(const struct health *health, struct arena *arena,
                           struct describe_node_response *response)
{
    const struct written_table *table;
    int listed = 0, tables_left_out = 0;

    for (size_t at = 0; map_next(&health->tables->by_id, &at, (void *)&table);) {
        struct str name = table_name_of(health->view->image, &table->record);
        struct table_notes notes = table_notes_of(table, listed < LISTED_MAX ? NOTES_OF_TABLE_MAX : 0, arena);
        if (listed >= LISTED_MAX) {
            tables_left_out += notes.count > 0;
            continue;
        }

        for (int32_t i = 0; i < notes.count; i++, listed++)
            node_health_add_note(
                arena, response,
                arena_printf(arena, "table %.*s: %.*s", STR_ARG(name), STR_ARG(notes.items[i])));
    }

    if (tables_left_out)
        node_health_add_note(arena, response,
                             arena_printf(arena,
                                          "%d more tables of broker %d have notes on their columns. To see "
                                          "them: cairn table describe TOPIC",
                                          tables_left_out, health->runtime->id));
}

void table_health_describe(const struct health *health, struct arena *arena,
                           struct describe_node_response *response)
{
    const struct written_table *table;
    int count = 0;
    if (health->tables && health->tables->has_wrong_url)
        node_health_add_finding(
            arena, response, arena_printf(arena, "broker %d " TABLE_WRONG_URL, health->runtime->id),
            STR("It writes no tables, and its catalog cannot serve them."), STR(TABLE_WRONG_URL_CURE));
    if (health->tables) {
        describe_claim(health, arena, response);
        describe_notes(health, arena, response);
    }

    for (size_t at = 0; health->tables && map_next(&health->tables->by_id, &at, (void *)&table);) {
        const struct finding found[] = {find_delay(health, table, arena), find_gap(health, table, arena)};
        for (size_t i = 0; i < countof(found); i++)
            if (found[i].text.size > 0 && ++count <= LISTED_MAX)
                node_health_add_finding(arena, response, found[i].text, found[i].meaning, found[i].cure);
    }

    if (count > LISTED_MAX)
        node_health_add_finding(arena, response,
                                arena_printf(arena, "the tables of broker %d have %d more problems",
                                             health->runtime->id, count - LISTED_MAX),
                                STR("Only the first ones are listed."),
                                STR("see all tables with: cairn table list"));
}

void table_health_put_metrics(const struct health *health, struct buf *out)
{
    static const char *const metrics[][2] = {
        {"cairn_table_lag_seconds",
         "For how long an Iceberg table has lacked records, beyond its commit interval"},
        {"cairn_table_failing",
         "1 if the attempts to write a table, or to merge or delete its files, keep failing"},
        {"cairn_table_last_gap_timestamp_seconds", "When the table's last gap was found; 0 if it has none"},
        {"cairn_table_rows", "Rows of the table"},
        {"cairn_table_files", "Data files of the table"},
        {"cairn_table_size_bytes", "Size of the table's data files"}};
    const struct written_table *table;
    struct buf labels = {0};

    for (size_t m = 0; health->tables && health->tables->by_id.count > 0 && m < countof(metrics); m++) {
        metric_begin(out, metrics[m][0], "gauge", metrics[m][1]);
        for (size_t at = 0; map_next(&health->tables->by_id, &at, (void *)&table);) {
            const struct table_commit *commit = &table->record.commit;
            const double values[] = {(double)table_lag_ms(health->tables, table) / 1000,
                                     table_worst_trouble(table) != NULL,
                                     (double)commit->gap_ms / 1000,
                                     (double)commit->rows,
                                     (double)commit->files,
                                     (double)commit->bytes};
            labels.size = 0;
            label_put(&labels, "topic", table_name_of(health->view->image, &table->record));
            if (table->record.role == TABLE_CURRENT)
                metric_put_real(out, metrics[m][0], &labels, values[m]);
        }
    }
    buf_free(&labels);
}
