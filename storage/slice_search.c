/* slice_search.c - see slice_search.h. */
#include "storage/slice_search.h"

#include "common/bugs.h"
#include "common/minmax.h"

#include <stdlib.h>

enum { HEADER_BYTES_MIN = 64 * 1024, UNCACHED_BYTES = 1024 * 1024 };
enum { PEEK_BYTES = 128 * 1024 }; /* A kernel may not preempt a thread while it copies. */

/* ---- matches ---- */

void match_list_free(struct match_list *matches)
{
    for (size_t i = matches->first; i < matches->list.count; i++)
        mem_free(matches->list.items[i]);
    vec_free(&matches->list);
    *matches = (struct match_list){0};
}

void match_list_move(struct match_list *from, struct match_list *to, bool reversed)
{
    for (size_t i = 0; i < match_list_count(from); i++)
        vec_push(&to->list, from->list.items[reversed ? from->list.count - 1 - i : from->first + i]);
    to->memory += from->memory;
    from->list.count = from->first;
    match_list_free(from);
}

static size_t kept_size(int32_t size, int32_t most)
{
    return (size_t)(size < 0 ? 0 : min_of(size, most));
}

static struct match_field copy_field(uint8_t **to, const void *data, int32_t size, int32_t most)
{
    size_t kept = kept_size(size, most);
    struct match_field field = {{*to, size < 0 ? -1 : (int32_t)kept}, size};
    if (kept)
        memcpy(*to, data, kept);
    *to += kept;
    return field;
}

/* Each field is truncated to `most` bytes, and headers are kept until they have as many together. */
static struct match *match_new(const struct record *record, int32_t most)
{
    struct record rest = *record;
    struct record_header header;
    size_t size = 0, header_bytes_max = (size_t)max_of(most, HEADER_BYTES_MIN);
    int32_t kept = 0;
    for (; kept < MATCH_HEADERS_MAX && size < header_bytes_max && record_next_header(&rest, &header); kept++)
        size += kept_size(header.key.size, most) + kept_size(header.value.size, most);
    size += kept_size(record->key.size, most) + kept_size(record->value.size, most);
    size += sizeof(struct match) + (size_t)kept * sizeof(struct match_header);

    struct match *match = mem_alloc(size);
    uint8_t *to = (uint8_t *)(match->headers + kept);
    match->offset = record->offset;
    match->timestamp = record->timestamp;
    match->memory = (int64_t)size;
    match->header_count = max_of(record->header_count, kept);
    match->headers_kept = kept;
    match->key = copy_field(&to, record->key.data, record->key.size, most);
    match->value = copy_field(&to, record->value.data, record->value.size, most);
    rest = *record;
    for (int32_t i = 0; i < kept && record_next_header(&rest, &header); i++) {
        match->headers[i].name = copy_field(&to, header.key.data, max_of(header.key.size, 0), most);
        match->headers[i].value = copy_field(&to, header.value.data, header.value.size, most);
    }
    verify(to == (uint8_t *)match + size);
    return match;
}

static bool is_full(const struct slice_search *search)
{
    return !search->keeps_last && (match_list_count(&search->matches) >= (size_t)search->max_records ||
                                   search->matches.memory >= search->max_bytes);
}

static void add_match(struct slice_search *search, const struct record *record)
{
    struct match_list *matches = &search->matches;
    struct match *match = match_new(record, search->max_field_bytes);
    vec_push(&matches->list, match);
    matches->memory += match->memory;
    while (search->keeps_last) {
        struct match *oldest = matches->list.items[matches->first];
        if (match_list_count(matches) <= (size_t)search->max_records &&
            matches->memory - oldest->memory < search->max_bytes)
            break;
        matches->memory -= oldest->memory;
        matches->first++;
        mem_free(oldest);
        search->dropped = true;
    }
    vec_shed(&matches->list, &matches->first);
}

/* ---- batches ---- */

static int compare_txns(const void *left, const void *right)
{
    const struct aborted_txn *a = left, *b = right;
    if (a->producer_id != b->producer_id)
        return a->producer_id < b->producer_id ? -1 : 1;
    return (a->first_offset > b->first_offset) - (a->first_offset < b->first_offset);
}

static int compare_batch_to_txn(const void *key, const void *item)
{
    const struct record_batch *batch = key;
    const struct aborted_txn *txn = item;
    if (batch->producer_id != txn->producer_id)
        return batch->producer_id < txn->producer_id ? -1 : 1;
    return (batch->base_offset > txn->last_offset) - (batch_last_offset(batch) < txn->first_offset);
}

static bool is_hidden(const struct slice_search *search, const struct record_batch *batch)
{
    const aborted_list *aborted = &search->aborted;
    return (batch->attributes & BATCH_CONTROL) || batch->count <= 0 ||
           ((batch->attributes & BATCH_TRANSACTIONAL) && aborted->count && !has_bug(BUG_ABORTED_FOUND) &&
            bsearch(batch, aborted->items, aborted->count, sizeof *aborted->items, compare_batch_to_txn));
}

static void search_records(struct slice_search *search, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    search->err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX) ? ERR_CORRUPT : OK;
    search->work += (int64_t)iter.unpacked.size;
    bool may_pass =
        !search->err && record_filter_may_pass(&search->filter, iter.in.at, cursor_left(&iter.in));
    while (may_pass && !is_full(search) && record_next(&iter, &record) && record.offset < search->end)
        if (record.offset >= search->next && record_filter_passes(&search->filter, &record)) {
            add_match(search, &record);
            search->next = record.offset + 1;
        }
    if (iter.in.bad)
        search->err = ERR_CORRUPT;
    record_iter_free(&iter);
}

