/* reach.c - see reach.h. */
#include "broker/base/metadata/reach.h"

#include "broker/base/metadata/fields.h"
#include "broker/base/metadata/rules.h"

const struct fields reach_fields =
    FIELDS(reach_record, FIELDS_LENIENT, FIELD(reach_record, epoch), FIELD(reach_record, result));

enum reach broker_reach(const struct image *image, int32_t id)
{
    const struct meta_broker *broker = image_broker(image, id);
    struct str text = str_of(image_config(image, RESOURCE_NODE_CONFIGS, STR(REACH_SET), id_as_text(id).text));
    struct reach_record found;
    if (!broker || !fields_take(&reach_fields, &text, &found) || found.epoch != broker->epoch)
        return REACH_UNKNOWN;

    return found.result >= REACH_YES && found.result <= REACH_SHARED ? (enum reach)found.result
                                                                     : REACH_UNKNOWN;
}

bool broker_is_checked(const struct image *image, int32_t id)
{
    return image_broker_alive(image, id) && node_has_report(image, id);
}

bool broker_awaits_check(const struct image *image, int32_t id)
{
    if (!broker_is_checked(image, id) || broker_reach(image, id) != REACH_UNKNOWN)
        return false;

    const struct image_broker *other;
    for (size_t at = 0; map_next(&image->brokers, &at, &other);)
        if (other->info.id != id && broker_is_checked(image, other->info.id))
            return true;
    return false;
}

static bool has_endpoint(const struct meta_broker *broker, const struct endpoint *endpoint)
{
    for (int32_t i = 0; i < broker->endpoint_count; i++) {
        const struct endpoint *own = &broker->endpoints[i];
        if (own->port == endpoint->port && str_eq(own->host, endpoint->host) &&
            str_eq(own->listener, endpoint->listener))
            return true;
    }
    return false;
}

int32_t broker_sharing_address(const struct image *image, int32_t id, const struct endpoint *endpoint)
{
    const struct image_broker *other;
    for (size_t at = 0; map_next(&image->brokers, &at, &other);)
        if (other->info.id != id && !other->info.fenced && has_endpoint(&other->info, endpoint) &&
            broker_reach(image, other->info.id) != REACH_NO)
            return other->info.id;
    return -1;
}
