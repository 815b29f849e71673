/*
 * takings.c - see takings.h.
 *
 *   Q1  a record of a share group that was accepted is not delivered again, except by a leader that has not
 *       heard that it was replaced, and a correct member may join
 *   Q2  a share group's start offset passes only records that were accepted or rejected, may have reached
 *       the delivery limit, are aborted under read_committed, or may be deleted (storage/deletions.h)
 *   Q3  with a dead-letter topic, a record whose delivery failed is committed there before the start offset
 *       passes it; each dead letter copies such a record, and is empty only if that may be deleted
 *   Q5  with share.isolation.level=read_committed, which two thirds of the a seeds with a share group draw,
 *       no record of an open or aborted transaction is delivered
 */
#include "tests/sim/share/takings.h"

#include "broker/coordinators/coordinator/coordinator.h"
#include "common/config.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "tests/sim/excuses.h"
#include "tests/sim/share/waits.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/storage/undelete.h"

#define STATE_TOPIC "__share_group_state"

struct taking {             /* Of one offset. */
    bool is_record;         /* A record is committed there, and it is no transaction marker. */
    uint32_t crc;           /* The checksum of its key and value. */
    int64_t accepted_us;    /* 0: not that anybody was told. */
    int32_t accepted_epoch; /* The partition's highest leader epoch at that time. */
    int received;           /* How often members got it. */
    int deliveries;         /* The highest count that anybody saw. */
    int lost;               /* The partition's lost responses at its last delivery. */
    int64_t answered_ms;    /* When a member first sent its acceptance or rejection; 0: none has. */
    bool accept_sent, reject_sent;
    bool perhaps; /* Somebody accepted it and never heard whether that counted. */
    bool dead_lettered;
    bool had_failed; /* Before the group was set back. */
};

struct leadership { /* Of one node, as that node knows it. */
    bool leads;
    int32_t epoch;
    int32_t former_epoch; /* The last epoch in which it has stopped leading. */
    int64_t former_until_us;
};

struct takings {
    struct place place;
    VEC(struct taking) records;
    int unanswered; /* The ShareFetch requests for the partition that are in flight or lost. */
    int lost;
    int64_t stored;  /* The group's last committed start offset. */
    int64_t checked; /* The records before this offset had a reason to be passed. */

    /* Where its last snapshot is committed in STATE_TOPIC. NULL: it has none. */
    const struct history *state;
    int64_t snapshot;
    int64_t subscribed_end; /* The partition's committed end when it got the first one. */

    struct leadership nodes[MACHINES_MAX + 1];
};

static struct takings *takings_of(const struct world *world, struct place place)
{
    struct takings *takings = map_get(&world->truth->takings, &place, sizeof place);
    if (!takings) {
        takings = mem_zalloc(sizeof *takings);
        takings->place = place;
        map_put(&world->truth->takings, &place, sizeof place, takings);
    }
    return takings;
}

static struct taking *record_at(const struct world *world, struct place place, int64_t offset)
{
    struct takings *takings = takings_of(world, place);
    while (takings->records.count <= (size_t)offset)
        vec_push(&takings->records, (struct taking){0});
    return &takings->records.items[offset];
}

static const struct history *history_at(const struct world *world, struct place place)
{
    return map_get(&world->truth->partitions, &place, sizeof place);
}

static uint32_t crc_of(const struct record *record)
{
    const int32_t sizes[] = {record->key.size, record->value.size};
    uint32_t crc = crc32c(0, sizes, sizeof sizes);

    if (record->key.size > 0)
        crc = crc32c(crc, record->key.data, (size_t)record->key.size);
    if (record->value.size > 0)
        crc = crc32c(crc, record->value.data, (size_t)record->value.size);
    return crc;
}

/* ---- why a record may go undelivered ---- */

static bool may_be_absent(const struct world *world, const struct history *history, int64_t offset)
{
    return !record_at(world, history->place, offset)->is_record ||
           deletions_may_lack(world, history->place, offset);
}

static bool is_owed(const struct world *world, const struct history *history, int64_t offset)
{
    if (may_be_absent(world, history, offset))
        return false;
    return !world->plan.takes_committed || truth_batch(world, history->place, offset)->fate != FATE_ABORTED;
}

