/* share_homes.c - see share_homes.h. */
#include "broker/front/api/share/share_homes.h"

#include "broker/core/replica/ownership.h"
#include "broker/front/api/share/share_sessions.h"

#include <stdatomic.h>

enum { ONE_CLAIM = 256 };

static int32_t index_of(struct str group, struct str member)
{
    return (coordinator_partition(group, SHARE_HOMES) + coordinator_partition(member, SHARE_HOMES)) %
           SHARE_HOMES;
}

int share_home_claim(struct share_api *api, struct str group, struct str member)
{
    _Atomic uint32_t *entry = &api->sharing->homes->entries[index_of(group, member)];
    uint32_t here = (uint32_t)api->common->loop->number, seen = *entry;

    while (seen < ONE_CLAIM || seen % ONE_CLAIM == here)
        if (atomic_compare_exchange_weak(entry, &seen, (seen / ONE_CLAIM + 1) * ONE_CLAIM + here))
            return (int)here;
    return (int)(seen % ONE_CLAIM);
}

void share_home_release(struct share_api *api, struct str group, struct str member)
{
    uint32_t before = atomic_fetch_sub(&api->sharing->homes->entries[index_of(group, member)], ONE_CLAIM);
    verify(before >= ONE_CLAIM);
    verify((int)(before % ONE_CLAIM) == api->common->loop->number);
}

/* Members that read the same partitions choose different ones. */
static int choose_loop(const struct share_api *api, const struct share_fetch_request *asked, int32_t hash)
{
    const struct loop *here = api->common->loop;
    if (asked->share_session_epoch != 0 || asked->topics.count <= 0)
        return here->number;

    const struct share_fetch_request_topic *topic = &asked->topics.items[hash % asked->topics.count];
    if (topic->partitions.count <= 0)
        return here->number;

    int32_t index = topic->partitions.items[hash % topic->partitions.count].partition_index;
    const struct partition *partition = replicas_peek(api->replicas, topic->topic_id, index);
    return partition && !loop_is_stalled(here->loops->at[partition->loop]) ? partition->loop : here->number;
}

int share_session_loop(const struct share_api *api, const struct request *request)
{
    const struct share_fetch_request *fetch = request->body;
    const struct share_acknowledge_request *ack = request->body;
    bool is_fetch = request->key == API_SHARE_FETCH;
    int32_t index =
        is_fetch ? index_of(fetch->group_id, fetch->member_id) : index_of(ack->group_id, ack->member_id);

    uint32_t entry = api->sharing->homes->entries[index];
    if (entry >= ONE_CLAIM)
        return (int)(entry % ONE_CLAIM);
    return is_fetch ? choose_loop(api, fetch, index) : api->common->loop->number;
}
