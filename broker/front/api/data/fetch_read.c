/* fetch_read.c - see fetch_read.h. */
#include "broker/front/api/data/fetch_read.h"

#include "broker/core/replica/throttle.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/quotas.h"
#include "broker/services/tier/tiers.h"
#include "common/bugs.h"
#include "common/minmax.h"
#include "storage/proof.h"

#include <string.h>

enum { VERSION_ZSTD = 10, VERSION_RACKS = 11, VERSION_REPLICA_STATE = 15 };

int32_t fetch_replica(const struct request *request)
{
    const struct fetch_request *asked = request->body;
    return request->version >= VERSION_REPLICA_STATE ? asked->replica_state.replica_id : asked->replica_id;
}

/* Only brokers may fetch as replicas: any other client could move the high watermark (CVE-2018-1288). */
int16_t slot_check_access(const struct slot *slot)
{
    const struct request *request = slot->session->request;
    if (fetch_replica(request) < 0)
        return check_topic_access(request, ACL_READ, slot->topic, slot->topic_id);
    return may(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME) ? KE_NONE
                                                                           : KE_TOPIC_AUTHORIZATION_FAILED;
}

int32_t session_room(const struct fetch_session *session)
{
    struct fetch_api *api = session->api;
    const struct fetch_request *asked = session->request->body;
    int64_t room = session->follower ? config_int(api->runtime->config, "fetch.max.bytes")
                                     : fetch_bytes_max(api->common, session->request);
    if (asked->max_bytes < 0)
        return 0;
    return asked->max_bytes < room ? asked->max_bytes : (int32_t)room;
}

struct part_query part_query_of(const struct slot *slot)
{
    const struct fetch_session *session = slot->session;
    const struct request *request = session->request;
    const struct fetch_request *asked = request->body;
    bool has_state = request->version >= VERSION_REPLICA_STATE;
    return (struct part_query){
        .want = {.offset = slot->offset,
                 .leader_epoch = slot->leader_epoch,
                 .last_epoch = slot->last_epoch,
                 .replica_id = fetch_replica(request),
                 .replica_epoch = has_state ? asked->replica_state.replica_epoch : -1,
                 .replica_start = slot->start_offset,
                 .max_bytes = slot->max_bytes,
                 .disk_speed = slot->disk_speed,
                 .any_replica = request->version >= VERSION_RACKS,
                 .unsent = slot->crowded_out,
                 .committed_only = asked->isolation_level == 1,
                 .full = session->follower && slot->max_bytes == 0},
        .rack = request->version >= VERSION_RACKS ? asked->rack_id : STR_NULL,
        .follower = session->follower,
        .knows_zstd = request->version >= VERSION_ZSTD,
        /* A follower comes again at once. One that repairs its log has no session, and asks only once. */
        .awaits_disk = !session->follower || asked->session_epoch == -1};
}

/* KIP-392: a consumer in another rack than the leader is sent to a replica in its own. */
static int32_t preferred_replica(const struct fetch_api *api, const struct partition *partition,
                                 const struct part_query *query)
{
    if (str_empty(query->rack) || partition->role != PARTITION_LEADER)
        return -1;
    const char *selector = config_given(api->runtime->config, "replica.selector.class");
    const struct meta_broker *self = image_broker(api->view->image, api->runtime->id);
    if (!selector || !strstr(selector, "RackAware") || !self || str_eq(self->rack, query->rack))
        return -1;
    int64_t offset = query->want.offset;
    for (int32_t i = 0; i < partition->isr.count; i++) {
        const struct follower *follower = &partition->isr.followers[i];
        const struct meta_broker *broker = image_broker(api->view->image, follower->id);
        if (follower->member && follower->start_offset <= offset && follower->end_offset >= offset &&
            broker && !broker->fenced && (str_eq(broker->rack, query->rack) || has_bug(BUG_ANY_RACK)))
            return follower->id;
    }
    return -1;
}

/* As in Kafka, fetch.min.bytes goes by what the partition has, whether or not the response has room for it.
 */
static void note_backlog(const struct part_query *query, struct part *part)
{
    const struct read_result *read = &part->read;
    int32_t most = max_of(query->want.max_bytes, 0);
    part->backlog = min_of(read->slice.backlog, most);
    part->is_behind = read->slice.goes_on || (read->remote && !read->cold);
}

/*
 * A new leader without enough in-sync replicas cannot learn how much is committed. A consumer would take its
 * high watermark for the end, and finish without acknowledged records.
 */
static void hide_unknown_end(const struct partition *partition, const struct read_want *want,
                             struct part *part)
{
    bool is_at_end = want->replica_id == -1 && !part->read.error && !part->read.diverged &&
                     !part->read.more && !part->read.slice.size && !part->read.remote && !part->read.cold;
    part->hides_end = is_at_end && partition_is_unsure(partition) && !isr_suffices(&partition->isr);

    /* Clients from before KIP-392 do not know the first error in a Fetch response. */
    if (part->hides_end)
        part->read = read_failure(want->any_replica ? KE_OFFSET_NOT_AVAILABLE : KE_NOT_LEADER_OR_FOLLOWER);
}

void part_read(struct fetch_api *api, struct partition *partition, const struct part_query *query,
               int32_t room, bool first, struct part *part)
{
    int64_t now = env_now(api->runtime->env);
    struct read_want want = query->want;
    want.max_bytes = min_of(want.max_bytes, room);
    want.whole_batch = first && !want.full;
    part->traffic = partition->traffic;
    traffic_count(&part->traffic->fetches, 1);
    int64_t wait_ms = query->follower ? partition_copy_wait_ms(partition, COPY_OUT, want.replica_id) : 0;
    if (wait_ms > 0) { /* It says what it has, but gets nothing. */
        part->again_ms = now + wait_ms;
        want.max_bytes = 0;
        want.whole_batch = false;
    }
    if (partition->codec == CODEC_ZSTD && !query->knows_zstd)
        part->read = read_failure(KE_UNSUPPORTED_COMPRESSION_TYPE);
    else if (want.replica_id == -1)
        partition_read_records(partition, &want, now, &part->read);
    else
        partition_read(partition, &want, now, &part->read);
    hide_unknown_end(partition, &want, part);
    note_backlog(query, part);
    if (part->read.cold && !part->read.remote && query->awaits_disk)
        part->awaited_ms = partition->warmth[WARMTH_READERS].begun_ms + COLD_MS;
    if (query->follower && part->read.slice.size &&
        !throttle_try_send(partition, want.replica_id, part->read.slice.size)) {
        part_drop_records(part, NULL);
        part->read.more = true;
        part->again_ms = now + 1;
    }
    if (!part->read.error && want.replica_id == -1)
        part->preferred = preferred_replica(api, partition, query);
    if (part->preferred >= 0) {
        file_unref(part->read.slice.file);
        part->read.slice = (struct plog_slice){0};
    }
}

void part_drop_records(struct part *part, struct partition *partition)
{
    if (partition && part->read.slice.file)
        partition_copied(partition, COPY_OUT, -part->read.slice.size);
    if (part->read.remote)
        tier_chunk_keep(part->read.slice.file);
    file_unref(part->read.slice.file);
    part->read.slice = (struct plog_slice){0};
    vec_free(&part->read.aborted);
    if (!part->proof)
        return;
    proof_free(part->proof);
    mem_free(part->proof);
    part->proof = NULL;
}
