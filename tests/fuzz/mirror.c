/* mirror.c - a mirror's settings, and a node whose source cluster may say anything; see fuzz.h. */
#include "broker/base/metadata/mirror_settings.h"
#include "broker/base/metadata/stale_note.h"
#include "broker/base/net/header.h"
#include "broker/node/node.h"
#include "protocol/list_offsets.h"
#include "tests/bench/lab.h"
#include "tests/fuzz/dream.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

enum { STEPS_MAX = 12, STEP_MS = 300, SOURCE_BROKER = 5 };

/* ---- settings ---- */

static void check_addresses(struct str text)
{
    struct source_address addresses[SOURCE_BOOTSTRAP_MAX], again[SOURCE_BOOTSTRAP_MAX];
    int count = source_addresses_parse(text, addresses);
    for (int i = 0; i < count; i++) {
        struct buf one = {0};
        bool brackets = strpbrk(addresses[i].host, ":%") != NULL;
        buf_printf(&one, "%s%s%s:%d", brackets ? "[" : "", addresses[i].host, brackets ? "]" : "",
                   addresses[i].port);
        verify(source_addresses_parse((struct str){(char *)one.data, (int32_t)one.size}, again) == 1);
        verify(again[0].port == addresses[i].port && strcmp(again[0].host, addresses[i].host) == 0);
        buf_free(&one);
    }
}

/* The first byte picks the setting, and the rest is its value. */
void fuzz_mirror_settings(const uint8_t *data, size_t size)
{
    if (size == 0)
        return;
    const struct mirror_option *option = &mirror_options[data[0] % mirror_option_count];
    struct str value = {(const char *)data + 1, (int32_t)size - 1};
    struct buf why = {0};
    bool good = mirror_option_check(option, value, &why);
    verify(good == (why.size == 0));
    if (option->type == MIRROR_SERVERS)
        check_addresses(value);
    if (good && option->type == MIRROR_NUMBER) {
        char *text = mem_copy_text(value.data, (size_t)value.size);
        int64_t number = strtoll(text, NULL, 10);
        verify(number >= option->min && number <= option->max);
        mem_free(text);
    }
    buf_free(&why);
}

void fuzz_stale_note(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct stale_note note = stale_note_parse((struct str){(const char *)data, (int32_t)size});
    struct stale_note again = stale_note_parse(stale_note_print(&note, &arena));

    verify(again.first == note.first && again.last == note.last && again.end == note.end);
    verify(again.done_count == note.done_count && memcmp(again.done, note.done, sizeof note.done) == 0);
    arena_free(&arena);
}

/* ---- the source. A zero byte chooses what a good one would say, so that the copy gets far. ---- */

static struct dream source; /* The lab knows no context. */
static int64_t source_end;
static bool is_compacted; /* And any delay may hide a tombstone. */

static uint8_t choose(void)
{
    return cursor_u8(&source.in);
}

static int64_t mostly(int64_t usual)
{
    uint8_t choice = choose();
    return choice < 192   ? usual
           : choice < 224 ? (int64_t)((uint64_t)usual + choice - 208)
                          : dream_number(&source);
}

static void tell_versions(struct api_versions_response *response)
{
    int16_t older = (int16_t)(choose() % 8);
    wire_array(&source.memory, &response->api_keys, api_versions_response_api_key, WIRE_KAFKA_API_COUNT);
    for (int key = 0; key < WIRE_KAFKA_API_COUNT; key++)
        response->api_keys.items[key] = (struct api_versions_response_api_key){
            (int16_t)key, 0,
            (int16_t)(wire_apis[key].name ? wire_apis[key].request->max_version - older : -1)};
}

static void tell_metadata(struct metadata_response *response)
{
    struct arena *arena = &source.memory;
    response->cluster_id = STR("source");
    wire_array(arena, &response->brokers, metadata_response_broker, 1);
    response->brokers.items[0] =
        (struct metadata_response_broker){SOURCE_BROKER, STR("source"), 9092, STR_NULL};
    wire_array(arena, &response->topics, metadata_response_topic, 1);
    struct metadata_response_topic *topic = &response->topics.items[0];
    topic->name = STR("t");
    topic->topic_id.bytes[0] = (uint8_t)mostly(1);
    wire_array(arena, &topic->partitions, metadata_response_partition, 1);
    struct metadata_response_partition *partition = &topic->partitions.items[0];
    partition->leader_id = SOURCE_BROKER;
    partition->leader_epoch = (int32_t)mostly(3);
    partition->replica_nodes.items = &partition->leader_id;
    partition->replica_nodes.count = 1;
}

