/* tier_index.c - see tier_index.h. */
#include "storage/tier_index.h"

#include "common/crc32c.h"
#include "common/cursor.h"

enum { INDEX_MAGIC = 0x43524958 /* "CRIX" */, INDEX_VERSION = 1, PRODUCERS_BYTES_MAX = 1 << 28 };

struct tier_index *tier_index_new(void)
{
    struct tier_index *index = mem_zalloc(sizeof *index);
    index->refs = 1;
    return index;
}

struct tier_index *tier_index_ref(struct tier_index *index)
{
    __atomic_add_fetch(&index->refs, 1, __ATOMIC_RELAXED);
    return index;
}

void tier_index_unref(struct tier_index *index)
{
    if (!index || __atomic_sub_fetch(&index->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    vec_free(&index->segments);
    vec_free(&index->pages);
    vec_free(&index->chunks);
    vec_free(&index->aborted);
    epochs_free(&index->epochs);
    mem_free(index);
}

struct remote_page tier_index_page(const struct tier_index *index)
{
    struct remote_page page = {*tier_index_segment(index), index->segments.items[0].base, -1};
    for (size_t i = 0; i < index->segments.count; i++)
        if (index->segments.items[i].max_timestamp > page.max_timestamp)
            page.max_timestamp = index->segments.items[i].max_timestamp;
    return page;
}

size_t tier_index_chunk_at(const struct tier_index *index, int64_t offset)
{
    size_t low = 0, high = index->chunks.count - 1;
    verify(offset < vec_last(&index->chunks).end);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (index->chunks.items[middle].end > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

/* ---- writing ---- */

static void put_i64(struct buf *out, int64_t value)
{
    buf_put_u64(out, (uint64_t)value);
}

static void put_segment(struct buf *out, const struct remote_segment *segment)
{
    const int64_t wide[] = {segment->sequence,      segment->base,       segment->end,
                            segment->stable_end,    segment->size,       segment->bytes_before,
                            segment->max_timestamp, segment->uploaded_ms};
    for (size_t i = 0; i < countof(wide); i++)
        put_i64(out, wide[i]);
    buf_put_u64(out, segment->generation);
    buf_put_u64(out, segment->id);
    buf_put_u32(out, (uint32_t)segment->leader_epoch);
    buf_put_u32(out, (uint32_t)segment->last_epoch);
    buf_put_u32(out, (uint32_t)segment->index_size);
    buf_put_u32(out, segment->index_crc);
}

static void put_list(const struct tier_index *index, struct buf *out)
{
    buf_put_u32(out, (uint32_t)index->segments.count);
    for (size_t i = 0; i < index->segments.count; i++)
        put_segment(out, &index->segments.items[i]);
    buf_put_u32(out, (uint32_t)index->pages.count);
    for (size_t i = 0; i < index->pages.count; i++) {
        put_segment(out, &index->pages.items[i].last);
        put_i64(out, index->pages.items[i].base);
        put_i64(out, index->pages.items[i].max_timestamp);
    }
}

void tier_index_encode(struct tier_index *index, struct buf *out)
{
    struct remote_segment *own = &vec_last(&index->segments);
    size_t start = out->size;
    own->index_size = 0;
    own->index_crc = 0;
    buf_put_u32(out, INDEX_MAGIC);
    buf_put_u16(out, INDEX_VERSION);
    buf_put_u8(out, index->seals);
    put_list(index, out);
    buf_put_u32(out, (uint32_t)index->chunks.count);
    for (size_t i = 0; i < index->chunks.count; i++) {
        put_i64(out, index->chunks.items[i].end);
        put_i64(out, index->chunks.items[i].max_timestamp);
        buf_put_u32(out, (uint32_t)index->chunks.items[i].size);
        buf_put_u32(out, index->chunks.items[i].crc);
    }
    buf_put_u32(out, (uint32_t)index->aborted.count);
    for (size_t i = 0; i < index->aborted.count; i++) {
        put_i64(out, index->aborted.items[i].producer_id);
        put_i64(out, index->aborted.items[i].first_offset);
        put_i64(out, index->aborted.items[i].last_offset);
        put_i64(out, index->aborted.items[i].stable_offset);
    }
    buf_put_u32(out, (uint32_t)index->epochs.list.count);
    for (size_t i = 0; i < index->epochs.list.count; i++) {
        buf_put_u32(out, (uint32_t)index->epochs.list.items[i].epoch);
        put_i64(out, index->epochs.list.items[i].offset);
    }
    buf_put_u32(out, (uint32_t)index->producers_size);
    buf_put_u32(out, index->producers_crc);
    own->index_size = (int32_t)(out->size - start);
    own->index_crc = crc32c(0, out->data + start, out->size - start);
}

static uint64_t id_with_checksum(struct tier_index *index)
{
    struct remote_segment *own = &vec_last(&index->segments);
    const struct remote_segment saved = *own;
    struct buf bytes = {0};

    own->id &= ~(uint64_t)UINT32_MAX;
    tier_index_encode(index, &bytes);
    uint64_t id = own->id | own->index_crc;

    *own = saved;
    buf_free(&bytes);
    return id;
}

void tier_index_set_id(struct tier_index *index)
{
    vec_last(&index->segments).id = id_with_checksum(index);
}

bool tier_index_matches_id(struct tier_index *index)
{
    return id_with_checksum(index) == tier_index_segment(index)->id;
}

/* ---- reading ---- */

static int64_t take_i64(struct cursor *in)
{
    return (int64_t)cursor_u64(in);
}

static struct remote_segment take_segment(struct cursor *in)
{
    struct remote_segment segment;
    int64_t *const wide[] = {&segment.sequence,      &segment.base,       &segment.end,
                             &segment.stable_end,    &segment.size,       &segment.bytes_before,
                             &segment.max_timestamp, &segment.uploaded_ms};
    for (size_t i = 0; i < countof(wide); i++)
        *wide[i] = take_i64(in);
    segment.generation = cursor_u64(in);
    segment.id = cursor_u64(in);
    segment.leader_epoch = (int32_t)cursor_u32(in);
    segment.last_epoch = (int32_t)cursor_u32(in);
    segment.index_size = (int32_t)cursor_u32(in);
    segment.index_crc = cursor_u32(in);
    in->bad |= !remote_segment_is_valid(&segment);
    return segment;
}

/* Segments follow on one another, and pages come before them: so a walk through the list ends. */
static void take_list(struct cursor *in, struct tier_index *index)
{
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad; left--) {
        struct remote_segment segment = take_segment(in);
        const struct remote_segment *before = index->segments.count ? &vec_last(&index->segments) : NULL;
        in->bad |= before && (segment.sequence != before->sequence + 1 || segment.base != before->end);
        vec_push(&index->segments, segment);
    }
    in->bad |= index->segments.count == 0;
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad; left--) {
        struct remote_page page = {.last = take_segment(in)};
        page.base = take_i64(in);
        page.max_timestamp = take_i64(in);
        in->bad |= page.last.sequence >= index->segments.items[0].sequence ||
                   (index->pages.count && page.last.sequence <= vec_last(&index->pages).last.sequence);
        vec_push(&index->pages, page);
    }
}

static void take_chunks(struct cursor *in, const struct remote_segment *segment, struct tier_index *index)
{
    int64_t pos = 0, end = segment->base;
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad; left--) {
        struct remote_chunk chunk = {.end = take_i64(in), .pos = (int32_t)pos};
        chunk.max_timestamp = take_i64(in);
        chunk.size = (int32_t)cursor_u32(in);
        chunk.crc = cursor_u32(in);
        pos += chunk.size;
        in->bad |= chunk.end <= end || chunk.size < BATCH_HEADER || pos > segment->size;
        end = chunk.end;
        vec_push(&index->chunks, chunk);
    }
    in->bad |= pos != segment->size || end != segment->end;
}

static void take_rest(struct cursor *in, const struct remote_segment *segment, struct tier_index *index)
{
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad; left--) {
        struct aborted_txn *txn = vec_add(&index->aborted);
        txn->producer_id = take_i64(in);
        txn->first_offset = take_i64(in);
        txn->last_offset = take_i64(in);
        txn->stable_offset = take_i64(in);
    }
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad; left--) {
        int32_t epoch = (int32_t)cursor_u32(in);
        int64_t offset = take_i64(in);
        in->bad |= offset < 0 || offset >= segment->end || !epochs_note(&index->epochs, epoch, offset);
    }
    index->producers_size = (int32_t)cursor_u32(in);
    index->producers_crc = cursor_u32(in);
    in->bad |= index->producers_size <= 0 || index->producers_size > PRODUCERS_BYTES_MAX;
}

