/* places.c - see places.h. */
#include "broker/controller/places.h"

#include "broker/controller/store_holds.h"
#include "broker/metadata/store_holds.h"
#include "broker/metadata/tables.h"
#include "common/bugs.h"
#include "common/crc32c.h"

#include <stdio.h>

static void set_record(struct controller *controller, int32_t broker_id, struct place_record record)
{
    struct place_record old = image_place(controller->image, broker_id);
    char key[NUMBER_TEXT], text[2 * NUMBER_TEXT];
    if (old.place == record.place && old.sole_offset <= record.sole_offset)
        return;

    (void)snprintf(key, sizeof key, "%d", broker_id);
    (void)snprintf(text, sizeof text, "%lld %lld", (long long)record.place, (long long)record.sole_offset);
    controller_set_config(controller, RESOURCE_STORE_HOLDS, STR(PLACES_NAME), str_of(key),
                          record.place ? str_of(text) : STR_NULL);
}

void places_forget(struct controller *controller, int32_t broker_id)
{
    set_record(controller, broker_id, (struct place_record){0, INT64_MAX});
}

static void review_broker(struct controller *controller, const struct live_broker *live)
{
    if (image_table_count(controller->image) == 0 && !holds_watch_topics(controller->image))
        places_forget(controller, live->id);
    else if (live->place)
        set_record(controller, live->id, (struct place_record){live->place, controller->sole_offset});
}

void places_review(struct controller *controller)
{
    const struct live_broker *live;
    for (size_t at = 0; map_next(&controller->live, &at, (void *)&live);)
        review_broker(controller, live);
}

/* It is never 0, and negative if the broker does not know its own part. */
static int64_t place_of(const struct meta_broker *broker, uint32_t crc)
{
    if (!crc)
        return -1 - broker->epoch;

    for (int32_t i = 0; i < broker->endpoint_count; i++) {
        const struct endpoint *endpoint = &broker->endpoints[i];
        if (endpoint->host.size > 0)
            crc = crc32c(crc, endpoint->host.data, (size_t)endpoint->host.size);
        crc = crc32c(crc, &endpoint->port, sizeof endpoint->port);
    }
    return (int64_t)crc + 1;
}

void places_on_heartbeat(struct controller *controller, const struct broker_heartbeat_request *request)
{
    const struct meta_broker *broker = image_broker(controller->image, request->broker_id);
    struct live_broker *live = map_get_int(&controller->live, request->broker_id);
    verify(broker && live);

    struct place_record record = image_place(controller->image, broker->id);
    live->place = place_of(broker, request->place_crc);
    bool has_stayed = record.place == live->place || (record.place && has_bug(BUG_TABLE_MOVE_UNNOTICED));

    int64_t before = controller->sole_offset;
    if (broker->epoch < controller->sole_offset)
        controller->sole_offset = broker->epoch;
    if (has_stayed && record.sole_offset < controller->sole_offset)
        controller->sole_offset = record.sole_offset;

    if (controller->sole_offset < before)
        holds_release(controller);
    review_broker(controller, live);
}