static void tell_configs(struct describe_configs_response *response)
{
    wire_array(&source.memory, &response->results, describe_configs_response_result, 1);
    struct describe_configs_response_result *result = &response->results.items[0];
    result->resource_type = RESOURCE_TOPIC;
    result->resource_name = STR("t");
    if (is_compacted) {
        wire_array(&source.memory, &result->configs, describe_configs_response_config, 2);
        result->configs.items[0].name = STR("cleanup.policy");
        result->configs.items[0].value = STR("compact");
        result->configs.items[1].name = STR("delete.retention.ms");
        result->configs.items[1].value = STR("0");
        return;
    }

    int32_t count = choose() % 4;
    wire_array(&source.memory, &result->configs, describe_configs_response_config, count);
    for (int32_t i = 0; i < result->configs.count; i++) {
        result->configs.items[i].name = dream_text(&source, false);
        result->configs.items[i].value = dream_text(&source, true);
        result->configs.items[i].config_source = 1;
    }
}

static void tell_offsets(const struct list_offsets_request *request, struct list_offsets_response *response)
{
    wire_array(&source.memory, &response->topics, list_offsets_response_topic, 1);
    response->topics.items[0].name = STR("t");
    wire_array(&source.memory, &response->topics.items[0].partitions, list_offsets_response_partition, 1);
    response->topics.items[0].partitions.items[0].offset =
        mostly(request->topics.items[0].partitions.items[0].timestamp == OFFSET_EARLIEST ? 0 : source_end);
}

static void tell_epoch_end(struct offset_for_leader_epoch_response *response)
{
    wire_array(&source.memory, &response->topics, offset_for_leader_epoch_response_topic, 1);
    struct offset_for_leader_epoch_response_topic *topic = &response->topics.items[0];
    topic->topic = STR("t");
    wire_array(&source.memory, &topic->partitions, offset_for_leader_epoch_response_partition, 1);
    topic->partitions.items[0].leader_epoch = (int32_t)mostly(1);
    topic->partitions.items[0].end_offset = mostly(source_end);
}

/* Its checksum is right, whatever its header says. Yields its next offset, if it has one. */
static int64_t put_batch(int64_t offset, struct buf *out)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    size_t at = out->size;
    uint8_t kind = choose();
    meta.producer_id = kind & 3 ? kind >> 6 : -1;
    meta.producer_epoch = (int16_t)mostly(0);
    meta.attributes = kind & 2 ? BATCH_TRANSACTIONAL : 0;
    batch_add(&writer, &(struct record_data){.key = {&kind, 1}, .value = {NULL, -1}});
    if ((kind & 3) == 3)
        txn_marker_write(meta.producer_id, meta.producer_epoch, (struct txn_marker){kind & 4, 0}, 0, out);
    else
        batch_finish(&writer, &meta, out);
    buf_free(&writer.records);
    offset = mostly(offset);
    batch_stamp(out->data + at, offset, (int32_t)mostly(1));
    if (kind & 8) {
        size_t place = BATCH_ATTRIBUTES_AT + choose() % (out->size - at - BATCH_ATTRIBUTES_AT);
        out->data[at + place] = choose();
        fuzz_sign(out->data + at, out->size - at);
    }
    return offset < INT64_MAX ? offset + 1 : offset;
}

