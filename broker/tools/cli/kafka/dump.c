/* dump.c - a file of a partition as text; see dump.h. Those beside the log: dump_index.c. */
#include "broker/tools/cli/kafka/dump.h"

#include <stdio.h>
#include <stdlib.h>

static const char *bool_text(bool value)
{
    return value ? "true" : "false";
}

/* ---- reading ---- */

struct file *dump_open(struct dump *dump, const char *path)
{
    struct file *file;
    enum err err = dump->disk->ops->open(dump->disk, path, FILE_READ_ONLY, &file);
    if (err)
        buf_printf(&dump->failure, "%s: %s", path, err_text(err));
    return err ? NULL : file;
}

bool dump_batch(struct file *file, int64_t pos, struct buf *data, struct record_batch *batch)
{
    size_t got = 0;
    data->size = 0;
    buf_reserve(data, BATCH_HEADER);
    if (file->ops->read(file, pos, data->data, BATCH_HEADER, &got))
        return false;
    enum err err = batch_view(data->data, got, batch);
    if (err == ERR_RANGE && batch->size > BATCH_HEADER && pos + batch->size <= file->ops->size(file)) {
        size_t size = (size_t)batch->size;
        buf_reserve(data, size);
        err = file->ops->read(file, pos, data->data, size, &got);
        err = err ? err : batch_view(data->data, got, batch);
    }
    return !err;
}

/* ---- printing ---- */

static int32_t sequence_at(const struct record_batch *batch, int32_t delta)
{
    return batch->base_sequence < 0 ? -1 : (int32_t)(((int64_t)batch->base_sequence + delta) & INT32_MAX);
}

static void print_batch(const struct record_batch *batch, int64_t pos)
{
    int32_t last = sequence_at(batch, batch->last_offset_delta);
    printf("baseOffset: %lld lastOffset: %lld count: %d baseSequence: %d lastSequence: %d producerId: %lld "
           "producerEpoch: %d partitionLeaderEpoch: %d isTransactional: %s isControl: %s deleteHorizonMs: ",
           (long long)batch->base_offset, (long long)batch_last_offset(batch), batch->count,
           batch->base_sequence, last, (long long)batch->producer_id, batch->producer_epoch,
           batch->leader_epoch, bool_text(batch->attributes & BATCH_TRANSACTIONAL),
           bool_text(batch->attributes & BATCH_CONTROL));
    if (batch->attributes & BATCH_DELETE_HORIZON)
        printf("OptionalLong[%lld]", (long long)batch->base_timestamp);
    else
        printf("OptionalLong.empty");
    printf(" position: %lld %s: %lld size: %d magic: 2 compresscodec: %s crc: %u isvalid: %s\n",
           (long long)pos, batch->attributes & BATCH_APPEND_TIME ? "LogAppendTime" : "CreateTime",
           (long long)batch->max_timestamp, batch->size, codec_name(batch_codec(batch)), batch->crc,
           bool_text(batch_crc_ok(batch)));
}

static void print_marker(const struct record *record)
{
    int type = record->key.size >= 4 ? get_be16(record->key.data + 2) : -1;
    struct buf text = {0};
    if ((type == 0 || type == 1) && record->value.size >= 6)
        printf(" endTxnMarker: %s coordinatorEpoch: %d", type ? "COMMIT" : "ABORT",
               (int32_t)get_be32(record->value.data + 2));
    else if (system_control_dump(type, record->value, &text))
        fwrite(text.data, 1, text.size, stdout);
    else
        printf(" controlType: %d", type);
    buf_free(&text);
}

static void print_bytes(const char *name, struct bytes bytes)
{
    printf("%s", name);
    fwrite(bytes.data, 1, (size_t)bytes.size, stdout);
}

static void print_decoded(struct dump *dump, const char *name, struct bytes bytes, int32_t width)
{
    if (!width)
        print_bytes(name, bytes);
    else if (bytes.size >= width)
        printf("%s%lld", name, width == 8 ? (long long)get_be64(bytes.data) : (int32_t)get_be32(bytes.data));
    else if (!dump->failure.size)
        buf_printf(&dump->failure, "java.nio.BufferUnderflowException: the decoder needs %d bytes, not %d",
                   width, bytes.size);
}

