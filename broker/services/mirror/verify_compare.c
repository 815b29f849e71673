/* verify_compare.c - see verify_compare.h. */
#include "broker/services/mirror/verify_compare.h"

#include "broker/core/replica/mirrored.h"
#include "common/minmax.h"
#include "common/siphash.h"
#include "protocol/record_iter.h"
#include "protocol/verify_keys.h"

enum { UNPACKED_BUDGET = 64 * 1024 * 1024 };

struct side {
    struct bytes rest;
    struct record_batch batch;
    bool has_batch;
    const char *corrupt; /* The difference that damage on this side is. */
};

struct reader {              /* Of the records of one batch within a span of offsets. */
    const struct side *side; /* NULL: it has none there. */
    struct record_iter iter;
    struct record record;
    bool has_record, bad;
};

/* Moves to the first batch that has offsets from `next` on. */
static void advance(struct comparison *self, struct side *side)
{
    while (!self->difference && (!side->has_batch || batch_next_offset(&side->batch) <= self->next)) {
        struct record_batch *batch = &side->batch;
        enum err err =
            side->rest.size > 0 ? batch_view(side->rest.data, (size_t)side->rest.size, batch) : ERR_RANGE;
        side->has_batch = false;
        if (err == ERR_RANGE)
            return;
        if (err || !batch_crc_ok(batch) || batch->last_offset_delta < 0 ||
            batch->base_offset > INT64_MAX - INT32_MAX - 1 || batch->count < 0) {
            self->difference = side->corrupt;
            return;
        }
        side->has_batch = true;
        side->rest = (struct bytes){side->rest.data + batch->size, side->rest.size - batch->size};
    }
}

/* A batch without a leader epoch has got one here. */
static bool has_same_epoch(const struct record_batch *ours, const struct record_batch *theirs)
{
    return theirs->leader_epoch < 0 || ours->leader_epoch == theirs->leader_epoch;
}

static bool is_identical(const struct record_batch *ours, const struct record_batch *theirs)
{
    return ours->base_offset == theirs->base_offset && ours->size == theirs->size &&
           has_same_epoch(ours, theirs) &&
           memcmp(ours->data + BATCH_CRC_AT, theirs->data + BATCH_CRC_AT,
                  (size_t)ours->size - BATCH_CRC_AT) == 0;
}

/* ---- record by record ---- */

static void read_next(struct reader *reader, int64_t from, int64_t to)
{
    do
        reader->has_record = reader->side && !reader->bad && record_next(&reader->iter, &reader->record);
    while (reader->has_record && reader->record.offset < from);
    reader->has_record = reader->has_record && reader->record.offset < to;
    reader->bad |= reader->side && reader->iter.in.bad;
}

static bool is_same_record(const struct reader *ours, const struct reader *theirs)
{
    const struct record_batch *a = &ours->side->batch, *b = &theirs->side->batch;
    const struct record *x = &ours->record, *y = &theirs->record;
    return x->timestamp == y->timestamp && x->rest.size == y->rest.size &&
           memcmp(x->rest.data, y->rest.data, (size_t)x->rest.size) == 0 &&
           a->producer_id == b->producer_id && a->producer_epoch == b->producer_epoch &&
           !((a->attributes ^ b->attributes) & (BATCH_TRANSACTIONAL | BATCH_CONTROL));
}

/* A tombstone expires, and a transaction may be aborted. */
static void list_key(struct comparison *self, const struct reader *reader, enum key_entry kind)
{
    static const uint64_t secret[2] = {0, 0};
    const struct record *record = &reader->record;
    if (record->value.size < 0 || (reader->side->batch.attributes & BATCH_TRANSACTIONAL))
        kind = KEY_SETTLED;
    if (!self->keys || record->key.size < 0 || (reader->side->batch.attributes & BATCH_CONTROL))
        return;
    self->lists_keys |= kind != KEY_SETTLED;
    if (!self->lists_keys || self->keys->size / KEY_ENTRY_SIZE == KEY_ENTRIES_MAX)
        return;

    uint64_t hash[2];
    uint8_t entry[KEY_ENTRY_SIZE];
    siphash128(secret, record->key.data, (size_t)record->key.size, hash);
    put_be64(entry, hash[0]);
    put_be64(entry + KEY_ENTRY_OFFSET_AT, (uint64_t)record->offset);
    entry[KEY_ENTRY_KIND_AT] = (uint8_t)kind;
    buf_put(self->keys, entry, sizeof entry);
}

