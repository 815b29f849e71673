/*
 * run_fetch.c - fetches each partition up to its last stable offset; see run.h.
 *
 * One request is in flight, for the partitions that one broker serves. A replica in this broker's rack may
 * serve records, but only the leader is believed about a gap. A partition that cannot be read is left for the
 * next run.
 */
#include "broker/services/table/run.h"

#include "broker/base/metadata/tiers.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"
#include "protocol/list_offsets.h"

enum { FETCH_VERSION = 13, LIST_OFFSETS_VERSION = 7, EPOCHS_VERSION = 4 };
enum { READ_COMMITTED = 1 };
enum { FETCH_BYTES = 2 * 1024 * 1024, PARTITION_BYTES = 1024 * 1024, PARTITIONS_MAX = 1000 };
enum { WAIT_MS = 500, CALL_MS = 5000, MISSES_MAX = 10 };
enum { SEARCH_MS = 30000, PAUSE_MS_MIN = 5, PAUSE_MS_MAX = 1000 };

static struct table_state_position *position_of(const struct table_run *run, int32_t partition)
{
    return &run->commit.state.positions.items[partition];
}

static int32_t count_of(const struct table_run *run)
{
    return run->commit.state.positions.count;
}

static const struct meta_partition *partition_at(const struct table_run *run, int32_t index)
{
    return topic_partition(image_topic_by_id(run->tables->view->image, run->access.record.topic_id), index);
}

static void leave_behind(struct table_run *run, int32_t partition, const char *reason)
{
    run->sources[partition].need = NEEDS_NOTHING;
    if (!run->problem.size)
        buf_printf(&run->problem, "cannot read partition %d: %s", partition, reason);
}

/* The position moves to `offset`. `epoch` is as for position_rewind(). */
static void add_gap(struct table_run *run, int32_t partition, enum gap_reason reason, int64_t offset,
                    int32_t epoch)
{
    struct table_state_position *position = position_of(run, partition);
    bool goes_back = offset < position->offset;
    const struct table_state_gap gap = {.partition = partition,
                                        .first_offset = goes_back ? offset : position->offset,
                                        .end_offset = goes_back ? position->offset : offset,
                                        .reason = (int8_t)reason,
                                        .time_ms = run->commit.state.time_ms};

    if (position->offset >= 0 && offset != position->offset && !has_bug(BUG_TABLE_GAP_UNNOTED))
        state_add_gap(&run->commit.state, &run->commit.arena, &gap);
    position_rewind(position, offset, epoch);
}

/* ---- who is asked ---- */

/* -1: the partition has no leader. */
static int32_t broker_for(const struct table_run *run, int32_t index)
{
    const struct image *image = run->tables->view->image;
    const struct meta_partition *partition = partition_at(run, index);
    const struct meta_broker *self = image_broker(image, run->tables->runtime->id);
    const struct meta_broker *leader = partition ? image_broker(image, partition->leader) : NULL;
    if (!leader)
        return -1;

    const struct run_source *source = &run->sources[index];
    if (source->need != NEEDS_RECORDS || source->asks_leader || !self || str_empty(self->rack) ||
        str_eq(self->rack, leader->rack))
        return leader->id;

    for (int32_t i = 0; i < partition->isr.count; i++) {
        const struct meta_broker *replica = image_broker(image, partition->isr.ids[i]);
        if (replica && !replica->fenced && str_eq(replica->rack, self->rack))
            return replica->id;
    }
    return leader->id;
}

/* Returns whether the answer for this partition came from its leader. Otherwise the leader is asked next. */
static bool is_from_leader(struct table_run *run, int32_t index)
{
    const struct meta_partition *partition = partition_at(run, index);
    if (run->sources[index].asks_leader || (partition && partition->leader == run->asked_broker))
        return true;

    run->sources[index].asks_leader = true;
    return false;
}

static void on_error(struct table_run *run, int32_t partition, const char *reason)
{
    if (is_from_leader(run, partition))
        leave_behind(run, partition, reason);
}