static void print_record(struct dump *dump, const struct record_batch *batch, struct record *record)
{
    bool bare = dump->bare, control = batch->attributes & BATCH_CONTROL;
    struct record copy = *record;
    struct record_header header;
    if (!bare) {
        int32_t sequence = sequence_at(batch, record->offset_delta);
        printf("| offset: %lld %s: %lld keySize: %d valueSize: %d sequence: %d headerKeys: [",
               (long long)record->offset,
               batch->attributes & BATCH_APPEND_TIME ? "LogAppendTime" : "CreateTime",
               (long long)record->timestamp, record->key.size, record->value.size, sequence);
        for (const char *comma = ""; record_next_header(&copy, &header); comma = ",")
            printf("%s%.*s", comma, STR_ARG(header.key));
        putchar(']');
        if (control)
            print_marker(record);
    }
    if (dump->decoder && !control) {
        struct buf text = {0};
        system_record_dump(dump->decoder, record, &text);
        print_bytes(bare ? "|" : "", (struct bytes){text.data, (int32_t)text.size});
        buf_free(&text);
    } else if (dump->data && !control) {
        const char *prefix = bare ? "|" : "";
        if (record->key.size >= 0) {
            printf("%s", prefix);
            print_decoded(dump, " key: ", record->key, dump->key_width);
            prefix = "";
        }
        if (record->value.size >= 0) {
            printf("%s", prefix);
            print_decoded(dump, " payload: ", record->value, dump->value_width);
        }
    }
    putchar('\n');
}

/* Notes where records do not follow each other. */
static void print_records(struct dump *dump, const char *path, const struct record_batch *batch,
                          int64_t *last)
{
    struct record_iter iter = {0};
    struct record record;
    if (record_iter_init(&iter, batch, BATCH_UNPACKED_MAX))
        buf_printf(&dump->complaints, "%s: the batch at offset %lld cannot be unpacked\n", path,
                   (long long)batch->base_offset);
    else
        while (!dump->failure.size && record_next(&iter, &record)) {
            if (record.offset != *last + 1)
                buf_printf(&dump->gaps, "  %lld is followed by %lld\n", (long long)*last,
                           (long long)record.offset);
            *last = record.offset;
            print_record(dump, batch, &record);
        }
    if (iter.in.bad)
        buf_printf(&dump->complaints,
                   "%s: the batch at offset %lld has a damaged record; those behind it cannot be read\n",
                   path, (long long)batch->base_offset);
    record_iter_free(&iter);
}

static void print_title(const char *path, int64_t base)
{
    const char *dash = strrchr(path, '-');
    if (text_ends_with(path, ".log"))
        printf("Log starting offset: %lld\n", (long long)base);
    else if (!dash || strchr(dash, '/'))
        printf("KRaft bootstrap snapshot\n");
    else
        printf("Snapshot end offset: %lld, epoch: %lld\n", (long long)base, atoll(dash + 1));
}

static void dump_log(struct dump *dump, const char *path, struct file *file, int64_t base)
{
    struct buf data = {0};
    struct record_batch batch;
    int64_t pos = 0, last = -1, size = file->ops->size(file), most = dump->max_bytes;
    int64_t end = size < most ? size : most;
    size_t before = dump->gaps.size;
    print_title(path, base);
    while (pos < end && !dump->failure.size && dump_batch(file, pos, &data, &batch) &&
           pos + batch.size <= end) {
        print_batch(&batch, pos);
        if (dump->deep || dump->data || dump->decoder)
            print_records(dump, path, &batch, &last);
        pos += batch.size;
    }
    if (pos < size && most == INT32_MAX && !dump->failure.size)
        printf("Found %lld invalid bytes at the end of %s\n", (long long)(size - pos),
               strrchr(path, '/') ? strrchr(path, '/') + 1 : path);
    if (dump->gaps.size > before) {
        buf_printf(&dump->complaints, "Non-consecutive offsets in %s\n%.*s", path,
                   (int)(dump->gaps.size - before), (char *)dump->gaps.data + before);
    }
    buf_free(&data);
}

void dump_file(struct dump *dump, const char *path)
{
    static const struct {
        const char *ending;
        void (*run)(struct dump *dump, const char *path, struct file *file, int64_t base);
    } kinds[] = {{".log", dump_log},
                 {".checkpoint", dump_log},
                 {".index", dump_offset_index},
                 {".timeindex", dump_time_index},
                 {".txnindex", dump_txn_index},
                 {".snapshot", dump_producers}};
    const char *slash = strrchr(path, '/');
    printf("Dumping %s\n", path);
    for (size_t i = 0; i < countof(kinds); i++) {
        if (!text_ends_with(path, kinds[i].ending))
            continue;
        struct file *file = dump_open(dump, path);
        if (file)
            kinds[i].run(dump, path, file, atoll(slash ? slash + 1 : path));
        file_unref(file);
        return;
    }
    fprintf(stderr, "Ignoring unknown file %s\n", path);
}

void dump_free(struct dump *dump)
{
    buf_free(&dump->gaps);
    buf_free(&dump->complaints);
    buf_free(&dump->failure);
}
