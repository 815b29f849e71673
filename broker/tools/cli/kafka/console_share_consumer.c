/* console_share_consumer.c - `kafka-console-share-consumer`: prints records that a share group has to do
 * with. */
#include "broker/tools/cli/kafka/formatter.h"
#include "broker/tools/cli/kafka/intake.h"
#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/cli/kafka/tools.h"

#define GROUP "console-share-consumer"

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    {"topic", "NAME", "Which topic to read"},
    {"group", "GROUP", "As a member of which share group; " GROUP},
    {"max-messages", "N", "End after so many"},
    {"timeout-ms", "MS", "End when nothing has come for so long"},
    {"reject", NULL, "Reject the records: they are not delivered again"},
    {"release", NULL, "Release the records: they are delivered again"},
    {"reject-message-on-error", NULL, "Refuse a record that cannot be printed, and go on"},
    FORMATTER_FLAGS,
    {"key-deserializer", "CLASS", "The same as --formatter-property key.deserializer=CLASS"},
    {"value-deserializer", "CLASS", "The same as --formatter-property value.deserializer=CLASS"},
    {"command-property", "NAME=VALUE", "A setting of the consumer: group.id, client.id"},
    FLAG_CONFIG("command-config"),
    {"consumer-property", "NAME=VALUE", "The old name of --command-property"},
    {"consumer-config", "FILE", "The old name of --command-config"},
    {"enable-systest-events", NULL, "Print shutdown_complete in the end"},
    {0}};

struct console {
    struct intake intake; /* First. */
    const struct opts *opts;
    struct formatter *formatter;
    int64_t count, left; /* Records that came; that are still wanted. */
    bool failed;
};

/* Who is lent more than he takes leaves others waiting for it. */
static void want(struct console *console)
{
    struct taker *taker = &console->intake.taker;
    if (console->left > 0 && console->left < taker->records_max)
        taker->records_max = (int32_t)console->left;
}

static void on_record(void *context, const struct reading *from, struct record *record)
{
    struct console *console = context;
    struct intake *intake = &console->intake;
    console->count++;
    if (!formatter_put(console->formatter, from, record, &intake->sink.data)) {
        bool goes_on = opts_has(console->opts, "reject-message-on-error");
        fprintf(stderr, "%s-%d: the record at offset %lld is not what its deserializer reads\n",
                from->topic->name, from->partition, (long long)record->offset);
        console->failed |= !goes_on;
        intake->taker.fate = goes_on ? FATE_REJECT : FATE_RELEASE;
    }
    sink_filled(&intake->sink);
    intake->heard_ms = client_now(intake->admin->client);
    intake->sink.reader->stopped |= console->failed || --console->left == 0;
    want(console);
}

static void read_settings(struct console *console, struct props *props, struct arena *arena)
{
    const struct opts *opts = console->opts;
    const char *file = opts_renamed(opts, "command-config", "consumer-config", "Option"),
               *single = opts_renamed(opts, "command-property", "consumer-property", "Option");
    props_read(props, opts, file, single, arena);
    props_check(props, opts, "group.id client.id");
    const char *group = intake_group(opts, props, "consumer-config");
    console->intake.group = group ? group : GROUP;
    console->intake.shared = true;
    console->left = opts_int(opts, "max-messages", -1);
    console->intake.timeout_ms = opts_int(opts, "timeout-ms", -1);
}

static int run(struct opts *opts)
{
    struct admin admin = {0};
    struct console console = {.opts = opts};
    struct intake *intake = &console.intake;
    struct props props;
    if (!opts_has(opts, "topic"))
        opts_usage(opts, "--topic is a required argument");
    opts_need(opts, "bootstrap-server");
    if (opts_has(opts, "reject") && opts_has(opts, "release"))
        opts_usage(opts, "At most one of --reject and --release may be specified.");
    read_settings(&console, &props, &admin.arena);
    console.formatter = formatter_new(opts);
    admin_open_as(&admin, opts, props_get(&props, "client.id", GROUP));
    intake_init(intake, &admin);
    intake->reader.on_record = on_record;
    intake->taker.fate = opts_has(opts, "reject")    ? FATE_REJECT
                         : opts_has(opts, "release") ? FATE_RELEASE
                                                     : FATE_ACCEPT;
    want(&console);
    bool fine = console.left == 0 || intake_run(intake);
    int status = intake_status(intake, console.count, fine && !console.failed);
    intake_free(intake);
    formatter_free(console.formatter);
    props_free(&props);
    admin_close(&admin);
    return status;
}

const struct tool kafka_console_share_consumer = {.name = "kafka-console-share-consumer",
                                                  .run = run,
                                                  .help = "Print records as a member of a share group.",
                                                  .flags = flags};
