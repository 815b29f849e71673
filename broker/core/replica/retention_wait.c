/* retention_wait.c - see retention_wait.h. */
#include "broker/core/replica/retention_wait.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/share_waits.h"
#include "broker/base/metadata/table_positions.h"
#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "broker/core/replica/wall_clock.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"
#include "storage/plog_rolling.h"

enum {
    ANSWER_MS = 5000, /* So long an answer counts, and a disk that is short of space waits for one. */
    EXCESS_TURN_MS = 3600 * 1000, /* Beyond retention.bytes, a due record waits no longer for a worker. */
};

/* ---- what the readers need ---- */

static int64_t backup_needs(const struct partition *partition)
{
    const struct tiered *tier = partition->tier;
    if (has_bug(BUG_BACKUP_OVERTAKEN))
        return INT64_MAX;

    if (tier && tier->copies && image_backup_since_ms(partition->replicas->settings->image) > 0)
        return tier->state.head.end;
    if (!partition->backup)
        return INT64_MAX;

    /* A backup of other records begins again, and the next leader needs this log's epochs to see that. */
    const struct backup_state *state = &partition->backup->state;
    const struct plog *log = partition->log;
    return backed_up_has_other_records(state, log) ? log->start_offset : backup_end(state);
}

static int64_t table_needs(const struct partition *partition)
{
    const struct image *image = partition->replicas->settings->image;
    if (has_bug(BUG_TABLE_OVERTAKEN) && partition->role == PARTITION_FOLLOWER)
        return INT64_MAX;

    return image_table_needs(image, image_topic_by_id(image, partition->topic_id), partition->index);
}

static int64_t oldest_within(const struct partition *partition, int64_t age_ms)
{
    return wall_clock_for_topic(partition, age_ms) - age_ms;
}

static struct retention_hold group_hold(const struct partition *partition, struct retention_hold hold,
                                        int64_t wait_ms)
{
    int64_t retention_ms =
        partition->tier ? partition->tier->retention_ms : partition->log->config.retention_ms;
    int64_t turn_ms = retention_ms < 0 ? EXCESS_TURN_MS : span_of(retention_ms);

    hold.since_ms = oldest_within(partition, wait_ms + turn_ms);
    hold.excess_since_ms = oldest_within(partition, wait_ms + min_of(turn_ms, EXCESS_TURN_MS));
    return hold;
}

struct retention_holds retention_wait_holds(const struct partition *partition)
{
    const struct waiting_groups *groups = &partition->replicas->waiting_groups;
    struct retention_holds holds = {2,
                                    {{READER_BACKUP, backup_needs(partition), INT64_MIN, INT64_MIN},
                                     {READER_TABLE, table_needs(partition), INT64_MIN, INT64_MIN}}};
    if (groups->list.count == 0)
        return holds;

    struct groups_answer answer = partition->retention_wait.answer;
    if (answer.version != groups->version || env_now(partition->replicas->env) >= answer.until_ms)
        answer = (struct groups_answer){0};

    struct retention_hold known = {.reader = READER_SHARE_GROUP, .offset = answer.start_offset};
    struct retention_hold unknown = {.reader = READER_UNKNOWN, .offset = answer.end_offset};
    if (answer.start_offset < answer.end_offset)
        holds.items[holds.count++] = group_hold(partition, known, answer.wait_ms);
    holds.items[holds.count++] = group_hold(partition, unknown, groups->wait_ms_max);
    return holds;
}

/* ---- when the disk is short of space ---- */

void retention_readers_print(unsigned readers, struct buf *out)
{
    static const char *const names[] = {"the backup", "the table", "a share group",
                                        "an answer of the share coordinator"};
    const char *separator = "";

    for (size_t i = 0; i < countof(names); i++)
        if (readers >> i & 1) {
            buf_printf(out, "%s%s", separator, names[i]);
            separator = " and ";
        }
}

static void report_loss(struct partition *partition, struct segment_need need, int64_t end)
{
    struct retention_wait *wait = &partition->retention_wait;
    int64_t now_ms = env_now(partition->replicas->env);
    int64_t first = max_of(need.offset, partition_start_offset(partition));
    bool is_recent = wait->lost_readers && now_ms - wait->lost_ms < RETENTION_LOSS_KEPT_MS;
    if (first >= end || (is_recent && end <= wait->lost_end))
        return;

    if (!is_recent)
        wait->lost_offset = first;
    wait->lost_end = end;
    wait->lost_ms = now_ms;
    wait->lost_readers = need.readers | (is_recent ? wait->lost_readers : 0);

    struct buf readers = {0};
    retention_readers_print(need.readers, &readers);
    log_event(partition->replicas->logger, LOG_WARN, "replica",
              "the disk is short of space, so records are removed without waiting for the cluster's own "
              "readers; add disk space",
              "topic=%s partition=%d first=%lld last=%lld awaited=\"%.*s\"", partition->topic,
              partition->index, (long long)first, (long long)end - 1, (int)readers.size,
              (const char *)readers.data);
    buf_free(&readers);
}

/* Most partitions have no share group, so a loss is not assumed before the coordinators could answer. */
static bool gives_way(const struct partition *partition, unsigned readers)
{
    int64_t question_ms = partition->retention_wait.question_ms;
    bool is_overdue = question_ms && env_now(partition->replicas->env) - question_ms >= ANSWER_MS;

    return partition->dir->is_short && (!(readers & READER_UNKNOWN) || is_overdue);
}

/* ---- retention ---- */

void retention_wait_for(struct partition *partition, unsigned readers)
{
    struct retention_wait *wait = &partition->retention_wait;
    if ((readers & READER_UNKNOWN) && !wait->question_ms)
        wait->question_ms = env_now(partition->replicas->env) + 1;
}