/* Takes the lowest record that is left. */
static void compare_record(struct comparison *self, struct reader *ours, struct reader *theirs, int64_t to)
{
    int64_t offset = min_of(ours->has_record ? ours->record.offset : INT64_MAX,
                            theirs->has_record ? theirs->record.offset : INT64_MAX);
    bool here = ours->has_record && ours->record.offset == offset;
    bool there = theirs->has_record && theirs->record.offset == offset;
    self->next = offset;
    if (here && there && !is_same_record(ours, theirs))
        self->difference = "the records differ";
    else if (here != there && !self->compacted)
        self->difference = here ? "the source has no record there, but this cluster has"
                                : "the source has a record there, but this cluster has none";
    if (self->difference)
        return;
    self->records += here && there;
    self->only_ours += !there;
    self->only_theirs += !here;
    if (here)
        list_key(self, ours, there ? KEY_SETTLED : KEY_ONLY_HERE);
    else
        list_key(self, theirs, KEY_ONLY_SOURCE);
    if (here)
        read_next(ours, offset + 1, to);
    if (there)
        read_next(theirs, offset + 1, to);
}

/* From `next` to `to`, where each side has one batch or none. Yields the bytes that it went through. */
static size_t compare_span(struct comparison *self, const struct side *our_side,
                           const struct side *their_side, int64_t to)
{
    struct reader readers[] = {{.side = our_side}, {.side = their_side}};
    size_t work = 0;
    for (size_t i = 0; i < countof(readers); i++)
        if (readers[i].side) {
            readers[i].bad = record_iter_init(&readers[i].iter, &readers[i].side->batch, BATCH_UNPACKED_MAX);
            work += readers[i].iter.unpacked.size + (size_t)readers[i].side->batch.size;
            read_next(&readers[i], self->next, to);
        }
    while (!self->difference && !readers[0].bad && !readers[1].bad &&
           (readers[0].has_record || readers[1].has_record))
        compare_record(self, &readers[0], &readers[1], to);
    for (size_t i = 0; i < countof(readers); i++)
        if (readers[i].side) {
            if (readers[i].bad && !self->difference)
                self->difference = readers[i].side->corrupt;
            record_iter_free(&readers[i].iter);
        }
    return work;
}

/* ---- batch by batch ---- */

/* Where the side's next batch begins, or where the one that it is in ends. */
static int64_t boundary(const struct comparison *self, const struct side *side)
{
    if (!side->has_batch)
        return self->to;
    return side->batch.base_offset > self->next ? side->batch.base_offset : batch_next_offset(&side->batch);
}

static size_t step(struct comparison *self, const struct side *ours, const struct side *theirs)
{
    int64_t from = self->next, to = min_of(self->to, min_of(boundary(self, ours), boundary(self, theirs)));
    bool here = ours->has_batch && ours->batch.base_offset <= from;
    bool there = theirs->has_batch && theirs->batch.base_offset <= from;
    bool identical = here && there && is_identical(&ours->batch, &theirs->batch);
    size_t work = 0;
    here = here && (identical || !batch_is_filler(&ours->batch));
    if (identical && !self->lists_keys && from == ours->batch.base_offset &&
        to == batch_next_offset(&ours->batch))
        self->records += ours->batch.count;
    else
        work = compare_span(self, here ? ours : NULL, there ? theirs : NULL, to);
    if (self->difference)
        return work;
    bool unlike = here && there && ours->batch.count && theirs->batch.count && !identical && !self->compacted;
    if (unlike && batch_next_offset(&ours->batch) != batch_next_offset(&theirs->batch)) {
        self->difference = "a batch goes on at this offset on one side, and has ended on the other";
    } else if (unlike) {
        self->difference = has_same_epoch(&ours->batch, &theirs->batch)
                               ? "the records are equal, but the batches that hold them differ"
                               : "the records are equal, but their leader epochs differ";
        to = from;
    }
    self->next = to;
    return work;
}

void compare_batches(struct comparison *self)
{
    struct side ours = {.rest = self->ours, .corrupt = "the batch in this cluster is corrupt"};
    struct side theirs = {.rest = self->theirs,
                          .corrupt = "the source's batch is corrupt, or has message format v0 or v1"};
    verify(self->from >= 0);
    self->next = self->from;
    for (size_t work = 0; self->next < self->to && work < UNPACKED_BUDGET && !self->difference;) {
        advance(self, &ours);
        advance(self, &theirs);
        bool both_empty = self->theirs_is_empty && ours.has_batch && batch_is_filler(&ours.batch);
        if (self->difference || (!theirs.has_batch && !both_empty) || (!ours.has_batch && !self->ours_ends) ||
            (self->keys && self->keys->size / KEY_ENTRY_SIZE > KEY_ENTRIES_MAX / 8))
            break;
        work += step(self, &ours, &theirs);
    }
    verify(self->next >= self->from);
}
