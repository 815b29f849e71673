/* storage.c - what stands in a data directory; see fuzz.h. */
#include "broker/tools/cli/kafka/dump.h"
#include "common/crc32c.h"
#include "storage/cleaner.h"
#include "storage/log_dir.h"
#include "storage/partition_metadata.h"
#include "storage/plog.h"
#include "storage/plog_empty.h"
#include "storage/proof.h"
#include "storage/scrub.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/disk.h"

#include <stdio.h>

static const struct logger quiet;
static const struct plog_config config = {.segment_bytes = 1000,
                                          .segment_ms = INT64_MAX,
                                          .index_interval_bytes = 100,
                                          .segment_index_bytes = 1 << 20,
                                          .retention_ms = -1,
                                          .retention_bytes = -1};

static void put_file(struct disk *disk, const char *path, const uint8_t *data, size_t size)
{
    struct file *file;
    verify(disk->ops->open(disk, path, FILE_CREATE, &file) == OK);
    verify(file->ops->truncate(file, 0) == OK && file->ops->write(file, 0, data, size) == OK);
    file_unref(file);
}

static enum err open_log(struct disk *disk, bool clean, struct plog **log)
{
    return plog_open(
        &(struct plog_how){.disk = disk, .logger = &quiet, .dir = "/t-0", .config = &config, .clean = clean},
        log);
}

/* ---- snapshots of producers ---- */

void fuzz_producers(const uint8_t *data, size_t size)
{
    struct producers producers = {0}, again = {0};
    struct buf first = {0}, second = {0};
    if (size < 6)
        return;
    uint8_t *copy = mem_copy(data, size);
    put_be16(copy, 1);
    put_be32(copy + 2, crc32c(0, copy + 6, size - 6));
    if (!producers_load(&producers, copy, size)) {
        producers_save(&producers, &first);
        verify(producers_load(&again, first.data, first.size) == OK);
        producers_save(&again, &second);
        verify(first.size == second.size && memcmp(first.data, second.data, first.size) == 0);
    }
    producers_clear(&producers);
    producers_clear(&again);
    buf_free(&first);
    buf_free(&second);
    mem_free(copy);
}

/* ---- a log after a crash ---- */

/* No reader is denied what a start has examined. */
static void prove_from(struct plog *log, int64_t offset)
{
    struct plog_slice slice;
    struct proof proof;
    verify(plog_read(log, &(struct plog_want){offset, INT64_MAX, 200, .whole_batch = true}, &slice) == OK);
    proof_begin(&proof, log, offset, &slice);
    verify(!proof_work(&proof, &(int64_t){INT32_MAX}) && !proof.err);
    proof_free(&proof);
    file_unref(slice.file);
}

/* Reads all of it, and yields a number that stands for what it read. */
static uint32_t read_all(struct plog *log)
{
    struct buf bytes = {0};
    struct record_batch batch;
    uint32_t sum = 0;
    for (int64_t next = log->start_offset; next < log->end_offset; next = batch_next_offset(&batch)) {
        bytes.size = 0;
        verify(plog_read_into(log, &(struct plog_want){next, INT64_MAX, 1, .whole_batch = true}, &bytes) ==
               OK);
        verify(batch_view(bytes.data, bytes.size, &batch) == OK && batch_next_offset(&batch) > next);
        sum = crc32c(sum, bytes.data, bytes.size);
        prove_from(log, next);
    }
    buf_free(&bytes);
    return sum;
}

/* What a start has examined has no rotten batch in it. */
static void scrub_all(struct plog *log)
{
    struct scrub scrub;
    const struct rot *found = NULL;
    scrub_begin(&scrub, log, 0, INT64_MAX);
    while (scrub_next(&scrub, log, &found) && !found)
        scrub_work(&scrub);
    verify(!found && !scrub.err);
    scrub_free(&scrub);
}

static bool is_legacy(const uint8_t *data, size_t size)
{
    size_t length = size >= 26 && data[16] < 2 ? get_be32(data + 8) : 0;
    return length >= 14 && length <= size - 12 &&
           crc32_legacy(0, data + 16, length - 4) == get_be32(data + 12);
}

/* Whether one follows whole batches, which recovery may or may not accept. */
static bool has_legacy(const uint8_t *data, size_t size)
{
    struct record_batch batch;
    size_t at = 0;
    while (batch_view(data + at, size - at, &batch) == OK)
        at += (size_t)batch.size;
    return is_legacy(data + at, size - at);
}

struct download {
    struct file file;
    const uint8_t *data;
};

static const uint8_t *bytes_of(struct file *file)
{
    return container_of(file, struct download, file)->data;
}

