/*
 * follow.c - reads the committed records of _schemas; see parts.h.
 *
 * The leader reads its own log, and other brokers fetch as read_committed consumers. If the log does not
 * continue what the state was built from, as after a mirror's truncation, the state is loaded anew.
 */
#include "broker/services/registry/parts.h"

#include "broker/core/cluster/aborted_list.h"
#include "broker/core/replica/tiered.h"
#include "common/marks.h"
#include "messages.h"

enum { READ_BYTES = 256 * 1024, FETCH_WAIT_MS = 2000, AFTER_DAMAGE_MS = 1000, COMPLAIN_MS = 60000 };
enum { FETCH_VERSION = 13, LIST_OFFSETS_VERSION = 7, READ_COMMITTED = 1 };

void follow_reset(struct registry *registry)
{
    struct registry_follower *follower = &registry->follower;

    if (follower->state)
        registry_state_free(follower->state);
    follower->state = registry_state_new();
    follower->generation++;
    follower->next_offset = follower->complete_offset = follower->skipped_records = 0;
    follower->last_epoch = -1;
    follower->needs_start = follower->is_loaded = false;
    follower->synced_ms = registry_now(registry);

    catch_up_forget_targets(registry);
}

void follow_reload(struct registry *registry, const char *reason)
{
    if (registry->follower.next_offset > 0)
        log_event(&registry->parts.runtime->logger, LOG_INFO, "registry",
                  "reloading the schema registry from the start of its topic", "offset=%lld reason=\"%s\"",
                  (long long)registry->follower.next_offset, reason);

    follow_reset(registry);
    registry->follower.retry_ms = registry_now(registry) + REGISTRY_RETRY_MS;
}

static void retry_after(struct registry *registry, int64_t ms)
{
    registry->follower.retry_ms = registry_now(registry) + ms;
}

/* Errors of a failover are expected. The others need an operator, so they are logged. */
static void note_error(struct registry *registry, int16_t error)
{
    struct registry_follower *follower = &registry->follower;
    bool is_lasting = error == KE_TOPIC_AUTHORIZATION_FAILED || error == KE_CORRUPT_MESSAGE;

    registry_note_obstacle(registry, "Reading " REGISTRY_TOPIC " from broker %d failed with %s.",
                           registry->topic.leader, kafka_error_name(error));
    retry_after(registry, is_lasting ? AFTER_DAMAGE_MS : REGISTRY_RETRY_MS);
    if (!is_lasting || registry_now(registry) < follower->complain_ms)
        return;

    follower->complain_ms = registry_now(registry) + COMPLAIN_MS;
    log_event(&registry->parts.runtime->logger, LOG_ERROR, "registry",
              "the schema registry cannot read its topic; retrying",
              "topic=" REGISTRY_TOPIC " leader=%d offset=%lld error=%s", registry->topic.leader,
              (long long)follower->next_offset, kafka_error_name(error));
}

static void note_no_response(struct registry *registry, enum err err)
{
    registry_note_obstacle(registry, "Broker %d, the leader of " REGISTRY_TOPIC ", did not respond: %s.",
                           registry->topic.leader, err_text(err));
}

/* false: the read has brought no records to replay. */
static bool check_read(struct registry *registry, int16_t error, bool has_diverged)
{
    if (error == KE_OFFSET_OUT_OF_RANGE) {
        mark_reached("schemas", "the registry reloads after OFFSET_OUT_OF_RANGE");
        follow_reload(registry, "the offset is out of range");
        registry->follower.needs_start = true;
    } else if (error) {
        mark_if(error == KE_NOT_LEADER_OR_FOLLOWER || error == KE_FENCED_LEADER_EPOCH, "schemas",
                "the registry fetches with an outdated leader or epoch");
        note_error(registry, error);
    } else if (has_diverged) {
        mark_reached("schemas,unclean-elections", "the registry reloads after _schemas was truncated");
        follow_reload(registry, "the log was truncated");
    }
    return !error && !has_diverged;
}

/* Without the pause, a read that brings nothing although there is more would be repeated at once. */
static enum err replay(struct registry *registry, const struct fetched *fetched)
{
    const struct registry_follower *follower = &registry->follower;
    int64_t before = follower->next_offset;

