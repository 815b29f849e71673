/* fetch_racks.c - counts the bytes of each Fetch response for the rack of its receiver; see fetch_read.h. */
#include "broker/base/quota/meters.h"
#include "broker/front/api/data/fetch_read.h"

static bool is_rack_of_a_broker(const struct image *image, struct str rack)
{
    const struct image_broker *broker = NULL;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        if (str_eq(broker->info.rack, rack))
            return true;
    return false;
}

/* Clients choose their rack freely, so only a broker's rack gets a meter. */
static struct meter *meter_of_rack(struct meter_table *table, const struct image *image, struct str rack)
{
    bool is_named = !str_empty(rack) && !str_is(rack, RACK_UNKNOWN);
    if (is_named && (meter_find(table, rack) || is_rack_of_a_broker(image, rack)))
        return meter_of(table, rack);
    return &table->overflow;
}

void fetch_count_for_rack(const struct fetch_api *api, const struct request *request, int64_t bytes)
{
    if (bytes <= 0 || !request->conn)
        return;

    const struct image *image = api->view->image;
    struct meter_table *table = &api->common->meters->consumer_racks;
    struct str rack = ((const struct fetch_request *)request->body)->rack_id;
    if (request->of_broker) {
        const struct meta_broker *follower = image_broker(image, fetch_replica(request));
        table = &api->common->meters->follower_racks;
        rack = follower ? follower->rack : STR_NULL;
    }

    tally_add(&meter_of_rack(table, image, rack)->used[QUOTA_FETCH], (uint64_t)bytes,
              env_now(api->runtime->env));
}