/* The same bytes as a remote segment's. A response may become shorter, but never empty. */
static void find_empty_batches(const uint8_t *data, size_t size)
{
    static const struct file_ops ops = {.bytes = bytes_of};
    struct download download = {{.ops = &ops}, data};
    struct plog_slice slice = {.file = &download.file, .size = (int32_t)size};

    slice_find_empty(&slice);
    verify((size_t)slice.size <= size);
    verify(implies(size > 0, slice.size > 0));
}

/* The second start finds nothing more to mend. */
void fuzz_log(const uint8_t *data, size_t size)
{
    if (size == 0)
        return;
    struct disk *disk = disk_begin(1);
    struct plog *log;
    verify(disk->ops->make_dir(disk, "/t-0") == OK);
    uint8_t *copy = data[0] & 1 ? fuzz_sign_all(data + 1, size - 1) : mem_copy(data + 1, size - 1);
    put_file(disk, "/t-0/00000000000000000000.log", copy, size - 1);
    find_empty_batches(copy, size - 1);
    enum err err = open_log(disk, false, &log);
    verify(err ? err == ERR_UNSUPPORTED && has_legacy(copy, size - 1) : !is_legacy(copy, size - 1));
    if (!err) {
        int64_t end = log->end_offset;
        uint32_t sum = read_all(log);
        plog_close(log);
        verify(open_log(disk, false, &log) == OK);
        verify(log->end_offset == end && read_all(log) == sum);
        scrub_all(log);
        plog_close(log);
    }
    disk_end();
    mem_free(copy);
}

/* Compaction of whatever a log holds: it ends where it ended, and can be opened and read. */
void fuzz_compaction(const uint8_t *data, size_t size)
{
    struct plog_config compacted = config;
    struct clean_need need;
    struct cleaner *cleaner;
    if (has_legacy(data, size))
        return;
    struct disk *disk = disk_begin(1);
    struct plog *log;
    compacted.compact = true;
    struct plog_how how = {.disk = disk, .logger = &quiet, .dir = "/t-0", .config = &compacted};
    verify(disk->ops->make_dir(disk, "/t-0") == OK);
    uint8_t *copy = fuzz_sign_all(data, size);
    put_file(disk, "/t-0/00000000000000000000.log", copy, size);
    verify(plog_open(&how, &log) == OK && plog_roll(log) == OK);
    int64_t end = log->end_offset;
    verify(cleaner_look(log, end, 1000, &need) == OK);
    if (need.from < need.to) {
        struct clean_how clean = {
            .wall_ms = 1000, .map_bytes = 4 * sizeof(struct key_slot), .map_load = 1, .write_bytes = 500};
        verify(cleaner_begin(log, &need, &clean, &cleaner) == OK);
        while (cleaner_next(cleaner, log))
            cleaner_work(cleaner);
        verify(cleaner->err != ERR_IO && cleaner->err != ERR_CLOSED);
        cleaner_free(cleaner, log);
    }
    uint32_t sum = read_all(log);
    verify(log->end_offset == end);
    plog_close(log);
    verify(plog_open(&how, &log) == OK && log->end_offset == end && read_all(log) == sum);
    plog_close(log);
    disk_end();
    mem_free(copy);
}

/* ---- the files beside a good log ---- */

static void fill(struct plog *log)
{
    for (int i = 0; i < 30; i++) {
        struct batch_writer writer = {0};
        struct buf bytes = {0};
        struct batch_meta meta = {log->end_offset, i / 10, i % 3 ? 0 : BATCH_TRANSACTIONAL,
                                  i % 3,           0,      i / 3 * 2};
        for (int r = 0; r < 2; r++)
            batch_add(&writer,
                      &(struct record_data){.timestamp = 10 * i + r, .key = {NULL, -1}, .value = {NULL, -1}});
        batch_finish(&writer, &meta, &bytes);
        verify(plog_append(log, bytes.data, bytes.size, 0) == OK);
        buf_free(&writer.records);
        buf_free(&bytes);
    }
}

/* No search gets past checksums. So indexes come without one, as Kafka's, and two numbers make a good digest.
 */
static void outwit_digest(struct segment *segment, const char *harmed, const uint8_t *data, size_t size)
{
    char path[SEGMENT_PATH_MAX];
    struct buf bytes = {0};
    segment_path(segment, ".digest", path);
    if (text_ends_with(harmed, "index"))
        verify(segment->disk->ops->remove(segment->disk, path) == OK);
    if (!text_ends_with(harmed, ".digest") || size != 16)
        return;
    segment->next = (int64_t)get_be64(data);
    segment->max_timestamp = (int64_t)get_be64(data + 8);
    segment_put_digest(segment, &bytes);
    put_file(segment->disk, path, bytes.data, bytes.size);
    buf_free(&bytes);
}

