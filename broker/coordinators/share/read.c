/* read.c - from the log to a member of a share group; see leader.h. */
#include "broker/coordinators/share/sight.h"

#include "broker/core/replica/tiered.h"
#include "common/bugs.h"
#include "storage/proof.h"

enum { OLD_BYTES = 1 << 20 }; /* At a time, of what may have to come from the disk first. */

/* A response is one range of the log. It has at most so much between records that have waited. */
enum { UNWANTED_BYTES = 64 * 1024, UNWANTED_BATCHES = 32 };

struct unwanted {
    int64_t bytes, batches;
};

static void free_sight(struct sight *sight)
{
    vec_free(&sight->found);
    vec_free(&sight->ends);
    vec_free(&sight->producers);
    vec_free(&sight->early);
    vec_free(&sight->delayed);
    vec_free(&sight->sparse);
    vec_free(&sight->holes);
}

static bool is_too_far(const struct share *share, const struct record_batch *batch, struct unwanted *unwanted)
{
    if (!wait_rules_are_on(&share->limits.waits) && share->waiting.due.count == 0)
        return false;
    if (share_next_from(share, batch->base_offset) <= batch_last_offset(batch))
        return false;

    unwanted->bytes += batch->size;
    return unwanted->bytes > UNWANTED_BYTES || ++unwanted->batches > UNWANTED_BATCHES;
}

/* Looks at the headers alone, up to the batch with the offset `reach`, and at no more than `looks` of them.
 */
static enum err look(const struct share *share, const struct read_result *read, int64_t reach, int32_t *looks,
                     struct sight *sight)
{
    struct unwanted unwanted = {0};
    uint8_t header[BATCH_HEADER];
    struct record_batch batch;
    struct file *file = read->slice.file;
    bool any_shown = false;
    for (int64_t at = 0; at + BATCH_HEADER <= read->slice.size && *looks > 0; at += batch.size) {
        size_t got;
        enum err err = file->ops->read(file, read->slice.pos + at, header, sizeof header, &got);
        if (!err)
            err = batch_view(header, got, &batch);
        if (err && (err != ERR_RANGE || got < sizeof header))
            return err;
        if (at + batch.size > read->slice.size)
            break; /* The last one may be cut short. */
        if (any_shown && batch_is_empty_marker(&batch))
            break; /* No consumer gets one, so the next look begins with it. */
        if (at > 0 && is_too_far(share, &batch, &unwanted))
            break;
        --*looks;
        if (share->limits.waits.has_delay && !batch_is_due(&batch, delays_timestamp_max(share)))
            vec_push(&sight->early,
                     ((struct early_batch){sight->found.count, {file, read->slice.pos + at, batch}}));
        bool hidden = batch.count == 0 || (batch.attributes & BATCH_CONTROL);
        if (has_bug(BUG_SHARE_GAP_WIDENED) && sight->found.count > 0)
            hidden |= vec_last(&sight->found).hidden;
        any_shown |= !hidden;
        int64_t last = batch_last_offset(&batch);
        if (!any_shown) /* Batches without records take none of the member's reach, or each would cost a read.
                         */
            reach = last + 1 > reach ? last + 1 : reach;
        if (share->limits.member_records > 0 && !hidden && batch.count <= last - batch.base_offset)
            vec_push(&sight->sparse, sight->found.count);
        vec_push(&sight->found, ((struct share_found){batch.base_offset, last, hidden}));
        vec_push(&sight->ends, (int32_t)(at + batch.size));
        vec_push(&sight->producers, batch.attributes & BATCH_TRANSACTIONAL ? batch.producer_id : -1);
        if (last >= reach)
            break;
    }
    return OK;
}

