/* dump_index.c - the files beside a log, for `kafka-dump-log`; ../../../storage/README.md describes them. */
#include "broker/tools/cli/kafka/dump.h"

#include "common/crc32c.h"
#include "common/cursor.h"

#include <stdio.h>

enum { OFFSET_ENTRY = 8, TIME_ENTRY = 12 };

static struct cursor read_all(struct dump *dump, const char *path, struct file *file, struct buf *data)
{
    size_t size = (size_t)file->ops->size(file);
    buf_reserve(data, size + 1);
    if (file->ops->read(file, 0, data->data, size, &data->size))
        buf_printf(&dump->failure, "%s cannot be read", path);
    return cursor_of(data->data, data->size);
}

/* The log with the same number. NULL: that is a failure. */
static struct file *open_log(struct dump *dump, const char *path)
{
    struct buf name = {0};
    buf_printf(&name, "%.*s.log%c", (int)(strrchr(path, '.') - path), path, '\0');
    struct file *log = dump_open(dump, (char *)name.data);
    buf_free(&name);
    return log;
}

/* Entries are whole, and offsets do not fall. */
static void check_sanity(struct dump *dump, const char *path, struct cursor in, size_t entry)
{
    size_t left = cursor_left(&in), skip = entry == TIME_ENTRY ? 8 : 0;
    int64_t last = -1;
    bool good = left % entry == 0;
    for (; good && cursor_left(&in) >= entry; in.at += entry) {
        int64_t offset = get_be32(in.at + skip);
        good = offset >= last;
        last = offset;
    }
    if (!good)
        buf_printf(&dump->failure,
                   "org.apache.kafka.storage.internals.log.CorruptIndexException: %s is damaged", path);
    else
        printf("%s passed sanity check.\n", path);
}

void dump_offset_index(struct dump *dump, const char *path, struct file *file, int64_t base)
{
    struct buf data = {0}, batch_data = {0}, wrong = {0};
    struct file *log = open_log(dump, path);
    if (!log)
        return;
    struct cursor in = read_all(dump, path, file, &data);
    if (cursor_left(&in) < OFFSET_ENTRY)
        printf("%s is empty.\n", path);
    else if (dump->sanity)
        check_sanity(dump, path, in, OFFSET_ENTRY);
    for (bool first = true; !dump->sanity && cursor_left(&in) >= OFFSET_ENTRY; first = false) {
        int64_t offset = base + cursor_u32(&in), pos = cursor_u32(&in);
        struct record_batch batch;
        if (offset == base && !first)
            break; /* What was kept free for more. */
        int64_t there = dump_batch(log, pos, &batch_data, &batch) ? batch_last_offset(&batch) : -1;
        if (there != offset)
            buf_printf(&wrong, "  Index offset: %lld, log offset: %lld\n", (long long)offset,
                       (long long)there);
        if (!dump->quiet)
            printf("offset: %lld position: %lld\n", (long long)offset, (long long)pos);
    }
    if (wrong.size)
        buf_printf(&dump->complaints, "Mismatches in :%s\n%.*s", path, (int)wrong.size, (char *)wrong.data);
    file_unref(log);
    buf_free(&data);
    buf_free(&batch_data);
    buf_free(&wrong);
}

/* The first batch that ends at or behind `offset`, from where the last search ended. */
static bool find_batch(struct file *log, int64_t *pos, int64_t offset, struct buf *data,
                       struct record_batch *batch)
{
    for (; dump_batch(log, *pos, data, batch); *pos += batch->size)
        if (batch_last_offset(batch) >= offset)
            return true;
    return false;
}

