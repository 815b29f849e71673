/* telemetry_test.c - who is asked for which of his metrics, when he may send them, and what is kept
 * (KIP-714). */
#include "broker/base/telemetry/telemetry.h"
#include "otlp.pb-c.h"
#include "protocol/kafka_error.h"

#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>

enum { CONN = 100, SECOND = 1000 };

static struct {
    struct telemetry telemetry;
    struct image *image;
    struct str traits[TRAITS];
    struct telemetry_caller caller;
    int32_t subscription_id;
    char metrics[100]; /* That the last question was answered with. */
    int32_t interval_ms;
} at;

static void set(const char *subscription, const char *key, const char *value)
{
    struct meta_record record = {.type = META_CONFIG};
    record.config.type = RESOURCE_CLIENT_METRICS;
    record.config.name = str_of(subscription);
    record.config.key = str_of(key);
    record.config.value = str_of(value);
    image_apply(at.image, &record);
    at.telemetry.subscriptions.stale = true;
}

static void begin(void)
{
    telemetry_init(&at.telemetry);
    at.image = image_new();
    at.traits[TRAIT_CLIENT_ID] = STR("app-1");
    at.traits[TRAIT_SOFTWARE] = STR("apache-kafka-java");
    at.traits[TRAIT_VERSION] = STR("4.3.0");
    at.traits[TRAIT_ADDRESS] = STR("10.1.2.3");
    at.traits[TRAIT_PORT] = STR_NULL;
    at.caller = (struct telemetry_caller){{{7}}, at.traits, (const void *)(intptr_t)CONN, 5};
}

static void end(void)
{
    telemetry_free(&at.telemetry);
    image_free(at.image);
}

static int16_t ask(void)
{
    struct wanted wanted = {.id = 0};
    int16_t error = telemetry_ask(&at.telemetry, at.image, &at.caller, &wanted);
    if (!error) {
        at.subscription_id = wanted.id;
        at.interval_ms = wanted.interval_ms;
        at.metrics[0] = '\0';
        for (size_t i = 0; i < wanted.metrics.count; i++)
            snprintf(at.metrics + strlen(at.metrics), 50, "%s%.*s", i ? "," : "",
                     STR_ARG(wanted.metrics.items[i]));
    }
    vec_free(&wanted.metrics);
    return error;
}

static int16_t push(struct telemetry_push push)
{
    push.subscription_id = push.subscription_id ? push.subscription_id : at.subscription_id;
    push.max_bytes = 1 << 20;
    return telemetry_push(&at.telemetry, at.image, &at.caller, &push);
}

static const struct telemetry_client *client(void)
{
    return map_get(&at.telemetry.by_id, &at.caller.id, sizeof at.caller.id);
}

/* ---- what a client sends: one metric with one value and one label ---- */

struct sample {
    const char *name, *label, *text;
    double value;
    int temporality; /* 0: a gauge. */
};

static struct buf payload(const struct sample *samples, size_t count)
{
    struct arena arena = {0};
    struct buf out = {0};
    Otlp__Metric **metrics = arena_alloc(&arena, count * sizeof *metrics);
    for (size_t i = 0; i < count; i++) {
        Otlp__AnyValue *text = arena_alloc(&arena, sizeof *text);
        Otlp__KeyValue *label = arena_alloc(&arena, sizeof *label);
        Otlp__NumberDataPoint *point = arena_alloc(&arena, sizeof *point);
        Otlp__Gauge *gauge = arena_alloc(&arena, sizeof *gauge);
        Otlp__Sum *sum = arena_alloc(&arena, sizeof *sum);
        metrics[i] = arena_alloc(&arena, sizeof **metrics);
        otlp__any_value__init(text);
        otlp__key_value__init(label);
        otlp__number_data_point__init(point);
        otlp__gauge__init(gauge);
        otlp__sum__init(sum);
        otlp__metric__init(metrics[i]);
        text->value_case = OTLP__ANY_VALUE__VALUE_STRING_VALUE;
        text->string_value = (char *)(uintptr_t)samples[i].text;
        label->key = (char *)(uintptr_t)samples[i].label;
        label->value = text;
        point->value_case = OTLP__NUMBER_DATA_POINT__VALUE_AS_DOUBLE;
        point->as_double = samples[i].value;
        point->n_attributes = samples[i].label ? 1 : 0;
        point->attributes = memcpy(arena_alloc(&arena, sizeof label), &label, sizeof label);
        metrics[i]->name = (char *)(uintptr_t)samples[i].name;
        gauge->n_data_points = sum->n_data_points = 1;
        gauge->data_points = sum->data_points =
            memcpy(arena_alloc(&arena, sizeof point), &point, sizeof point);
        sum->is_monotonic = true;
        sum->aggregation_temporality = samples[i].temporality;
        metrics[i]->data_case = samples[i].temporality ? OTLP__METRIC__DATA_SUM : OTLP__METRIC__DATA_GAUGE;
        if (samples[i].temporality)
            metrics[i]->sum = sum;
        else
            metrics[i]->gauge = gauge;
    }
    Otlp__ScopeMetrics scope = OTLP__SCOPE_METRICS__INIT, *scopes = &scope;
    Otlp__ResourceMetrics resource = OTLP__RESOURCE_METRICS__INIT, *resources = &resource;
    Otlp__MetricsData data = OTLP__METRICS_DATA__INIT;
    scope.n_metrics = count;
    scope.metrics = metrics;
    resource.n_scope_metrics = data.n_resource_metrics = 1;
    resource.scope_metrics = &scopes;
    data.resource_metrics = &resources;
    buf_reserve(&out, otlp__metrics_data__get_packed_size(&data));
    out.size = otlp__metrics_data__pack(&data, out.data);
    arena_free(&arena);
    return out;
}

