/* dump_log.c - `kafka-dump-log`: what stands in the files of a partition. Its indexes: dump_index.c. */
#include "broker/cli/kafka/dump.h"

#include "broker/cli/kafka/tools.h"
#include "common/arena.h"
#include "protocol/record_iter.h"

#include <stdlib.h>

#define NOT_KAFKAS "!the metadata log has a format of its own here; `cairn quorum describe` looks into it"

static const struct flag flags[] = {
    {"files", "FILE,...", "Which files: .log, .index, .timeindex, .txnindex or .snapshot"},
    {"print-data-log", NULL, "Print keys and values"},
    {"deep-iteration", NULL, "Print each record, not only batches"},
    {"skip-record-metadata", NULL, "Print only keys and values"},
    {"verify-index-only", NULL, "Check an index without printing it"},
    {"index-sanity-check", NULL, "Only look whether an index is usable"},
    {"max-bytes", "N", "Read only the beginning of a log"},
    {"max-message-size", "N", "~batches of any size are read"},
    {"value-decoder-class", "[CLASS]", "!there is no JVM here to load a class"},
    {"key-decoder-class", "[CLASS]", "!there is no JVM here to load a class"},
    {"offsets-decoder", NULL,
     "!`cairn kafka-consumer-groups --describe --all-groups` shows what is in force"},
    {"transaction-log-decoder", NULL, "!`cairn kafka-transactions list` shows what is in force"},
    {"cluster-metadata-decoder", NULL, NOT_KAFKAS},
    {"remote-log-metadata-decoder", NULL, "!there is no remote storage here"},
    {"share-group-state-decoder", NULL, "!`cairn group describe` shows how far share groups are"},
    {0}};

enum { UNPACK_MAX = 256 * 1024 * 1024 };

static const char *bool_text(bool value)
{
    return value ? "true" : "false";
}

/* ---- reading ---- */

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

static void print_batch(const struct record_batch *batch, int64_t pos)
{
    int32_t last =
        batch->base_sequence < 0 ? -1 : (batch->base_sequence + batch->last_offset_delta) & INT32_MAX;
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
    if ((type == 0 || type == 1) && record->value.size >= 6)
        printf(" endTxnMarker: %s coordinatorEpoch: %d", type ? "COMMIT" : "ABORT",
               (int32_t)get_be32(record->value.data + 2));
    else
        printf(" controlType: %d", type);
}

static void print_bytes(const char *name, struct bytes bytes)
{
    printf("%s", name);
    fwrite(bytes.data, 1, (size_t)bytes.size, stdout);
}

static void print_record(const struct opts *opts, const struct record_batch *batch, struct record *record)
{
    bool bare = opts_has(opts, "skip-record-metadata"), control = batch->attributes & BATCH_CONTROL;
    struct record copy = *record;
    struct record_header header;
    if (!bare) {
        int32_t sequence =
            batch->base_sequence < 0 ? -1 : (batch->base_sequence + record->offset_delta) & INT32_MAX;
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
    if (opts_has(opts, "print-data-log") && !control) {
        const char *prefix = bare ? "|" : "";
        if (record->key.size >= 0) {
            printf("%s", prefix);
            print_bytes(" key: ", record->key);
            prefix = "";
        }
        if (record->value.size >= 0) {
            printf("%s", prefix);
            print_bytes(" payload: ", record->value);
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
    if (record_iter_init(&iter, batch, UNPACK_MAX))
        fprintf(stderr, "%s: the batch at offset %lld cannot be unpacked\n", path,
                (long long)batch->base_offset);
    else
        while (record_next(&iter, &record)) {
            if (record.offset != *last + 1)
                buf_printf(&dump->gaps, "  %lld is followed by %lld\n", (long long)*last,
                           (long long)record.offset);
            *last = record.offset;
            print_record(dump->opts, batch, &record);
        }
    if (iter.in.bad)
        fprintf(stderr, "%s: the batch at offset %lld has a damaged record; those behind it cannot be read\n",
                path, (long long)batch->base_offset);
    record_iter_free(&iter);
}

static void dump_log(struct dump *dump, const char *path, struct file *file, int64_t base)
{
    struct buf data = {0};
    struct record_batch batch;
    bool deep = opts_has(dump->opts, "deep-iteration") || opts_has(dump->opts, "print-data-log");
    int64_t pos = 0, last = -1, size = file->ops->size(file),
            most = opts_int(dump->opts, "max-bytes", INT32_MAX);
    int64_t end = size < most ? size : most;
    size_t before = dump->gaps.size;
    printf("Log starting offset: %lld\n", (long long)base);
    while (pos < end && dump_batch(file, pos, &data, &batch) && pos + batch.size <= end) {
        print_batch(&batch, pos);
        if (deep)
            print_records(dump, path, &batch, &last);
        pos += batch.size;
    }
    if (pos < size && most == INT32_MAX)
        printf("Found %lld invalid bytes at the end of %s\n", (long long)(size - pos),
               strrchr(path, '/') ? strrchr(path, '/') + 1 : path);
    if (dump->gaps.size > before) {
        fflush(stdout);
        buf_printf(&dump->complaints, "Non-consecutive offsets in %s\n%.*s", path,
                   (int)(dump->gaps.size - before), (char *)dump->gaps.data + before);
    }
    buf_free(&data);
}

/* ---- the command ---- */

static void dump_file(struct dump *dump, const char *path)
{
    static const struct {
        const char *ending;
        void (*run)(struct dump *dump, const char *path, struct file *file, int64_t base);
    } kinds[] = {{".log", dump_log},
                 {".index", dump_offset_index},
                 {".timeindex", dump_time_index},
                 {".txnindex", dump_txn_index},
                 {".snapshot", dump_producers}};
    const char *slash = strrchr(path, '/');
    struct file *file;
    printf("Dumping %s\n", path);
    for (size_t i = 0; i < countof(kinds); i++) {
        if (!text_ends_with(path, kinds[i].ending))
            continue;
        enum err err = shell_disk.ops->open(&shell_disk, path, FILE_READ_ONLY, &file);
        if (err)
            opts_fail(dump->opts, "%s: %s", path, err_text(err));
        kinds[i].run(dump, path, file, atoll(slash ? slash + 1 : path));
        file_unref(file);
        return;
    }
    fprintf(stderr, "Ignoring unknown file %s\n", path);
}

static int run(struct opts *opts)
{
    struct arena arena = {0};
    struct dump dump = {.opts = opts};
    opts_need(opts, "files");
    for (const char *at = opts_text(opts, "files"); *at; at += *at == ',') {
        size_t size = strcspn(at, ",");
        dump_file(&dump, arena_str(&arena, (struct str){at, (int32_t)size}).data);
        at += size;
    }
    fflush(stdout);
    fprintf(stderr, "%.*s", (int)dump.complaints.size,
            dump.complaints.data ? (char *)dump.complaints.data : "");
    buf_free(&dump.gaps);
    buf_free(&dump.complaints);
    arena_free(&arena);
    return 0;
}

const struct tool kafka_dump_log = {
    .name = "kafka-dump-log", .run = run, .help = "Show what stands in a partition's files.", .flags = flags};
