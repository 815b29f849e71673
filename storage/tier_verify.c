/* tier_verify.c - see tier_verify.h. */
#include "storage/tier_verify.h"

#include "common/minmax.h"
#include "storage/tier_batches.h"

enum { WINDOW_BYTES = 4 << 20, LENGTH_AT = 8, LENGTH_END = 12 };

struct verifying {
    const struct tier_verification *what;
    struct tier_access access;
    struct buf bytes;
    int64_t pos;         /* Of the next batch in the object. */
    int64_t next_offset; /* After the last batch; 0 before the first. */
};

static struct object_verdict take_verdict(struct verifying *self, enum err err)
{
    struct buf *why = &self->access.why;
    if (err && !why->size)
        buf_printf(why, "%s", err_text(err));

    struct object_verdict verdict = {err, err ? mem_copy_text((char *)why->data, why->size) : NULL};
    why->size = 0;
    return verdict;
}

/* ---- batches ---- */

static enum err reject_batch(struct verifying *self, const char *flaw)
{
    buf_printf(&self->access.why, "the batch at byte %lld %s", (long long)self->pos, flaw);
    return ERR_CORRUPT;
}

/* The first batch may begin before the segment's base. */
static enum err check_batch(struct verifying *self, const uint8_t *data, size_t size)
{
    const struct remote_segment *segment = self->what->segment;
    struct record_batch batch;
    if (batch_view(data, size, &batch))
        return reject_batch(self, "is malformed");
    if (!batch_crc_ok(&batch))
        return reject_batch(self, "fails its CRC");

    if (batch.base_offset < self->next_offset)
        return reject_batch(self, "has offsets that do not ascend");
    if (batch.base_offset >= segment->end || batch_next_offset(&batch) > segment->end ||
        batch_next_offset(&batch) <= segment->base)
        return reject_batch(self, "has offsets outside its segment");

    self->next_offset = batch_next_offset(&batch);
    self->pos += batch.size;
    __atomic_add_fetch(self->what->bytes_read, batch.size, __ATOMIC_RELAXED);
    return OK;
}

/* ---- with the index ---- */

static enum err check_producers(struct verifying *self, const struct tier_index *index)
{
    struct producers producers = {0};
    enum err err = tier_get_producers(&self->access, index, &self->bytes);
    if (!err && (err = producers_load(&producers, self->bytes.data, self->bytes.size)))
        buf_printf(&self->access.why, "its producer snapshot cannot be read");

    producers_clear(&producers);
    return err;
}

static enum err check_chunks(struct verifying *self, const struct tier_index *index)
{
    enum err err = OK;
    for (size_t i = 0; !err && i < index->chunks.count; i += TIER_CHUNKS_AT_ONCE) {
        int64_t first_pos = self->pos;
        err = tier_get_some_chunks(&self->access, index, i, &self->bytes);

        for (size_t at = 0; !err && at < self->bytes.size; at = (size_t)(self->pos - first_pos))
            err = check_batch(self, self->bytes.data + at, self->bytes.size - at);
    }
    return err;
}

/* ---- without it ---- */

/* As the batch claims, or 0 if the bytes end before its length. */
static size_t claimed_size(const uint8_t *data, size_t size)
{
    return size < LENGTH_END ? 0 : LENGTH_END + (size_t)get_be32(data + LENGTH_AT);
}

/* Checks the whole batches of a download. *wanted: the size of the one that it ends in, if that is known. */
static enum err check_window(struct verifying *self, size_t *wanted)
{
    int64_t first_pos = self->pos;
    enum err err = OK;

    for (size_t at = 0; !err && at < self->bytes.size; at = (size_t)(self->pos - first_pos)) {
        size_t left = self->bytes.size - at;
        int64_t left_in_object = self->what->segment->size - self->pos;
        *wanted = claimed_size(self->bytes.data + at, left);

        bool goes_on = (int64_t)left < left_in_object && (int64_t)*wanted <= left_in_object;
        if (goes_on && (*wanted == 0 || *wanted > left))
            return OK;
        err = check_batch(self, self->bytes.data + at, left);
    }

    *wanted = 0;
    return err;
}

static enum err check_bare_log(struct verifying *self)
{
    const struct remote_segment *segment = self->what->segment;
    struct store *store = self->what->store;
    char key[STORE_KEY_MAX];
    size_t wanted = 0;
    enum err err = OK;
    tier_key(self->what->place, segment, ".log", key);

    while (!err && self->pos < segment->size) {
        size_t left = (size_t)(segment->size - self->pos);
        size_t size = max_of(wanted, WINDOW_BYTES);
        size = min_of(size, left);
        self->bytes.size = 0;
        buf_put_zero(&self->bytes, size);

        err = store->ops->get(store, key, self->pos, &(struct iovec){self->bytes.data, size}, 1,
                              &self->access.why);
        if (!err)
            err = check_window(self, &wanted);
    }
    return err;
}

void tier_verify_segment(const struct tier_verification *what,
                         struct object_verdict verdicts[SEGMENT_OBJECTS])
{
    struct verifying self = {.what = what};
    const struct tier_index *index = NULL;
    tier_access_init(&self.access, what->store, what->place, &(struct tier_state){.head = *what->segment});

    enum err err = self.access.walk.get(&self.access.walk, what->segment, &index);
    verdicts[SEGMENT_INDEX] = take_verdict(&self, err ? err : check_producers(&self, index));

    if (!err)
        err = check_chunks(&self, index);
    else if (tier_is_loss(err))
        err = check_bare_log(&self);
    else
        buf_printf(&self.access.why, "%s", verdicts[SEGMENT_INDEX].why);
    verdicts[SEGMENT_LOG] = take_verdict(&self, err);

    buf_free(&self.bytes);
    tier_access_free(&self.access);
}