static struct bytes bytes_of(const struct buf *buf)
{
    return (struct bytes){buf->data, (int32_t)buf->size};
}

/* All that is kept of the client: "name{label=text} value" for each, with a star for counters. */
static const char *told(void)
{
    static char text[1000];
    struct client_figure figure;
    const char *name, *value;
    text[0] = '\0';
    for (size_t next = 0; figure_next(&client()->figures, &next, &figure);) {
        struct buf line = {0};
        buf_printf(&line, "%s%s", figure.name, figure.counter ? "*" : "");
        while (figure.labels > 0) {
            figure_label(&figure, &name, &value);
            buf_printf(&line, "{%s=%s}", name, value);
        }
        snprintf(text + strlen(text), 300, "%.*s %g\n", (int)line.size, (char *)line.data, figure.value);
        buf_free(&line);
    }
    return text;
}

/* ---- who is meant ---- */

Test(telemetry, a_client_has_to_fit_all_patterns_as_a_whole)
{
    static const struct {
        const char *match;
        int fits; /* -1: it is none. */
    } cases[] = {
        {"", 1},
        {"client_id=app-.*", 1},
        {"client_id=app", 0},
        {"client_id = app-[0-9] , client_source_address=10\\..*", 1},
        {"client_id=app-1,client_software_version=3.*", 0},
        {"client_id=nobody,client_id=app-1", 1}, /* The last one counts. */
        {"client_source_port=.*", 0},            /* Not known. */
        {"client_instance_id=BwAAAAAAAAAAAAAAAAAAAA", 1},
        {"client_id=(", -1},
        {"client_id=", -1},
        {"client_id", -1},
        {"id=x", -1},
    };
    begin();
    at.traits[TRAIT_INSTANCE] = STR("BwAAAAAAAAAAAAAAAAAAAA");
    for (size_t i = 0; i < countof(cases); i++) {
        struct client_match match;
        struct buf why = {0};
        bool good = client_match_parse(cases[i].match, &match, &why);
        cr_expect_eq(good, cases[i].fits >= 0, "%s", cases[i].match);
        cr_expect_eq(good, why.size == 0);
        if (good) {
            cr_expect_eq(client_match_fits(&match, at.traits), cases[i].fits, "%s", cases[i].match);
            client_match_free(&match);
        }
        buf_free(&why);
    }
    end();
}

Test(telemetry, what_several_subscriptions_want_is_joined)
{
    begin();
    set("a", "metrics", "b.,a.");
    set("a", "interval.ms", "60000");
    set("b", "metrics", "a.,c.");
    set("b", "interval.ms", "2000");
    set("other", "metrics", "d.");
    set("other", "interval.ms", "100");
    set("other", "match", "client_id=nobody");
    cr_assert_eq(ask(), KE_NONE);
    cr_expect_str_eq(at.metrics, "a.,b.,c.");
    cr_expect_eq(at.interval_ms, 2000);
    int32_t before = at.subscription_id;
    set("all", "metrics", "*");
    cr_assert_eq(ask(), KE_NONE, "who asks after a change need not wait");
    cr_expect_str_eq(at.metrics, "*");
    cr_expect_neq(at.subscription_id, before);
    end();
}

