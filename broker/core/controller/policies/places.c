/* places.c - see places.h. */
#include "broker/core/controller/policies/places.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/tiers.h"
#include "broker/core/controller/policies/store_holds.h"
#include "broker/core/controller/policies/tables.h"
#include "common/bugs.h"
#include "common/crc32c.h"
#include "common/minmax.h"

#include <stdio.h>
#include <stdlib.h>

/*
 * Release 1.2.0 awaits a confirmation for a topic or a table whose owned offset is below the SOLE OFFSET,
 * unless its last confirmation came later. With this one it awaits none, and keeps the holds of
 * store_holds.h.
 */
enum { SOLE_OFFSET_UNUSED = 2 };
#define OWNED_OFFSETS_NAME "topics"
#define CONFIRMED_NAME "confirmed"

/* ---- the records ---- */

static const char *recorded_text(const struct image *image, int32_t broker_id)
{
    char key[NUMBER_TEXT];
    (void)snprintf(key, sizeof key, "%d", broker_id);
    return image_config(image, RESOURCE_STORE_HOLDS, STR(PLACES_NAME), key);
}

static void record_place(struct controller *controller, int32_t broker_id, int64_t place)
{
    char key[NUMBER_TEXT], text[2 * NUMBER_TEXT];
    (void)snprintf(key, sizeof key, "%d", broker_id);
    (void)snprintf(text, sizeof text, "%lld %d", (long long)place, SOLE_OFFSET_UNUSED);

    controller_update_config(controller, RESOURCE_STORE_HOLDS, STR(PLACES_NAME), str_of(key),
                             place ? str_of(text) : STR_NULL);
}

static void after_unregister(struct controller *controller, int32_t broker_id)
{
    record_place(controller, broker_id, 0);
}

static void review_broker(struct controller *controller, const struct live_broker *live)
{
    const struct image *image = controller->image;
    bool uses_store = image_table_count(image) > 0 || image_tier_generations(image).count > 0;
    if (live->place && image_checks_nodes(image))
        record_place(controller, live->id, uses_store ? live->place : 0);
}

void places_review(struct controller *controller)
{
    const struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, (void *)&live);)
        review_broker(controller, live);
}

/* ---- what release 1.2.0 has left ---- */

/* Deletes the records of this name, and returns the lowest number among them; INT64_MAX: there were none. */
static int64_t take_lowest(struct controller *controller, const char *name)
{
    const struct config_set *set = image_config_set(controller->image, RESOURCE_STORE_HOLDS, str_of(name));
    int64_t lowest = INT64_MAX;
    const char *text;

    for (size_t at = 0; set && map_next(&set->values, &at, (void *)&text);)
        lowest = min_of(lowest, strtoll(text, NULL, 10));

    controller_remove_configs(controller, RESOURCE_STORE_HOLDS, str_of(name), "");
    return lowest;
}

/* The confirmation that it awaits becomes a move that no broker takes back. */
static void take_over_doubts(struct controller *controller, const char *record)
{
    const char *sole_text = record ? strchr(record, ' ') : NULL;
    int64_t sole_offset = sole_text ? strtoll(sole_text, NULL, 10) : SOLE_OFFSET_UNUSED;
    int64_t confirmed_offset = take_lowest(controller, CONFIRMED_NAME);
    bool is_confirmed = confirmed_offset != INT64_MAX && confirmed_offset >= sole_offset;
    bool has_doubts = take_lowest(controller, OWNED_OFFSETS_NAME) < sole_offset && !is_confirmed;

    struct table_record table;
    for (size_t at = 0; image_next_table(controller->image, &at, &table);)
        has_doubts |= table_has_own_commits(&table) && table.owned_offset < sole_offset;

    if (has_doubts && sole_offset != SOLE_OFFSET_UNUSED) {
        holds_on_move(controller);
        controller->holds.early_until_ms = controller->holds.move_until_ms = 0;
    }
}

/* ---- moves ---- */

static uint32_t add_listeners(uint32_t crc, const struct meta_broker *broker)
{
    for (int32_t i = 0; i < broker->endpoint_count; i++) {
        const struct endpoint *endpoint = &broker->endpoints[i];
        if (endpoint->host.size > 0)
            crc = crc32c(crc, endpoint->host.data, (size_t)endpoint->host.size);
        crc = crc32c(crc, &endpoint->port, sizeof endpoint->port);
    }
    return crc;
}

static void before_register(struct controller *controller, const struct meta_broker *next)
{
    const struct meta_broker *old = image_broker(controller->image, next->id);
    struct live_broker *live = map_get_int(&controller->live, next->id);
    if (old && live && !image_checks_nodes(controller->image))
        live->has_new_listeners |= add_listeners(0, old) != add_listeners(0, next);
}

static bool has_stayed(const struct image *image, const struct live_broker *live)
{
    const char *record = recorded_text(image, live->id);
    if (!image_config_set(image, RESOURCE_STORE_HOLDS, STR(PLACES_NAME)))
        return !live->has_new_listeners;
    return record && (strtoll(record, NULL, 10) == live->place || has_bug(BUG_TABLE_MOVE_UNNOTICED));
}

static void compare_place(struct controller *controller, const struct live_broker *live)
{
    if (!controller->holds.has_heartbeat) {
        take_over_doubts(controller, recorded_text(controller->image, live->id));
        controller_review_held_tables(controller);
    }

    if (has_stayed(controller->image, live))
        holds_take_back_move(controller);
    else if (!controller->holds.has_heartbeat)
        holds_on_move(controller);
    controller->holds.has_heartbeat = true;
}

static void on_heartbeat(struct controller *controller, const struct broker_heartbeat_request *request)
{
    const struct meta_broker *broker = image_broker(controller->image, request->broker_id);
    struct live_broker *live = map_get_int(&controller->live, request->broker_id);
    verify(broker && live);
    if (!image_checks_nodes(controller->image))
        return;

    /* A place is never 0, and negative if the broker does not know its own part. */
    bool is_first = !live->place;
    live->place =
        request->place_crc ? (int64_t)add_listeners(request->place_crc, broker) + 1 : -1 - broker->epoch;

    if (is_first)
        compare_place(controller, live);
    review_broker(controller, live);
}

const struct policy places_policy = {
    .before_register = before_register, .on_heartbeat = on_heartbeat, .after_unregister = after_unregister};