/* Returns where the first segment below `wanted` begins that has to stay, and in `need` for whom. */
static int64_t find_needed(struct partition *partition, int64_t wanted, struct segment_need *need)
{
    struct plog *log = partition->log;
    const struct retention_holds holds = retention_wait_holds(partition);
    int64_t bytes_max = partition->tier ? partition->tier->retention_bytes : log->config.retention_bytes;
    int64_t size = plog_size(log);
    int64_t permitted = log->start_offset;
    struct segment_need lost = {.offset = wanted};

    for (size_t i = 0; permitted < wanted; i++) {
        struct segment *segment = log->segments.items[i];
        int64_t end = i + 1 < log->segments.count ? log->segments.items[i + 1]->base : log->end_offset;
        size -= segment->size;
        if (end <= permitted)
            continue;

        /* Retention by size has not read the times, which only share groups go by. */
        bool is_dated = partition->replicas->waiting_groups.list.count > 0 &&
                        segment_load_dates(segment, log->config.index_interval_bytes) == OK;
        *need =
            retention_holds_on(&holds, (struct expired_segment){end, is_dated ? segment->max_timestamp : -1,
                                                                bytes_max >= 0 && size >= bytes_max});
        if (need->readers && !gives_way(partition, need->readers))
            break;

        if (need->readers)
            lost = (struct segment_need){lost.readers | need->readers, min_of(lost.offset, need->offset)};
        permitted = end;
    }

    if (lost.readers)
        report_loss(partition, lost, permitted);
    return permitted;
}

/* Otherwise each new record would extend the expired segment, and no reader would ever reach its end. */
static void close_expired_segment(struct partition *partition)
{
    struct plog *log = partition->log;
    if (partition->retention_wait.expired_end != log->end_offset || plog_active(log)->size == 0)
        return;

    log->is_roll_due = !plog_prepare_roll(log);
    if (!log->is_roll_due && plog_roll(log) == OK)
        partition_touch(partition);
}

/* A store that is full may take no upload until the expired records that it has are gone. */
static void pass_uploaded(struct partition *partition, struct segment_need need)
{
    if (partition->backup && need.readers == READER_BACKUP && need.offset > partition->log->start_offset) {
        plog_cut_start(partition->log, need.offset);
        partition_touch(partition);
    }
}

int64_t retention_wait_permit(struct partition *partition, int64_t wanted)
{
    struct retention_wait *wait = &partition->retention_wait;
    struct segment_need need = {0};
    int64_t permitted =
        wanted > partition->log->start_offset ? find_needed(partition, wanted, &need) : wanted;

    /* What has expired during a wait is left to the next regular check, or one wait would follow another. */
    if (permitted >= wanted || (wait->expired_end && wait->expired_end <= permitted)) {
        wait->expired_end = 0;
        return permitted;
    }

    mark_if(need.readers & READER_BACKUP, "backup,retention", "retention waits for the backup");
    mark_if(need.readers & READER_TABLE, "tables,retention", "retention waits for a table");
    mark_if(need.readers & READER_SHARE_GROUP, "share-waits,retention", "retention waits for a share group");
    wait->readers = need.readers;
    if (wait->expired_end)
        pass_uploaded(partition, need);
    else
        wait->expired_end = wanted;

    retention_wait_for(partition, need.readers);
    close_expired_segment(partition);
    return permitted;
}

bool retention_wait_resumes(const struct partition *partition)
{
    const struct retention_wait *wait = &partition->retention_wait;
    if (!wait->expired_end)
        return false;

    return partition->dir->is_short ||
           (wait->readers == READER_BACKUP && backup_needs(partition) >= wait->expired_end);
}

/* ---- compaction ---- */

int64_t retention_wait_cleanable(const struct partition *partition)
{
    return partition->dir->is_short ? INT64_MAX : table_needs(partition);
}

bool retention_wait_keeps_tombstones(const struct partition *partition, int64_t end_offset)
{
    const struct image *image = partition->replicas->settings->image;
    return image_table_needs_tombstones(image, partition->topic_id, partition->index) < end_offset;
}

void retention_wait_on_compaction(struct partition *partition, int64_t end_offset)
{
    report_loss(partition, (struct segment_need){READER_TABLE, table_needs(partition)}, end_offset);
}

/* ---- share groups ---- */

void retention_wait_free_groups(struct replicas *replicas)
{
    struct waiting_groups *groups = &replicas->waiting_groups;

    for (size_t i = 0; i < groups->list.count; i++)
        mem_free(groups->list.items[i].name);
    vec_free(&groups->list);
    *groups = (struct waiting_groups){.version = groups->version + 1};
}

void retention_wait_review_groups(struct replicas *replicas)
{
    struct waiting_groups *groups = &replicas->waiting_groups;
    const struct config_set *set;
    retention_wait_free_groups(replicas);

    for (size_t at = 0; map_next(&replicas->settings->image->configs, &at, (void *)&set);) {
        int64_t wait_ms =
            set->type == RESOURCE_GROUP ? group_longest_wait_ms(replicas->settings, str_of(set->name)) : 0;
        if (wait_ms > 0)
            vec_push(&groups->list, ((struct waiting_group){mem_copy_str(str_of(set->name)), wait_ms}));
        groups->wait_ms_max = max_of(groups->wait_ms_max, wait_ms);
    }
}

void retention_wait_on_answer(struct partition *partition, struct groups_answer answer)
{
    struct retention_wait *wait = &partition->retention_wait;
    wait->answer = answer;
    wait->answer.until_ms = env_now(partition->replicas->env) + ANSWER_MS;
    wait->question_ms = 0;

    /* A tiered partition is left to the next pass of tiered storage. */
    if (partition->log && !partition->tier && !partition_dir_failed(partition))
        partition_retain(partition);
}