void fuzz_beside(const uint8_t *data, size_t size)
{
    static const char *const names[] = {
        "00000000000000000000.index",
        "00000000000000000000.timeindex",
        "00000000000000000000.txnindex",
        "00000000000000000020.snapshot",
        "leader-epoch-checkpoint",
        "00000000000000000060.snapshot",
        ".syncing",
        "aborted-txn-checkpoint",
        "00000000000000000000.digest",
        "kafka-gaps-checkpoint",
    };
    if (size == 0)
        return;
    struct disk *disk = disk_begin(1);
    struct plog *log;
    char path[64];
    verify(open_log(disk, false, &log) == OK);
    fill(log);
    verify(plog_save(log) == OK);
    uint32_t sum = read_all(log);
    snprintf(path, sizeof path, "/t-0/%s", names[(data[0] >> 1) % countof(names)]);
    put_file(disk, path, data + 1, size - 1);
    outwit_digest(log->segments.items[0], path, data + 1, size - 1);
    plog_close(log);
    bool clean = data[0] & 1;
    enum err err = open_log(disk, clean, &log);
    /* After an orderly end, a list of other epochs shows that the records are not those that were left. */
    if (err == ERR_CORRUPT && clean && text_ends_with(path, "leader-epoch-checkpoint"))
        err = open_log(disk, false, &log);
    verify(err == OK);
    verify(log->end_offset == 60 && read_all(log) == sum);
    for (int64_t time = 0; time < 300; time += 7) {
        struct plog_time found;
        verify(plog_find_time(log, time, 60, &found) == OK);
    }
    aborted_list aborted = {0};
    verify(plog_aborted(log, 0, 60, &aborted) == OK);
    verify(plog_cut_end(log, 15) == OK && log->end_offset <= 15);
    vec_free(&aborted);
    plog_close(log);
    disk_end();
}

/* ---- the files of a whole directory ---- */

void fuzz_directory(const uint8_t *data, size_t size)
{
    static const char *const names[] = {"meta.properties", "recovery-point-offset-checkpoint",
                                        "log-start-offset-checkpoint", ".kafka_cleanshutdown",
                                        "partition.metadata"};
    if (size == 0)
        return;
    struct disk *disk = disk_begin(1);
    struct log_dir *dir;
    struct buf why = {0};
    struct uuid id;
    char path[64];
    verify(disk->ops->make_dir(disk, "/d") == OK);
    snprintf(path, sizeof path, "/d/%s", names[data[0] % countof(names)]);
    put_file(disk, path, data + 1, size - 1);
    enum err err = log_dir_open(disk, &quiet, "/d", 1, UUID_ZERO, &dir, &why);
    verify(err == OK || why.size > 0);
    if (!err) {
        struct str name;
        void *value;
        for (int which = 0; which < CHECKPOINT_COUNT; which++)
            for (size_t at = 0; map_next_key(&dir->offsets[which], &at, &name, &value);) {
                char *text = mem_copy_str(name);
                verify(log_dir_offset(dir, (enum checkpoint)which, text, -1) >= 0);
                mem_free(text);
            }
        log_dir_close(dir);
    }
    err = partition_metadata_read(disk, "/d", &quiet, &id);
    verify(err == OK || err == ERR_CORRUPT);
    buf_free(&why);
    disk_end();
}

/* ---- any of them, as text ---- */

/* Which file and decoder; the flags; where the log ends and the file beside it begins; both. */
void fuzz_dump(const uint8_t *data, size_t size)
{
    static const char *const paths[] = {"/7.log", "/7.index", "/7.timeindex", "/7.txnindex", "/7.snapshot"};
    static const char *const decoders[] = {"", "offsets-decoder", "transaction-log-decoder",
                                           "share-group-state-decoder"};
    static bool muted;
    muted = muted || freopen("/dev/null", "w", stdout);
    if (size < 4)
        return;
    const char *path = paths[data[0] % 8 % countof(paths)];
    struct dump dump = {.disk = disk_begin(1),
                        .decoder = system_kind(data[0] >= 248 ? "cluster-metadata-decoder"
                                                              : decoders[data[0] / 8 % countof(decoders)]),
                        .key_width = data[1] & 128 ? 4 : 0,
                        .value_width = data[1] & 128 ? 8 : 0,
                        .deep = data[1] & 1,
                        .data = data[1] & 2,
                        .bare = data[1] & 4,
                        .quiet = data[1] & 8,
                        .sanity = data[1] & 16,
                        .max_bytes = data[1] & 32 ? 100 : INT32_MAX};
    size_t log = path == paths[0] ? size - 4 : get_be16(data + 2) % (size - 3), rest = size - 4 - log;
    uint8_t *beside = mem_copy(data + 4 + log, rest);
    if (path == paths[4] && rest >= 6)
        put_be32(beside + 2, crc32c(0, beside + 6, rest - 6));
    put_file(dump.disk, path, beside, rest);
    if (!(data[1] & 64))
        put_file(dump.disk, paths[0], data + 4, log);
    dump_file(&dump, path);
    dump_free(&dump);
    mem_free(beside);
    disk_end();
}