/* false: it stops after this one. */
static bool search_batch(struct slice_search *search, const struct record_batch *batch)
{
    if (batch->base_offset >= search->end) {
        search->next = search->end;
        return false;
    }
    if (search->bytes == 0 && batch->base_offset < search->from)
        search->next = search->from = max_of(batch->base_offset, search->floor);
    search->bytes += batch->size;
    search->work += batch->size;
    if (!is_hidden(search, batch))
        search_records(search, batch);
    if (search->err || is_full(search))
        return false;
    if (batch_next_offset(batch) > search->next)
        search->next = min_of(batch_next_offset(batch), search->end);
    return search->next < search->end && search->work < search->max_work &&
           !__atomic_load_n(&search->cancelled, __ATOMIC_RELAXED);
}

/* ---- reading ---- */

/* A chunk of a remote segment, whose checksum covers offsets and epochs too. */
static void search_memory(struct slice_search *search)
{
    const uint8_t *data = search->slice.file->ops->bytes(search->slice.file) + search->slice.pos;
    struct record_batch batch;
    for (int32_t at = 0; at < search->slice.size; at += batch.size) {
        if (batch_view(data + at, (size_t)(search->slice.size - at), &batch) || !batch_crc_ok(&batch))
            search->err = ERR_CORRUPT;
        if (search->err || !search_batch(search, &batch))
            return;
    }
}

/* Takes the place of the proof's file, to read it as `reading` says. */
struct reader {
    struct file file;
    struct slice_search *search;
    struct buf ahead;
    int64_t ahead_pos;
};

static enum err read_cached(struct file *file, int64_t pos, void *data, size_t size, size_t *got)
{
    struct slice_search *search = container_of(file, struct reader, file)->search;
    struct file *segment = search->slice.file;
    for (size_t at = 0; at < size && !search->missed; at += PEEK_BYTES)
        search->missed =
            !segment->ops->peek ||
            !segment->ops->peek(segment, pos + (int64_t)at, (char *)data + at, min_of(size - at, PEEK_BYTES));
    *got = search->missed ? 0 : size;
    return search->missed ? ERR_IO : OK;
}

/* The kernel does not read ahead in such a file. */
static enum err read_uncached(struct file *file, int64_t pos, void *data, size_t size, size_t *got)
{
    struct reader *reader = container_of(file, struct reader, file);
    struct file *segment = reader->search->passing;
    struct buf *ahead = &reader->ahead;
    if (size > UNCACHED_BYTES / 2)
        return segment->ops->read(segment, pos, data, size, got);
    if (pos < reader->ahead_pos || pos + (int64_t)size > reader->ahead_pos + (int64_t)ahead->size) {
        ahead->size = 0;
        buf_reserve(ahead, UNCACHED_BYTES);
        enum err err = segment->ops->read(segment, pos, ahead->data, UNCACHED_BYTES, &ahead->size);
        reader->ahead_pos = pos;
        if (err) {
            ahead->size = *got = 0;
            return err;
        }
    }
    size_t skipped = (size_t)(pos - reader->ahead_pos);
    *got = min_of(ahead->size - skipped, size);
    if (*got)
        memcpy(data, ahead->data + skipped, *got);
    return OK;
}

static void search_file(struct slice_search *search)
{
    static const struct file_ops cached = {.read = read_cached}, uncached = {.read = read_uncached};
    struct reader reader = {.file.ops = search->reading == SLICE_CACHED ? &cached : &uncached,
                            .search = search};
    struct proof *proof = &search->proof;
    struct file *own = proof->file;
    struct batch_scan scan;
    struct record_batch batch;
    proof->file = search->reading == SLICE_READ ? own : &reader.file;
    scan_init(&scan, proof->file, proof->first, proof->end, true);
    do
        proof->err = proof_next(proof, &scan, &batch);
    while (!proof->err && batch.size && search_batch(search, &batch) && proof->good < proof->end);
    scan_free(&scan);
    buf_free(&reader.ahead);
    proof->file = own;
    if (search->missed)
        proof->err = OK;
    if (proof->err)
        search->err = proof->err;
}

void slice_search_work(struct slice_search *search)
{
    verify(search->floor <= search->from && search->from < search->end);
    verify(search->max_records > 0 && search->max_bytes > 0);
    verify((search->reading == SLICE_UNCACHED) == (search->passing != NULL));
    search->next = search->from;
    search->bytes = search->work = 0;
    search->missed = false;
    search->err = OK;
    if (search->aborted.count > 1)
        qsort(search->aborted.items, search->aborted.count, sizeof *search->aborted.items, compare_txns);
    if (search->proof.file)
        search_file(search);
    else
        search_memory(search);
    verify(search->from <= search->next && search->next <= search->end);
    verify(match_list_count(&search->matches) <= (size_t)search->max_records);
}

void slice_search_release(struct slice_search *search)
{
    file_unref(search->slice.file);
    file_unref(search->passing);
    proof_free(&search->proof);
    vec_free(&search->aborted);
    search->slice = (struct plog_slice){0};
    search->proof = (struct proof){0};
    search->passing = NULL;
}