/* Each request without a response may have been one more delivery. */
static bool may_be_at_limit(const struct world *world, struct place place, const struct taking *record)
{
    bool may_be = record->received + takings_of(world, place)->unanswered >= world->plan.deliveries;
    if (may_be && record->received < world->plan.deliveries)
        excuses_note("Q2: requests without a response may have been deliveries (also Q3)");
    return may_be;
}

/* ---- what members send and receive ---- */

void takings_fetch(struct world *world, struct place place, enum taking_fetch event)
{
    struct takings *takings = takings_of(world, place);
    takings->unanswered += (event == FETCH_SENT) - (event == FETCH_ANSWERED);
    takings->lost += event == FETCH_LOST;
}

static void check_record(const struct world *world, const char *who, const struct history *history,
                         const struct record *record)
{
    if (record->offset >= history->end &&
        excused(truth_may_go_on(world, history->place), "Q4: a leader may have committed unseen records"))
        return;

    const struct taking *known = record_at(world, history->place, record->offset);
    if (!known->is_record || known->crc != crc_of(record))
        world_fail(world, "Q4", "%s gets a record at %lld of %s that is not committed there", who,
                   (long long)record->offset, history->name);

    enum fate fate = truth_batch(world, history->place, record->offset)->fate;
    bool is_open = fate == FATE_OPEN && !truth_may_go_on(world, history->place);
    if (world->plan.takes_committed && fate == FATE_OPEN && !is_open)
        excuses_note("Q5: a leader may have committed unseen markers");
    if (world->plan.takes_committed && (is_open || fate == FATE_ABORTED))
        world_fail(world, "Q5", "%s gets %lld of %s, whose transaction is %s", who, (long long)record->offset,
                   history->name, is_open ? "open" : "aborted");
}

/* A member acknowledges acquired offsets without a record as a gap, and the group never sees them. */
static void check_gap(const struct world *world, const struct history *history, int64_t from, int64_t to)
{
    for (int64_t offset = from; offset < to; offset++)
        if (is_owed(world, history, offset) && !excused(truth_may_go_on(world, history->place),
                                                        "Q4: a gap where a leader may have committed unseen"))
            world_fail(world, "Q4", "a response acquires %lld of %s and lacks its record", (long long)offset,
                       history->name);
}

static bool check_records(const struct world *world, const char *who, const struct history *history,
                          const struct taken *taken)
{
    const struct records *bytes = taken->records;
    struct record_batch batch;
    struct record_iter iter;
    struct record record;
    int64_t next = taken->first;

    for (int32_t at = 0;
         at < bytes->size && !batch_view(bytes->data + at, (size_t)(bytes->size - at), &batch);
         at += batch.size) {
        if (!batch_crc_ok(&batch)) {
            rot_check_sent(world, history->place, taken->asked_us);
            return false;
        }
        if (batch_last_offset(&batch) < next || (batch.attributes & BATCH_CONTROL))
            continue;

        verify(record_iter_init(&iter, &batch, BATCH_UNPACKED_MAX) == OK);
        while (record_next(&iter, &record) && record.offset <= taken->last)
            if (record.offset >= next) {
                check_gap(world, history, next, record.offset);
                check_record(world, who, history, &record);
                waits_check_delay(world, history, taken, &record);
                next = record.offset + 1;
            }
        record_iter_free(&iter);
        if (batch_last_offset(&batch) >= taken->last)
            break;
    }

    check_gap(world, history, next, taken->last + 1);
    return true;
}

static void note_leadership(const struct world *world, const struct history *history)
{
    struct takings *takings = takings_of(world, history->place);

    for (int32_t n = 1; n <= world->plan.nodes; n++) {
        struct leadership *node = &takings->nodes[n];
        if (node->leads && node->epoch != history->leads[n]) {
            node->former_epoch = node->epoch;
            node->former_until_us = world->now_us;
        }
        node->epoch = history->leads[n];
        node->leads = node->epoch >= 0;
    }
}

/*
 * A leader that was replaced and has not heard of it does not know what its successors have accepted. It may
 * be the leader again by the time that its response arrives.
 */
bool takings_may_be_from_replaced_leader(const struct world *world, const struct history *history,
                                         const struct taken *taken, int32_t epoch_then)
{
    const struct leadership *node = &takings_of(world, history->place)->nodes[taken->node];
    if (truth_leader(world, history->place) != taken->node)
        return true;
    if (taken->asked_us >= node->former_until_us)
        return false;

    for (int32_t epoch = node->former_epoch + 1; epoch <= epoch_then; epoch++)
        if (history->leaders.items[epoch] && history->leaders.items[epoch] != taken->node)
            return true;
    return false;
}

