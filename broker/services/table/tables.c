/* tables.c - which tables this broker writes, and when; see tables.h. */
#include "broker/services/table/run.h"

#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/table_positions.h"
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

/* ---- when a table is due ---- */

static int64_t due_ms(const struct written_table *table)
{
    if (table->trouble.why)
        return table->trouble.retry_ms;
    return table->has_more || !table->has_run ? table->begun_ms : table->begun_ms + table->interval_ms;
}

static void unschedule(struct tables *tables, struct written_table *table)
{
    timer_cancel(&tables->runtime->timers, &table->timer);
    list_unlink(&table->in_due);
}

/* A table that stays due keeps its place. */
static void schedule(struct tables *tables, struct written_table *table)
{
    bool is_due = due_ms(table) <= now_of(tables);
    if (table->run || (is_due && table->in_due.next))
        return;

    unschedule(tables, table);
    if (is_due)
        list_push(&tables->due, &table->in_due);
    else
        timer_set(&tables->runtime->timers, &table->timer, due_ms(table));
}

static void on_due(struct timer *timer)
{
    struct written_table *table = container_of(timer, struct written_table, timer);
    schedule(table->tables, table);
    wake(table->tables);
}

/* ---- following the metadata ---- */

static void forget(struct tables *tables, struct written_table *table)
{
    map_remove(&tables->by_id, &table->record.id, sizeof table->record.id);
    if (table->run)
        table->run->table = NULL;

    unschedule(tables, table);
    for (int slot = 0; slot < TABLE_RUNS_MAX; slot++)
        if (tables->started[slot] == table)
            tables->started[slot] = NULL;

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

static struct written_table *adopt(struct tables *tables, const struct table_record *record)
{
    struct written_table *table = map_get(&tables->by_id, &record->id, sizeof record->id);
    if (table && table->record.role != record->role) {
        forget(tables, table);
        table = NULL;
    }
    if (!table) {
        table = mem_zalloc(sizeof *table);
        table->tables = tables;
        table->timer.fire = on_due;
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
    return table;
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

static void review_all(struct tables *tables)
{
    const struct image *image = tables->view->image;
    struct written_table *table;
    struct table_record record;
    bool deletes = false;
    tables->is_store_used = tables->has_inherited_files = tables->has_wrong_url = false;

    for (size_t at = 0; !image_is_drill(image) && image_next_table(image, &at, &record);) {
        note_store(tables, &record);
        if (table_writer_of(image, &record) != tables->runtime->id)
            continue;

        adopt(tables, &record);
        deletes |= record.role == TABLE_DROPPING && record.was_inherited;
    }

    claim_refresh(tables, deletes);
    for (size_t at = 0; map_next(&tables->by_id, &at, (void *)&table);) {
        if (table->review != tables->review) {
            forget(tables, table);
            continue;
        }

        if (table->awaits_claim)
            table->has_more = claim_verdict_on(tables, &table->record) != CLAIM_WAITS;
        schedule(tables, table);
    }
}

/* false: the record may be more than a commit, or is the first to the store, and so concerns all tables. */
static bool review_commit(struct tables *tables, struct uuid id)
{
    const struct image *image = tables->view->image;
    struct table_record record;
    if (!image_table(image, id, &record) || record.role != TABLE_CURRENT || image_is_drill(image))
        return false;

    bool was_store_used = tables->is_store_used;
    note_store(tables, &record);
    if (table_writer_of(image, &record) == tables->runtime->id)
        schedule(tables, adopt(tables, &record));
    return tables->is_store_used == was_store_used;
}

static void review(struct tables *tables)
{
    bool concerns_all = tables->needs_review;
    tables->needs_review = false;
    tables->review++;

    for (size_t i = 0; !concerns_all && i < tables->committed.count; i++)
        concerns_all = !review_commit(tables, tables->committed.items[i]);
    tables->committed.count = 0;
    if (concerns_all)
        review_all(tables);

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

static void on_table_record(struct tables *tables, const struct meta_record *record)
{
    struct uuid id;
    if (str_is(record->config.name, TABLE_POSITIONS_NAME) || !tables->runtime->roles.broker ||
        tables->runtime->closing)
        return;

    if (table_id_of_record(record, &id)) {
        vec_push(&tables->committed, id);
        wake(tables);
    } else {
        tables_refresh(tables);
    }
}

void tables_on_record(struct tables *tables, const struct meta_record *record)
{
    bool is_config = record->type == META_CONFIG && record->config.type <= RESOURCE_BROKER;
    bool is_of_leaders = record->type == META_BROKER || record->type == META_PARTITION;
    bool is_of_names = record->type == META_TOPIC_GONE || record->type == META_TOPIC_RENAMED;

    if (record->type == META_CONFIG && record->config.type == RESOURCE_TABLE)
        on_table_record(tables, record);
    else if (is_config || is_of_leaders || is_of_names)
        tables_refresh(tables);
}

/* ---- starting runs ---- */

static int large_run_count(const struct tables *tables)
{
    int count = 0;
    for (int slot = 0; slot < TABLE_RUNS_MAX; slot++)
        count += tables->runs[slot] && !tables->runs[slot]->is_small;
    return count;
}

static bool may_start(const struct tables *tables)
{
    return !list_empty(&tables->due) && large_run_count(tables) < TABLE_LARGE_RUNS_MAX;
}

static void start_first_due(struct tables *tables, int slot)
{
    struct written_table *table = container_of(tables->due.next, struct written_table, in_due);
    verify(!table->run);
    verify(!tables->started[slot]);

    unschedule(tables, table);
    tables->started[slot] = table;
    run_start(tables, table, slot);
}

static void on_timer(struct timer *timer)
{
    struct tables *tables = container_of(timer, struct tables, timer);
    if (tables->needs_review || tables->committed.count)
        review(tables);

    for (int slot = 0; slot < TABLE_RUNS_MAX; slot++)
        if (tables->started[slot] && !tables->runs[slot]) {
            schedule(tables, tables->started[slot]);
            tables->started[slot] = NULL;
        }

    bool is_idle = tables->by_id.count == 0;
    for (int slot = 0; slot < TABLE_RUNS_MAX; slot++) {
        if (!tables->runs[slot] && may_start(tables))
            start_first_due(tables, slot);
        is_idle &= !tables->runs[slot];
    }

    if (is_idle)
        close_links(tables);
}

void tables_on_room(struct tables *tables)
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
    list_init(&tables->due);

    if (!store_config_locate_tables(tables->runtime->config, &location, &ignored))
        store_location_put_url(&location, &tables->url);
    if (str_find(buf_text(&tables->url), "file:") != 0)
        tables->limits.skipped_size = REMOTE_SKIPPED_SIZE;
    tables->url_crc = crc32c(0, tables->url.data, tables->url.size);
    buf_free(&ignored);
    return tables;
}

void tables_close(struct tables *tables)
{
    struct written_table *table;
    verify(tables->runtime->closing);

    timer_cancel(&tables->runtime->timers, &tables->timer);
    for (size_t at = 0; map_next(&tables->by_id, &at, (void *)&table);)
        unschedule(tables, table);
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
    vec_free(&tables->committed);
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
        verify(implies(run->is_small, run->upkeep == UPKEEP_NONE || run->upkeep == UPKEEP_EXPIRE_SNAPSHOTS));
        merges += run->upkeep == UPKEEP_MERGE;
    }
    verify(merges == tables->is_merging);
    verify(large_run_count(tables) <= TABLE_LARGE_RUNS_MAX);
    claim_check(tables);

    for (size_t at = 0; map_next(&tables->by_id, &at, (void *)&table);) {
        verify(!table->run || tables->runs[table->run->slot] == table->run);

        int places = (table->run != NULL) + timer_is_set(&table->timer) + (table->in_due.next != NULL);
        verify(places <= 1);
        verify(implies(places == 0, timer_is_set(&tables->timer)));
        verify(implies(timer_is_set(&table->timer), table->timer.at_ms == due_ms(table)));
    }
    verify(implies(may_start(tables) && free_slots > 0, timer_is_set(&tables->timer)));
}
