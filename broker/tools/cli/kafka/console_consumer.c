/* console_consumer.c - `kafka-console-consumer`: records to the standard output. */
#include "broker/tools/cli/kafka/formatter.h"
#include "broker/tools/cli/kafka/intake.h"
#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/cli/kafka/tools.h"
#include "common/duration.h"

#include <stdlib.h>
#include <strings.h>

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    {"topic", "NAME", "Which topic to read"},
    {"include", "REGEX", "Or all topics whose names match"},
    {"group", "GROUP",
     "Read as a member of it (by KIP-848, or group.protocol=classic): what it has not read yet"},
    {"from-beginning", NULL, "Start with the first record, unless the group is further"},
    {"partition", "N", "Only this one, without a group"},
    {"offset", "WHERE", "Where to start in --partition: earliest, latest or a number"},
    {"max-messages", "N", "End after so many"},
    {"timeout-ms", "MS", "End when nothing has come for so long"},
    {"isolation-level", "LEVEL", "read_committed leaves out what transactions took back; read_uncommitted"},
    FORMATTER_FLAGS,
    {"key-deserializer", "CLASS", "The same as --formatter-property key.deserializer=CLASS"},
    {"value-deserializer", "CLASS", "The same as --formatter-property value.deserializer=CLASS"},
    {"command-property", "NAME=VALUE",
     "A setting of the consumer: group.id auto.offset.reset isolation.level client.id " INTAKE_SETTINGS},
    FLAG_CONFIG("command-config"),
    {"consumer-property", "NAME=VALUE", "The old name of --command-property"},
    {"consumer.config", "FILE", "The old name of --command-config"},
    {"skip-message-on-error", NULL, "Go on after a record that cannot be printed"},
    {"enable-systest-events", NULL, "Print shutdown_complete in the end"},
    {0}};

struct console {
    struct intake intake; /* First. */
    const struct opts *opts;
    struct formatter *formatter;
    int64_t count, left; /* Records that were printed; that are still wanted. */
    bool failed;
};

static void on_record(void *context, const struct reading *from, struct record *record)
{
    struct console *console = context;
    console->count++;
    if (!formatter_put(console->formatter, from, record, &console->intake.sink.data)) {
        fprintf(stderr, "%s-%d: the record at offset %lld is not what its deserializer reads\n",
                from->topic->name, from->partition, (long long)record->offset);
        console->failed = !opts_has(console->opts, "skip-message-on-error");
        console->intake.sink.reader->stopped |= console->failed;
    }
    sink_filled(&console->intake.sink);
    console->intake.heard_ms = client_now(console->intake.admin->client);
    if (--console->left == 0)
        console->intake.sink.reader->stopped = true;
}

/* ---- the command ---- */

static void check(const struct opts *opts)
{
    opts_need_one(opts, "topic include");
    if (opts_has(opts, "partition") && !opts_has(opts, "topic"))
        opts_usage(opts, "The topic is required when partition is specified.");
    if (opts_has(opts, "partition") && opts_has(opts, "from-beginning") && opts_has(opts, "offset"))
        opts_usage(opts, "Options from-beginning and offset cannot be specified together.");
    if (!opts_has(opts, "partition") && opts_has(opts, "offset"))
        opts_usage(opts, "The partition is required when offset is specified.");
    opts_need(opts, "bootstrap-server");
}

/* A time counts from now, which is not known yet: it is 0 or less. */
static struct when read_reset(const struct opts *opts, const char *reset)
{
    static const char prefix[] = "by_duration:"; /* KIP-1106 */
    int64_t ms;
    if (strcmp(reset, "earliest") == 0 || strcmp(reset, "latest") == 0)
        return (struct when){*reset == 'e' ? WHEN_EARLIEST : WHEN_LATEST, 0};
    if (strncmp(reset, prefix, sizeof prefix - 1) != 0 || !duration_parse(reset + sizeof prefix - 1, &ms) ||
        ms < 0)
        opts_fail(opts, "auto.offset.reset=%s is not served here: earliest, latest or by_duration:PnDTnHnMnS",
                  reset);
    return (struct when){WHEN_TIME, -ms};
}