/* For the partitions that the response has left out, as a throttled one does. `reason` NULL: it had no error.
 */
static void end_request(struct table_run *run, const char *reason)
{
    for (int32_t i = 0; i < count_of(run); i++) {
        struct run_source *source = &run->sources[i];
        if (source->is_asked && reason)
            on_error(run, i, reason);
        source->is_asked = false;
    }
}

/* NULL: the request did not have this partition. */
static struct run_source *take_answer(struct table_run *run, int32_t partition)
{
    if (partition < 0 || partition >= count_of(run) || !run->sources[partition].is_asked)
        return NULL;

    run->sources[partition].is_asked = false;
    return &run->sources[partition];
}

static const char *explain(int16_t error)
{
    if (error == KE_TOPIC_AUTHORIZATION_FAILED)
        return "the brokers' principal may not read the topic; make it a super user, or give it Read";
    return kafka_error_name(error);
}

/* ---- offsets that are out of range ---- */

static void take_offset(struct table_run *run, int32_t partition, int64_t offset)
{
    struct run_source *source = &run->sources[partition];
    int64_t position = position_of(run, partition)->offset;
    if (source->need == NEEDS_START && offset <= position) {
        source->need = NEEDS_END;
        return;
    }

    mark_if(source->need == NEEDS_START && position >= 0, "tables",
            "records are deleted before a table has them");
    if (source->need == NEEDS_START || offset < position)
        add_gap(run, partition, source->need == NEEDS_START ? GAP_DELETED : GAP_TRUNCATED, offset, -1);

    /* An offset within the log is out of range only for an epoch that the leader no longer knows. */
    position_of(run, partition)->epoch = -1;
    source->need = NEEDS_RECORDS;
}

/* These requests go by the name, which may have become another topic's. */
static bool has_its_name(const struct table_run *run)
{
    const struct topic *named = image_topic(run->tables->view->image, run->copy.decoding.topic);
    return named && uuid_eq(named->id, run->access.record.topic_id);
}

static void on_offsets(void *context, enum err err, void *body, struct arena *arena)
{
    struct table_run *run = context;
    const struct list_offsets_response *response = body;
    (void)arena;
    if (run_ends_if_abandoned(run))
        return;

    bool is_usable = !err && response->topics.count == 1 && has_its_name(run);
    for (int32_t i = 0; is_usable && i < response->topics.items[0].partitions.count; i++) {
        const struct list_offsets_response_partition *answer = &response->topics.items[0].partitions.items[i];
        if (!take_answer(run, answer->partition_index))
            continue;

        if (answer->error_code || answer->offset < 0)
            leave_behind(run, answer->partition_index, explain(answer->error_code));
        else
            take_offset(run, answer->partition_index, answer->offset);
    }

    end_request(run, err ? "its broker does not respond" : NULL);
    run_fetch(run);
}

static void ask_offsets(struct table_run *run, const int32_t *indexes, int32_t count)
{
    struct list_offsets_request_partition *partitions = mem_alloc((size_t)count * sizeof *partitions);
    for (int32_t i = 0; i < count; i++)
        partitions[i] = (struct list_offsets_request_partition){
            .partition_index = indexes[i],
            .current_leader_epoch = partition_at(run, indexes[i])->leader_epoch,
            .timestamp = run->sources[indexes[i]].need == NEEDS_START ? OFFSET_EARLIEST : OFFSET_LATEST};

    struct list_offsets_request_topic topic = {.name = run->copy.decoding.topic,
                                               .partitions = {partitions, count}};
    peer_call(tables_link(run->tables, run->asked_broker),
              &(struct call){on_offsets, run, API_LIST_OFFSETS, LIST_OFFSETS_VERSION, CALL_MS},
              &(struct list_offsets_request){.replica_id = -1, .topics = {&topic, 1}});
    mem_free(partitions);
}

/* ---- truncations ---- */

/*
 * The leader's log ends `epoch`, its last one up to that of the position, at `end_offset`. The two differ
 * from there on, and also from where the table has a later epoch, unless compaction has removed all of that.
 */