/* Goes backwards, so that of each producer the transaction is at hand that ended next. */
static enum err hide_aborted(struct partition *partition, int64_t from, struct sight *sight)
{
    aborted_list aborted = {0};
    struct map next = {0};
    size_t i = sight->found.count;
    enum err err = i ? partition_aborted(partition, from, vec_last(&sight->found).last + 1, &aborted) : OK;
    for (size_t left = err ? 0 : aborted.count; aborted.count && !err && i-- > 0;) {
        struct share_found *found = &sight->found.items[i];
        for (; left > 0 && aborted.items[left - 1].last_offset >= found->last; left--)
            map_put_int(&next, aborted.items[left - 1].producer_id, &aborted.items[left - 1]);
        const struct aborted_txn *txn = map_get_int(&next, sight->producers.items[i]);
        found->hidden |= txn && txn->first_offset <= found->first && !has_bug(BUG_ABORTED_DELIVERED);
    }
    map_free(&next);
    vec_free(&aborted);
    return err;
}

static bool reads_committed(const struct share_leader *leader)
{
    const struct settings *settings = leader->leaders->coordinators->settings;
    return strcmp(group_setting(settings, leader->id.group, "share.isolation.level"), "read_committed") == 0;
}

/* `want` says where and how much. */
static bool read_at(struct share_leader *leader, struct read_want want, struct read_result *read)
{
    struct partition *partition = share_leader_partition(leader);
    int64_t now = env_now(leader->leaders->coordinators->env);
    *read = (struct read_result){.error = KE_NOT_LEADER_OR_FOLLOWER};
    if (!partition)
        return false;
    want.leader_epoch = leader->leader_epoch;
    want.replica_epoch = want.replica_id = want.last_epoch = -1;
    want.committed_only = reads_committed(leader);
    want.bare = true;
    if (want.inspects && want.max_bytes > OLD_BYTES && partition->log &&
        !plog_is_fresh(partition->log, want.offset, now))
        want.max_bytes = OLD_BYTES;
    partition_read(partition, &want, now, read);
    /* A new leader may not know yet that all up to here is committed. It will be there in a moment. */
    if (read->error == KE_OFFSET_OUT_OF_RANGE)
        read->error = KE_NONE;
    return !read->error && read->slice.size > 0;
}

/*
 * Keeps in sight what passes. Here and now, as the headers were: a record that is acquired and then withheld
 * would use up its deliveries, and be given up unseen.
 */
static int16_t prove(struct partition *partition, int64_t from, struct plog_slice slice, int32_t *looks,
                     struct sight *sight)
{
    struct proof proof;
    int64_t bytes = (int64_t)*looks * LOOK_BYTES;
    if (sight->ends.count)
        slice.size = vec_last(&sight->ends);
    proof_begin(&proof, partition->log, from, &slice);
    proof_work(&proof, &bytes);
    *looks = bytes > 0 ? (int32_t)(bytes / LOOK_BYTES) : 0;
    while (sight->found.count && sight->ends.items[sight->found.count - 1] > proof.good - proof.first)
        sight->found.count--;
    int16_t error = proof.err ? partition_fail_proof(partition, &proof) : KE_NONE;
    proof_free(&proof);
    return sight->found.count && partition->log ? KE_NONE : error;
}

/* A batch whose timestamps cannot be read is not delivered. The proof begins its repair. */
static int16_t find_delayed(struct share_leader *leader, int64_t from, const struct read_result *read,
                            int32_t *looks, struct sight *sight)
{
    int32_t first_looks = sight->ends.items[0] / LOOK_BYTES + 1;
    if (!delays_find(leader, from, looks, sight))
        return KE_NONE;

    sight->ends.count = 1;
    int16_t error = KE_NONE;
    if (!read->remote)
        error = prove(share_leader_partition(leader), from, read->slice, &first_looks, sight);
    return error ? error : KE_CORRUPT_MESSAGE;
}

static int16_t survey(struct share_leader *leader, const struct share_want *want,
                      const struct read_result *read, int32_t *looks, struct sight *sight)
{
    struct partition *partition = share_leader_partition(leader);
    int32_t before = *looks;
    enum err err =
        look(&leader->share, read, share_reach(&leader->share, want->from, want->max_records), looks, sight);
    int16_t error = err ? KE_CORRUPT_MESSAGE : KE_NONE;
    if (read->unproved) { /* The larger of the two costs counts, or headers could leave nothing for this. */
        error = prove(partition, want->from, read->slice, &before, sight);
        *looks = before < *looks ? before : *looks;
    }
    if (!error && reads_committed(leader) && hide_aborted(partition, want->from, sight))
        return KE_KAFKA_STORAGE_ERROR;
    if (!error)
        holes_find(&read->slice, looks, sight);
    if (!error && sight->early.count > 0)
        return find_delayed(leader, want->from, read, looks, sight);
    return error;
}