    enum err err = replay_fetched(registry, fetched);
    if (err)
        note_error(registry, KE_CORRUPT_MESSAGE);
    else if (follower->next_offset == before && before < fetched->stable_offset)
        retry_after(registry, REGISTRY_RETRY_MS);
    else
        registry->obstacle[0] = '\0';
    return err;
}

/* ---- on the leader ---- */

static void replay_slice(struct registry *registry, struct partition *partition, struct read_result *read)
{
    const struct plog_slice *slice = &read->slice;
    uint8_t *data = mem_alloc((size_t)slice->size + 1);
    struct fetched fetched = {.data = data,
                              .aborted = &read->aborted,
                              .stable_offset = read->stable_offset,
                              .asked_ms = registry_now(registry)};

    enum err err = OK;
    if (slice->size)
        err = slice->file->ops->read(slice->file, slice->pos, data, (size_t)slice->size, &fetched.size);
    if (err)
        note_error(registry, KE_KAFKA_STORAGE_ERROR);
    else
        err = replay(registry, &fetched);

    if (err)
        partition_suspect(partition, registry->follower.next_offset, registry->follower.next_offset + 1);
    mem_free(data);
}

static void read_own_log(struct registry *registry, struct partition *partition)
{
    enum { COLD_RETRY_MS = 5 };
    struct registry_follower *follower = &registry->follower;
    struct read_result read;

    if (follower->needs_start)
        follower->next_offset = partition_start_offset(partition);
    follower->needs_start = false;

    partition_read(partition,
                   &(struct read_want){.offset = follower->next_offset,
                                       .leader_epoch = registry->topic.leader_epoch,
                                       .last_epoch = follower->last_epoch,
                                       .replica_id = -1,
                                       .replica_epoch = -1,
                                       .max_bytes = READ_BYTES,
                                       .committed_only = true,
                                       .whole_batch = true,
                                       .inspects = true},
                   registry_now(registry), &read);
    if (read.cold)
        retry_after(registry, COLD_RETRY_MS);
    else if (check_read(registry, read.error, read.diverged))
        replay_slice(registry, partition, &read);

    file_unref(read.slice.file);
    vec_free(&read.aborted);
}

static bool has_read_all(const struct registry_follower *follower, const struct partition *partition)
{
    return follower->is_loaded && follower->read_epoch == partition->state.leader_epoch &&
           follower->next_offset >= partition_stable_offset(partition) &&
           follower->next_offset <= partition->log->end_offset && follower->read_cuts == partition->log->cuts;
}

static void follow_own_log(struct registry *registry)
{
    struct registry_follower *follower = &registry->follower;
    struct partition *partition = registry_led_partition(registry);

    if (!partition)
        return;
    if (has_read_all(follower, partition)) {
        follower->synced_ms = registry_now(registry);
        return;
    }
    if (!registry_is_due(registry, follower->retry_ms))
        return;

    read_own_log(registry, partition);
    if (!partition->log || follower->retry_ms > registry_now(registry)) {
        registry_wake_at(registry, follower->retry_ms);
        return;
    }

    follower->read_epoch = partition->state.leader_epoch;
    follower->read_cuts = partition->log->cuts;
    if (!has_read_all(follower, partition))
        registry_wake_at(registry, registry_now(registry));
}

/* ---- on other brokers ---- */

void leader_ask_offset(struct registry *registry, const struct offset_query *query)
{
    struct list_offsets_request_partition partition = {.current_leader_epoch = registry->topic.leader_epoch,
                                                       .timestamp = query->timestamp};
    struct list_offsets_request_topic topic = {.name = STR(REGISTRY_TOPIC), .partitions = {&partition, 1}};
    const struct call call = {query->on_reply, registry, API_LIST_OFFSETS, LIST_OFFSETS_VERSION,
                              REGISTRY_PEER_TIMEOUT_MS};

    peer_call(&registry->links[query->link], &call,
              &(struct list_offsets_request){
                  .replica_id = -1, .isolation_level = READ_COMMITTED, .topics = {&topic, 1}});
}

int64_t leader_read_offset(struct registry *registry, enum err err, const void *response)
{
    const struct list_offsets_response *offsets = response;

    if (!err && (offsets->topics.count != 1 || offsets->topics.items[0].partitions.count != 1))
        err = ERR_CORRUPT;
    if (err) {
        note_no_response(registry, err);
        return -1;
    }

    const struct list_offsets_response_partition *partition = offsets->topics.items[0].partitions.items;
    if (partition->error_code)
        registry_note_obstacle(registry, "ListOffsets for " REGISTRY_TOPIC " on broker %d failed with %s.",
                               registry->topic.leader, kafka_error_name(partition->error_code));
    return partition->error_code || partition->offset < 0 ? -1 : partition->offset;
}

