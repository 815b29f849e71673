/* tier_read.c - keys, the walk through the list, and downloads; see tier.h. */
#include "storage/tier.h"

#include <ctype.h>
#include <stdio.h>

#include "common/bugs.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "protocol/list_offsets.h"
#include "protocol/record_iter.h"

enum { BASE_DIGITS = 20, EPOCH_DIGITS = 10, ID_DIGITS = 16 };

/* ---- keys ---- */

void tier_place_cluster(struct tier_place *place, const char *cluster_id)
{
    size_t size = text_join(place->cluster, sizeof place->cluster, str_of(cluster_id), "");
    for (size_t i = 0; i < size; i++)
        if (!isalnum((unsigned char)place->cluster[i]) && place->cluster[i] != '-')
            place->cluster[i] = '_';
}

void tier_prefix(const struct tier_place *place, uint64_t generation, char key[STORE_KEY_MAX])
{
    char id[UUID_TEXT];
    int size = snprintf(key, STORE_KEY_MAX, "%s/%016llx/%s/", place->cluster, (unsigned long long)generation,
                        uuid_print(place->topic_id, id));
    if (place->index >= 0)
        snprintf(key + size, (size_t)(STORE_KEY_MAX - size), "%d/", place->index);
}

void tier_key(const struct tier_place *place, const struct remote_segment *segment, const char *ending,
              char key[STORE_KEY_MAX])
{
    tier_prefix(place, segment->generation, key);
    size_t size = strlen(key);
    snprintf(key + size, STORE_KEY_MAX - size, "%020lld-%010d-%016llx%s", (long long)segment->base,
             segment->leader_epoch, (unsigned long long)segment->id, ending);
}

/* Exactly so many digits, and then `after`. */
static bool take_digits(const char **at, int count, unsigned radix, char after, uint64_t *number)
{
    static const char digits[] = "0123456789abcdef";
    *number = 0;
    for (int i = 0; i < count; i++) {
        const char *digit = memchr(digits, *(*at)++, radix);
        if (!digit || __builtin_mul_overflow(*number, radix, number) ||
            __builtin_add_overflow(*number, (uint64_t)(digit - digits), number))
            return false;
    }
    return *(*at)++ == after;
}

bool tier_key_parse(const char *key, struct remote_segment *segment)
{
    const char *slash = strrchr(key, '/'), *at = slash ? slash + 1 : key;
    uint64_t base, epoch;
    if (!take_digits(&at, BASE_DIGITS, 10, '-', &base) || !take_digits(&at, EPOCH_DIGITS, 10, '-', &epoch) ||
        !take_digits(&at, ID_DIGITS, 16, '.', &segment->id) || base > INT64_MAX || epoch > INT32_MAX)
        return false;
    segment->base = (int64_t)base;
    segment->leader_epoch = (int32_t)epoch;
    return strcmp(at, "log") == 0 || strcmp(at, "index") == 0;
}

/* ---- the list ---- */

/* The last one that begins at `offset` or before it, or else the first. */
static size_t page_at(const struct tier_index *index, int64_t offset)
{
    size_t low = 0, high = index->pages.count;
    while (low + 1 < high) {
        size_t middle = (low + high) / 2;
        if (index->pages.items[middle].base <= offset)
            low = middle;
        else
            high = middle;
    }
    return low;
}

enum err tier_walk_list(struct tier_walk *walk, const struct remote_segment *segment,
                        const struct tier_index **index)
{
    return walk->get_list ? walk->get_list(walk, segment, index) : walk->get(walk, segment, index);
}

enum err tier_find_offset(struct tier_walk *walk, int64_t offset, struct remote_segment *found)
{
    const struct tier_index *index;
    verify(offset >= walk->state->first_base && offset < walk->state->head.end);
    for (*found = walk->state->head; offset < found->base;) {
        enum err err = tier_walk_list(walk, found, &index);
        if (err)
            return err;
        size_t i = index->segments.count - 1;
        while (i > 0 && index->segments.items[i].base > offset)
            i--;
        if (index->segments.items[i].base <= offset)
            *found = index->segments.items[i];
        else if (index->pages.count)
            *found = index->pages.items[page_at(index, offset)].last;
        else
            return ERR_CORRUPT;
    }
    return offset < found->end ? OK : ERR_CORRUPT;
}

static void widen_page(struct remote_page *page, struct remote_page part)
{
    page->base = min_of(part.base, page->base);
    page->max_timestamp = max_of(part.max_timestamp, page->max_timestamp);
}

/* Goes back to the first index that seals its page. What a substitute names is part of the substitute's page.
 */