bool takings_given(struct world *world, const char *who, struct place place, const struct taken *taken)
{
    const struct history *history = history_at(world, place);
    world_say(world, "%s takes %lld to %lld of %s from n%d, delivery %d", who, (long long)taken->first,
              (long long)taken->last, truth_name(world, place), taken->node, taken->deliveries);
    if (!history)
        world_fail(world, "Q4", "%s gets records of a partition that has committed none", who);

    for (int64_t offset = taken->first; offset <= taken->last; offset++) {
        struct taking *record = record_at(world, place, offset);
        if (record->accepted_us && record->accepted_us < taken->asked_us &&
            !excused(takings_may_be_from_replaced_leader(world, history, taken, record->accepted_epoch),
                     "Q1: a replaced leader delivered a record again"))
            world_fail(world, "Q1", "%s gets %lld of %s, which was accepted before he asked", who,
                       (long long)offset, truth_name(world, place));
        waits_given(world, history, taken, offset);
        if (taken->deliveries > record->deliveries)
            record->deliveries = taken->deliveries;
        record->received++;
        record->lost = takings_of(world, place)->lost;
    }
    return check_records(world, who, history, taken);
}

void takings_ended(struct world *world, struct place place, int64_t first, int64_t last, enum taking_end end)
{
    static const char *const names[] = {"being accepted", "being rejected", "perhaps accepted", "accepted"};
    world_say(world, "%lld to %lld of %s are %s", (long long)first, (long long)last, truth_name(world, place),
              names[end]);
    if (end == TAKING_ACCEPTED)
        world_exercise(world, WITH_SHARE_GROUPS);

    for (int64_t offset = first; offset <= last; offset++) {
        struct taking *record = record_at(world, place, offset);
        record->accept_sent |= end == TAKING_ACCEPT_SENT;
        record->reject_sent |= end == TAKING_REJECT_SENT;
        record->perhaps |= end == TAKING_UNKNOWN;
        if (!record->answered_ms)
            record->answered_ms = world_wall_ms(world);
        if (end == TAKING_ACCEPTED && !record->accepted_us) {
            record->accepted_us = world->now_us;
            record->accepted_epoch = (int32_t)history_at(world, place)->leaders.count - 1;
        }
    }
}

/* ---- dead letters ---- */

static bool is_dead_letter_of(const struct world *world, const struct record *letter,
                              const struct history *source, int64_t offset)
{
    const struct taking *record = record_at(world, source->place, offset);
    if (!record->reject_sent && !record->had_failed && !may_be_at_limit(world, source->place, record))
        return false;
    if (offset >= source->end)
        return excused(truth_may_go_on(world, source->place),
                       "Q3: a leader may have committed unseen records");
    if (world->plan.takes_committed && truth_batch(world, source->place, offset)->fate == FATE_ABORTED)
        return false;

    bool is_empty = letter->key.size < 0 && letter->value.size < 0;
    return record->crc == crc_of(letter) || (is_empty && may_be_absent(world, source, offset));
}

static bool has_had_name(const struct world *world, const struct history *history, struct str name)
{
    return str_is(name, history->topic) || undelete_gave_name(world, history->place.topic_id, name);
}

/* The headers have the topic's name, which deleted topics may have had too. */
static void note_dead_letter(struct world *world, struct record *letter)
{
    struct str values[3] = {0}; /* Of the first headers: topic, partition and offset. */
    struct record_header header;
    const struct history *source;
    int32_t index = -1, offset = -1;
    bool is_found = false;

    for (size_t i = 0; i < countof(values) && record_next_header(letter, &header); i++)
        values[i] = (struct str){(const char *)header.value.data, header.value.size};
    bool is_valid = item_number(values[1], &index) && item_number(values[2], &offset) && offset >= 0;

    for (size_t at = 0; is_valid && map_next(&world->truth->partitions, &at, &source);)
        if (has_had_name(world, source, values[0]) && source->place.index == index &&
            is_dead_letter_of(world, letter, source, offset)) {
            world_say(world, "%d of %s is in the dead-letter topic", offset, source->name);
            record_at(world, source->place, offset)->dead_lettered = is_found = true;
        }

    if (!is_found)
        world_fail(world, "Q3",
                   "the dead letter for %d of %.*s-%d is no copy of a record whose delivery failed", offset,
                   STR_ARG(values[0]), index);
    world_exercise(world, WITH_DEAD_LETTERS);
}