static void tell_records(const struct fetch_request *request, struct fetch_response *response)
{
    const struct fetch_request_topic *asked = &request->topics.items[0];
    int64_t next = asked->partitions.items[0].fetch_offset;
    struct buf bytes = {0};
    for (int count = cursor_left(&source.in) ? 1 + choose() % 4 : 0; count > 0; count--)
        next = put_batch(next, &bytes);
    source_end = next > source_end ? next : source_end;
    wire_array(&source.memory, &response->topics, fetch_response_topic, 1);
    struct fetch_response_topic *topic = &response->topics.items[0];
    topic->topic = asked->topic;
    topic->topic_id = asked->topic_id;
    wire_array(&source.memory, &topic->partitions, fetch_response_partition, 1);
    struct fetch_response_partition *out = &topic->partitions.items[0];
    struct str kept =
        arena_str(&source.memory, (struct str){bytes.size ? (char *)bytes.data : "", (int32_t)bytes.size});
    out->high_watermark = mostly(source_end);
    out->log_start_offset = mostly(0);
    out->records = (struct records){.data = (const uint8_t *)kept.data, .size = kept.size};
    response->throttle_time_ms = bytes.size ? 20 : STEP_MS; /* The lab's sockets have no long poll. */
    buf_free(&bytes);
}

static const void *make_response(const struct request_header *header, const void *request)
{
    const struct wire_message *message = wire_apis[header->key].response;
    void *response = wire_make(&source.memory, message->fields, 1);
    source.items = 0;
    if (choose() >= 224)
        return dream_message(&source, message, header->version);
    switch (header->key) {
    case API_API_VERSIONS: tell_versions(response); break;
    case API_METADATA: tell_metadata(response); break;
    case API_DESCRIBE_CONFIGS: tell_configs(response); break;
    case API_LIST_OFFSETS: tell_offsets(request, response); break;
    case API_OFFSET_FOR_LEADER_EPOCH: tell_epoch_end(response); break;
    case API_FETCH: tell_records(request, response); break;
    default: return dream_message(&source, message, header->version);
    }
    return response;
}

static void answer(struct cursor *in, struct buf *out)
{
    struct request_header header;
    struct arena arena = {0};
    void *request;
    verify(header_take(in, &header) && wire_apis[header.key].response);
    const struct wire_api *api = &wire_apis[header.key];
    verify(wire_decode(api->request, header.version, in, &arena, &request) == OK);
    dream_hear(&source, api->request, header.version, request);
    header_put_answer(out, &header);
    wire_encode(api->response, header.version, make_response(&header, request), out, NULL);
    arena_free(&arena);
}

/* ---- the operator ---- */

static void take_created(const void *response)
{
    verify(((const struct alter_mirror_response *)response)->error_code == KE_NONE);
}

static void operate(uint8_t what)
{
    struct alter_mirror_request request = {
        .name = STR("m1"), .action = (int8_t)(MIRROR_PAUSE + what % 3), .force = what & 4};
    source.items = 0;
    if (what >= 240)
        lab_ask(1, API_ALTER_MIRROR, 0, dream_message(&source, wire_apis[API_ALTER_MIRROR].request, 0), NULL);
    else if (what >= 192)
        lab_ask(1, API_ALTER_MIRROR, 0, &request, NULL);
    else
        lab_ask(1, API_DESCRIBE_MIRRORS, 0, &(struct describe_mirrors_request){.name = STR_NULL}, NULL);
}

void fuzz_mirror(const uint8_t *data, size_t size)
{
    struct alter_mirror_request_config configs[] = {
        {STR("bootstrap.servers"), STR("source:9092")},
        {STR("mirror.unclean.leader.election.enable"), STR("true")},
        {STR("topic.config.sync.ms"), STR("500")},
        {STR("consumer.offset.sync.ms"), STR("500")},
        {STR("acl.sync.ms"), STR("500")}};
    source = (struct dream){.in = cursor_of(data, size)};
    source_end = 0;
    is_compacted = size % 7 == 0;
    lab_begin_wild(size % 2 ? "offsets.topic.num.partitions=1\nnum.io.threads=2\n"
                            : "offsets.topic.num.partitions=1\nnum.io.threads=1\n",
                   answer);
    while (!node_serves_clients(lab_node(1)))
        lab_wait_ms(10);
    lab_ask(1, API_ALTER_MIRROR, 0,
            &(struct alter_mirror_request){.name = STR("m1"), .configs = {configs, countof(configs)}},
            take_created);
    for (int i = 0; i < STEPS_MAX && cursor_left(&source.in) > 0; i++) {
        lab_wait_ms(STEP_MS);
        verify(lab_is_up());
        node_check(lab_node(1));
        operate(choose());
    }
    lab_end();
    dream_free(&source);
}