static enum err list_pages_backwards(struct tier_walk *walk, page_list *pages)
{
    const struct tier_state *state = walk->state;
    const struct tier_index *index;
    vec_push(pages, ((struct remote_page){state->head, state->head.base, -1}));
    for (struct remote_segment next = state->head;; next = vec_last(&index->pages).last) {
        enum err err = tier_walk_list(walk, &next, &index);
        if (err)
            return err;
        widen_page(&vec_last(pages), tier_index_page(index));

        for (size_t i = index->pages.count; !index->is_substitute && i-- > 0;)
            if (index->pages.items[i].last.sequence >= state->first_sequence)
                vec_push(pages, index->pages.items[i]);
        if (index->seals || !index->pages.count ||
            vec_last(&index->pages).last.sequence < state->first_sequence)
            return OK;
    }
}

enum err tier_list_pages(struct tier_walk *walk, page_list *pages)
{
    page_list backwards = {0};
    enum err err = tier_segment_count(walk->state) ? list_pages_backwards(walk, &backwards) : OK;
    for (size_t i = backwards.count; !err && i-- > 0;)
        vec_push(pages, backwards.items[i]);
    vec_free(&backwards);
    return err;
}

static enum err list_segments_backwards(struct tier_walk *walk, struct remote_segment next,
                                        int64_t after_sequence, remote_segment_list *segments)
{
    for (const struct tier_index *index; next.sequence > after_sequence;
         next = vec_last(&index->pages).last) {
        enum err err = tier_walk_list(walk, &next, &index);
        if (err)
            return err;

        for (size_t i = index->segments.count; i-- > 0 && index->segments.items[i].sequence > after_sequence;)
            vec_push(segments, index->segments.items[i]);
        if (!index->pages.count)
            break;
    }
    return OK;
}

enum err tier_list_segments(struct tier_walk *walk, const page_list *pages, size_t number,
                            remote_segment_list *segments)
{
    const struct tier_state *state = walk->state;
    const struct remote_page *page = &pages->items[number];
    struct remote_segment before = {.sequence = state->first_sequence - 1,
                                    .end = state->first_base,
                                    .bytes_before = state->first_bytes_before};
    remote_segment_list backwards = {0};
    if (number > 0)
        before = page[-1].last;
    enum err err = list_segments_backwards(walk, page->last, before.sequence, &backwards);

    segments->count = 0;
    for (size_t i = backwards.count; !err && i-- > 0; before = backwards.items[i]) {
        const struct remote_segment *segment = &backwards.items[i];
        struct remote_segment unknown = {.sequence = segment->sequence - 1,
                                         .base = before.end,
                                         .end = segment->base,
                                         .bytes_before = before.bytes_before + before.size,
                                         .max_timestamp = page->max_timestamp,
                                         .uploaded_ms = segment->uploaded_ms};
        unknown.size = segment->bytes_before - unknown.bytes_before;
        if (unknown.sequence > before.sequence)
            vec_push(segments, unknown);
        vec_push(segments, *segment);
    }
    vec_free(&backwards);
    return err;
}

/* ---- downloads ---- */

static enum err wrong_bytes(struct tier_access *access, const char *key)
{
    buf_printf(&access->why, "%s returned bytes for %s that fail their checksum", access->store->url, key);
    return ERR_CORRUPT;
}

static enum err note_loss(struct tier_access *access, enum err err, const struct remote_segment *segment,
                          int64_t chunk)
{
    if (tier_is_loss(err) && segment->sequence >= access->suspect.sequence) {
        access->suspect = *segment;
        access->suspect_chunk = chunk;
    }
    return err;
}

void tier_access_keep(struct tier_access *access, struct tier_index *index)
{
    tier_index_unref(access->recent[TIER_RECENT - 1]);
    memmove(access->recent + 1, access->recent, sizeof access->recent - sizeof access->recent[0]);
    access->recent[0] = index;
}

