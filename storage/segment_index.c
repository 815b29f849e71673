/* segment_index.c - the indexes by offset and by time; see segment.h. */
#include "storage/segment.h"

#include "common/bugs.h"
#include "storage/digest.h"

enum { INDEX_ENTRY = 8, TIME_ENTRY = 12 };
enum { VERIFIED_BYTES_MAX = 1 << 20 }; /* See needs_verifying(). */

void segment_note(struct segment *segment, const struct record_batch *batch, int64_t pos,
                  int64_t index_interval)
{
    int64_t last = batch_last_offset(batch);
    if (segment->first_timestamp < 0)
        segment->first_timestamp = batch->max_timestamp;
    if (batch->max_timestamp > segment->max_timestamp) {
        segment->max_timestamp = batch->max_timestamp;
        segment->max_timestamp_offset = last;
    }
    if (segment->unindexed > index_interval) {
        vec_push(&segment->index, ((struct index_entry){(int32_t)(last - segment->base), (int32_t)pos}));
        struct time_entry *before = segment->times.count ? &vec_last(&segment->times) : NULL;
        if (segment->max_timestamp >= 0 && (!before || segment->max_timestamp > before->timestamp))
            vec_push(&segment->times,
                     ((struct time_entry){segment->max_timestamp,
                                          (int32_t)(segment->max_timestamp_offset - segment->base)}));
        segment->unindexed = 0;
    }
    segment->unindexed += batch->size;
    segment->size = pos + batch->size;
    segment->next = last + 1;
    segment->all_noted |= pos == 0;
    segment->has_empty_marker |= batch_is_empty_marker(batch);
    segment->index_saved = false;
}

