/*
 * journal.c - the journal that a crash has left, and its replay into a log; see fuzz.h.
 *
 * The input is a byte of flags, and pieces with a size (2) in front. The first piece has the batches that the
 * log starts with. Each other one is put at the start of a block of the journal.
 */
#include "common/crc32c.h"
#include "storage/journal_replay.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/disk.h"

enum { REPAIRS = 1, HAS_DOUBT = 2, HAS_DELETED_ALL = 4, HAS_OWN_HEADER = 8 };
enum { SALT = 7, BLOCKS_MAX = 12 };

static const struct journal_key key;

static struct str take_piece(struct str *rest)
{
    if (rest->size < 2)
        return *rest = (struct str){"", 0};

    int32_t size = get_be16((const uint8_t *)rest->data);
    struct str piece = {rest->data + 2, size < rest->size - 2 ? size : rest->size - 2};
    *rest = (struct str){piece.data + piece.size, rest->size - 2 - piece.size};
    return piece;
}

static void put_file(struct disk *disk, const char *path, const void *data, size_t size)
{
    verify(plog_write_file(disk, path, data, size, NULL) == OK);
}

/* Sets the size, the salt and all checksums. Entries are of the log's topic. */
static void repair_round(uint8_t *data, size_t size)
{
    struct buf round = {.data = data, .size = size};
    struct journal_entry entry;
    for (size_t at = JOURNAL_ROUND_HEADER, next = at; journal_entry_next(&round, &next, &entry); at = next) {
        uint8_t *batches = fuzz_sign_all(entry.batches, entry.size);
        memcpy(data + at + JOURNAL_ENTRY_HEADER, batches, entry.size);
        memcpy(data + at, key.topic_id.bytes, sizeof key.topic_id.bytes);
        mem_free(batches);
    }

    put_be32(data + 4, (uint32_t)size);
    put_be64(data + 8, SALT);
    put_be32(data, crc32c(0, data + 4, size - 4));
}

static void put_journal(struct disk *disk, int flags, struct str rest)
{
    static uint8_t file[BLOCKS_MAX * JOURNAL_BLOCK];
    size_t pos = flags & HAS_OWN_HEADER ? 0 : JOURNAL_BLOCK, end = pos;
    journal_header_put(file, SALT);

    while (rest.size > 0) {
        struct str piece = take_piece(&rest);
        size_t padded = (size_t)journal_pad((int64_t)piece.size);
        if (pos + padded > sizeof file)
            break;

        memset(file + pos, 0, padded);
        memcpy(file + pos, piece.data, piece.size);
        if ((flags & REPAIRS) && piece.size >= JOURNAL_ROUND_HEADER)
            repair_round(file + pos, piece.size);
        end = pos + piece.size;
        pos += padded;
    }

    put_file(disk, "/" JOURNAL_NAME, file, end);
    if (flags & HAS_DOUBT)
        put_file(disk, "/" JOURNAL_NOTE_NAME, "\1", 1);
}

static enum err open_log(struct disk *disk, struct plog **log)
{
    static const struct logger quiet;
    static const struct plog_config config = {.segment_bytes = 300,
                                              .segment_ms = INT64_MAX,
                                              .index_interval_bytes = 100,
                                              .segment_index_bytes = 1 << 20};
    return plog_open(&(struct plog_how){.disk = disk, .logger = &quiet, .dir = "/t-0", .config = &config},
                     log);
}

static uint32_t sum_below(struct plog *log, int64_t end)
{
    struct buf bytes = {0};
    struct record_batch batch;
    uint32_t sum = 0;
    for (int64_t next = log->start_offset; next < end; next = batch_next_offset(&batch)) {
        bytes.size = 0;
        verify(plog_read_into(log, &(struct plog_want){next, INT64_MAX, 1, .whole_batch = true}, &bytes) ==
               OK);
        verify(batch_view(bytes.data, bytes.size, &batch) == OK);
        sum = crc32c(sum, bytes.data, bytes.size);
    }

    buf_free(&bytes);
    return sum;
}

/* A replay only appends, and all that it appends can be read. */
static void replay(struct disk *disk, struct plog *log)
{
    struct journal_contents contents;
    int64_t start = log->start_offset, end = log->end_offset;
    uint32_t sum = sum_below(log, end);

    verify(journal_read(disk, "", &contents) == OK);
    enum err err = journal_replay(&contents, key, log);
    verify(err != ERR_IO);
    journal_contents_free(&contents);

    if (err) /* The owner closes the log. */
        return;

    plog_check(log);
    verify(log->start_offset == start);
    verify(log->end_offset >= end);
    verify(sum_below(log, end) == sum);
    (void)sum_below(log, log->end_offset);
}

void fuzz_journal(const uint8_t *data, size_t size)
{
    if (size == 0)
        return;

    struct disk *disk = disk_begin(1);
    struct str rest = {(const char *)data + 1, (int32_t)size - 1}, first = take_piece(&rest);
    uint8_t *batches = fuzz_sign_all((const uint8_t *)first.data, first.size);
    verify(disk->ops->make_dir(disk, "/t-0") == OK);
    put_file(disk, "/t-0/00000000000000000000.log", batches, first.size);
    put_journal(disk, data[0], rest);

    struct plog *log;
    if (!open_log(disk, &log)) {
        if (data[0] & HAS_DELETED_ALL)
            verify(plog_restart(log, data[0] >> 4) == OK);
        replay(disk, log);
        plog_close(log);
    }
    disk_end();
    mem_free(batches);
}