Test(telemetry, all_brokers_find_the_same_number)
{
    begin();
    set("a", "metrics", "a.");
    set("b", "metrics", "b.");
    cr_assert_eq(ask(), KE_NONE);
    int32_t here = at.subscription_id;
    end();
    begin();
    set("b", "metrics", "b.");
    set("a", "metrics", "a.");
    at.subscription_id = here;
    cr_assert_eq(push((struct telemetry_push){0}), KE_NONE, "though this one was never asked");
    at.caller.id.bytes[3]++;
    cr_assert_eq(push((struct telemetry_push){0}), KE_UNKNOWN_SUBSCRIPTION_ID);
    end();
}

/* ---- when ---- */

Test(telemetry, without_a_subscription_nothing_is_kept)
{
    begin();
    for (int i = 0; i < 3; i++)
        cr_assert_eq(ask(), KE_NONE);
    cr_expect_str_eq(at.metrics, "");
    cr_expect_eq(at.interval_ms, 300000);
    cr_expect_eq(push((struct telemetry_push){0}), KE_UNKNOWN_SUBSCRIPTION_ID);
    cr_expect_eq(at.telemetry.by_id.count, 0);
    set("a", "metrics", "*");
    cr_assert_eq(ask(), KE_NONE);
    cr_expect_eq(at.telemetry.by_id.count, 1);
    set("a", "metrics", NULL);
    cr_assert_eq(ask(), KE_NONE);
    cr_expect_eq(at.telemetry.by_id.count, 0);
    end();
}

Test(telemetry, each_interval_has_one_question_and_one_answer)
{
    begin();
    set("a", "metrics", "*");
    set("a", "interval.ms", "1000");
    cr_expect_eq(ask(), KE_NONE);
    cr_expect_eq(ask(), KE_THROTTLING_QUOTA_EXCEEDED);
    cr_expect_eq(push((struct telemetry_push){0}), KE_NONE, "the first one need not wait");
    cr_expect_eq(push((struct telemetry_push){0}), KE_THROTTLING_QUOTA_EXCEEDED);
    cr_expect_eq(ask(), KE_THROTTLING_QUOTA_EXCEEDED);
    at.caller.now_ms += SECOND;
    cr_expect_eq(push((struct telemetry_push){0}), KE_NONE);
    cr_expect_eq(push((struct telemetry_push){.terminating = true}), KE_NONE, "nor does the last one");
    at.caller.now_ms += SECOND;
    cr_expect_eq(push((struct telemetry_push){0}), KE_INVALID_REQUEST, "it has said goodbye");
    cr_expect_eq(at.telemetry.throttled, 3);
    end();
}

Test(telemetry, a_change_is_heard_at_the_next_push)
{
    begin();
    set("a", "metrics", "a.");
    cr_assert_eq(ask(), KE_NONE);
    cr_assert_eq(push((struct telemetry_push){0}), KE_NONE);
    set("a", "metrics", "b.");
    cr_expect_eq(push((struct telemetry_push){0}), KE_UNKNOWN_SUBSCRIPTION_ID);
    cr_expect_eq(ask(), KE_NONE, "who was sent back may ask at once");
    cr_expect_str_eq(at.metrics, "b.");
    cr_expect_eq(push((struct telemetry_push){.compression = 9}), KE_UNSUPPORTED_COMPRESSION_TYPE);
    cr_expect_eq(ask(), KE_NONE);
    cr_expect_eq(push((struct telemetry_push){0}), KE_NONE);
    end();
}

