/* delete_records.c - `kafka-delete-records`: partitions begin later from now on. */
#include "broker/tools/cli/kafka/errors.h"
#include "broker/tools/cli/kafka/places.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/routes.h"

enum { PATIENCE_MS = 30000, PAUSE_MS = 50 };

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONFIG("command-config"),
    {"offset-json-file", "FILE",
     "{\"partitions\":[{\"topic\":\"t\",\"partition\":0,\"offset\":5}],\"version\":1}; -1: all records"},
    {0}};

static void read_offsets(struct places *places, struct admin *admin)
{
    const struct opts *opts = admin->opts;
    struct json_list list = places_json(admin, opts_text(opts, "offset-json-file"), "partitions");
    int64_t offset = 0;
    if (!list.items)
        opts_fail(opts, "Missing partitions field");
    for (size_t i = 0; i < json_array_size(list.items); i++) {
        struct place *place = places_add_json(places, admin, &list, i);
        if (!json_int(json_object_get(json_array_get(list.items, i), "offset"), -1, INT64_MAX, &offset))
            places_json_fail(admin, &list, i, "Each partition needs an offset, or -1");
        place->timestamp = offset;
    }
    json_decref(list.items);
}

static void ask_leader(struct admin *admin, struct places *places, bool *open, int32_t leader)
{
    struct delete_records_request *request = wire_new(&admin->arena, delete_records_request);
    void *answer;
    wire_array(&admin->arena, &request->topics, delete_records_request_topic, (int32_t)places->items.count);
    request->topics.count = 0;
    request->timeout_ms = CALL_MS;
    for (size_t i = 0; i < places->items.count; i++) {
        const struct place *place = &places->items.items[i];
        if (!open[i] || place->leader != leader)
            continue;
        struct delete_records_request_topic *topic = &request->topics.items[request->topics.count++];
        topic->name = place->topic;
        wire_array(&admin->arena, &topic->partitions, delete_records_request_partition, 1);
        topic->partitions.items[0].partition_index = place->partition;
        topic->partitions.items[0].offset = place->timestamp;
    }
    if (!request->topics.count ||
        client_ask(admin->client, leader, API_DELETE_RECORDS, 2, request, &admin->arena, &answer))
        return;
    const struct delete_records_response *response = answer;
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct delete_records_response_partition *from =
                &response->topics.items[t].partitions.items[p];
            struct place *place = places_find(places, response->topics.items[t].name, from->partition_index);
            if (!place || routes_heal(from->error_code))
                continue;
            open[place - places->items.items] = false;
            place->error = from->error_code;
            place->offset = from->low_watermark;
        }
}

static void delete_them(struct admin *admin, struct places *places)
{
    int64_t until = client_now(admin->client) + PATIENCE_MS;
    bool *open = arena_alloc(&admin->arena, places->items.count + 1), left = true;
    memset(open, true, places->items.count + 1);
    for (; left && client_now(admin->client) < until; cluster_pause(admin->client, left ? PAUSE_MS : 0)) {
        places_lead(admin, places);
        for (int32_t b = 0; b < admin->cluster->brokers.count; b++)
            ask_leader(admin, places, open, admin->cluster->brokers.items[b].broker_id);
        left = false;
        for (size_t i = 0; i < places->items.count; i++)
            left |= open[i] && !places->items.items[i].error;
    }
    for (size_t i = 0; i < places->items.count; i++)
        if (open[i] && !places->items.items[i].error)
            places->items.items[i].error = KE_REQUEST_TIMED_OUT;
}

static int run(struct opts *opts)
{
    struct admin admin;
    struct places places = {0};
    opts_need(opts, "bootstrap-server");
    opts_need(opts, "offset-json-file");
    admin_open(&admin, opts);
    read_offsets(&places, &admin);
    places_refuse_twins(&places, &admin, "Offset json file contains duplicate topic partitions: ");
    puts("Executing records delete operation");
    delete_them(&admin, &places);
    puts("Records delete operation completed:");
    for (size_t i = 0; i < places.items.count; i++) {
        const struct place *place = &places.items.items[i];
        if (place->error)
            printf("partition: %.*s-%d\terror: %.*s\n", STR_ARG(place->topic), place->partition,
                   STR_ARG(exception_text(&admin.arena, place->error, STR_NULL)));
        else
            printf("partition: %.*s-%d\tlow_watermark: %lld\n", STR_ARG(place->topic), place->partition,
                   (long long)place->offset);
    }
    places_free(&places);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_delete_records = {.name = "kafka-delete-records",
                                          .run = run,
                                          .help = "Delete the oldest records of partitions.",
                                          .flags = flags};
