/* places.c - see places.h. */
#include "broker/cli/kafka/places.h"

#include "broker/cli/kafka/text_file.h"
#include "broker/client/routes.h"
#include "protocol/list_offsets.h"

#include <stdlib.h>

enum { PATIENCE_MS = 30000, PAUSE_MS = 50 };

struct place *places_add(struct places *places, struct str topic, int32_t partition)
{
    struct place *place = vec_add(&places->items);
    *place = (struct place){
        .topic = topic, .partition = partition, .offset = -1, .timestamp = -1, .epoch = -1, .leader = -1};
    return place;
}

struct place *places_find(struct places *places, struct str topic, int32_t partition)
{
    size_t count = places->items.count;
    for (size_t i = 0; i < count; i++) {
        struct place *place = &places->items.items[(places->near + i) % count];
        if (place->partition != partition || !str_eq(place->topic, topic))
            continue;
        places->near = (size_t)(place - places->items.items) + 1;
        return place;
    }
    return NULL;
}

void places_add_topic(struct places *places, const struct metadata_response_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++)
        places_add(places, topic->name, topic->partitions.items[i].partition_index);
}

static int compare(const void *a, const void *b)
{
    const struct place *first = a, *second = b;
    int order = str_cmp(first->topic, second->topic);
    return order ? order : (first->partition > second->partition) - (first->partition < second->partition);
}

void places_sort(struct places *places)
{
    if (places->items.count)
        qsort(places->items.items, places->items.count, sizeof *places->items.items, compare);
}

void places_free(struct places *places)
{
    vec_free(&places->items);
}

/* ---- leaders ---- */

void places_lead(struct admin *admin, struct places *places)
{
    struct arena arena = {0};
    struct map leaders = {0}, names = {0};
    struct metadata_request *request = wire_new(&arena, metadata_request);
    wire_array(&arena, &request->topics, metadata_request_topic, (int32_t)places->items.count);
    request->topics.count = 0;
    request->allow_auto_topic_creation = false;
    for (size_t i = 0; i < places->items.count; i++)
        if (!map_put_str(&names, places->items.items[i].topic, places))
            request->topics.items[request->topics.count++].name = places->items.items[i].topic;
    const struct metadata_response *response = admin_ask(admin, ANY_BROKER, API_METADATA, 12, request);
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            struct metadata_response_partition *partition = &response->topics.items[t].partitions.items[p];
            map_put_str(&leaders,
                        arena_printf(&arena, "%.*s/%d", STR_ARG(response->topics.items[t].name),
                                     partition->partition_index),
                        partition);
        }
    for (size_t i = 0; i < places->items.count; i++) {
        struct place *place = &places->items.items[i];
        const struct metadata_response_partition *partition =
            map_get_str(&leaders, arena_printf(&arena, "%.*s/%d", STR_ARG(place->topic), place->partition));
        place->leader = partition ? partition->leader_id : -1;
        if (!partition)
            place->error = KE_UNKNOWN_TOPIC_OR_PARTITION;
        else if (partition->leader_id < 0)
            place->error = KE_LEADER_NOT_AVAILABLE;
    }
    map_free(&leaders);
    map_free(&names);
    arena_free(&arena);
}

/* ---- offsets ---- */

/* All open places that `leader` has; NULL: none. */
static struct list_offsets_request *make_request(const struct places *places, const bool *open,
                                                 int32_t leader, struct arena *arena)
{
    struct list_offsets_request *request = wire_new(arena, list_offsets_request);
    struct list_offsets_request_topic *topic = NULL;
    wire_array(arena, &request->topics, list_offsets_request_topic, (int32_t)places->items.count);
    request->topics.count = 0;
    request->replica_id = -1;
    for (size_t i = 0; i < places->items.count; i++) {
        const struct place *place = &places->items.items[i];
        if (!open[i] || place->leader != leader)
            continue;
        if (!topic || !str_eq(topic->name, place->topic)) {
            topic = &request->topics.items[request->topics.count++];
            topic->name = place->topic;
            size_t end = i;
            while (end < places->items.count && (!open[end] || places->items.items[end].leader != leader ||
                                                 str_eq(places->items.items[end].topic, place->topic)))
                end++;
            wire_array(arena, &topic->partitions, list_offsets_request_partition, (int32_t)(end - i));
            topic->partitions.count = 0;
        }
        topic->partitions.items[topic->partitions.count++].partition_index = place->partition;
    }
    return request->topics.count ? request : NULL;
}

static void take_answer(struct places *places, bool *open, const struct list_offsets_response *response)
{
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct list_offsets_response_partition *from =
                &response->topics.items[t].partitions.items[p];
            struct place *place = places_find(places, response->topics.items[t].name, from->partition_index);
            if (!place || routes_heal(from->error_code))
                continue;
            open[place - places->items.items] = false;
            place->error = from->error_code;
            place->offset = from->offset;
            place->timestamp = from->timestamp;
            place->epoch = from->leader_epoch;
        }
}