static void on_diverged(struct table_run *run, int32_t index, int32_t epoch, int64_t end_offset)
{
    const struct table_state_position *position = position_of(run, index);
    const struct settings *settings = &run->tables->view->settings;
    int64_t common = position_end_of_epoch(position, epoch);

    if (end_offset >= position->offset &&
        topic_setting_has(settings, run->copy.decoding.topic, "cleanup.policy", "compact"))
        common = position->offset;
    mark_if(common < end_offset && common < position->offset, "tables,unclean-elections",
            "a longer log has replaced the last epoch of a table");
    add_gap(run, index, GAP_TRUNCATED, min_of(common, end_offset), epoch);
}

/* A fetch from the remote store does not compare epochs, so the leader is asked wherever they change. */
static bool needs_epoch(const struct table_run *run, const struct fetch_response_partition *fetched)
{
    const struct table_state_position *position = position_of(run, fetched->partition_index);
    int32_t epoch = fetched_first_epoch(fetched);

    return position->epoch >= 0 && epoch >= 0 && epoch != position->epoch &&
           position->offset != run->sources[fetched->partition_index].checked_offset &&
           image_is_tiered(run->tables->view->image, run->copy.decoding.topic);
}

static void take_epoch(struct table_run *run, int32_t index, int32_t epoch, int64_t end_offset)
{
    const struct table_state_position *position = position_of(run, index);
    run->sources[index].need = NEEDS_RECORDS;
    run->searched_ms = 0;

    if (epoch >= 0 && end_offset >= 0 && (epoch < position->epoch || end_offset < position->offset))
        on_diverged(run, index, epoch, end_offset);
    else
        run->sources[index].checked_offset = position->offset;
}

static void on_paused(struct timer *timer)
{
    struct table_run *run = container_of(timer, struct table_run, pause);
    if (!run_ends_if_abandoned(run))
        run_fetch(run);
}

/* The leader searches the remote store for the epoch's end, and forgets the result before the next run. */
static void ask_again_soon(struct table_run *run)
{
    struct runtime *runtime = run->tables->runtime;
    int64_t ms = PAUSE_MS_MIN + run->searched_ms;
    ms = min_of(ms, PAUSE_MS_MAX);
    mark_reached("tables,tiers", "a table waits for the end of a tiered epoch");

    run->searched_ms += ms;
    run->is_repeating = true;
    run->pause.fire = on_paused;
    timer_set(&runtime->timers, &run->pause, env_now(runtime->env) + ms);
}

static void on_epochs(void *context, enum err err, void *body, struct arena *arena)
{
    struct table_run *run = context;
    const struct offset_for_leader_epoch_response *response = body;
    bool is_searching = false;
    (void)arena;
    if (run_ends_if_abandoned(run))
        return;

    bool is_usable = !err && response->topics.count == 1 && has_its_name(run);
    for (int32_t i = 0; is_usable && i < response->topics.items[0].partitions.count; i++) {
        const struct offset_for_leader_epoch_response_partition *answer =
            &response->topics.items[0].partitions.items[i];
        if (!take_answer(run, answer->partition))
            continue;

        if (!answer->error_code)
            take_epoch(run, answer->partition, answer->leader_epoch, answer->end_offset);
        else if (answer->error_code != KE_OFFSET_NOT_AVAILABLE)
            leave_behind(run, answer->partition, explain(answer->error_code));
        else if (run->searched_ms >= SEARCH_MS)
            leave_behind(run, answer->partition, "its leader gets no answer from the remote store");
        else
            is_searching = true;
    }

    end_request(run, err ? "its broker does not respond" : NULL);
    if (is_searching)
        ask_again_soon(run);
    else
        run_fetch(run);
}