/* false: the response is for a state that was replaced. */
static bool end_call(struct registry *registry)
{
    struct registry_follower *follower = &registry->follower;

    verify(follower->is_calling);
    follower->is_calling = false;
    return !registry->is_closed && follower->call_generation == follower->generation;
}

static void on_start_offset(void *context, enum err err, void *response, struct arena *arena)
{
    struct registry *registry = context;
    (void)arena;
    if (!end_call(registry) || !registry->follower.needs_start)
        return;

    int64_t offset = leader_read_offset(registry, err, response);
    if (offset < 0) {
        retry_after(registry, REGISTRY_RETRY_MS);
        return;
    }
    registry->follower.next_offset = offset;
    registry->follower.needs_start = false;
}

static void replay_response(struct registry *registry, const struct fetch_response_partition *partition)
{
    aborted_list aborted = aborted_list_of(partition);

    (void)replay(registry,
                 &(struct fetched){.data = partition->records.data,
                                   .size = partition->records.size > 0 ? (size_t)partition->records.size : 0,
                                   .aborted = &aborted,
                                   .stable_offset = partition->last_stable_offset,
                                   .asked_ms = registry->follower.call_ms});
    vec_free(&aborted);
}

static void on_fetched(void *context, enum err err, void *body, struct arena *arena)
{
    struct registry *registry = context;
    const struct fetch_response *response = body;
    (void)arena;
    if (!end_call(registry))
        return;

    if (err) {
        note_no_response(registry, err);
        retry_after(registry, REGISTRY_RETRY_MS);
    } else if (response->error_code) {
        note_error(registry, response->error_code);
    } else if (response->topics.count != 1 || response->topics.items[0].partitions.count != 1) {
        note_error(registry,
                   KE_THROTTLING_QUOTA_EXCEEDED); /* Only a throttled response lacks the partition. */
    } else {
        const struct fetch_response_partition *partition = response->topics.items[0].partitions.items;
        if (check_read(registry, partition->error_code, partition->diverging_epoch.end_offset >= 0))
            replay_response(registry, partition);
    }
}

static void fetch(struct registry *registry)
{
    const struct registry_follower *follower = &registry->follower;
    const struct call call = {on_fetched, registry, API_FETCH, FETCH_VERSION,
                              FETCH_WAIT_MS + REGISTRY_PEER_TIMEOUT_MS};
    struct fetch_request_partition partition = {.current_leader_epoch = registry->topic.leader_epoch,
                                                .fetch_offset = follower->next_offset,
                                                .last_fetched_epoch = follower->last_epoch,
                                                .log_start_offset = -1,
                                                .partition_max_bytes = READ_BYTES};
    struct fetch_request_topic topic = {.topic_id = registry->topic.id, .partitions = {&partition, 1}};

    peer_call(&registry->links[LINK_FETCH], &call,
              &(struct fetch_request){.cluster_id = STR_NULL,
                                      .replica_id = -1,
                                      .replica_state = {-1, -1},
                                      .max_wait_ms = follower->is_loaded ? FETCH_WAIT_MS : 0,
                                      .min_bytes = 1,
                                      .max_bytes = READ_BYTES,
                                      .isolation_level = READ_COMMITTED,
                                      .session_epoch = -1,
                                      .topics = {&topic, 1}});
}

static void follow_leader(struct registry *registry)
{
    struct registry_follower *follower = &registry->follower;
    if (follower->is_calling || !registry_is_due(registry, follower->retry_ms))
        return;

    follower->is_calling = true;
    follower->call_generation = follower->generation;
    follower->call_ms = registry_now(registry);
    if (follower->needs_start)
        leader_ask_offset(registry, &(struct offset_query){LINK_FETCH, OFFSET_EARLIEST, on_start_offset});
    else
        fetch(registry);
}

void follow_settle(struct registry *registry)
{
    verify(registry->is_following);

    if (registry_is_leader(registry))
        follow_own_log(registry);
    else if (registry->topic.leader >= 0)
        follow_leader(registry);
}