static struct when read_start(const struct opts *opts, const struct props *props)
{
    const char *offset = opts_text(opts, "offset"), *reset = props_get(props, "auto.offset.reset", NULL);
    bool beginning = opts_has(opts, "from-beginning");
    char *end;
    if (beginning && reset && strcmp(reset, "earliest") != 0) {
        fprintf(stderr,
                "Can't simultaneously specify --from-beginning and 'auto.offset.reset=%s', please remove one "
                "option\n",
                reset);
        exit(1);
    }
    struct when otherwise = read_reset(opts, reset ? reset : beginning ? "earliest" : "latest");
    if (!offset)
        return otherwise;
    if (strcasecmp(offset, "earliest") == 0)
        return (struct when){WHEN_EARLIEST, 0};
    if (strcasecmp(offset, "latest") == 0)
        return (struct when){WHEN_LATEST, 0};
    long long number = strtoll(offset, &end, 10);
    if (end == offset || *end || number < 0)
        opts_usage(opts,
                   "The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a "
                   "non-negative long.",
                   offset);
    return (struct when){WHEN_OFFSET, number};
}

static void read_settings(struct console *console, struct props *props, struct arena *arena)
{
    const struct opts *opts = console->opts;
    const char *file = opts_renamed(opts, "command-config", "consumer.config", "Option"),
               *single = opts_renamed(opts, "command-property", "consumer-property", "Option");
    props_read(props, opts, file, single, arena);
    props_check(props, opts, "group.id auto.offset.reset isolation.level client.id " INTAKE_SETTINGS);
    intake_configure(&console->intake, opts, props);
    console->intake.group = intake_group(opts, props, "consumer.config");
    if (console->intake.group && opts_has(opts, "partition"))
        opts_usage(opts, "Options group and partition cannot be specified together.");
    console->intake.from = read_start(opts, props);
    console->left = opts_int(opts, "max-messages", -1);
    console->intake.timeout_ms = opts_int(opts, "timeout-ms", -1);
    console->intake.partition = opts_int32(opts, "partition", -1);
}

static bool wants_committed(const struct opts *opts, const struct props *props)
{
    const char *level = opts_text(opts, "isolation-level");
    level = level ? level : props_get(props, "isolation.level", "read_uncommitted");
    if (strcmp(level, "read_committed") != 0 && strcmp(level, "read_uncommitted") != 0)
        opts_fail(opts,
                  "Invalid value %s for configuration isolation.level: String must be one of: "
                  "read_committed, read_uncommitted",
                  level);
    return strcmp(level, "read_committed") == 0;
}

static int run(struct opts *opts)
{
    struct admin admin = {0};
    struct console console = {.opts = opts};
    struct intake *intake = &console.intake;
    struct props props;
    check(opts);
    read_settings(&console, &props, &admin.arena);
    console.formatter = formatter_new(opts);
    bool committed = wants_committed(opts, &props);
    admin_open_as(&admin, opts, props_get(&props, "client.id", "console-consumer"));
    if (intake->from.kind == WHEN_TIME) { /* Times before 1970 mean other things to a broker. */
        int64_t since = env_wall(&admin.client->shell.env) + intake->from.value;
        intake->from.value = since > 0 ? since : 0;
    }
    intake_init(intake, &admin);
    intake->reader.on_record = on_record;
    intake->reader.committed = committed;
    bool fine = console.left == 0 || intake_run(intake);
    int status = intake_status(intake, console.count, fine && !console.failed);
    intake_free(intake);
    formatter_free(console.formatter);
    props_free(&props);
    admin_close(&admin);
    return status;
}

const struct tool kafka_console_consumer = {
    .name = "kafka-console-consumer", .run = run, .help = "Print records.", .flags = flags};