Test(telemetry, the_silent_and_the_gone_are_forgotten)
{
    begin();
    set("a", "metrics", "*");
    set("a", "interval.ms", "30000");
    cr_assert_eq(ask(), KE_NONE);
    at.caller.now_ms += 90 * SECOND;
    telemetry_sweep(&at.telemetry, at.caller.now_ms);
    cr_assert(client());
    telemetry_sweep(&at.telemetry, at.caller.now_ms + 1);
    cr_assert_not(client());
    cr_assert_eq(ask(), KE_NONE);
    at.caller.conn = (const void *)(intptr_t)(CONN + 1); /* It has come by another way... */
    cr_assert_eq(push((struct telemetry_push){0}), KE_NONE);
    telemetry_conn_closed(&at.telemetry, (const void *)(intptr_t)CONN);
    cr_assert(client());
    telemetry_conn_closed(&at.telemetry, at.caller.conn);
    cr_assert_not(client());
    for (int i = 0; i < 100; i++) { /* ...and this one calls itself each time something else. */
        at.caller.id.bytes[5]++;
        cr_assert_eq(ask(), KE_NONE);
    }
    cr_assert_eq(at.telemetry.by_id.count, 1);
    cr_assert_eq(at.telemetry.by_conn.count, 1);
    end();
}

/* Java's clients go to another broker when they are busy, and say nothing of it. Each push is a bit late. */
Test(telemetry, who_moves_is_counted_by_one_broker_at_a_time)
{
    enum { EACH_MS = SECOND + 3 };
    static const struct sample some[] = {{"org.apache.kafka.x", NULL, NULL, 1, 0}};
    static const int path[] = {0, 0, 1, 1, 0, 1, 0, 0, 0};
    struct telemetry brokers[2];
    struct buf metrics = payload(some, 1);
    struct wanted wanted = {.id = 0};
    int missed_ms = 0;
    begin();
    set("a", "metrics", "*");
    set("a", "interval.ms", "1000");
    for (int b = 0; b < 2; b++)
        telemetry_init(&brokers[b]);
    cr_assert_eq(telemetry_ask(&brokers[0], at.image, &at.caller, &wanted), KE_NONE);
    struct telemetry_push push = {
        .subscription_id = wanted.id, .metrics = bytes_of(&metrics), .max_bytes = 1 << 20};
    for (size_t i = 0; i < countof(path); i++) {
        cr_assert_eq(telemetry_push(&brokers[path[i]], at.image, &at.caller, &push), KE_NONE);
        for (int ms = 0; ms < EACH_MS; ms++, at.caller.now_ms++) {
            int times = 0;
            for (int b = 0; b < 2; b++) {
                const struct telemetry_client *known =
                    map_get(&brokers[b].by_id, &at.caller.id, sizeof at.caller.id);
                times += known && telemetry_counts(known, at.caller.now_ms);
            }
            cr_assert_leq(times, 1, "twice, %d ms after push %zu", ms, i);
            missed_ms += !times;
        }
    }
    cr_expect_lt(missed_ms, 30, "%d ms", missed_ms);
    for (int b = 0; b < 2; b++)
        telemetry_free(&brokers[b]);
    vec_free(&wanted.metrics);
    buf_free(&metrics);
    end();
}

/* ---- what ---- */

Test(telemetry, figures_are_fit_for_prometheus)
{
    static const struct sample first[] = {
        {"org.apache.kafka.consumer.records.lag", "topic", "t", 12, 0},
        {"org.apache.kafka.consumer.records.lag", "topic", "t", 13, 0}, /* The same again. */
        {"org.apache.kafka.consumer.records.lag", "topic", "u", 14, 0},
        {"org.apache.kafka.producer.bytes", NULL, NULL, 15, 2},
        {"org.apache.kafka.producer.bytes.total", NULL, NULL, 16.5, 2},
        {"org.apache.kafka.producer.changes", NULL, NULL, 17, 1}, /* Since the last time only. */
        {"kafka.brokers", "client_id", "somebody else", 18, 0},   /* No client speaks for the broker. */
        {"org.apache.kafka.nothing", NULL, NULL, (double)NAN, 0},
        {"...", NULL, NULL, 1, 0},
    };
    static const struct sample second[] = {{"org.apache.kafka.x", "__my-label", "y", 1, 0}};
    struct buf one = payload(first, countof(first)), other = payload(second, countof(second)), packed = {0};
    begin();
    set("a", "metrics", "*");
    cr_assert_eq(ask(), KE_NONE);
    cr_assert_eq(push((struct telemetry_push){.metrics = bytes_of(&one)}), KE_NONE);
    cr_expect_str_eq(told(), "org_apache_kafka_consumer_records_lag{topic=t} 12\n"
                             "org_apache_kafka_consumer_records_lag{topic=u} 14\n"
                             "org_apache_kafka_producer_bytes_total* 15\n"
                             "org_apache_kafka_producer_changes 17\n"
                             "client_kafka_brokers 18\n");
    cr_expect_eq(client()->figures.count, 5);
    cr_expect_eq(client()->figures.left_out, 1);
    for (enum codec codec = CODEC_NONE; codec < CODEC_COUNT; codec++) {
        at.caller.now_ms += 300 * SECOND;
        packed.size = 0;
        codec_pack(codec, CODEC_LEVEL_DEFAULT, other.data, other.size, &packed);
        cr_assert_eq(
            push((struct telemetry_push){.compression = (int8_t)codec, .metrics = bytes_of(&packed)}),
            KE_NONE);
        cr_expect_str_eq(told(), "org_apache_kafka_x{my_label=y} 1\n", "it takes the place of all before");
    }
    end();
    buf_free(&one);
    buf_free(&other);
    buf_free(&packed);
}

