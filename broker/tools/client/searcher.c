/* searcher.c - see searcher.h. */
#include "broker/tools/client/searcher.h"

#include "broker/base/metadata/mirrors.h"
#include "protocol/search_records.h"

#include <stdio.h>

enum { RESPONSE_BYTES = 1024 * 1024, SEARCH_MS = 500 };

/* An unknown request would close the connection. Version 0 comes first, since old brokers have no other. */
static int ask_level(struct client *client, int32_t broker, struct arena *arena)
{
    const struct api_versions_request request = {.client_software_name = STR("cairn"),
                                                 .client_software_version = STR("1"),
                                                 .cluster_id = STR_NULL,
                                                 .node_id = -1};
    void *body;
    bool has_features = false;
    if (client_ask(client, broker, API_API_VERSIONS, 0, &request, arena, &body))
        return 0;
    const struct api_versions_response *response = body;
    for (int32_t i = 0; i < response->api_keys.count; i++)
        has_features |= response->api_keys.items[i].api_key == API_API_VERSIONS &&
                        response->api_keys.items[i].max_version >= 4;
    if (!has_features || client_ask(client, broker, API_API_VERSIONS, 4, &request, arena, &body))
        return 0;
    response = body;
    for (int32_t i = 0; i < response->supported_features.count; i++)
        if (str_is(response->supported_features.items[i].name, CAIRN_FEATURE))
            return response->supported_features.items[i].max_version;
    return 0;
}

static bool can_search(struct searcher *searcher, int32_t broker)
{
    struct client *client = searcher->reader->routes->client;
    if (broker < 0 || !client_peer(client, broker))
        return false;
    if (!map_get_int(&searcher->levels, broker)) {
        struct arena arena = {0};
        map_put_int(&searcher->levels, broker, (void *)((intptr_t)ask_level(client, broker, &arena) + 1));
        arena_free(&arena);
    }
    return (intptr_t)map_get_int(&searcher->levels, broker) - 1 >= CAIRN_HTTP_API;
}

static void put_sized(struct buf *out, struct bytes bytes)
{
    buf_put_varint(out, bytes.size);
    buf_put(out, bytes.data, bytes.size > 0 ? (size_t)bytes.size : 0);
}

/* false: it was truncated. */
static bool hand_out(struct reader *reader, const struct reading *reading,
                     const struct search_records_response_record *found)
{
    struct buf headers = {0};
    bool is_whole = found->key.size == found->key_size && found->value.size == found->value_size &&
                    found->headers.count == found->header_count;
    for (int32_t i = 0; i < found->headers.count; i++) {
        const struct search_records_response_header *header = &found->headers.items[i];
        is_whole &= header->name.size == header->name_size && header->value.size == header->value_size;
        put_sized(&headers, header->name);
        put_sized(&headers, header->value);
    }
    struct record record = {.offset = found->offset,
                            .timestamp = found->timestamp,
                            .key = found->key,
                            .value = found->value,
                            .header_count = found->header_count,
                            .headers = cursor_of(headers.data, headers.size)};
    if (is_whole)
        reader->on_record(reader->context, reading, &record);
    buf_free(&headers);
    return is_whole;
}

/* false: the reader has to go on. */
static bool take_response(struct reader *reader, struct reading *reading,
                          const struct search_records_response *response)
{
    if (response->error_code || response->next_offset <= reading->next)
        return false;
    if (response->begin_offset > reading->next)
        fprintf(stderr, "cairn: %s-%d: offsets %lld to %lld were deleted before they were consumed\n",
                reading->topic->name, reading->partition, (long long)reading->next,
                (long long)response->begin_offset - 1);
    for (int32_t i = 0; i < response->records.count; i++)
        if (reader->stopped || !hand_out(reader, reading, &response->records.items[i])) {
            reading->next = response->records.items[i].offset;
            return false;
        }
    reading->next = response->next_offset;
    return true;
}

void searcher_run(struct searcher *searcher, struct reading *reading)
{
    struct reader *reader = searcher->reader;
    struct search_records_request request = {.topic = str_of(reading->topic->name),
                                             .topic_id = reading->topic->id,
                                             .partition = reading->partition,
                                             .end_offset = reading->until,
                                             .isolation_level = reader->committed,
                                             .contains = searcher->filter.contains,
                                             .key = searcher->filter.key,
                                             .header_name = searcher->filter.header_name,
                                             .header_value = searcher->filter.header_value,
                                             .max_records = SEARCH_RECORDS_MAX,
                                             .max_bytes = RESPONSE_BYTES,
                                             .max_field_bytes = SEARCH_BYTES_MAX,
                                             .max_scan_bytes = INT64_MAX,
                                             .max_time_ms = SEARCH_MS};
    for (bool more = true; more && reading->next < request.end_offset && !reader->stopped;) {
        int32_t leader = reading->topic->partitions[reading->partition].leader;
        struct arena arena = {0};
        void *body;
        request.begin_offset = reading->next;
        more = can_search(searcher, leader) &&
               !client_ask(reader->routes->client, leader, API_SEARCH_RECORDS, 0, &request, &arena, &body) &&
               take_response(reader, reading, body);
        if (more && ((const struct search_records_response *)body)->end_offset < request.end_offset)
            request.end_offset = ((const struct search_records_response *)body)->end_offset;
        arena_free(&arena);
        searcher->flush(reader->context);
    }
}

void searcher_free(struct searcher *searcher)
{
    map_free(&searcher->levels);
}