static enum err download_index(struct tier_walk *walk, const struct remote_segment *segment,
                               const struct tier_index **out)
{
    struct tier_access *access = container_of(walk, struct tier_access, walk);
    char key[STORE_KEY_MAX];
    struct tier_index *index;
    for (size_t i = 0; i < TIER_RECENT && (index = access->recent[i]); i++)
        if (tier_index_segment(index)->id == segment->id) {
            memmove(access->recent + 1, access->recent, i * sizeof access->recent[0]);
            *out = access->recent[0] = index;
            return OK;
        }
    if (segment->index_size == 0) /* See tier_list_segments(). */
        return ERR_MISSING;
    struct iovec part = {mem_alloc((size_t)segment->index_size + 1), (size_t)segment->index_size};
    tier_key(&access->place, segment, ".index", key);
    enum err err = access->store->ops->get(access->store, key, 0, &part, 1, &access->why);
    if (!err && (err = tier_index_decode(segment, part.iov_base, part.iov_len, &index)) == ERR_CORRUPT)
        err = wrong_bytes(access, key);
    else if (err == ERR_UNSUPPORTED && !access->why.size)
        buf_printf(&access->why, "%s was written by a later version of Cairn", key);
    mem_free(part.iov_base);
    if (err)
        return note_loss(access, err, segment, -1);
    tier_access_keep(access, index);
    *out = index;
    return OK;
}

void tier_access_init(struct tier_access *access, struct store *store, const struct tier_place *place,
                      const struct tier_state *state)
{
    *access = (struct tier_access){
        .walk = {&access->state, download_index, NULL}, .store = store, .place = *place, .state = *state};
}

void tier_access_free(struct tier_access *access)
{
    for (size_t i = 0; i < TIER_RECENT; i++)
        tier_index_unref(access->recent[i]);
    tier_index_unref(access->substitute);
    buf_free(&access->why);
}

enum err tier_get_chunks(struct tier_access *access, const struct tier_index *index, size_t first,
                         const struct iovec *parts, int count)
{
    char key[STORE_KEY_MAX];
    const struct remote_chunk *chunks = index->chunks.items + first;
    verify(first + (size_t)count <= index->chunks.count);
    tier_key(&access->place, tier_index_segment(index), ".log", key);
    enum err err = access->store->ops->get(access->store, key, chunks[0].pos, parts, count, &access->why);
    for (int i = 0; !err && i < count; i++) {
        verify(parts[i].iov_len == (size_t)chunks[i].size);
        if (crc32c(0, parts[i].iov_base, parts[i].iov_len) != chunks[i].crc && !has_bug(BUG_STORE_TRUSTED))
            return note_loss(access, wrong_bytes(access, key), tier_index_segment(index), (int64_t)first + i);
    }
    return note_loss(access, err, tier_index_segment(index), (int64_t)first + count - 1);
}

enum err tier_get_producers(struct tier_access *access, const struct tier_index *index, struct buf *out)
{
    char key[STORE_KEY_MAX];
    const struct remote_segment *segment = tier_index_segment(index);
    out->size = 0;
    buf_reserve(out, (size_t)index->producers_size);
    struct iovec part = {out->data, (size_t)index->producers_size};
    tier_key(&access->place, segment, ".index", key);
    enum err err = access->store->ops->get(access->store, key, segment->index_size, &part, 1, &access->why);
    if (!err && crc32c(0, part.iov_base, part.iov_len) != index->producers_crc)
        err = wrong_bytes(access, key);
    out->size = err ? 0 : part.iov_len;
    return note_loss(access, err, segment, -1);
}

/* ---- by time ---- */

static enum err search_chunk(const struct tier_access *access, const struct iovec *chunk, int64_t timestamp,
                             struct plog_time *found)
{
    int64_t start = access->state.start;
    const uint8_t *data = chunk->iov_base;
    struct record_batch batch;
    struct record_iter iter;
    struct record record;
    enum err err = OK;
    for (size_t at = 0; !err && at < chunk->iov_len && found->offset < 0; at += (size_t)batch.size) {
        if (batch_view(data + at, chunk->iov_len - at, &batch))
            return ERR_CORRUPT;
        if (batch.max_timestamp < timestamp || batch_next_offset(&batch) <= start)
            continue;
        err = record_iter_init_within(&iter, &batch, access->record_max);
        while (!err && found->offset < 0 && record_next(&iter, &record))
            if (record.timestamp >= timestamp && record.offset >= start)
                *found = (struct plog_time){record.offset, record.timestamp, batch.leader_epoch};
        record_iter_free(&iter);
    }
    return err;
}

static enum err search_segment(struct tier_access *access, const struct remote_segment *segment,
                               int64_t timestamp, struct plog_time *found)
{
    const struct tier_index *index;
    enum err err = download_index(&access->walk, segment, &index);
    for (size_t i = 0; !err && i < index->chunks.count && found->offset < 0; i++) {
        const struct remote_chunk *chunk = &index->chunks.items[i];
        if (chunk->max_timestamp < timestamp || chunk->end <= access->state.start)
            continue;
        struct iovec part = {mem_alloc((size_t)chunk->size), (size_t)chunk->size};
        err = tier_get_chunks(access, index, i, &part, 1);
        if (!err)
            err = search_chunk(access, &part, timestamp, found);
        mem_free(part.iov_base);
    }
    return err;
}

