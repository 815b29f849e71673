/* consumer_perf.c - `kafka-consumer-perf-test`: reads many records, and says how fast. */
#include "broker/tools/cli/kafka/intake.h"
#include "broker/tools/cli/kafka/perf_metrics.h"
#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/cli/kafka/tools.h"

#include <time.h>

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    {"topic", "TOPIC", "Which topic to read"},
    {"include", "REGEX", "Or all topics whose names match"},
    {"num-records", "N", "How many records"},
    {"messages", "N", "The old name of --num-records"},
    {"group", "GROUP", "Read as a member of it"},
    {"from-latest", NULL, "Begin with records to come, unless the group is somewhere"},
    {"timeout", "MS", "End when nothing has come for so long; 10000"},
    {"show-detailed-stats", NULL, "Say how it goes"},
    {"reporting-interval", "MS", "How often; 5000"},
    {"date-format", "PATTERN", "How to write times: yyyy-MM-dd HH:mm:ss:SSS"},
    {"hide-header", NULL, "Without names of the columns"},
    {"command-property", "NAME=VALUE", "A setting of the consumer: client.id " INTAKE_SETTINGS},
    FLAG_CONFIG("command-config"),
    {"consumer.config", "FILE", "The old name of --command-config"},
    {"fetch-size", "BYTES", "~the consumer tunes itself"},
    {"socket-buffer-size", "BYTES", "~the consumer tunes itself"},
    {"print-metrics", NULL, "In the end, those of the Java client's metrics that are measured here"},
    {0}};

struct progress {
    int64_t records, bytes, at_ms;
};

struct measure {
    struct intake intake; /* First. */
    const char *format;
    struct progress now, last; /* The latter: when it was printed. */
    int64_t wanted, interval_ms, start_ms, wall_ms;
    bool detailed;
};

/* A time after the start, by a pattern of Java's SimpleDateFormat. */
static void print_time(const struct measure *measure, int64_t at_ms)
{
    static const char letters[] = "yMdHmsZ", *const formats[] = {"%Y", "%m", "%d", "%H", "%M", "%S", "%z"};
    int64_t wall = measure->wall_ms + at_ms - measure->start_ms;
    time_t seconds = (time_t)(wall / 1000);
    struct tm time;
    char text[16];
    localtime_r(&seconds, &time);
    bool quoted = false;
    for (const char *at = measure->format; *at;) {
        size_t size = strspn(at, (char[]){*at, '\0'});
        const char *letter = strchr(letters, *at);
        if (*at == '\'') { /* Two of them stand for one. */
            printf("%.*s", (int)size / 2, at);
            quoted ^= size % 2;
        } else if (quoted) {
            printf("%.*s", (int)size, at);
        } else if (*at == 'S') {
            printf("%0*d", (int)size, (int)(wall % 1000));
        } else if (letter) {
            strftime(text, sizeof text, formats[letter - letters], &time);
            printf("%s", *at == 'y' && size == 2 ? text + 2 : text);
        } else {
            printf("%.*s", (int)size, at);
        }
        at += size;
    }
}

static double per_second(double amount, int64_t ms)
{
    return ms > 0 ? amount * 1000 / (double)ms : 0;
}

static double megabytes(int64_t bytes)
{
    return (double)bytes / (1024 * 1024);
}

static void report(struct measure *measure, int64_t now)
{
    int64_t elapsed = now - measure->last.at_ms, joined = measure->intake.joined_ms - measure->start_ms;
    int64_t join = measure->last.at_ms == measure->start_ms && joined > 0 ? joined : 0;
    double bytes = megabytes(measure->now.bytes - measure->last.bytes),
           records = (double)(measure->now.records - measure->last.records);
    if (measure->detailed) {
        print_time(measure, now);
        printf(", 0, %.4f, %.4f, %lld, %.4f, %lld, %lld, %.4f, %.4f\n", megabytes(measure->now.bytes),
               per_second(bytes, elapsed), (long long)measure->now.records, per_second(records, elapsed),
               (long long)join, (long long)(elapsed - join), per_second(bytes, elapsed - join),
               per_second(records, elapsed - join));
        fflush(stdout);
    }
    measure->last = measure->now;
    measure->last.at_ms = now;
}

