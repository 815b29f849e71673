/* run.c - the steps of a run, but for fetching and dropping; see run.h. */
#include "broker/services/table/run.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/store_holds.h"
#include "broker/core/quorum/channel.h"
#include "broker/core/replica/replicas.h"
#include "broker/services/table/erasure.h"
#include "common/backoff.h"
#include "common/bugs.h"
#include "common/job_lanes.h"
#include "common/marks.h"
#include "common/minmax.h"
#include "common/store_config.h"
#include "protocol/kafka_error.h"

enum { BACKOFF_MS_MIN = 200, BACKOFF_MS_MAX = 30000, COMMIT_MS = 10000 };

static void begin_upkeep(struct table_run *run);
static void begin_sweep(struct table_run *run);

static int64_t now_of(const struct table_run *run)
{
    return env_now(run->tables->runtime->env);
}

static struct table_run *run_of(struct job *job)
{
    return container_of(job, struct table_run, job);
}

/* ---- the end ---- */

void run_free(struct table_run *run)
{
    struct tables *tables = run->tables;
    tables->runs[run->slot] = NULL;
    tables->is_merging &= run->upkeep != UPKEEP_MERGE;
    if (run->table)
        run->table->run = NULL;

    timer_cancel(&tables->runtime->timers, &run->timer);
    timer_cancel(&tables->runtime->timers, &run->pause);
    peer_response_free(&run->response);
    table_copy_free(&run->copy);
    commit_free(&run->commit);
    loaded_state_unref(run->loaded);
    buf_free(&run->access.why);
    buf_free(&run->problem);
    mem_free(run->sources);
    mem_free(run);
}

static void end(struct table_run *run)
{
    struct tables *tables = run->tables;
    run_free(run);
    tables_on_room(tables);
}

bool run_ends_if_abandoned(struct table_run *run)
{
    bool is_abandoned = !run->table || run->tables->runtime->closing;
    mark_if(!run->table, "tables", "a broker loses a table while it writes it");
    if (is_abandoned)
        end(run);
    return is_abandoned;
}

void table_trouble_clear(struct table_trouble *trouble)
{
    mem_free(trouble->why);
    *trouble = (struct table_trouble){0};
}

