/*
 * node.c - a whole node, to which clients, operators and other nodes say whatever they like; see fuzz.h.
 *
 * Whoever comes by the listener for clients may get any answer, or none, but the node lives on, and each
 * answer can be read. It also starts again with whatever that has left on its disk. Those who come as
 * controllers and brokers of its own cluster can make it end itself, in good order.
 */
#include "broker/base/metadata/image.h"
#include "broker/base/net/header.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "common/config.h"
#include "messages.h"
#include "tests/bench/lab.h"
#include "tests/fuzz/dream.h"
#include "tests/fuzz/fuzz.h"

#include <stdio.h>

enum {
    PATIENCE_MS = 20,
    REQUESTS_MAX = 40,
    ASKED_MAX = 2 * REQUESTS_MAX,
    WAITED_MAX_MS = 20000,
    STARTS_MAX = 3
};

/* ---- requests ---- */

struct line {
    struct tube *tube; /* NULL: to be opened. */
    struct request_header asked[ASKED_MAX];
    int asked_count, done_count;
    struct buf heard; /* The beginning of an answer. */
};

struct visit {
    struct dream dream;
    struct line lines[2]; /* By door. */
    bool as_controller;   /* Somebody came by that door. */
    int32_t number;       /* Of the next request. */
    int64_t waited_ms;
    int starts;
};

/* However late they come, they come in order, and only who writes may want none. */
static void hear_answer(struct visit *visit, struct line *line, struct cursor in)
{
    struct arena arena = {0};
    const struct request_header *header;
    void *body;
    verify(cursor_left(&in) >= 4);
    do {
        verify(line->done_count < line->asked_count);
        header = &line->asked[line->done_count++];
    } while (header->key == API_PRODUCE && header->correlation_id != (int32_t)get_be32(in.at));
    verify(header_take_answer(&in, header->key, header->version) == header->correlation_id);
    if (header->key == API_API_VERSIONS) /* That may be answered in another version. */
        return;
    const struct wire_message *message = wire_apis[header->key].response;
    verify(wire_decode(message, header->version, &in, &arena, &body) == OK);
    dream_hear(&visit->dream, message, header->version, body);
    arena_free(&arena);
}

static void hear_answers(struct visit *visit, struct line *line)
{
    struct buf *heard = &line->heard;
    while (heard->size >= 4 && heard->size - 4 >= get_be32(heard->data)) {
        size_t size = get_be32(heard->data);
        hear_answer(visit, line, cursor_of(heard->data + 4, size));
        heard->size -= 4 + size;
        memmove(heard->data, heard->data + 4 + size, heard->size);
    }
}

static void hang_up(struct line *line)
{
    if (line->tube)
        lab_hang_up(line->tube);
    buf_free(&line->heard);
    *line = (struct line){0};
}

static void say(struct visit *visit, enum lab_door door, struct request_header header, const void *body)
{
    struct buf request = {0};
    header.correlation_id = visit->number++;
    buf_put_u32(&request, 0);
    header_put(&request, &header);
    wire_encode(wire_apis[header.key].request, header.version, body, &request, NULL);
    put_be32(request.data, (uint32_t)request.size - 4);
    struct line *line = &visit->lines[door];
    if (!line->tube)
        line->tube = lab_dial(door);
    visit->as_controller |= door == LAB_CONTROLLERS;
    line->asked[line->asked_count++] = header;
    bool open = lab_say(line->tube, request.data, request.size, PATIENCE_MS, &line->heard);
    hear_answers(visit, line);
    if (!open)
        hang_up(line);
    buf_free(&request);
}

static void say_as_admin(struct visit *visit, int16_t key, int16_t version, const void *body)
{
    say(visit, LAB_CLIENTS, (struct request_header){key, version, 0, STR("__admin_client"), {0}}, body);
}

static void ask(struct visit *visit, uint8_t key, uint8_t how)
{
    const struct wire_message *message = wire_apis[key].request;
    if (!message)
        return;
    int16_t version =
        (int16_t)(message->max_version - (how >> 1) % (message->max_version - message->min_version + 1));
    struct request_header header = {key, version, 0, how & 128 ? STR("__admin_client") : STR("c"), {0}};
    say(visit, how & 1 ? LAB_CONTROLLERS : LAB_CLIENTS, header,
        dream_message(&visit->dream, message, version));
}

/* ---- what chance would hardly find ---- */

static void pass_time(struct visit *visit, uint8_t how)
{
    const int64_t spans_ms[] = {50, 300, 1100, 3100}, day_ms = 86400000;
    const int64_t clocks_ms[] = {0, 1000000, 8 * day_ms, -day_ms};
    int64_t span_ms = spans_ms[how % countof(spans_ms)];
    lab_turn_clock(1, clocks_ms[how / countof(spans_ms) % countof(clocks_ms)]);
    if ((visit->waited_ms += span_ms) <= WAITED_MAX_MS)
        lab_wait_ms(span_ms);
}