enum err tier_index_decode(const struct remote_segment *segment, const uint8_t *data, size_t size,
                           struct tier_index **out)
{
    struct cursor in = cursor_of(data, size);
    if (size != (size_t)segment->index_size || crc32c(0, data, size) != segment->index_crc ||
        cursor_u32(&in) != INDEX_MAGIC)
        return ERR_CORRUPT;
    if (cursor_u16(&in) != INDEX_VERSION)
        return ERR_UNSUPPORTED;
    struct tier_index *index = tier_index_new();
    index->seals = cursor_u8(&in) != 0;
    take_list(&in, index);
    take_chunks(&in, segment, index);
    take_rest(&in, segment, index);
    struct remote_segment *own = in.bad ? NULL : &vec_last(&index->segments);
    if (!own || cursor_left(&in) || own->id != segment->id || own->sequence != segment->sequence ||
        own->base != segment->base || own->end != segment->end) {
        tier_index_unref(index);
        return ERR_CORRUPT;
    }
    *own = *segment;
    *out = index;
    return OK;
}

enum err tier_index_decode_object(const uint8_t *data, size_t size, struct tier_index **out)
{
    struct cursor in = cursor_of(data, size);
    if (size > INT32_MAX || cursor_u32(&in) != INDEX_MAGIC || cursor_u16(&in) != INDEX_VERSION)
        return ERR_CORRUPT;

    struct tier_index *index = tier_index_new();
    index->seals = cursor_u8(&in) != 0;
    take_list(&in, index);
    if (!in.bad) {
        take_chunks(&in, tier_index_segment(index), index);
        take_rest(&in, tier_index_segment(index), index);
    }
    if (in.bad) {
        tier_index_unref(index);
        return ERR_CORRUPT;
    }

    struct remote_segment *own = &vec_last(&index->segments);
    own->index_size = (int32_t)(size - cursor_left(&in));
    own->index_crc = crc32c(0, data, (size_t)own->index_size);
    *out = index;
    return OK;
}
