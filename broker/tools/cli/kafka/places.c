/* places.c - see places.h. */
#include "broker/tools/cli/kafka/places.h"

#include "broker/front/operations/offsets.h"
#include "broker/tools/cli/text_file.h"
#include "broker/tools/client/routes.h"

#include <stdlib.h>

enum { PATIENCE_MS = 30000, PAUSE_MS = 50 };

struct place *places_add(struct places *places, struct str topic, int32_t partition)
{
    struct place *place = vec_add(&places->items);
    *place =
        (struct place){.topic = topic, .partition = partition, .offset = -1, .timestamp = -1, .leader = -1};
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

/* Yields whether something is still open. The query has a lookup for each place. */
static bool ask_leaders(struct admin *admin, struct places *places, const struct offset_query *query)
{
    struct arena arena = {0};
    int16_t version = query->timestamp < OFFSET_MAX_TIMESTAMP ? 11 : 7;
    void *response;
    places_lead(admin, places);
    for (size_t i = 0; i < query->count; i++)
        query->items[i].leader = places->items.items[i].error ? -1 : places->items.items[i].leader;

    for (const struct offset_batch *batch = offsets_plan(query, &arena); batch; batch = batch->next)
        if (!client_ask(admin->client, batch->leader, API_LIST_OFFSETS, version, &batch->request, &arena,
                        &response))
            offsets_take(batch, response);
    arena_free(&arena);

    bool left = false;
    for (size_t i = 0; i < query->count; i++) {
        struct place *place = &places->items.items[i];
        place->offset = query->items[i].offset;
        if (routes_heal(query->items[i].error))
            left |= !place->error;
        else if (!place->error)
            place->error = query->items[i].error;
    }
    return left;
}

void places_ask(struct admin *admin, struct places *places, int64_t timestamp, bool committed)
{
    int64_t until = client_now(admin->client) + PATIENCE_MS;
    struct offset_query query = {
        .count = places->items.count, .timestamp = timestamp, .read_committed = committed};
    query.items = mem_alloc((query.count + 1) * sizeof *query.items);
    for (size_t i = 0; i < query.count; i++) {
        const struct place *place = &places->items.items[i];
        query.items[i] = offsets_lookup((struct topic_partition_id){place->topic, place->partition}, -1);
    }

    for (; ask_leaders(admin, places, &query); cluster_pause(admin->client, PAUSE_MS))
        if (client_now(admin->client) > until)
            opts_fail(admin->opts, "Timed out waiting for a node assignment. Call: listOffsets");
    mem_free(query.items);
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