static bool may_have_unseen_dead_letters(const struct world *world)
{
    const struct history *history;
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        if (strcmp(history->topic, TAKERS_DLQ) == 0 && truth_may_go_on(world, history->place))
            return true;
    return false;
}

/* ---- the group's start offsets ---- */

/* It is checked at once, because retention or compaction would excuse any record later. */
static void check_start(const struct world *world, struct place place, int64_t start)
{
    const struct history *history = history_at(world, place);
    struct takings *takings = takings_of(world, place);

    takings->stored = start > 0 ? start : 0;
    if (!history || excused(truth_may_go_on(world, place), "Q2: a leader may have committed unseen records"))
        return;
    if (start > history->end)
        world_fail(world, "Q2", "the share group starts at %lld of %s, and %lld are committed",
                   (long long)start, history->name, (long long)history->end);

    for (; takings->checked < start; takings->checked++) {
        const struct taking *record = record_at(world, place, takings->checked);
        waits_passed(world, history, takings->checked);
        if (record->accept_sent || record->dead_lettered || !is_owed(world, history, takings->checked))
            continue;

        if (!record->reject_sent && !may_be_at_limit(world, place, record))
            world_fail(world, "Q2", "the share group skips %lld of %s after %d deliveries",
                       (long long)takings->checked, history->name, record->received);
        if (world->plan.dlq && !excused(may_have_unseen_dead_letters(world),
                                        "Q3: a leader may have committed unseen dead letters"))
            world_fail(world, "Q3", "the share group archives %lld of %s without a dead letter",
                       (long long)takings->checked, history->name);
    }
}

int64_t takings_first_owed_at(const struct world *world, struct place place, int64_t from, int64_t wall_ms)
{
    const struct history *history = history_at(world, place);

    for (int64_t offset = from; history && offset < history->end; offset++) {
        const struct taking *record = record_at(world, place, offset);
        bool was_answered = record->answered_ms && record->answered_ms <= wall_ms;
        if (!was_answered && !record->dead_lettered && !record->had_failed &&
            !may_be_at_limit(world, place, record) && is_owed(world, history, offset))
            return offset;
    }
    return INT64_MAX;
}

int64_t takings_owed_from(const struct world *world, struct place place)
{
    const struct takings *takings = map_get(&world->truth->takings, &place, sizeof place);
    return takings && takings->state ? max_of(takings->stored, takings->subscribed_end) : INT64_MAX;
}

static void note_state(const struct world *world, const struct history *state, const struct record *record)
{
    struct arena arena = {0};
    const struct share_snapshot_key *snapshot =
        coordinator_decode(&share_snapshot_key_message, record->key, &arena);
    const struct share_update_key *update =
        coordinator_decode(&share_update_key_message, record->key, &arena);

    if (snapshot && str_is(snapshot->group_id, TAKERS)) {
        const struct share_snapshot_value *value =
            coordinator_decode(&share_snapshot_value_message, record->value, &arena);
        struct place place = {snapshot->topic_id, snapshot->partition};
        if ((!takings_of(world, place)->state || world->truth->resets_takings) && history_at(world, place))
            takings_of(world, place)->subscribed_end = history_at(world, place)->end;
        takings_of(world, place)->state = value ? state : NULL;
        takings_of(world, place)->snapshot = record->offset;
        if (value)
            check_start(world, place, value->start_offset);
        else if (!truth_is_gone(world, place) && !world->truth->resets_takings)
            world_fail(world, "Q6", "the share group's state of %s is deleted", truth_name(world, place));
    } else if (update && str_is(update->group_id, TAKERS)) {
        const struct share_update_value *value =
            coordinator_decode(&share_update_value_message, record->value, &arena);
        verify(value != NULL);
        check_start(world, (struct place){update->topic_id, update->partition}, value->start_offset);
    }
    arena_free(&arena);
}