static bool is_listed(const struct tier_state *state, const struct remote_segment *segment)
{
    return segment->sequence >= state->first_sequence && segment->end > state->start;
}

static enum err search_page(struct tier_access *access, const page_list *pages, size_t number,
                            int64_t timestamp, struct plog_time *found)
{
    remote_segment_list segments = {0};
    enum err err = tier_list_segments(&access->walk, pages, number, &segments);
    for (size_t i = 0; !err && i < segments.count && found->offset < 0; i++) {
        const struct remote_segment *segment = &segments.items[i];
        if (segment->max_timestamp >= timestamp && is_listed(&access->state, segment))
            err = search_segment(access, segment, timestamp, found);
    }
    vec_free(&segments);
    return err;
}

static enum err largest_in_chunk(const struct tier_access *access, const struct iovec *chunk,
                                 int64_t *largest)
{
    int64_t start = access->state.start;
    const uint8_t *data = chunk->iov_base;
    struct record_batch batch;
    struct record_iter iter;
    struct record record;
    enum err err = OK;
    for (size_t at = 0; !err && at < chunk->iov_len; at += (size_t)batch.size) {
        if (batch_view(data + at, chunk->iov_len - at, &batch))
            return ERR_CORRUPT;
        if (batch.max_timestamp <= *largest || batch_next_offset(&batch) <= start)
            continue;
        err = record_iter_init_within(&iter, &batch, access->record_max);
        while (!err && record_next(&iter, &record))
            if (record.offset >= start && record.timestamp > *largest)
                *largest = record.timestamp;
        record_iter_free(&iter);
    }
    return err;
}

/* Of the segment that DeleteRecords has left a part of. */
static enum err largest_after_start(struct tier_access *access, const struct remote_segment *segment,
                                    int64_t *largest)
{
    const struct tier_index *index;
    enum err err = download_index(&access->walk, segment, &index);
    if (err)
        return err;
    size_t first = tier_index_chunk_at(index, access->state.start);
    for (size_t i = first + 1; i < index->chunks.count; i++)
        if (index->chunks.items[i].max_timestamp > *largest)
            *largest = index->chunks.items[i].max_timestamp;
    size_t size = (size_t)index->chunks.items[first].size;
    struct iovec part = {mem_alloc(size), size};
    err = tier_get_chunks(access, index, first, &part, 1);
    if (!err)
        err = largest_in_chunk(access, &part, largest);
    mem_free(part.iov_base);
    return err;
}

/* The first page that is left may have segments that are gone. */
static enum err largest_timestamp(struct tier_access *access, const page_list *pages, int64_t *largest)
{
    remote_segment_list segments = {0};
    size_t first = 0;
    *largest = -1;
    while (first < pages->count && !is_listed(&access->state, &pages->items[first].last))
        first++;
    if (first == pages->count)
        return OK;
    enum err err = tier_list_segments(&access->walk, pages, first, &segments);
    struct remote_segment cut = {.max_timestamp = -1};
    for (size_t i = 0; !err && i < segments.count; i++) {
        const struct remote_segment *segment = &segments.items[i];
        if (!is_listed(&access->state, segment))
            continue;
        if (segment->base <= access->state.start) /* Its first batch may begin before its base. */
            cut = *segment;
        else if (segment->max_timestamp > *largest)
            *largest = segment->max_timestamp;
    }
    vec_free(&segments);
    for (size_t i = first + 1; i < pages->count; i++)
        if (pages->items[i].max_timestamp > *largest)
            *largest = pages->items[i].max_timestamp;
    return cut.max_timestamp > *largest ? largest_after_start(access, &cut, largest) : err;
}

enum err tier_find_time(struct tier_access *access, int64_t timestamp, struct plog_time *found)
{
    page_list pages = {0};
    *found = (struct plog_time){-1, -1, -1};
    enum err err = tier_list_pages(&access->walk, &pages);
    if (!err && timestamp == OFFSET_MAX_TIMESTAMP)
        err = largest_timestamp(access, &pages, &timestamp);
    for (size_t i = 0; !err && timestamp >= 0 && i < pages.count && found->offset < 0; i++)
        if (pages.items[i].max_timestamp >= timestamp && is_listed(&access->state, &pages.items[i].last))
            err = search_page(access, &pages, i, timestamp, found);
    vec_free(&pages);
    return err;
}
