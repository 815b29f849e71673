/* tables.c - which tables this broker writes, and when; see tables.h. */
#include "broker/services/table/run.h"

#include "broker/base/metadata/drill.h"
#include "common/crc32c.h"
#include "common/store_config.h"

static int64_t now_of(const struct tables *tables)
{
    return env_now(tables->runtime->env);
}

static void wake(struct tables *tables)
{
    if (!tables->runtime->closing)
        timer_set(&tables->runtime->timers, &tables->timer, now_of(tables));
}

/* ---- connections ---- */

struct peer *tables_link(struct tables *tables, int32_t broker_id)
{
    struct peer *peer = map_get_int(&tables->links, broker_id);
    if (!peer) {
        peer = mem_zalloc(sizeof *peer);
        node_peer_init(tables->peers, peer, REMOTE_BROKER, "cairn-tables");
        map_put_int(&tables->links, broker_id, peer);
    }

    peer_to_broker(tables->peers, peer, broker_id);
    return peer;
}

static void close_links(struct tables *tables)
{
    struct peer *peer;
    for (size_t at = 0; map_next(&tables->links, &at, (void *)&peer);) {
        peer_free(peer);
        mem_free(peer);
    }

    map_free(&tables->links);
    tables->links = (struct map){0};
}

/* ---- following the metadata ---- */

static void forget(struct tables *tables, struct written_table *table)
{
    map_remove(&tables->by_id, &table->record.id, sizeof table->record.id);
    if (table->run)
        table->run->table = NULL;

    loaded_state_unref(table->loaded);
    mem_free(table->trouble.why);
    mem_free(table->upkeep_trouble.why);
    mem_free(table);
}

/* A failure from before a broker returned or a leader was elected says nothing about the next attempt. */
static void retry_if_leaders_changed(struct tables *tables, struct written_table *table)
{
    const struct image *image = tables->view->image;
    const struct topic *topic = image_topic_by_id(image, table->record.topic_id);
    const struct image_broker *broker;
    uint64_t leaders = 0;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        leaders += broker->info.fenced ? 0 : (uint64_t)broker->info.epoch;
    for (int32_t i = 0; topic && i < topic->partition_count; i++)
        leaders += (uint64_t)topic->partitions[i].leader_epoch;
    if (leaders == table->leaders)
        return;

    table->leaders = leaders;
    table->has_more |= table->trouble.why != NULL;
    table_trouble_clear(&table->trouble);
    table_trouble_clear(&table->upkeep_trouble);
}

static void adopt(struct tables *tables, const struct table_record *record)
{
    struct written_table *table = map_get(&tables->by_id, &record->id, sizeof record->id);
    if (table && table->record.role != record->role) {
        forget(tables, table);
        table = NULL;
    }
    if (!table) {
        table = mem_zalloc(sizeof *table);
        table->complete_ms = now_of(tables);
        map_put(&tables->by_id, &record->id, sizeof record->id, table);
    }

    /* A commit that was given up may have arrived after all, and has to be published. */
    table->has_more |= !table->run && table->record.commit.sequence != record->commit.sequence;
    table->record = *record;
    table->review = tables->review;
    retry_if_leaders_changed(tables, table);
    table->interval_ms = topic_setting_int(&tables->view->settings,
                                           table_name_of(tables->view->image, record), TABLE_INTERVAL);
}

static void note_store(struct tables *tables, const struct table_record *record)
{
    if (record->commit.sequence == 0)
        return;

    bool is_here = record->commit.url_crc == tables->url_crc;
    tables->is_store_used |= is_here && table_has_own_commits(record);
    tables->has_inherited_files |= is_here && !table_has_own_commits(record);
    tables->has_wrong_url |= !is_here && record->role == TABLE_CURRENT;
}

static void review(struct tables *tables)
{
    const struct image *image = tables->view->image;
    struct written_table *table;
    struct table_record record;
    bool deletes = false;
    tables->needs_review = false;
    tables->review++;
    tables->is_store_used = tables->has_inherited_files = tables->has_wrong_url = false;

    for (size_t at = 0; !image_is_drill(image) && image_next_table(image, &at, &record);) {
        note_store(tables, &record);
        if (table_writer_of(image, &record) != tables->runtime->id)
            continue;

        adopt(tables, &record);
        deletes |= record.role == TABLE_DROPPING && record.was_inherited;
    }

    claim_refresh(tables, deletes);
    for (size_t at = 0; map_next(&tables->by_id, &at, (void *)&table);)
        if (table->review != tables->review)
            forget(tables, table);
        else if (table->awaits_claim)
            table->has_more = claim_verdict_on(tables, &table->record) != CLAIM_WAITS;

    for (int slot = 0; slot < TABLE_RUNS_MAX; slot++)
        if (tables->runs[slot])
            run_on_metadata(tables->runs[slot]);
}