/* A failure is logged when it has lasted, as those of a failover pass at once. */
static void note_trouble(struct table_run *run, struct table_trouble *trouble, const struct buf *why)
{
    bool was_lasting = trouble->is_lasting;
    if (!trouble->why)
        trouble->since_ms = now_of(run);
    mem_free(trouble->why);
    trouble->why = mem_copy_text((const char *)why->data, why->size);

    trouble->backoff_ms = backoff_next_ms(trouble->backoff_ms, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
    trouble->retry_ms = now_of(run) + trouble->backoff_ms;
    trouble->is_lasting = now_of(run) - trouble->since_ms >= TABLE_FAILING_MS;
    if (trouble->is_lasting && !was_lasting)
        log_event(&run->tables->runtime->logger, LOG_WARN, "table",
                  run->is_upkeep || run->access.record.role == TABLE_DROPPING
                      ? "cannot merge or delete the files of a table; retrying"
                      : "cannot write a table; retrying",
                  "topic=%.*s error=\"%s\"", STR_ARG(run_topic(run)), trouble->why);
}

/* The next run begins with the store, so it fetches nothing while that is down. */
static void fail(struct table_run *run)
{
    struct written_table *table = run->table;
    if (!run->access.why.size)
        buf_printf(&run->access.why, "the store of tables has failed: %s", err_text(run->err));

    note_trouble(run, run->is_upkeep ? &table->upkeep_trouble : &table->trouble, &run->access.why);
    if (!run->is_upkeep || run->step == RUN_PUBLISHING) {
        loaded_state_unref(table->loaded);
        table->loaded = NULL;
        table->has_more = true;
    }
    end(run);
}

bool run_ends_after_job(struct table_run *run)
{
    if (run_ends_if_abandoned(run))
        return true;
    if (!run->err)
        return false;

    fail(run);
    return true;
}

bool run_ends_without_claim(struct table_run *run)
{
    struct written_table *table = run->table;
    enum claim_verdict verdict = claim_verdict_on(run->tables, &table->record);

    if (verdict == CLAIM_FAILS) {
        buf_printf(&run->access.why, "%s", run->tables->claimer.trouble);
        fail(run);
    } else if (verdict == CLAIM_WAITS) {
        table_trouble_clear(&table->trouble);
        table->awaits_claim = true;
        table->has_more = false;
        end(run);
    }
    return verdict == CLAIM_FAILS || verdict == CLAIM_WAITS;
}

void run_submit(struct table_run *run, void (*work)(struct job *job), void (*done)(struct job *job))
{
    struct env *env = run->tables->runtime->env;
    const void *lane =
        run->step == RUN_FETCHING ? (const void *)&job_lane_low : (const void *)&run->tables->runs[run->slot];

    run->job = (struct job){.work = work, .done = done, .lane = lane};
    env->ops->submit(env, &run->job);
}

static void keep_loaded(struct table_run *run)
{
    loaded_state_unref(run->table->loaded);
    run->table->loaded = run->loaded ? loaded_state_ref(run->loaded) : NULL;
}

/* ---- a commit ---- */

static struct str location_of(const struct table_run *run, struct arena *arena)
{
    struct buf url = {0};
    buf_put(&url, run->tables->url.data, run->tables->url.size);
    table_put_path(&run->access.record, &url);

    struct str location = arena_str(arena, (struct str){(const char *)url.data, (int32_t)url.size});
    buf_free(&url);
    return location;
}

/* Iceberg's snapshot ids are positive, and its snapshots are in the order of their times. */
static void begin_commit(struct table_run *run)
{
    struct env *env = run->tables->runtime->env;
    struct next_commit *commit = &run->commit;
    int64_t time_ms = replicas_stamp(run->tables->replicas);
    uint64_t random = 0;

    commit_free(commit);
    *commit =
        (struct next_commit){.access = &run->access, .limits = run->tables->limits, .ages = run_ages(run)};

    if (run->loaded) {
        commit->state = *run->loaded->state;
        commit->columns = run->loaded->columns;
    } else {
        commit->state.location = location_of(run, &commit->arena);
    }

    /* A commit by a clock that was far ahead would hold up expiry and erasure until that time. */
    bool is_far_ahead = commit->state.time_ms - CLOCK_IGNORED_MS > time_ms;
    if (is_far_ahead && replicas_wall(run->tables->replicas) > 0)
        upkeep_take_back_times(&commit->state, &commit->arena, time_ms);

    env->ops->random(env, &random, sizeof random);
    commit->state.sequence++;
    commit->state.nonce = (int64_t)(random >> 1 | 1);
    commit->state.time_ms = time_ms > commit->state.time_ms ? time_ms : commit->state.time_ms + 1;
}

static void log_new_gaps(const struct table_run *run, const struct table_state *state)
{
    int64_t count = state->gap_count - (run->loaded ? run->loaded->state->gap_count : 0);
    for (int32_t i = 0; i < state->gaps.count; i++) {
        const struct table_state_gap *gap = &state->gaps.items[i];
        if (i >= state->gaps.count - count)
            log_event(&run->tables->runtime->logger, LOG_WARN, "table",
                      "a table differs from its topic in a range of offsets",
                      "topic=%.*s partition=%d first=%lld last=%lld reason=%s", STR_ARG(run_topic(run)),
                      gap->partition, (long long)gap->first_offset, (long long)gap->end_offset - 1,
                      gap_reason_name(gap->reason));
    }
}

/* The rows that the run has fetched, if any, are in the table. */
static void on_appended(struct table_run *run)
{
    struct written_table *table = run->table;
    table->has_more = run->is_full;
    table->next_partition = run->next_partition;

    if (run->problem.size)
        note_trouble(run, &table->trouble, &run->problem);
    else
        table_trouble_clear(&table->trouble);
    if (!run->problem.size && !run->is_full)
        table->complete_ms = run->begun_ms;

    /* The partitions that can be read are not held up by one that cannot. */
    int64_t next_ms = run->is_full ? now_of(run) : run->begun_ms + table->interval_ms;
    if (run->problem.size && next_ms < table->trouble.retry_ms)
        table->trouble.retry_ms = next_ms;

    table_copy_free(&run->copy);
    begin_upkeep(run);
}

static void publish(struct job *job)
{
    struct table_run *run = run_of(job);
    run->err = objects_publish(&run->access, run->loaded->state, run->loaded->columns);
}

static void on_published(struct job *job)
{
    struct table_run *run = run_of(job);
    if (run_ends_after_job(run))
        return;

    keep_loaded(run);
    if (!run->is_upkeep) {
        on_appended(run);
        return;
    }

    /* Readers wait for a conversion, and erasure has a deadline. So these go on without a pause. */
    enum upkeep_kind next = commit_choose_upkeep(run->loaded->state, &run->tables->limits, &run->commit.ages);
    run->table->has_more |= run->upkeep == UPKEEP_CONVERT || next == UPKEEP_REWRITE;
    begin_sweep(run);
}

void run_on_metadata(struct table_run *run)
{
    if (!timer_is_set(&run->timer) || run_ends_if_abandoned(run))
        return;

    const struct table_commit *committed = &run->table->record.commit;
    if (committed->sequence < run->commit.state.sequence || run->table->record.role == TABLE_DROPPING)
        return;

    timer_cancel(&run->tables->runtime->timers, &run->timer);
    if (committed->sequence != run->commit.state.sequence || committed->nonce != run->commit.state.nonce) {
        buf_printf(&run->access.why, "an earlier attempt was committed instead of this one");
        fail(run);
        return;
    }

    log_new_gaps(run, run->commit.written->state);
    loaded_state_unref(run->loaded);
    run->loaded = loaded_state_ref(run->commit.written);
    run->access.record = run->table->record;
    run->step = RUN_PUBLISHING;
    run_submit(run, publish, on_published);
}

static void on_commit_overdue(struct timer *timer)
{
    struct table_run *run = container_of(timer, struct table_run, timer);
    if (run_ends_if_abandoned(run))
        return;

    buf_printf(&run->access.why, "this broker's metadata does not show the commit; check the controllers");
    fail(run);
}

/* Without a response the commit may still be made. The next run then finds it in the metadata. */
static void on_commit_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct table_run *run = context;
    const struct update_table_response *response = body;
    (void)arena;
    if (run_ends_if_abandoned(run))
        return;

    mark_if(err, "tables", "the commit of a table gets no response");
    if (err || response->error_code) {
        buf_printf(&run->access.why, "the controller has not taken the commit: %s",
                   err ? err_text(err) : kafka_error_name(response->error_code));
        fail(run);
        return;
    }

    run->timer.fire = on_commit_overdue;
    timer_set(&run->tables->runtime->timers, &run->timer, now_of(run) + COMMIT_MS);
    run_on_metadata(run);
}