static void ask_epochs(struct table_run *run, const int32_t *indexes, int32_t count)
{
    struct offset_for_leader_epoch_request_partition *partitions =
        mem_alloc((size_t)count * sizeof *partitions);
    for (int32_t i = 0; i < count; i++)
        partitions[i] = (struct offset_for_leader_epoch_request_partition){
            .partition = indexes[i],
            .current_leader_epoch = partition_at(run, indexes[i])->leader_epoch,
            .leader_epoch = position_of(run, indexes[i])->epoch};

    struct offset_for_leader_epoch_request_topic topic = {.topic = run->copy.decoding.topic,
                                                          .partitions = {partitions, count}};
    peer_call(tables_link(run->tables, run->asked_broker),
              &(struct call){on_epochs, run, API_OFFSET_FOR_LEADER_EPOCH, EPOCHS_VERSION, CALL_MS},
              &(struct offset_for_leader_epoch_request){.replica_id = -1, .topics = {&topic, 1}});
    mem_free(partitions);
}

/* ---- records ---- */

static bool has_records(const struct fetch_response_partition *fetched)
{
    return fetched->records.size > 0;
}

static void copy_partitions(struct job *job)
{
    struct table_run *run = container_of(job, struct table_run, job);
    run->copied = COPY_DONE;

    for (; run->copied_count < run->fetched->partitions.count; run->copied_count++) {
        const struct fetch_response_partition *fetched = &run->fetched->partitions.items[run->copied_count];
        if (has_records(fetched) && (run->copied = copy_fetched(&run->copy, fetched)))
            return;
    }
}

static void on_copied(struct job *job)
{
    struct table_run *run = container_of(job, struct table_run, job);
    if (run_ends_if_abandoned(run))
        return;

    if (run->copied == COPY_WANTS_SCHEMA) {
        run_ask_schema(run);
    } else if (run->copied == COPY_FULL) {
        run->is_full = true;
        run_on_fetched(run);
    } else if (run->copied == COPY_CORRUPT) {
        on_error(run, run->fetched->partitions.items[run->copied_count++].partition_index,
                 "a batch is corrupt");
        run_copy_response(run);
    } else {
        run_fetch(run);
    }
}

void run_copy_response(struct table_run *run)
{
    run_submit(run, copy_partitions, on_copied);
}

/* false: it has nothing to copy. */
static bool take_partition(struct table_run *run, const struct fetch_response_partition *fetched)
{
    int32_t index = fetched->partition_index;
    struct run_source *source = take_answer(run, index);
    bool has_diverged = fetched->diverging_epoch.end_offset >= 0;
    if (!source)
        return false;

    if (!fetched->error_code && !has_diverged) {
        if (source->end_offset < 0)
            source->end_offset = fetched->last_stable_offset;
        if (needs_epoch(run, fetched) && !has_bug(BUG_TABLE_EPOCH_UNASKED))
            source->need = NEEDS_EPOCH;
        return source->need == NEEDS_RECORDS && has_records(fetched);
    }
    if (!is_from_leader(run, index))
        return false;

    mark_if(!fetched->error_code, "tables,unclean-elections", "a table has records that its topic has lost");
    if (fetched->error_code == KE_OFFSET_OUT_OF_RANGE)
        source->need = NEEDS_START;
    else if (fetched->error_code)
        leave_behind(run, index, explain(fetched->error_code));
    else
        on_diverged(run, index, fetched->diverging_epoch.epoch, fetched->diverging_epoch.end_offset);
    return false;
}

static void on_records(void *context, enum err err, void *body, struct arena *arena)
{
    struct table_run *run = context;
    const struct fetch_response *response = body;
    bool has_any = false;
    if (run_ends_if_abandoned(run))
        return;

    struct fetch_response_topic *topic = !err && response->topics.count == 1 ? response->topics.items : NULL;
    for (int32_t i = 0; topic && i < topic->partitions.count; i++) {
        if (!take_partition(run, &topic->partitions.items[i]))
            topic->partitions.items[i].records.size = 0;
        has_any |= has_records(&topic->partitions.items[i]);
    }

    if (err)
        end_request(run, "its broker does not respond");
    else
        end_request(run, response->error_code ? explain(response->error_code) : NULL);
    if (!has_any) {
        run_fetch(run);
        return;
    }

    run->response = peer_response_take(arena);
    run->fetched = topic;
    run->copied_count = 0;
    run_copy_response(run);
}