Test(telemetry, bad_payloads_are_refused_and_change_nothing)
{
    static const struct sample good[] = {{"org.apache.kafka.x", NULL, NULL, 1, 0}};
    struct buf known = payload(good, 1), bomb = {0}, zeros = {0}, many = {0};
    begin();
    set("a", "metrics", "*");
    set("a", "interval.ms", "100");
    cr_assert_eq(ask(), KE_NONE);
    cr_assert_eq(push((struct telemetry_push){.metrics = bytes_of(&known)}), KE_NONE);
    buf_put_zero(&zeros, 100 << 20);
    codec_pack(CODEC_GZIP, CODEC_LEVEL_DEFAULT, zeros.data, zeros.size, &bomb);
    for (int i = 0; i < 1 << 18; i++) /* As many resources as there can be, each of them empty. */
        buf_put(&many, "\x0a", 2);
    const struct {
        int8_t compression;
        struct bytes metrics;
        int16_t error;
    } cases[] = {
        {CODEC_NONE, {(const uint8_t *)"\x0a\x7f", 2}, KE_INVALID_RECORD},
        {CODEC_ZSTD, bytes_of(&known), KE_INVALID_RECORD},
        {CODEC_NONE, {zeros.data, (1 << 20) + 1}, KE_TELEMETRY_TOO_LARGE},
        {CODEC_GZIP, bytes_of(&bomb), KE_TELEMETRY_TOO_LARGE},
        {CODEC_NONE, bytes_of(&many), KE_TELEMETRY_TOO_LARGE},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        at.caller.now_ms += SECOND;
        cr_expect_eq(
            push((struct telemetry_push){.compression = cases[i].compression, .metrics = cases[i].metrics}),
            cases[i].error, "%zu", i);
        cr_expect_str_eq(told(), "org_apache_kafka_x 1\n");
    }
    end();
    buf_free(&known);
    buf_free(&bomb);
    buf_free(&zeros);
    buf_free(&many);
}

Test(telemetry, memory_has_an_end)
{
    enum { SAMPLES = 4000 };
    static struct sample samples[SAMPLES];
    static char labels[SAMPLES][200];
    for (int i = 0; i < SAMPLES; i++) {
        snprintf(labels[i], sizeof labels[i], "%0199d", i);
        samples[i] = (struct sample){"org.apache.kafka.x", "partition", labels[i], i, 0};
    }
    struct buf much = payload(samples, SAMPLES);
    begin();
    set("a", "metrics", "*");
    for (int i = 0; i < 30; i++) {
        at.caller.id.bytes[9] = (uint8_t)i;
        at.caller.conn = (const void *)(intptr_t)(CONN + i);
        cr_assert_eq(ask(), KE_NONE);
        cr_assert_eq(push((struct telemetry_push){.metrics = bytes_of(&much)}), KE_NONE);
        cr_assert_eq(client()->figures.count + client()->figures.left_out, SAMPLES);
        cr_assert_leq(at.telemetry.bytes, (size_t)TELEMETRY_MEMORY_MAX);
    }
    cr_assert_eq(client()->figures.count, 0, "who comes too late is only listed");
    cr_assert_eq(at.telemetry.by_id.count, 30);
    while (at.telemetry.by_conn.count)
        telemetry_conn_closed(&at.telemetry,
                              ((const struct telemetry_client *)(void *)at.telemetry.clients.next)->conn);
    cr_assert_eq(at.telemetry.bytes, 0);
    end();
    buf_free(&much);
}