void run_ask_controller(struct table_run *run, struct update_table_request *request)
{
    request->broker_id = run->tables->runtime->id;
    request->broker_epoch = run->tables->replicas->broker_epoch;
    request->table_id = run->access.record.id;
    request->claim_period_ms = claim_period_ms(run->tables);

    run->step = RUN_COMMITTING;
    channel_call(run->tables->quorum, &(struct call){on_commit_response, run, API_UPDATE_TABLE, 0, COMMIT_MS},
                 request);
}

static void write_objects(struct job *job)
{
    struct table_run *run = run_of(job);
    run->err = run->is_upkeep ? commit_upkeep(&run->commit, run->upkeep)
                              : commit_append(&run->commit, &run->copy, !run->is_full && !run->problem.size);
}

static void on_written(struct job *job)
{
    struct table_run *run = run_of(job);
    if (run_ends_after_job(run))
        return;

    const struct table_state *state = run->commit.written->state;
    struct table_totals totals = state_totals(state);
    run_ask_controller(
        run, &(struct update_table_request){
                 .sequence = state->sequence,
                 .nonce = state->nonce,
                 .state_size = (int64_t)run->commit.written->bytes.size,
                 .time_ms = state->time_ms,
                 .mode = state->mode,
                 .rows = totals.rows - totals.deleted_rows,
                 .files = totals.files,
                 .bytes = totals.bytes,
                 .gaps = state->gap_count,
                 .url_crc = run->tables->url_crc,
                 .positions = {run_positions_list(state, &run->commit.arena), state->positions.count},
                 .gap_ms = state->gaps.count ? state->gaps.items[state->gaps.count - 1].time_ms : 0});
}