void tables_refresh(struct tables *tables)
{
    bool is_concerned = tables->by_id.count || tables->has_wrong_url || tables->claimer.renews ||
                        tables->claimer.lost.number || image_table_count(tables->view->image);
    if (!tables->runtime->roles.broker || !is_concerned)
        return;

    tables->needs_review = true;
    wake(tables);
}

void tables_on_record(struct tables *tables, const struct meta_record *record)
{
    bool is_config = record->type == META_CONFIG &&
                     (record->config.type == RESOURCE_TABLE || record->config.type <= RESOURCE_BROKER);
    bool is_of_leaders = record->type == META_BROKER || record->type == META_PARTITION;

    if (is_config || is_of_leaders || record->type == META_TOPIC_GONE || record->type == META_TOPIC_RENAMED)
        tables_refresh(tables);
}

/* ---- starting runs ---- */

static int64_t due_ms(const struct written_table *table)
{
    if (table->trouble.why)
        return table->trouble.retry_ms;
    return table->has_more || !table->has_run ? table->begun_ms : table->begun_ms + table->interval_ms;
}

static struct written_table *first_due(const struct tables *tables)
{
    struct written_table *table, *first = NULL;
    for (size_t at = 0; map_next(&tables->by_id, &at, (void *)&table);)
        if (!table->run && (!first || due_ms(table) < due_ms(first)))
            first = table;
    return first;
}

static void on_timer(struct timer *timer)
{
    struct tables *tables = container_of(timer, struct tables, timer);
    bool is_idle = true;
    if (tables->needs_review)
        review(tables);

    for (int slot = 0; slot < TABLE_RUNS_MAX; slot++) {
        struct written_table *table = tables->runs[slot] ? NULL : first_due(tables);
        if (table && due_ms(table) <= now_of(tables))
            run_start(tables, table, slot);
        else if (table && !timer_is_set(timer))
            timer_set(&tables->runtime->timers, timer, due_ms(table));
        is_idle &= !table && !tables->runs[slot];
    }

    if (is_idle)
        close_links(tables);
}

void tables_on_run_ended(struct tables *tables)
{
    wake(tables);
}

/* ---- the whole ---- */

enum err tables_check_config(const struct config *config, struct buf *why)
{
    struct store_location location;
    enum err err = store_config_locate_tables(config, &location, why);
    return err == ERR_MISSING ? OK : err;
}

struct tables *tables_new(const struct tables *wired)
{
    struct tables *tables = mem_copy(wired, sizeof *tables);
    struct store_location location;
    struct buf ignored = {0};
    tables->limits = TABLE_LIMITS;
    tables->timer.fire = on_timer;

    if (!store_config_locate_tables(tables->runtime->config, &location, &ignored))
        store_location_put_url(&location, &tables->url);
    tables->url_crc = crc32c(0, tables->url.data, tables->url.size);
    buf_free(&ignored);
    return tables;
}

void tables_close(struct tables *tables)
{
    verify(tables->runtime->closing);
    timer_cancel(&tables->runtime->timers, &tables->timer);
    claim_refresh(tables, false);
    close_links(tables);
}

void tables_free(struct tables *tables)
{
    struct written_table *table;
    for (size_t at = 0; map_next(&tables->by_id, &at, (void *)&table);)
        forget(tables, table);
    for (int slot = 0; slot < TABLE_RUNS_MAX; slot++)
        if (tables->runs[slot])
            run_free(tables->runs[slot]);

    claim_free(&tables->claimer);
    map_free(&tables->by_id);
    buf_free(&tables->url);
    mem_free(tables);
}

void tables_check(const struct tables *tables)
{
    const struct written_table *table;
    int merges = 0, free_slots = 0;

    for (int slot = 0; slot < TABLE_RUNS_MAX; slot++) {
        const struct table_run *run = tables->runs[slot];
        free_slots += !run;
        if (!run)
            continue;

        verify(run->slot == slot);
        verify(!run->table || run->table->run == run);
        verify(implies(timer_is_set(&run->timer), run->step == RUN_COMMITTING));
        verify(implies(timer_is_set(&run->pause), run->step == RUN_FETCHING));
        merges += run->upkeep == UPKEEP_MERGE;
    }
    verify(merges == tables->is_merging);
    claim_check(tables);

    for (size_t at = 0; map_next(&tables->by_id, &at, (void *)&table);) {
        verify(!table->run || tables->runs[table->run->slot] == table->run);
        verify(implies(!table->run && free_slots > 0, timer_is_set(&tables->timer)));
    }
}