void takings_committed(struct world *world, const struct history *history, const struct record_batch *batch)
{
    if (!world->plan.takers || (batch->attributes & BATCH_CONTROL))
        return;

    bool is_source = plan_has_topic(history->topic), is_dlq = strcmp(history->topic, TAKERS_DLQ) == 0;
    if (!is_source && !is_dlq && strcmp(history->topic, STATE_TOPIC) != 0)
        return;

    struct record_iter iter;
    struct record record;
    verify(record_iter_init(&iter, batch, BATCH_UNPACKED_MAX) == OK);
    while (record_next(&iter, &record))
        if (is_source) {
            struct taking *known = record_at(world, history->place, record.offset);
            known->is_record = true;
            known->crc = crc_of(&record);
        } else if (is_dlq) {
            note_dead_letter(world, &record);
        } else {
            note_state(world, history, &record);
        }
    record_iter_free(&iter);
}

void takings_watch(const struct world *world, const struct partition *partition,
                   const struct history *history)
{
    const struct takings *takings;
    if (world->plan.takers && plan_has_topic(history->topic))
        note_leadership(world, history);

    if (!world->plan.takers || partition->log->start_offset == 0 || strcmp(history->topic, STATE_TOPIC) != 0)
        return;

    for (size_t at = 0; map_next(&world->truth->takings, &at, &takings);)
        if (takings->state == history && takings->snapshot < partition->log->start_offset &&
            !excused(truth_may_go_on(world, history->place),
                     "Q6: a leader may have committed unseen snapshots") &&
            !truth_is_gone(world, takings->place))
            world_fail(world, "Q6", "%s starts at %lld, after the last snapshot of %s at %lld", history->name,
                       (long long)partition->log->start_offset, truth_name(world, takings->place),
                       (long long)takings->snapshot);
}

/* ---- changes by the admin client ---- */

void takings_set_resetting(struct world *world, bool is_resetting)
{
    world->truth->resets_takings = is_resetting;
    waits_forget_releases(world);
}

int64_t takings_start(const struct world *world, struct place place)
{
    return min_of(takings_of(world, place)->stored, takings_of(world, place)->checked);
}

void takings_rewind(struct world *world, struct place place, int64_t offset, bool is_certain)
{
    struct takings *takings = takings_of(world, place);
    if (is_certain)
        takings->checked = min_of(takings->checked, offset);

    for (size_t i = (size_t)offset; i < takings->records.count; i++) {
        struct taking *record = &takings->records.items[i];
        record->perhaps |= record->accepted_us > 0;
        record->accepted_us = 0;
        if (!is_certain)
            continue;

        bool had_failed = record->had_failed || record->reject_sent || may_be_at_limit(world, place, record);
        *record = (struct taking){.is_record = record->is_record,
                                  .crc = record->crc,
                                  .lost = takings->lost,
                                  .answered_ms = record->answered_ms,
                                  .had_failed = had_failed};
    }
}

/* ---- the end ---- */

static bool is_finished(const struct world *world, const struct history *history, int64_t offset)
{
    const struct taking *record = record_at(world, history->place, offset);
    if (record->accepted_us || record->perhaps || record->dead_lettered || !is_owed(world, history, offset))
        return true;

    int lost_since = takings_of(world, history->place)->lost - record->lost;
    return !world->plan.dlq && may_be_at_limit(world, history->place, record) &&
           record->deliveries + lost_since >= world->plan.deliveries &&
           offset < takings_of(world, history->place)->stored;
}

int64_t takings_accepted(const struct world *world)
{
    const struct takings *takings;
    int64_t count = 0;
    for (size_t at = 0; map_next(&world->truth->takings, &at, &takings);)
        for (size_t i = 0; i < takings->records.count; i++)
            count += takings->records.items[i].accepted_us > 0;
    return count;
}

bool takings_are_all(const struct world *world, struct buf *why)
{
    const struct history *history;
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);) {
        if (!plan_has_topic(history->topic) || truth_is_deleted(world, history->place))
            continue;

        int64_t offset = 0;
        while (offset < history->end && is_finished(world, history, offset))
            offset++;
        if (offset < history->end &&
            !excused(rot_is_final(world, history->place, offset),
                     "P15: a share group's next record cannot be repaired") &&
            !excused(rot_is_final(world, history->place, takings_of(world, history->place)->stored),
                     "P15: a share group's first record cannot be repaired")) {
            buf_printf(why, "nobody has accepted %lld of %s", (long long)offset, history->name);
            return false;
        }
    }
    return true;
}

void takings_free(struct world *world)
{
    struct takings *takings;
    for (size_t at = 0; map_next(&world->truth->takings, &at, &takings);) {
        vec_free(&takings->records);
        mem_free(takings);
    }
    map_free(&world->truth->takings);
}