/* ---- new rows ---- */

void run_on_fetched(struct table_run *run)
{
    run_size_measure(run);
    if (!run_positions_are_news(run)) {
        on_appended(run);
        return;
    }

    run->step = RUN_WRITING;
    run_submit(run, write_objects, on_written);
}

static void begin_fetch(struct table_run *run)
{
    const struct image *image = run->tables->view->image;
    const struct topic *topic = image_topic_by_id(image, run->access.record.topic_id);
    if (run_ends_without_claim(run))
        return;
    if (run->loaded && state_is_converting(run->loaded->state)) {
        run->table->has_more = false;
        table_trouble_clear(&run->table->trouble);
        begin_upkeep(run);
        return;
    }

    begin_commit(run);
    if (!run_choose_mode(run)) {
        fail(run);
        return;
    }

    run_positions_begin(run, topic ? topic->partition_count : 1);
    run->step = RUN_FETCHING;
    run->next_partition = run->table->next_partition;
    run->copy = (struct table_copy){
        .state = &run->commit.state,
        .arena = &run->commit.arena,
        .decoding = {.columns = run->loaded ? columns_clone(run->loaded->columns) : columns_new(),
                     .topic = arena_str(&run->commit.arena, run_topic(run)),
                     .mode = (enum table_mode)run->commit.state.mode,
                     .is_typed = image_feature(image, CAIRN_FEATURE) >= CAIRN_JOURNAL},
        .limits = run->tables->limits,
        .table_id = run->access.record.id};
    run_fetch(run);
}

/* ---- upkeep ---- */

/* A broker of release 1.2.0 may have deleted the state of a held commit. */
static void sweep(struct job *job)
{
    struct table_run *run = run_of(job);
    run->err = objects_sweep(&run->access, &run->floor);
    if (run->err == ERR_CORRUPT && run->floor.sequence < run->loaded->state->snapshots.items[0].sequence)
        run->err = OK;
}

/* The oldest commit whose objects have to stay. Its sequence is 0 if the table has no snapshot. */
static struct table_state_snapshot floor_of(const struct table_run *run)
{
    const struct table_state *state = run->loaded->state;
    struct store_hold hold = image_store_hold(run->tables->view->image, run->access.record.id, HOLD_OF_WHOLE);
    const struct held_state *held = &hold.states[0];
    if (state->snapshots.count == 0)
        return (struct table_state_snapshot){0};

    if (hold.count > 0 && held->table.sequence < state->snapshots.items[0].sequence)
        return (struct table_state_snapshot){.sequence = held->table.sequence, .id = held->table.nonce};
    return state->snapshots.items[has_bug(BUG_TABLE_SWEEPS_NEWEST) ? state->snapshots.count - 1 : 0];
}

static void on_swept(struct job *job)
{
    struct table_run *run = run_of(job);
    if (run_ends_after_job(run))
        return;

    run->table->swept_sequence = run->floor.sequence;
    run->table->swept_ms = now_of(run);
    table_trouble_clear(&run->table->upkeep_trouble);
    end(run);
}

/* A sweep lists all of the table's objects, so it waits for garbage to gather. */
static void begin_sweep(struct table_run *run)
{
    struct written_table *table = run->table;
    int64_t pause_ms =
        topic_setting_int(&run->tables->view->settings, run_topic(run), TABLE_SNAPSHOT_RETENTION);
    pause_ms = min_of(pause_ms, TABLE_SWEEP_MS_MAX);

    run->floor = floor_of(run);

    /* A put that was given up can arrive after the last sweep, and its rows have to be erased too. */
    bool erases = state_has_upserts(run->loaded->state) && run_ages(run).erased_before_ms > INT64_MIN;
    bool has_garbage = run->floor.sequence > (erases ? 0 : table->swept_sequence);
    if (!has_garbage || (table->swept_sequence && now_of(run) - table->swept_ms < pause_ms)) {
        table_trouble_clear(&table->upkeep_trouble);
        end(run);
        return;
    }

    run->step = RUN_SWEEPING;
    run_submit(run, sweep, on_swept);
}