/* The last entry at or before `offset`; NULL: the segment's beginning. */
static const struct index_entry *find_entry(const struct segment *segment, int64_t offset)
{
    size_t low = 0, high = segment->index.count; /* The answer is in front of `low`. */
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (segment->base + segment->index.items[middle].offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low ? &segment->index.items[low - 1] : NULL;
}

int64_t segment_floor(const struct segment *segment, int64_t offset)
{
    const struct index_entry *entry = find_entry(segment, offset);
    return entry ? entry->pos : 0;
}

int64_t segment_ceiling(const struct segment *segment, int64_t offset)
{
    const struct index_entry *entry = find_entry(segment, offset);
    size_t next = entry ? (size_t)(entry - segment->index.items) + 1 : 0;
    return next < segment->index.count ? segment->index.items[next].pos : segment->size;
}

/*
 * Each time that the index gets an entry, the one for times does as well, if something later than ever has
 * come since the entry before. So what is looked for stands behind the last entry in front of the first late
 * one: no record from the future makes anybody read on until all others have caught up with it. One more is
 * gone back, as indexes of before 2026-12-23 name the first offset of a batch: the late one can be the entry.
 */
int64_t segment_search_from(const struct segment *segment, int64_t timestamp)
{
    size_t late = 0, behind = 0;
    while (late < segment->times.count && segment->times.items[late].timestamp < timestamp)
        late++;
    if (late == segment->times.count)
        return INT64_MAX;
    while (behind < segment->index.count &&
           segment->index.items[behind].offset <= segment->times.items[late].offset)
        behind++;
    return segment->base + (behind > 1 ? segment->index.items[behind - 2].offset : 0);
}

int64_t segment_behind(const struct segment *segment, int64_t pos)
{
    size_t low = 0, high = segment->index.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (segment->index.items[middle].pos < pos)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 1 ? segment->index.items[low - 2].pos : 0;
}

/* ---- the index files ---- */

static bool read_digest(struct segment *segment, struct digest *digest)
{
    struct buf bytes = {0};
    bool good = !has_bug(BUG_INDEX_TRUSTED) && !segment_read_beside(segment, ".digest", &bytes) &&
                digest_read(&bytes, segment->base, digest);
    buf_free(&bytes);
    return good;
}

/*
 * Whether indexes that no digest covers are compared with the records. A large segment without a digest file
 * is trusted, as in Kafka: otherwise the first search by time would read all of an imported log.
 */
static bool needs_verifying(struct segment *segment)
{
    struct buf bytes = {0};
    struct digest digest;
    enum err err = segment_read_beside(segment, ".digest", &bytes);
    bool is_needed = err ? segment->size <= VERIFIED_BYTES_MAX : !digest_read(&bytes, segment->base, &digest);

    buf_free(&bytes);
    return is_needed && !has_bug(BUG_INDEX_TRUSTED);
}

int64_t segment_digested_end(struct segment *segment)
{
    struct digest digest;
    return read_digest(segment, &digest) ? digest.next : -1;
}

/* Kafka preallocates its indexes, so one that was not closed ends in zeros: they stop the reading. */
static bool parse_index(struct segment *segment, const struct buf *bytes)
{
    for (size_t at = 0; at + INDEX_ENTRY <= bytes->size; at += INDEX_ENTRY) {
        struct index_entry entry = {(int32_t)get_be32(bytes->data + at),
                                    (int32_t)get_be32(bytes->data + at + 4)};
        const struct index_entry *before = segment->index.count ? &vec_last(&segment->index) : NULL;
        if (entry.offset == 0 && entry.pos == 0)
            break;
        if (entry.pos < 0 || entry.pos >= segment->size || entry.offset < 0 ||
            (before && (entry.offset <= before->offset || entry.pos <= before->pos)))
            return false;
        vec_push(&segment->index, entry);
    }
    return true;
}

static bool parse_times(struct segment *segment, const struct buf *bytes)
{
    for (size_t at = 0; at + TIME_ENTRY <= bytes->size; at += TIME_ENTRY) {
        struct time_entry entry = {(int64_t)get_be64(bytes->data + at),
                                   (int32_t)get_be32(bytes->data + at + 8)};
        const struct time_entry *before = segment->times.count ? &vec_last(&segment->times) : NULL;
        if (entry.timestamp == 0 && entry.offset == 0)
            break;
        if (entry.offset < 0 ||
            (before && (entry.timestamp < before->timestamp || entry.offset < before->offset)))
            return false;
        if (before && entry.timestamp == before->timestamp)
            continue;
        vec_push(&segment->times, entry);
    }
    /* Records without times have none here. But so has a file that a crash left empty. */
    return segment->times.count > 0 || (segment->dated && segment->max_timestamp < 0);
}

/* The last entry of the time index. */
static void take_latest(struct segment *segment, struct time_entry last)
{
    segment->max_timestamp = last.timestamp;
    segment->max_timestamp_offset = segment->base + last.offset;
}

/* Takes note of the batches from `pos` on. */
static enum err note_from(struct segment *segment, int64_t pos, int64_t index_interval)
{
    struct file *file;
    enum err err = segment_file(segment, false, &file);
    segment->indexed = segment->dated = segment->index_saved = segment->flawed = false;
    if (err)
        return err;
    segment->unindexed = 0;
    struct batch_scan scan;
    struct record_batch batch;
    int64_t size = segment->size;
    scan_init(&scan, file, pos, size, false);
    for (int64_t next = segment->base; !(err = scan_next(&scan, &batch)); pos = scan.pos) {
        bool goes_back = batch.base_offset < next;
        segment->flawed |= goes_back;

        /* An entry with too low an offset would lead a reader past the batches that it asks for. */
        if (goes_back)
            segment->unindexed = 0;
        segment_note(segment, &batch, pos, index_interval);
        next = segment->next;
    }
    segment->flawed |= pos < size;
    if (segment->flawed)
        segment->next = -1;
    segment->size = size;
    segment->indexed = true;
    scan_free(&scan);
    return err == ERR_RANGE ? OK : err;
}

enum err segment_rebuild_index(struct segment *segment, int64_t index_interval)
{
    segment->index.count = segment->times.count = 0;
    segment->next = segment->max_timestamp = segment->first_timestamp = -1;
    return note_from(segment, 0, index_interval);
}

/* Made of records as they were written, by this process or as the digest says. */
static bool is_vouched_for(const struct segment *segment)
{
    return segment->indexed && segment->next >= 0;
}

enum err segment_repair_index(struct segment *segment, int64_t index_interval)
{
    struct file *file;
    if (!is_vouched_for(segment))
        return segment_rebuild_index(segment, index_interval);
    enum err err = segment_file(segment, false, &file);
    if (err || segment->flawed)
        return err;
    struct segment other = *segment;
    memset(&other.index, 0, sizeof other.index);
    memset(&other.times, 0, sizeof other.times);
    err = segment_rebuild_index(&other, index_interval);
    segment->flawed = other.next != segment->next;
    struct segment *loser = segment->flawed ? &other : segment;
    vec_free(&loser->index);
    vec_free(&loser->times);
    if (!segment->flawed)
        *segment = other;
    else if (other.max_timestamp > segment->max_timestamp) /* In doubt it is kept for longer. */
        segment->max_timestamp = other.max_timestamp;
    return err == ERR_IO ? err : OK;
}

enum err segment_check_end(struct segment *segment, int64_t next, int64_t index_interval)
{
    enum err err = segment_load_index(segment, index_interval);
    return err ? err : next < segment->next || segment->flawed ? ERR_CORRUPT : OK;
}

/* Entries come from a file, in which anything can stand. */
static bool is_batch(struct segment *segment, struct index_entry entry)
{
    struct file *file;
    struct batch_scan scan;
    struct record_batch batch;
    if (segment_file(segment, false, &file))
        return false;
    scan_init(&scan, file, entry.pos, segment->size, false);
    bool is = !scan_next(&scan, &batch) && batch_last_offset(&batch) == segment->base + entry.offset;
    scan_free(&scan);
    return is;
}

enum err segment_cut_index(struct segment *segment, int64_t end, int64_t index_interval)
{
    while (segment->index.count && vec_last(&segment->index).pos >= segment->size)
        segment->index.count--;
    while (segment->times.count && segment->base + vec_last(&segment->times).offset >= end)
        segment->times.count--;
    if (!segment->indexed || !segment->index.count || !segment->times.count ||
        !is_batch(segment, vec_last(&segment->index)))
        return segment_rebuild_index(segment, index_interval);
    take_latest(segment, vec_last(&segment->times));
    return note_from(segment, vec_last(&segment->index).pos, index_interval);
}

/* No index has it, and segments are rolled and compacted by it. */
static enum err read_first_timestamp(struct segment *segment)
{
    uint8_t header[BATCH_HEADER];
    struct record_batch batch;
    struct file *file;
    size_t got = 0;
    enum err err = segment_file(segment, false, &file);
    if (!err)
        err = file->ops->read(file, 0, header, sizeof header, &got);
    if (err || got < sizeof header)
        return err;
    err = batch_view(header, got, &batch);
    segment->first_timestamp = batch.max_timestamp;
    return err == ERR_RANGE ? OK : err; /* The records are not there, of course. */
}

static bool take_indexes(struct segment *segment, const struct buf *index, const struct buf *times)
{
    struct digest digest;
    bool has_digest = read_digest(segment, &digest);
    if (has_digest && digest.indexes_crc != digest_sum(index, times))
        return false;
    if (index->size % INDEX_ENTRY || times->size % TIME_ENTRY) /* It was truncated. */
        return false;
    segment->next = has_digest ? digest.next : -1;
    bool fits = parse_index(segment, index), timed = parse_times(segment, times);
    enum err err = read_first_timestamp(segment);
    if (!has_digest || digest.next < 0)
        return fits && timed && !err;
    /* What does not fit is the fault of the records. */
    return (timed || digest.max_timestamp < 0) && err != ERR_IO && !err_may_pass(err);
}

/* Behind damage no times can be read. Searches and retention must not take it that there are no later ones.
 */
static enum err replace_indexes(struct segment *segment, int64_t index_interval)
{
    struct digest digest;
    enum err err = segment_rebuild_index(segment, index_interval);
    if (segment->flawed && read_digest(segment, &digest) && digest.max_timestamp > segment->max_timestamp)
        segment->max_timestamp = digest.max_timestamp;
    return err;
}

/* Takes the entries from the records, unless those are corrupt. The files stay as they are. */
static void verify_indexes(struct segment *segment, int64_t index_interval)
{
    struct segment rebuilt = *segment;
    verify(segment->file);
    memset(&rebuilt.index, 0, sizeof rebuilt.index);
    memset(&rebuilt.times, 0, sizeof rebuilt.times);

    bool is_whole = !segment_rebuild_index(&rebuilt, index_interval) && !rebuilt.flawed;
    struct segment *unused = is_whole ? segment : &rebuilt;
    vec_free(&unused->index);
    vec_free(&unused->times);
    if (!is_whole)
        return;

    segment->index = rebuilt.index;
    segment->times = rebuilt.times;
    segment->max_timestamp = rebuilt.max_timestamp;
    segment->max_timestamp_offset = rebuilt.max_timestamp_offset;
}

enum err segment_load_index(struct segment *segment, int64_t index_interval)
{
    if (segment->indexed)
        return OK;
    struct buf index = {0}, times = {0};
    segment->index.count = segment->times.count = 0;
    bool good = !segment_read_beside(segment, ".index", &index) &&
                !segment_read_beside(segment, ".timeindex", &times) && take_indexes(segment, &index, &times);
    buf_free(&index);
    buf_free(&times);
    if (!good)
        return replace_indexes(segment, index_interval);
    if (segment->times.count)
        take_latest(segment, vec_last(&segment->times));
    if (segment->next < 0 && needs_verifying(segment))
        verify_indexes(segment, index_interval);
    segment->indexed = segment->index_saved = true;
    segment->flawed = false; /* Or nobody would look again at what these say. */
    return OK;
}

enum err segment_load_dates(struct segment *segment, int64_t index_interval)
{
    char path[SEGMENT_PATH_MAX];
    uint8_t bytes[TIME_ENTRY];
    struct file *file;
    size_t got = 0;
    if (segment->indexed || segment->dated)
        return OK;
    segment_path(segment, ".timeindex", path);
    enum err err = segment->disk->ops->open(segment->disk, path, FILE_READ_ONLY, &file);
    if (!err) {
        int64_t size = file->ops->size(file);
        err = size < TIME_ENTRY || size % TIME_ENTRY
                  ? ERR_CORRUPT
                  : file->ops->read(file, size - TIME_ENTRY, bytes, sizeof bytes, &got);
        file_unref(file);
    }
    struct time_entry last = {0};
    struct digest digest;
    if (!err && got == sizeof bytes)
        last = (struct time_entry){(int64_t)get_be64(bytes), (int32_t)get_be32(bytes + 8)};
    if (last.timestamp <= 0 || last.offset < 0 || read_first_timestamp(segment) ||
        (read_digest(segment, &digest) ? digest.max_timestamp != last.timestamp : needs_verifying(segment)))
        return segment_load_index(segment, index_interval);
    take_latest(segment, last);
    segment->dated = true;
    return OK;
}

void segment_forget_index(struct segment *segment)
{
    if (!segment->indexed || !segment->index_saved)
        return;
    vec_free(&segment->index);
    vec_free(&segment->times);
    segment->indexed = false;
    segment->dated = true;
}

static bool leads_astray(const struct segment *segment, const struct index_entry *entry,
                         struct batch_scan *scan)
{
    struct record_batch batch;
    scan->pos = entry->pos;
    int64_t offset = segment->base + entry->offset;
    /* Kafka names the last of several batches that came together, and the position of the first. */
    while (!scan_next(scan, &batch) && batch.base_offset >= segment->base && batch.base_offset <= offset)
        if (batch_last_offset(&batch) >= offset)
            return false;
    return true;
}

enum err segment_scan(struct segment *segment, int64_t offset, int64_t index_interval, bool whole,
                      struct batch_scan *scan)
{
    struct file *file;
    *scan = (struct batch_scan){0};
    enum err err = segment_load_index(segment, index_interval);
    if (!err)
        err = segment_file(segment, false, &file);
    if (err)
        return err;
    const struct index_entry *entry = find_entry(segment, offset);
    scan_init(scan, file, 0, segment->size, false);
    if (entry && !has_bug(BUG_INDEX_TRUSTED) && leads_astray(segment, entry, scan)) {
        err = segment_repair_index(segment, index_interval);
        entry = find_entry(segment, offset);
        /* Who comes from in front sees where the damage begins. All of the segment may be such. */
        for (size_t step = 1; entry && leads_astray(segment, entry, scan); step *= 2)
            entry = (size_t)(entry - segment->index.items) >= step ? entry - step : NULL;
    }
    scan->pos = entry ? entry->pos : 0;
    scan->whole = whole;
    return err;
}

/* The largest timestamp in the batch that holds `offset`; INT64_MAX: in those behind the last index entry. */
static enum err look_at(struct segment *segment, int64_t offset, int64_t index_interval, int64_t *latest)
{
    struct batch_scan scan;
    struct record_batch batch;
    bool found = false;
    *latest = -1;
    enum err err = segment_scan(segment, offset, index_interval, true, &scan);
    while (!err && !found && !(err = scan_next(&scan, &batch))) {
        found = batch_last_offset(&batch) >= offset;
        if ((found || offset == INT64_MAX) && batch.max_timestamp > *latest)
            *latest = batch.max_timestamp;
    }
    scan_free(&scan);
    return err == ERR_RANGE ? OK : err;
}

/*
 * Two looks tell of a bit that flipped and of entries that are lost. Where all records have the same time, or
 * the latest one comes first, reading on from there would hold up the node for gigabytes.
 */
enum err segment_check_age(struct segment *segment, int64_t index_interval)
{
    int64_t latest, last;
    enum err err = look_at(segment, segment->max_timestamp_offset, index_interval, &latest);
    if (!err)
        err = look_at(segment, INT64_MAX, index_interval, &last);
    if (!err && !segment->flawed && (latest != segment->max_timestamp || last > latest))
        err = segment_repair_index(segment, index_interval);
    return err == ERR_IO || err_may_pass(err) ? err : OK; /* Damaged records know no better. */
}

void segment_put_index(const struct segment *segment, struct buf *out)
{
    for (size_t i = 0; i < segment->index.count; i++) {
        buf_put_u32(out, (uint32_t)segment->index.items[i].offset);
        buf_put_u32(out, (uint32_t)segment->index.items[i].pos);
    }
}

static void put_time(struct time_entry entry, struct buf *out)
{
    buf_put_u64(out, (uint64_t)entry.timestamp);
    buf_put_u32(out, (uint32_t)entry.offset);
}

void segment_put_times(const struct segment *segment, struct buf *out)
{
    for (size_t i = 0; i < segment->times.count; i++)
        put_time(segment->times.items[i], out);
    /* The last entry is the largest timestamp of all: retention goes by it. */
    if (segment->max_timestamp >= 0 &&
        (segment->times.count == 0 || vec_last(&segment->times).timestamp < segment->max_timestamp))
        put_time((struct time_entry){segment->max_timestamp,
                                     (int32_t)(segment->max_timestamp_offset - segment->base)},
                 out);
}

static void put_digest(const struct segment *segment, const struct buf *index, const struct buf *times,
                       struct buf *out)
{
    digest_put(&(struct digest){segment->next, segment->max_timestamp, digest_sum(index, times)},
               segment->base, out);
}

void segment_put_digest(const struct segment *segment, struct buf *out)
{
    struct buf index = {0}, times = {0};
    segment_put_index(segment, &index);
    segment_put_times(segment, &times);
    put_digest(segment, &index, &times, out);
    buf_free(&index);
    buf_free(&times);
}

static enum err save_digest(struct segment *segment, const struct buf *index, const struct buf *times)
{
    struct buf bytes = {0};
    struct file *file = NULL;
    if (segment->next < 0 && segment->size == 0) /* Many partitions never get a record. */
        return OK;
    put_digest(segment, index, times, &bytes);
    enum err err = segment_write_beside(segment, ".digest", &bytes, &file);
    file_unref(file);
    buf_free(&bytes);
    return err;
}

enum err segment_save_index(struct segment *segment, struct file **index, struct file **times)
{
    *index = *times = NULL;
    if (!segment->indexed)
        return OK;
    struct buf index_bytes = {0}, time_bytes = {0};
    segment_put_index(segment, &index_bytes);
    segment_put_times(segment, &time_bytes);
    enum err err = save_digest(segment, &index_bytes, &time_bytes);
    if (!err)
        err = segment_write_beside(segment, ".index", &index_bytes, index);
    if (!err)
        err = segment_write_beside(segment, ".timeindex", &time_bytes, times);
    segment->index_saved = !err;
    buf_free(&index_bytes);
    buf_free(&time_bytes);
    return err;
}