/* Drops the batches before the first record that the member got, and those after the last. */
static void shorten(struct share_taken *taken, const struct sight *sight)
{
    int64_t first = taken->records.items[0].first, last = vec_last(&taken->records).last;
    int32_t skipped = 0;
    for (size_t i = 0; i < sight->found.count; i++) {
        if (sight->found.items[i].last < first + has_bug(BUG_SHARE_BATCH_UNSENT))
            skipped = sight->ends.items[i];
        if (sight->found.items[i].last >= last) {
            taken->slice.pos += skipped;
            taken->slice.size = sight->ends.items[i] - skipped;
            return;
        }
    }
}

/* false: there is nothing to be read. */
static bool take_some(struct share_leader *leader, const struct share_take *take, struct share_want *want,
                      struct share_taken *taken)
{
    struct sight sight = {0};
    struct read_result read;
    struct read_want range = {.offset = want->from,
                              .max_bytes = take->max_bytes,
                              .whole_batch = take->whole_batch,
                              .inspects = true};
    bool any = read_at(leader, range, &read);
    taken->error = any ? survey(leader, want, &read, take->looks, &sight) : read.error;
    want->delayed = sight.delayed.items;
    want->delayed_count = sight.delayed.count;
    want->holes = sight.holes.items;
    want->hole_count = sight.holes.count;
    if (any && !taken->error)
        taken->count =
            share_acquire(&leader->share, want, sight.found.items, sight.found.count, &taken->records);
    if (taken->count > 0) {
        taken->slice = read.slice;
        shorten(taken, &sight);
        if (read.remote && (taken->slice.size < read.slice.size ||
                            vec_last(&taken->records).last < vec_last(&sight.found).last))
            leader->leaders->coordinators->replicas->tier_hooks->keep(read.slice.file);
    } else {
        if (read.remote && any && sight.early.count > 0)
            leader->leaders->coordinators->replicas->tier_hooks->keep(read.slice.file);
        file_unref(read.slice.file);
    }
    free_sight(&sight);
    return any;
}

void share_leader_take(struct share_leader *leader, const struct share_take *take, struct share_taken *taken)
{
    const struct partition *partition = share_leader_partition(leader);
    *taken = (struct share_taken){0};
    if (leader->waits_state.is_unconfirmed)
        return;
    leader_waits_advance(leader);
    if (partition && partition->log)
        share_trim(&leader->share, partition_start_offset(partition));
    struct share_want want = {.member = take->member,
                              .max_records = take->max_records,
                              .strict = take->strict,
                              .batch_size = take->batch_size,
                              .now_ms = env_now(leader->leaders->coordinators->env)};
    if (leader->share.limits.member_records > 0) {
        int32_t room = leader->share.limits.member_records - share_held(&leader->share, take->member);
        if (room <= 0)
            return;
        want.max_records = room < want.max_records ? room : want.max_records;
        want.strict = true;
    }

    /* Where all was hidden or gone, what comes behind it may be for him. */
    for (int64_t before = -1; taken->count == 0 && !taken->error; before = want.from) {
        want.from = share_next(&leader->share);
        if (want.from < 0 || want.from == before)
            return;
        taken->unfinished = *take->looks <= 0;
        if (taken->unfinished || !take_some(leader, take, &want, taken))
            return;
    }
}

int32_t share_leader_offers(struct share_leader *leader, int32_t max)
{
    int64_t from = share_next(&leader->share);
    struct read_result read;
    if (from < 0)
        return 0;

    read_at(leader, (struct read_want){.offset = from, .max_bytes = max}, &read);
    file_unref(read.slice.file);
    if (read.slice.goes_on || read.remote)
        return INT32_MAX;
    return read.slice.backlog < max ? read.slice.backlog : max;
}
