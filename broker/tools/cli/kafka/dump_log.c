/* dump_log.c - `kafka-dump-log`: what stands in the files of a partition. */
#include "broker/tools/cli/kafka/dump.h"

#include "broker/shell/shell.h"
#include "broker/tools/cli/kafka/opts.h"
#include "broker/tools/cli/kafka/tools.h"
#include "common/arena.h"

#define PACKAGE "org.apache.kafka.tools.api."
#define DECODERS PACKAGE "(String, Integer, Long)Decoder"

static const struct flag flags[] = {
    {"files", "FILE,...", "Which files: .log, .index, .timeindex, .txnindex, .snapshot or .checkpoint"},
    {"print-data-log", NULL, "Print keys and values"},
    {"deep-iteration", NULL, "Print each record, not only batches"},
    {"skip-record-metadata", NULL, "Print only keys and values"},
    {"verify-index-only", NULL, "Check an index without printing it"},
    {"index-sanity-check", NULL, "Only look whether an index is usable"},
    {"max-bytes", "N", "Read only the beginning of a log"},
    {"max-message-size", "N", "~batches of any size are read"},
    {"value-decoder-class", "[CLASS]", "Print values by " DECODERS},
    {"key-decoder-class", "[CLASS]", "The same for keys"},
    {"offsets-decoder", NULL, "Print them as records of __consumer_offsets"},
    {"transaction-log-decoder", NULL, "Print them as records of __transaction_state"},
    {"cluster-metadata-decoder", NULL, "Print them as records of __cluster_metadata, which are Cairn's own"},
    {"remote-log-metadata-decoder", NULL, "!there is no remote storage here"},
    {"share-group-state-decoder", NULL, "Print them as records of __share_group_state"},
    {0}};

static const struct system_kind *decoder_of(const struct opts *opts)
{
    for (const struct flag *flag = flags; flag->name; flag++)
        if (opts_has(opts, flag->name) && system_kind(flag->name))
            return system_kind(flag->name);
    return NULL;
}

static int32_t width_of(const struct opts *opts, const char *flag)
{
    const char *class = opts_text(opts, flag);
    if (!class || strcmp(class, PACKAGE "StringDecoder") == 0)
        return 0;
    if (strcmp(class, PACKAGE "IntegerDecoder") == 0)
        return 4;
    if (strcmp(class, PACKAGE "LongDecoder") == 0)
        return 8;
    opts_fail(opts, "The decoder %s cannot be loaded without a JVM; there are " DECODERS, class);
}

static int run(struct opts *opts)
{
    struct arena arena = {0};
    struct dump dump = {.disk = &shell_disk,
                        .deep = opts_has(opts, "deep-iteration"),
                        .data = opts_has(opts, "print-data-log") || opts_has(opts, "key-decoder-class") ||
                                opts_has(opts, "value-decoder-class"),
                        .bare = opts_has(opts, "skip-record-metadata"),
                        .decoder = decoder_of(opts),
                        .key_width = width_of(opts, "key-decoder-class"),
                        .value_width = width_of(opts, "value-decoder-class"),
                        .quiet = opts_has(opts, "verify-index-only"),
                        .sanity = opts_has(opts, "index-sanity-check"),
                        .max_bytes = opts_int(opts, "max-bytes", INT32_MAX)};
    opts_need(opts, "files");
    for (const char *at = opts_text(opts, "files"); *at && !dump.failure.size; at += *at == ',') {
        size_t size = strcspn(at, ",");
        dump_file(&dump, arena_str(&arena, (struct str){at, (int32_t)size}).data);
        at += size;
    }
    fflush(stdout);
    if (dump.complaints.size)
        fwrite(dump.complaints.data, 1, dump.complaints.size, stderr);
    if (dump.failure.size)
        opts_fail(opts, "%s", (char *)dump.failure.data);
    dump_free(&dump);
    arena_free(&arena);
    return 0;
}

const struct tool kafka_dump_log = {
    .name = "kafka-dump-log", .run = run, .help = "Show what stands in a partition's files.", .flags = flags};