static void begin_upkeep(struct table_run *run)
{
    struct tables *tables = run->tables;
    const struct table_trouble *trouble = &run->table->upkeep_trouble;
    run->is_upkeep = true;
    if (trouble->why && now_of(run) < trouble->retry_ms) {
        end(run);
        return;
    }

    begin_commit(run);
    enum upkeep_kind kind = commit_choose_upkeep(run->loaded->state, &tables->limits, &run->commit.ages);
    if (kind == UPKEEP_NONE || (kind == UPKEEP_MERGE && tables->is_merging) || run_size_defers(run, kind)) {
        begin_sweep(run);
        return;
    }

    mark_if(kind == UPKEEP_MERGE, "tables", "the files of a table are merged");
    mark_if(kind == UPKEEP_REWRITE, "tables,upserts", "the files of an upsert table are rewritten");
    run->upkeep = kind;
    tables->is_merging |= kind == UPKEEP_MERGE;
    run->step = RUN_WRITING;
    run_submit(run, write_objects, on_written);
}

/* ---- the beginning ---- */

static void load(struct job *job)
{
    struct table_run *run = run_of(job);
    bool is_published = false;

    run->err = objects_examine(&run->access, &is_published);
    if (run->err || run->access.record.commit.sequence == 0)
        return;

    run->err = objects_load(&run->access, &run->loaded);
    mark_if(!run->err && !is_published, "tables", "a writer finds the last commit of a table unpublished");
    if (!run->err && !is_published)
        run->err = objects_publish(&run->access, run->loaded->state, run->loaded->columns);
}

static void on_loaded(struct job *job)
{
    struct table_run *run = run_of(job);
    if (run_ends_after_job(run))
        return;

    keep_loaded(run);
    begin_fetch(run);
}

/* Iceberg's files name each other by their whole URLs, so a table cannot be moved. false: `why` has the
 * reason. */
static bool choose_store(struct table_run *run)
{
    const struct tables *tables = run->tables;
    const struct table_record *record = &run->access.record;
    struct store *store = run->access.store;
    bool is_new = record->commit.sequence == 0;

    if (!store) {
        buf_printf(&run->access.why, "broker %d has no " TABLE_URL "; set it on all nodes",
                   tables->runtime->id);
        return false;
    }
    if (is_new ? tables->has_wrong_url && record->role == TABLE_CURRENT
               : record->commit.url_crc != tables->url_crc) {
        buf_printf(&run->access.why, "broker %d " TABLE_WRONG_URL ". " TABLE_WRONG_URL_CURE,
                   tables->runtime->id);
        return false;
    }

    if ((tables->is_store_used || (!is_new && record->was_inherited)) && store->ops->expect_used)
        store->ops->expect_used(store);
    return true;
}

void run_start(struct tables *tables, struct written_table *table, int slot)
{
    struct table_run *run = mem_alloc(sizeof *run);
    *run =
        (struct table_run){.tables = tables,
                           .table = table,
                           .slot = slot,
                           .begun_ms = env_now(tables->runtime->env),
                           .access = {.store = tables->runtime->env->table_store, .record = table->record}};
    tables->runs[slot] = table->run = run;
    table->begun_ms = run->begun_ms;
    table->has_run = true;
    table->awaits_claim = false;
    claim_locate(tables, &run->access.claims);

    const struct table_state *known = table->loaded ? table->loaded->state : NULL;
    if (!choose_store(run)) {
        fail(run);
    } else if (table->record.role == TABLE_DROPPING) {
        run_drop(run);
    } else if (known && known->sequence == table->record.commit.sequence &&
               known->nonce == table->record.commit.nonce) {
        run->loaded = loaded_state_ref(table->loaded);
        begin_fetch(run);
    } else {
        run_submit(run, load, on_loaded);
    }
}