/* Yields whether something is still open. */
static bool ask_leaders(struct admin *admin, struct places *places, bool *open, int64_t timestamp,
                        bool committed)
{
    bool left = false;
    for (int32_t b = 0; b < admin->cluster->brokers.count; b++) {
        struct arena arena = {0};
        int32_t id = admin->cluster->brokers.items[b].broker_id;
        struct list_offsets_request *request = make_request(places, open, id, &arena);
        void *response;
        for (int32_t t = 0; request && t < request->topics.count; t++)
            for (int32_t p = 0; p < request->topics.items[t].partitions.count; p++)
                request->topics.items[t].partitions.items[p].timestamp = timestamp;
        if (request)
            request->isolation_level = committed;
        if (request && !client_ask(admin->client, id, API_LIST_OFFSETS,
                                   timestamp < OFFSET_MAX_TIMESTAMP ? 11 : 7, request, &arena, &response))
            take_answer(places, open, response);
        arena_free(&arena);
    }
    for (size_t i = 0; i < places->items.count; i++)
        left |= open[i];
    return left;
}

void places_ask(struct admin *admin, struct places *places, int64_t timestamp, bool committed)
{
    int64_t until = client_now(admin->client) + PATIENCE_MS;
    bool *open = mem_alloc(places->items.count + 1);
    memset(open, true, places->items.count + 1);
    for (;; cluster_pause(admin->client, PAUSE_MS)) {
        places_lead(admin, places);
        for (size_t i = 0; i < places->items.count; i++)
            open[i] &= !places->items.items[i].error;
        if (!places->items.count || !ask_leaders(admin, places, open, timestamp, committed))
            break;
        if (client_now(admin->client) > until)
            opts_fail(admin->opts, "Timed out waiting for a node assignment. Call: listOffsets");
    }
    mem_free(open);
}

/* ---- "topic:0,1" ---- */

void places_read(struct places *places, struct admin *admin, const char *text)
{
    const char *colon = strchr(text, ':'), *at = colon ? colon + 1 : NULL;
    struct str topic = {text, colon ? (int32_t)(colon - text) : (int32_t)strlen(text)};
    if (!colon) {
        const struct metadata_response *all = admin_topics(admin);
        size_t before = places->items.count;
        for (int32_t i = 0; i < all->topics.count; i++)
            if (str_eq(all->topics.items[i].name, topic))
                places_add_topic(places, &all->topics.items[i]);
        if (places->items.count == before)
            opts_refuse(admin->opts, KE_UNKNOWN_TOPIC_OR_PARTITION, STR_NULL);
        return;
    }
    if (!*at || strchr(at, ':'))
        opts_usage(admin->opts, "Invalid topic arg '%s', expected topic name and partitions", text);
    for (; *at; at += *at == ',') {
        char *end;
        long partition = strtol(at, &end, 10);
        if (end == at || (*end && *end != ',') || partition < 0 || partition > INT32_MAX)
            opts_usage(admin->opts, "Invalid partition '%.*s' specified in topic arg '%s''",
                       (int)strcspn(at, ","), at, text);
        places_add(places, topic, (int32_t)partition);
        at = end;
    }
}

/* ---- files ---- */

struct str places_read_file(struct admin *admin, const char *path)
{
    struct str text = STR_NULL;
    struct buf why = {0};
    if (!text_file_read(path, &admin->arena, &text, &why))
        opts_fail(admin->opts, "Unable to read file %s\nCaused by: %.*s", path, (int)why.size,
                  (char *)why.data);
    return text;
}

struct json_list places_json(struct admin *admin, const char *path, const char *key)
{
    struct json_file file = json_read(&admin->arena, places_read_file(admin, path));
    if (!file.root)
        opts_fail(admin->opts, "The input string is not a valid JSON\nCaused by: %s, %.*s", path,
                  STR_ARG(file.error));
    if (file.trailing_line)
        fprintf(stderr, "WARN: %s, line %d: the text after the first JSON value is ignored\n", path,
                file.trailing_line);
    if (!json_is_object(file.root))
        opts_fail(admin->opts, "%s: expected a JSON object like {\"%s\": [...]}", path, key);
    struct json_list list = {path, key, json_incref(json_object_get(file.root, key))};
    json_decref(file.root);
    if (list.items && !json_is_array(list.items) && !json_is_null(list.items))
        opts_fail(admin->opts, "%s: \"%s\" has to be a list: [...]", path, key);
    return list;
}

_Noreturn void places_json_fail(struct admin *admin, const struct json_list *list, size_t index,
                                const char *why)
{
    opts_fail(admin->opts, "%s, entry %zu of \"%s\": %s", list->path, index + 1, list->key, why);
}

struct place *places_add_json(struct places *places, struct admin *admin, const struct json_list *list,
                              size_t index)
{
    const json_t *item = json_array_get(list->items, index);
    struct str topic = json_text(&admin->arena, json_object_get(item, "topic"));
    int64_t partition = 0;
    if (topic.size < 0)
        places_json_fail(admin, list, index, "Each partition needs the name of its \"topic\"");
    if (!json_int(json_object_get(item, "partition"), 0, INT32_MAX, &partition))
        places_json_fail(
            admin, list, index,
            "Each partition needs \"partition\": a whole number without quotes or a decimal point");
    return places_add(places, topic, (int32_t)partition);
}

void places_refuse_twins(struct places *places, struct admin *admin, const char *complaint)
{
    places_sort(places);
    for (size_t i = 1; i < places->items.count; i++)
        if (compare(&places->items.items[i - 1], &places->items.items[i]) == 0)
            opts_fail(admin->opts, "%s%.*s-%d", complaint, STR_ARG(places->items.items[i].topic),
                      places->items.items[i].partition);
}