/* The first request does not wait, so that an idle topic takes no time. Later ones wait for tiered records.
 */
static void ask_records(struct table_run *run, const int32_t *indexes, int32_t count)
{
    struct fetch_request_partition *partitions = mem_alloc((size_t)count * sizeof *partitions);
    bool waits = true;
    for (int32_t i = 0; i < count; i++) {
        partitions[i] = (struct fetch_request_partition){
            .partition = indexes[i],
            .current_leader_epoch = partition_at(run, indexes[i])->leader_epoch,
            .fetch_offset = position_of(run, indexes[i])->offset,
            .last_fetched_epoch = position_of(run, indexes[i])->epoch,
            .log_start_offset = -1,
            .partition_max_bytes = PARTITION_BYTES};
        waits &= run->sources[indexes[i]].end_offset >= 0;
    }

    struct fetch_request_topic topic = {.topic_id = run->access.record.topic_id,
                                        .partitions = {partitions, count}};
    peer_call(tables_link(run->tables, run->asked_broker),
              &(struct call){on_records, run, API_FETCH, FETCH_VERSION, WAIT_MS + CALL_MS},
              &(struct fetch_request){.cluster_id = STR_NULL,
                                      .replica_id = -1,
                                      .replica_state = {-1, -1},
                                      .max_wait_ms = waits ? WAIT_MS : 0,
                                      .min_bytes = 1,
                                      .max_bytes = FETCH_BYTES,
                                      .isolation_level = READ_COMMITTED,
                                      .session_epoch = -1,
                                      .topics = {&topic, 1}});
    mem_free(partitions);
}

/* ---- the next request ---- */

static bool is_pending(struct table_run *run, int32_t index)
{
    struct run_source *source = &run->sources[index];
    if (source->need == NEEDS_RECORDS && source->end_offset >= 0 &&
        position_of(run, index)->offset >= source->end_offset)
        source->need = NEEDS_NOTHING;
    if (source->need != NEEDS_NOTHING && broker_for(run, index) < 0)
        leave_behind(run, index, "it has no leader");
    return source->need != NEEDS_NOTHING;
}

/* A request's first partition always has room in the response, so it has to get further. */
static void count_miss(struct table_run *run, int32_t index)
{
    struct run_source *source = &run->sources[index];
    int64_t offset = position_of(run, index)->offset;

    source->misses = offset > source->led_offset ? 0 : source->misses + 1;
    source->led_offset = offset;
    if (source->misses > MISSES_MAX)
        leave_behind(run, index, "its broker returns no records, although it has some");
    else if (source->misses > 1)
        source->asks_leader = true;
}

void run_fetch(struct table_run *run)
{
    int32_t indexes[PARTITIONS_MAX], count = 0, first = run->next_partition;
    enum source_need need = NEEDS_NOTHING;
    peer_response_free(&run->response);
    run->response = (struct peer_response){0};

    for (int32_t step = 0; step < count_of(run) && count < PARTITIONS_MAX; step++) {
        int32_t index = (first + step) % count_of(run);
        if (count == 0 && !run->is_repeating && is_pending(run, index))
            count_miss(run, index);
        if (!is_pending(run, index))
            continue;

        if (count == 0) {
            run->asked_broker = broker_for(run, index);
            run->next_partition = index + 1;
            need = run->sources[index].need;
        }
        if (broker_for(run, index) == run->asked_broker && run->sources[index].need == need) {
            run->sources[index].is_asked = true;
            indexes[count++] = index;
        }
    }

    run->is_repeating = false;
    if (count == 0)
        run_on_fetched(run);
    else if (need == NEEDS_RECORDS)
        ask_records(run, indexes, count);
    else if (need == NEEDS_EPOCH)
        ask_epochs(run, indexes, count);
    else
        ask_offsets(run, indexes, count);
}