static void start_again(struct visit *visit, uint8_t how)
{
    if (++visit->starts > STARTS_MAX)
        return;
    for (size_t i = 0; i < countof(visit->lines); i++)
        hang_up(&visit->lines[i]);
    switch (how % 3) {
    case 0: lab_stop(1); break;
    case 1: lab_kill(1); break;
    default: lab_cut_power(1, how); break;
    }
    lab_start(1);
}

/* Who calls himself __admin_client may write to internal topics. Coordinators meet it when they load. */
static void forge_record(struct visit *visit, uint8_t how)
{
    static const char *const topics[] = {"__consumer_offsets", "__transaction_state", "__share_group_state"};
    struct dream *dream = &visit->dream;
    size_t at = cursor_u8(&dream->in) % wire_data_count;
    while (!strstr(wire_data[at]->name, "_key")) /* Its value is the next one. */
        at = (at + 1) % wire_data_count;
    const struct wire_message *key = wire_data[at];
    int8_t type = key == &transaction_log_key_message ? COORDINATOR_TXN
                  : key == &share_snapshot_key_message || key == &share_update_key_message
                      ? COORDINATOR_SHARE
                      : COORDINATOR_GROUP;
    struct record_data record = {.key = dream_versioned(dream, key, how >> 5), .value = {NULL, -1}};
    if (!(how & 2))
        record.value = dream_versioned(dream, wire_data[at + 1], how >> 2);
    struct batch_writer writer = {0};
    struct buf batch = {0};
    batch_add(&writer, &record);
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);
    struct produce_request_partition partition = {how & 1, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = str_of(topics[type]), .partitions = {&partition, 1}};
    say_as_admin(visit, API_FIND_COORDINATOR, 3, /* That makes the topic. */
                 &(struct find_coordinator_request){.key = STR("g"), .key_type = type});
    say_as_admin(visit, API_PRODUCE, 9,
                 &(struct produce_request){.transactional_id = STR_NULL, .acks = 1, .topics = {&topic, 1}});
    buf_free(&writer.records);
    buf_free(&batch);
}

static struct str dream_value(struct dream *dream, const struct option *option)
{
    uint8_t choice = cursor_u8(&dream->in);
    const char *word = option->choices;
    if (choice & 128)
        return dream_text(dream, true);
    if (option->type == OPTION_BOOLEAN)
        return choice & 1 ? STR("true") : STR("false");
    for (; word && choice > 0 && strchr(word, '|'); choice--)
        word = strchr(word, '|') + 1;
    if (word)
        return (struct str){word, (int32_t)strcspn(word, "|")};
    int64_t number = choice % 4 == 0 ? option->min : choice % 4 == 1 ? option->max : dream_number(dream);
    return arena_printf(&dream->memory, "%lld", (long long)number);
}

/* Any setting that there is, mostly at an end of its range. */
static void change_setting(struct visit *visit, uint8_t how)
{
    struct dream *dream = &visit->dream;
    uint16_t which = cursor_u16(&dream->in);
    struct incremental_alter_configs_request_config config = {0};
    struct incremental_alter_configs_request_resource resource = {.configs = {&config, 1}};
    const struct option *option = &broker_options[which % broker_option_count];
    const struct topic_option *own = how % 4 == 0   ? &topic_options[which % topic_option_count]
                                     : how % 4 == 1 ? &group_options[which % group_option_count]
                                                    : NULL;
    resource.resource_type = !own ? RESOURCE_BROKER : how % 4 ? RESOURCE_GROUP : RESOURCE_TOPIC;
    resource.resource_name = own ? dream_text(dream, false) : how % 4 == 2 ? STR("") : STR("1");
    config.name = str_of(own ? own->name : option->name);
    config.value = dream_value(dream, own ? &own->option : option);
    say_as_admin(visit, API_INCREMENTAL_ALTER_CONFIGS, 1,
                 &(struct incremental_alter_configs_request){.resources = {&resource, 1}});
}

/* These have the keys that Kafka 4 has given up. */
static void do_something(struct visit *visit)
{
    uint8_t how = cursor_u8(&visit->dream.in), key = cursor_u8(&visit->dream.in) % WIRE_KAFKA_API_COUNT;
    visit->dream.items = 0;
    switch (key) {
    case 4: pass_time(visit, how); break;
    case 5: start_again(visit, how); break;
    case 6: forge_record(visit, how); break;
    case 7: change_setting(visit, how); break;
    default: ask(visit, key, how); break;
    }
}

/* Every other input meets a node with two data loops. It lives until the next call. */
static const char *with_loops(const char *settings, size_t size)
{
    static char text[2000];
    snprintf(text, sizeof text, "%snum.io.threads=%zu\n", settings, 1 + size % 2);
    return text;
}