static void on_record(void *context, const struct reading *from, struct record *record)
{
    struct measure *measure = context;
    (void)from;
    int64_t now = client_now(measure->intake.admin->client);
    measure->intake.heard_ms = now;
    measure->now.records++;
    measure->now.bytes +=
        (record->key.size > 0 ? record->key.size : 0) + (record->value.size > 0 ? record->value.size : 0);
    if (now - measure->last.at_ms >= measure->interval_ms)
        report(measure, now);
    if (measure->now.records >= measure->wanted)
        measure->intake.reader.stopped = true;
}

static void print_total(const struct measure *measure, int64_t end)
{
    int64_t elapsed = end - measure->start_ms;
    int64_t join = measure->intake.joined_ms < 0 ? elapsed : measure->intake.joined_ms - measure->start_ms;
    double bytes = megabytes(measure->now.bytes), records = (double)measure->now.records;
    print_time(measure, measure->start_ms);
    printf(", ");
    print_time(measure, end);
    printf(", %.4f, %.4f, %lld, %.4f, %lld, %lld, %.4f, %.4f\n", bytes, per_second(bytes, elapsed),
           (long long)measure->now.records, per_second(records, elapsed), (long long)join,
           (long long)(elapsed - join), per_second(bytes, elapsed - join),
           per_second(records, elapsed - join));
}

static void check(const struct opts *opts, const char *format)
{
    opts_need(opts, "bootstrap-server");
    opts_need_one(opts, "topic include");
    opts_need_one(opts, "messages num-records");
    if (opts_has(opts, "messages"))
        puts("Warning: --messages is deprecated. Use --num-records instead.");
    bool quoted = false;
    for (const char *at = format; *at; at++) {
        quoted ^= *at == '\'';
        if (!quoted && (*at | 32) >= 'a' && (*at | 32) <= 'z' && !strchr("yMdHmsSZ", *at))
            opts_fail(opts, "--date-format: only the letters yMdHmsSZ are served here, not %c", *at);
    }
    if (quoted)
        opts_fail(opts, "--date-format: a quote does not end");
}

static int run(struct opts *opts)
{
    struct admin admin = {0};
    struct measure measure = {.detailed = opts_has(opts, "show-detailed-stats")};
    struct intake *intake = &measure.intake;
    struct props props;
    const char *format = opts_text(opts, "date-format");
    measure.format = format ? format : "yyyy-MM-dd HH:mm:ss:SSS";
    check(opts, measure.format);
    measure.wanted = opts_int(opts, opts_has(opts, "messages") ? "messages" : "num-records", 0);
    measure.interval_ms = opts_int(opts, "reporting-interval", 5000);
    intake->group = opts_text(opts, "group");
    intake->from.kind = opts_has(opts, "from-latest") ? WHEN_LATEST : WHEN_EARLIEST;
    intake->partition = -1;
    intake->timeout_ms = opts_int(opts, "timeout", 10000);
    props_read(&props, opts, opts_renamed(opts, "command-config", "consumer.config", "Option"),
               "command-property", &admin.arena);
    props_check(&props, opts, "client.id " INTAKE_SETTINGS);
    intake_configure(intake, opts, &props);
    if (!opts_has(opts, "hide-header"))
        printf("%s, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, "
               "fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec\n",
               measure.detailed ? "time, threadId" : "start.time, end.time");
    const char *client_id = props_get(&props, "client.id", "perf-consumer-client");
    admin_open_as(&admin, opts, client_id);
    intake_init(intake, &admin);
    intake->reader.on_record = on_record;
    measure.start_ms = measure.last.at_ms = client_now(admin.client);
    measure.wall_ms = env_wall(&admin.client->shell.env);
    bool fine = measure.wanted <= 0 || intake_run(intake);
    if (measure.now.records < measure.wanted)
        printf("WARNING: Exiting before consuming the expected number of records: timeout (%lld ms) "
               "exceeded. You "
               "can use the --timeout option to increase the timeout.\n",
               (long long)intake->timeout_ms);
    if (!measure.detailed)
        print_total(&measure, client_now(admin.client));
    if (opts_has(opts, "print-metrics"))
        perf_metrics_print_reader(&intake->reader, client_id, client_now(admin.client) - measure.start_ms);
    int status = intake->sink.signal ? 128 + intake->sink.signal : !fine;
    intake_free(intake);
    props_free(&props);
    admin_close(&admin);
    return status;
}

const struct tool kafka_consumer_perf = {.name = "kafka-consumer-perf-test",
                                         .run = run,
                                         .help = "Read many records and measure it.",
                                         .flags = flags};