void dump_time_index(struct dump *dump, const char *path, struct file *file, int64_t base)
{
    struct buf data = {0}, batch_data = {0}, times = {0}, order = {0}, missing = {0};
    struct file *log = open_log(dump, path);
    if (!log)
        return;
    struct cursor in = read_all(dump, path, file, &data);
    int64_t pos = 0, last = -1;
    if (dump->sanity)
        check_sanity(dump, path, in, TIME_ENTRY);
    for (bool first = true; !dump->sanity && cursor_left(&in) >= TIME_ENTRY; first = false) {
        int64_t time = (int64_t)cursor_u64(&in), offset = base + cursor_u32(&in);
        struct record_batch batch;
        if (offset == base && !first)
            break;
        bool found = find_batch(log, &pos, offset, &batch_data, &batch);
        if (!found || batch_last_offset(&batch) != offset) {
            buf_printf(&missing, "Indexed offset: %lld, found log offset: %lld\n", (long long)offset,
                       found ? (long long)batch_last_offset(&batch) : -1LL);
        } else {
            if (batch.max_timestamp != time)
                buf_printf(&times, "  Index timestamp: %lld, log timestamp: %lld\n", (long long)time,
                           (long long)batch.max_timestamp);
            if (last >= time)
                buf_printf(&order, "  Index timestamp: %lld, Previously indexed timestamp: %lld\n",
                           (long long)time, (long long)last);
        }
        if (!dump->quiet)
            printf("timestamp: %lld offset: %lld\n", (long long)time, (long long)offset);
        last = time;
    }
    const struct {
        const char *what;
        const struct buf *text;
    } said[] = {{"Found timestamp mismatch in", &times},
                {"Found out of order timestamp in", &order},
                {"The following indexed offsets are not found in", &missing}};
    for (size_t i = 0; i < countof(said); i++)
        if (said[i].text->size)
            buf_printf(&dump->complaints, "%s :%s\n%.*s", said[i].what, path, (int)said[i].text->size,
                       (char *)said[i].text->data);
    file_unref(log);
    buf_free(&data);
    buf_free(&batch_data);
    buf_free(&times);
    buf_free(&order);
    buf_free(&missing);
}

void dump_txn_index(struct dump *dump, const char *path, struct file *file, int64_t base)
{
    struct buf data = {0};
    struct cursor in = read_all(dump, path, file, &data);
    (void)base;
    while (cursor_left(&in)) {
        int version = cursor_u16(&in);
        long long numbers[4];
        for (int i = 0; i < 4; i++)
            numbers[i] = (long long)cursor_u64(&in);
        if (in.bad)
            break;
        printf("version: %d producerId: %lld firstOffset: %lld lastOffset: %lld lastStableOffset: %lld\n",
               version, numbers[0], numbers[1], numbers[2], numbers[3]);
    }
    if (in.bad)
        buf_printf(&dump->failure, "%s ends in the middle of a transaction", path);
    buf_free(&data);
}

void dump_producers(struct dump *dump, const char *path, struct file *file, int64_t base)
{
    struct buf data = {0};
    struct cursor in = read_all(dump, path, file, &data);
    uint16_t version = cursor_u16(&in);
    uint32_t crc = cursor_u32(&in);
    (void)base;
    bool whole = !in.bad && version == 1 && crc == crc32c(0, in.at, cursor_left(&in));
    for (uint32_t count = cursor_u32(&in); whole && count > 0; count--) {
        long long id = (long long)cursor_u64(&in);
        int epoch = (int16_t)cursor_u16(&in), sequence = (int32_t)cursor_u32(&in);
        long long offset = (long long)cursor_u64(&in);
        int delta = (int32_t)cursor_u32(&in);
        long long time = (long long)cursor_u64(&in);
        int coordinator = (int32_t)cursor_u32(&in);
        long long first = (long long)cursor_u64(&in);
        if (in.bad)
            break;
        printf("producerId: %lld producerEpoch: %d coordinatorEpoch: %d currentTxnFirstOffset: ", id, epoch,
               coordinator);
        if (first >= 0)
            printf("OptionalLong[%lld]", first);
        else
            printf("OptionalLong.empty");
        printf(" lastTimestamp: %lld", time);
        if (offset >= 0)
            printf(" firstSequence: %d lastSequence: %d lastOffset: %lld offsetDelta: %d timestamp: %lld",
                   (int)(((int64_t)sequence - delta) & INT32_MAX), sequence, offset, delta, time);
        putchar('\n');
    }
    if (!whole || in.bad)
        buf_printf(&dump->failure, "Snapshot is corrupt: %s", path);
    buf_free(&data);
}