/* What takes minutes elsewhere happens within seconds. */
static const char hasty[] =
    "auto.create.topics.enable=true\nnum.partitions=1\nlog.dirs=/data,/more\n"
    "offsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2\n"
    "share.coordinator.state.topic.num.partitions=2\n"
    "log.retention.check.interval.ms=1000\nlog.cleaner.backoff.ms=1000\noffsets.retention.check.interval.ms="
    "1000\n"
    "transaction.remove.expired.transaction.cleanup.interval.ms=1000\n"
    "group.initial.rebalance.delay.ms=0\ngroup.streams.initial.rebalance.delay.ms=0\ngroup.min.session."
    "timeout.ms=1\n"
    "group.consumer.min.heartbeat.interval.ms=1000\ngroup.consumer.heartbeat.interval.ms=1000\n"
    "group.consumer.min.session.timeout.ms=3000\ngroup.consumer.session.timeout.ms=3000\n"
    "group.share.min.heartbeat.interval.ms=1000\ngroup.share.heartbeat.interval.ms=1000\n"
    "group.share.min.session.timeout.ms=3000\ngroup.share.session.timeout.ms=3000\n"
    "group.streams.min.heartbeat.interval.ms=1000\ngroup.streams.heartbeat.interval.ms=1000\n"
    "group.streams.min.session.timeout.ms=3000\ngroup.streams.session.timeout.ms=3000\n";

void fuzz_node(const uint8_t *data, size_t size)
{
    struct visit visit = {.dream = {.in = cursor_of(data, size)}};
    lab_begin_wild(with_loops(hasty, size), NULL);
    verify(lab_is_up());
    for (int i = 0; i < REQUESTS_MAX && cursor_left(&visit.dream.in) > 0 && lab_is_up(); i++)
        do_something(&visit);
    verify(lab_is_up() || visit.as_controller);
    lab_end();
    for (size_t i = 0; i < countof(visit.lines); i++)
        buf_free(&visit.lines[i].heard);
    dream_free(&visit.dream);
}

/* ---- answers ---- */

static struct dream answers; /* The lab knows no context. */

/* Mostly right, so that the node goes on to its next question. */
static void answer(struct cursor *request, struct buf *out)
{
    struct request_header header;
    verify(header_take(request, &header) && wire_apis[header.key].response);
    const struct wire_message *message = wire_apis[header.key].response;
    struct arena arena = {0};
    void *body;
    verify(wire_decode(wire_apis[header.key].request, header.version, request, &arena, &body) == OK);
    dream_hear(&answers, wire_apis[header.key].request, header.version, body);
    arena_free(&arena);
    header_put_answer(out, &header);
    answers.items = 0;
    wire_encode(message, header.version, dream_message(&answers, message, header.version), out, NULL);
}

/* A broker whose controllers and fellow brokers have gone mad. */
void fuzz_answers(const uint8_t *data, size_t size)
{
    answers = (struct dream){.in = cursor_of(data, size)};
    const char *settings =
        "process.roles=broker\nlisteners=PLAINTEXT://n1:9092\ncontroller.quorum.voters=2@n2:9093\n";
    lab_begin_wild(with_loops(settings, size), answer);
    for (int turns = 0; turns < REQUESTS_MAX && cursor_left(&answers.in) > 0 && lab_is_up(); turns++)
        lab_wait_ms(PATIENCE_MS * 10);
    lab_end();
    dream_free(&answers);
}

/* ---- HTTP ---- */

/* One node is enough for all: a request seldom changes anything. */
void fuzz_admin(const uint8_t *data, size_t size)
{
    static bool begun;
    struct buf answer = {0};
    if (!begun)
        lab_begin_wild("admin.access=full\n", NULL);
    begun = true;
    struct tube *tube = lab_dial_http(lab_http_parser());
    lab_say(tube, data, size, PATIENCE_MS, &answer);
    verify(lab_is_up() &&
           (answer.size == 0 || (answer.size > 12 && memcmp(answer.data, "HTTP/1.1 ", 9) == 0)));
    lab_hang_up(tube);
    lab_wait_ms(1);
    buf_free(&answer);
}

/* ---- the start ---- */

/* One of the files from which a node learns what its cluster is like. The first byte says which, and
 * whether its checksums are made right. */
void fuzz_startup(const uint8_t *data, size_t size)
{
    static const char *const names[] = {
        "/data/bootstrap.checkpoint",
        "/data/__cluster_metadata-0/00000000000000000010-0000000001.checkpoint",
        "/data/__cluster_metadata-0/00000000000000000000.log",
    };
    if (size == 0)
        return;
    uint8_t *copy = data[0] & 128 ? mem_copy(data + 1, size - 1) : fuzz_sign_all(data + 1, size - 1);
    lab_put_file(names[data[0] % countof(names)], copy, size - 1);
    mem_free(copy);
    lab_begin_wild("process.roles=controller\nlisteners=CONTROLLER://n1:9093\n", NULL);
    if (lab_is_up())
        lab_wait_ms(PATIENCE_MS);
    lab_end();
}
