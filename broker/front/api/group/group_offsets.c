/* group_offsets.c - OffsetCommit, TxnOffsetCommit, OffsetFetch and OffsetDelete. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/group/mirror_marks.h"
#include "broker/coordinators/group/renamed_offsets.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/api_common.h"
#include "broker/front/api/common/group_lookup.h"
#include "broker/front/api/common/txn_guard.h"
#include "broker/front/api/group/group_api.h"
#include "common/marks.h"

static int16_t check_partition(const struct topic *topic, int32_t partition)
{
    return topic && partition >= 0 && partition < topic->partition_count ? KE_NONE
                                                                         : KE_UNKNOWN_TOPIC_OR_PARTITION;
}

/* In units of UTF-16: so Kafka counts, whatever the name of the setting says. */
static int64_t length_of(struct str text)
{
    int64_t length = 0;
    for (int32_t i = 0; i < text.size; i++)
        length += ((uint8_t)text.data[i] & 0xc0) != 0x80 ? 1 + ((uint8_t)text.data[i] >= 0xf0) : 0;
    return length * 3 >= text.size ? length : text.size; /* No text has more bytes for each. */
}

static int16_t check_metadata(const struct group_api *api, struct str metadata)
{
    return length_of(metadata) > config_int(api->runtime->config, "offset.metadata.max.bytes")
               ? KE_OFFSET_METADATA_TOO_LARGE
               : KE_NONE;
}

/* Without memory a group still goes on where it has been before. */
static int16_t check_room(const struct group *group, const struct topic *topic, int32_t partition,
                          struct str metadata, bool in_txn)
{
    enum { MODEST = 256 };
    struct shard *shard = group->groups->shard;
    bool modest = metadata.size <= MODEST && (!in_txn || strlen(group->id) <= MODEST);
    if (coordinator_batch_is_full(shard))
        return KE_INVALID_COMMIT_OFFSET_SIZE;
    if (renamed_offsets_block_commit(group, topic, partition))
        return KE_COORDINATOR_LOAD_IN_PROGRESS;
    if (in_txn && !coordinators_may_keep(shard->coordinators, LASTING_PENDING, modest ? 2 : 1))
        return KE_COORDINATOR_NOT_AVAILABLE;
    if (coordinators_may_keep(shard->coordinators, LASTING_OFFSETS, modest ? 2 : 1))
        return KE_NONE;
    const struct group_offset *before = group_committed(group, str_of(topic->name), partition);
    bool goes_on = before && (modest || (size_t)metadata.size <= strlen(before->metadata));
    return goes_on ? KE_NONE : KE_COORDINATOR_NOT_AVAILABLE;
}

/* The group, if this member may commit to it. One that keeps offsets without members needs no joining. */
static int16_t open_group(struct group_api *api, struct str group_id, const struct commit_right *right,
                          struct group **group)
{
    struct groups *groups;
    int16_t error = find_groups(api->common, group_id, &groups);
    if (error)
        return error;
    mark_if(!coordinator_writable(groups->shard), "groups",
            "an offset commit reaches a coordinator that cannot write");
    if (!coordinator_writable(groups->shard))
        return KE_COORDINATOR_NOT_AVAILABLE;
    *group = group_find(groups, group_id);
    if (!*group && right->generation >= 0)
        return right->old ? KE_ILLEGAL_GENERATION : KE_GROUP_ID_NOT_FOUND;
    if (!*group && !group_has_room(groups, group_id))
        return KE_COORDINATOR_NOT_AVAILABLE;
    if (!*group)
        *group = group_make(groups, group_id);
    renamed_offsets_move(*group);
    return group_check_commit(*group, right);
}

/* ---- OffsetCommit ---- */

/* Had it been given the partitions before the epoch that it names was over? */
static bool is_late(const struct group_api *api, const struct request *request, const struct group *group)
{
    const struct offset_commit_request *body = request->body;
    int32_t epoch = body->generation_id_or_member_epoch;
    bool had = true;
    for (int32_t t = 0; had && t < body->topics.count; t++) {
        const struct topic *topic =
            request->version >= 10 ? image_visible_topic(api->view->image, body->topics.items[t].topic_id)
                                   : image_topic(api->view->image, body->topics.items[t].name);
        had = topic != NULL;
        for (int32_t p = 0; had && p < body->topics.items[t].partitions.count; p++)
            had = group_had(group, body->member_id, epoch, topic,
                            body->topics.items[t].partitions.items[p].partition_index);
    }
    return had;
}

void handle_offset_commit(struct group_api *api, struct request *request)
{
    const struct offset_commit_request *body = request->body;
    struct arena *arena = &request->arena;
    struct offset_commit_response *response = wire_new(arena, offset_commit_response);
    struct commit_right right = {body->member_id, body->group_instance_id,
                                 body->generation_id_or_member_epoch, false, request->version < 9};
    struct group *group = NULL;
    int16_t denied = check_access(request, ACL_READ, ACL_GROUP, body->group_id);
    int16_t refused = denied ? denied : open_group(api, body->group_id, &right, &group);
    if (refused == KE_STALE_MEMBER_EPOCH && is_late(api, request, group))
        refused = KE_NONE;
    wire_array(arena, &response->topics, offset_commit_response_topic, body->topics.count);
    for (int32_t t = 0; t < body->topics.count; t++) {
        const struct offset_commit_request_topic *asked = &body->topics.items[t];
        struct offset_commit_response_topic *out = &response->topics.items[t];
        const struct topic *topic = request->version >= 10
                                        ? image_visible_topic(api->view->image, asked->topic_id)
                                        : image_topic(api->view->image, asked->name);
        out->name = asked->name;
        out->topic_id = asked->topic_id;
        wire_array(arena, &out->partitions, offset_commit_response_partition, asked->partitions.count);
        int16_t hidden =
            denied ? denied : check_topic_access(request, ACL_READ, asked->name, asked->topic_id);
        for (int32_t p = 0; p < asked->partitions.count; p++) {
            const struct offset_commit_request_partition *from = &asked->partitions.items[p];
            int16_t error = hidden    ? hidden
                            : refused ? refused
                            : !topic && request->version >= 10
                                ? KE_UNKNOWN_TOPIC_ID
                                : check_partition(topic, from->partition_index);
            error = error ? error : check_metadata(api, from->committed_metadata);
            error = error ? error
                          : check_room(group, topic, from->partition_index, from->committed_metadata, false);
            out->partitions.items[p] =
                (struct offset_commit_response_partition){from->partition_index, error};
            if (error)
                continue;
            group_commit(group,
                         &(struct commit){.topic = str_of(topic->name),
                                          .topic_id = topic->id,
                                          .partition = from->partition_index,
                                          .offset = from->committed_offset,
                                          .leader_epoch = from->committed_leader_epoch,
                                          .metadata = from->committed_metadata,
                                          .expire_ms = body->retention_time_ms >= 0
                                                           ? replicas_stamp(api->coordinators->replicas) +
                                                                 span_of(body->retention_time_ms)
                                                           : -1,
                                          .producer_id = -1});
        }
    }
    if (refused) {
        request_reply(request, response);
    } else {
        struct shard *shard = group->groups->shard;
        group_drop_if_new(group);
        coordinator_reply(shard, request, response);
    }
}

/* ---- TxnOffsetCommit (KIP-98, KIP-447) ---- */

enum { TXN_COMMIT_BY_ID = 6 }; /* The version that has topic ids and exact errors (KIP-1319). */

static const struct topic *find_txn_topic(const struct group_api *api, const struct request *request,
                                          const struct txn_offset_commit_request_topic *asked)
{
    return request->version >= TXN_COMMIT_BY_ID ? image_visible_topic(api->view->image, asked->topic_id)
                                                : image_topic(api->view->image, asked->name);
}

static bool is_late_txn(const struct group_api *api, const struct request *request, const struct group *group)
{
    const struct txn_offset_commit_request *body = request->body;
    bool had = true;
    for (int32_t t = 0; had && t < body->topics.count; t++) {
        const struct topic *topic = find_txn_topic(api, request, &body->topics.items[t]);
        had = topic != NULL;
        for (int32_t p = 0; had && p < body->topics.items[t].partitions.count; p++)
            had = group_had(group, body->member_id, body->generation_id, topic,
                            body->topics.items[t].partitions.items[p].partition_index);
    }
    return had;
}

static int16_t open_group_in_txn(struct group_api *api, const struct request *request, struct group **group)
{
    const struct txn_offset_commit_request *body = request->body;
    struct commit_right right = {body->member_id, body->group_instance_id, body->generation_id, true, true};
    int16_t error = open_group(api, body->group_id, &right, group);

    if (error == KE_STALE_MEMBER_EPOCH && is_late_txn(api, request, *group))
        return KE_NONE;
    if (request->version < TXN_COMMIT_BY_ID)
        return error == KE_STALE_MEMBER_EPOCH ? KE_ILLEGAL_GENERATION : error;
    return error == KE_ILLEGAL_GENERATION && !*group ? KE_GROUP_ID_NOT_FOUND : error;
}

/* `refused`: the transaction's coordinator said no. */
static void commit_in_txn(struct group_api *api, struct request *request, int16_t refused)
{
    const struct txn_offset_commit_request *body = request->body;
    struct arena *arena = &request->arena;
    struct txn_offset_commit_response *response = wire_new(arena, txn_offset_commit_response);
    struct group *group = NULL;
    bool denied = refused;
    refused = refused ? refused : open_group_in_txn(api, request, &group);
    bool written = false;
    wire_array(arena, &response->topics, txn_offset_commit_response_topic, body->topics.count);
    for (int32_t t = 0; t < body->topics.count; t++) {
        const struct txn_offset_commit_request_topic *asked = &body->topics.items[t];
        struct txn_offset_commit_response_topic *out = &response->topics.items[t];
        const struct topic *topic = find_txn_topic(api, request, asked);
        out->name = asked->name;
        out->topic_id = asked->topic_id;
        wire_array(arena, &out->partitions, txn_offset_commit_response_partition, asked->partitions.count);
        int16_t hidden = KE_NONE;
        if (!denied && !topic && request->version >= TXN_COMMIT_BY_ID)
            hidden = KE_UNKNOWN_TOPIC_ID;
        else if (!denied)
            hidden = check_access(request, ACL_READ, ACL_TOPIC, topic ? str_of(topic->name) : asked->name);
        for (int32_t p = 0; p < asked->partitions.count; p++) {
            const struct txn_offset_commit_request_partition *from = &asked->partitions.items[p];
            int16_t error = hidden    ? hidden
                            : refused ? refused
                                      : check_partition(topic, from->partition_index);
            error = error ? error : check_metadata(api, from->committed_metadata);
            error = error ? error
                          : check_room(group, topic, from->partition_index, from->committed_metadata, true);
            out->partitions.items[p] =
                (struct txn_offset_commit_response_partition){from->partition_index, error};
            if (error)
                continue;
            written = true;
            group_commit(group, &(struct commit){.topic = str_of(topic->name),
                                                 .topic_id = topic->id,
                                                 .partition = from->partition_index,
                                                 .offset = from->committed_offset,
                                                 .leader_epoch = from->committed_leader_epoch,
                                                 .metadata = from->committed_metadata,
                                                 .expire_ms = -1,
                                                 .producer_id = body->producer_id});
        }
    }
    if (!written) {
        if (group)
            group_drop_if_new(group);
        request_reply(request, response);
        return;
    }
    coordinator_write_txn(group->groups->shard, body->producer_id, body->producer_epoch);
    coordinator_reply(group->groups->shard, request, response);
}

struct guarded_commit {
    struct txn_guard guard; /* First. */
    struct request *request;
};

static void on_guarded(struct txn_guard *guard, int16_t error)
{
    struct request *request = ((struct guarded_commit *)(void *)guard)->request;
    bool later =
        error == KE_CONCURRENT_TRANSACTIONS || error == KE_NETWORK_EXCEPTION || error == KE_NOT_COORDINATOR ||
        error == KE_COORDINATOR_NOT_AVAILABLE; /* Of the transaction's coordinator, not of the group's. */
    mark_if(later && error != KE_CONCURRENT_TRANSACTIONS, "transactions",
            "TxnOffsetCommit cannot reach the transaction coordinator");
    if (error == KE_TRANSACTION_ABORTABLE && request->version < 4)
        error = KE_INVALID_TXN_STATE;
    if (error == KE_PRODUCER_FENCED)
        error = KE_INVALID_PRODUCER_EPOCH;
    commit_in_txn(group_api_of(request), request, later ? KE_COORDINATOR_LOAD_IN_PROGRESS : error);
}

static void txn_offset_commit_again(struct request *request)
{
    handle_txn_offset_commit(group_api_of(request), request);
}

void handle_txn_offset_commit(struct group_api *api, struct request *request)
{
    const struct txn_offset_commit_request *body = request->body;
    struct txn_guard_how how = {.txn_id = body->transactional_id,
                                .producer = {body->producer_id, body->producer_epoch},
                                .add = request->version >= 5};
    struct groups *groups;
    if (loads_first(api->common, request, COORDINATOR_GROUP, body->group_id, txn_offset_commit_again))
        return;
    int16_t error = check_access(request, ACL_WRITE, ACL_TXN_ID, how.txn_id);
    if (!error)
        error = check_access(request, ACL_READ, ACL_GROUP, body->group_id);
    if (!error)
        error = str_empty(how.txn_id) || how.producer.id < 0
                    ? KE_INVALID_REQUEST
                    : find_groups_unless_empty(api->common, body->group_id, &groups);
    if (error || !txn_guard_needed(api->common, groups->shard->partition, how.producer, false)) {
        commit_in_txn(api, request, error);
        return;
    }
    struct guarded_commit *guarded = arena_zalloc(&request->arena, sizeof *guarded);
    *guarded = (struct guarded_commit){{.go = on_guarded}, request};
    txn_guard(api->common, groups->shard->partition, &how, &guarded->guard);
}

/* ---- OffsetFetch: one group in older versions, a list of them in newer ones ---- */

typedef struct offset_fetch_response_group group_out;
typedef struct offset_fetch_response_group_topic topic_out;
typedef struct offset_fetch_response_group_topic_partition partition_out;

static void put_offset(const struct group *group, struct str topic, int32_t partition, bool stable,
                       partition_out *out)
{
    const struct group_offset *offset = group ? group_committed(group, topic, partition) : NULL;
    *out = (partition_out){.partition_index = partition,
                           .committed_offset = -1,
                           .committed_leader_epoch = -1,
                           .metadata = STR("")};
    if (stable && group && group_is_unstable(group, topic, partition)) {
        out->error_code = KE_UNSTABLE_OFFSET_COMMIT;
    } else if (offset) {
        out->committed_offset = offset->offset;
        out->committed_leader_epoch = offset->leader_epoch;
        out->metadata = str_of(offset->metadata);
    }
}

static void fetch_all(struct request *request, const struct group *group, group_out *out)
{
    const struct group_api *api = group_api_of(request);
    struct arena *arena = &request->arena;
    bool stable = ((const struct offset_fetch_request *)request->body)->require_stable;
    struct map topics = {0}; /* Name -> its place in the answer. */
    struct group_offset *offset;
    topic_out *topic, hidden = {0};
    wire_array(arena, &out->topics, offset_fetch_response_group_topic,
               group ? (int32_t)group->offsets.count : 0);
    out->topics.count = 0;
    for (size_t at = 0; group && map_next(&group->offsets, &at, &offset); topic->partitions.count++) {
        if ((topic = map_get_str(&topics, str_of(offset->topic))))
            continue;
        const struct topic *known = image_topic(api->view->image, str_of(offset->topic));
        bool shown = known && may_describe(request, known->name);
        topic = shown ? &out->topics.items[out->topics.count++] : &hidden;
        topic->name = str_of(offset->topic);
        topic->topic_id = shown ? known->id : UUID_ZERO;
        map_put_str(&topics, str_of(offset->topic), topic);
    }
    for (int32_t t = 0; t < out->topics.count; t++) {
        wire_array(arena, &out->topics.items[t].partitions, offset_fetch_response_group_topic_partition,
                   out->topics.items[t].partitions.count);
        out->topics.items[t].partitions.count = 0;
    }
    for (size_t at = 0; group && map_next(&group->offsets, &at, &offset);) {
        topic = map_get_str(&topics, str_of(offset->topic));
        if (topic != &hidden && group_committed(group, topic->name, offset->partition))
            put_offset(group, topic->name, offset->partition, stable,
                       &topic->partitions.items[topic->partitions.count++]);
    }
    map_free(&topics);
}

static void fetch_group(struct request *request, const struct offset_fetch_request_group *asked,
                        group_out *out, struct shard **shard)
{
    struct group_api *api = group_api_of(request);
    struct arena *arena = &request->arena;
    bool stable = ((const struct offset_fetch_request *)request->body)->require_stable;
    int16_t version = request->version;
    struct groups *groups;
    out->group_id = asked->group_id;
    out->error_code = check_access(request, ACL_DESCRIBE, ACL_GROUP, asked->group_id);
    if (!out->error_code)
        out->error_code = find_groups(api->common, asked->group_id, &groups);
    *shard = out->error_code ? NULL : groups->shard;
    struct group *group = out->error_code ? NULL : group_find(groups, asked->group_id);
    if (group && (group->consumer || group->streams) &&
        (asked->member_id.size >= 0 || asked->member_epoch >= 0))
        out->error_code = group->streams
                              ? streams_check_member(group, asked->member_id, asked->member_epoch)
                              : consumer_check_member(group, asked->member_id, asked->member_epoch);
    if (out->error_code && version >= 2) /* Until then each partition has to tell of it. */
        return;
    if (asked->topics.count < 0) {
        fetch_all(request, group, out);
        return;
    }
    wire_array(arena, &out->topics, offset_fetch_response_group_topic, asked->topics.count);
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct offset_fetch_request_group_topic *from = &asked->topics.items[t];
        topic_out *to = &out->topics.items[t];
        const struct topic *topic =
            version >= 10 ? image_visible_topic(api->view->image, from->topic_id) : NULL;
        to->name = topic ? str_of(topic->name) : from->name;
        to->topic_id = from->topic_id;
        wire_array(arena, &to->partitions, offset_fetch_response_group_topic_partition,
                   from->partition_indexes.count);
        int16_t refused = check_topic_access(request, ACL_DESCRIBE, from->name, from->topic_id);
        bool absurd = to->name.size > TOPIC_NAME_MAX; /* To look for it a million times would take long. */
        for (int32_t p = 0; p < from->partition_indexes.count; p++) {
            put_offset(refused || absurd ? NULL : group, to->name, from->partition_indexes.items[p], stable,
                       &to->partitions.items[p]);
            if (refused || (version >= 10 && !topic))
                to->partitions.items[p].error_code = refused ? refused : KE_UNKNOWN_TOPIC_ID;
        }
    }
}

/* The only group of an old version's answer. */
static void put_flat(const group_out *group, int16_t version, struct arena *arena,
                     struct offset_fetch_response *response)
{
    response->error_code = group->error_code;
    wire_array(arena, &response->topics, offset_fetch_response_topic, group->topics.count);
    for (int32_t t = 0; t < group->topics.count; t++) {
        const topic_out *from = &group->topics.items[t];
        struct offset_fetch_response_topic *to = &response->topics.items[t];
        to->name = from->name;
        wire_array(arena, &to->partitions, offset_fetch_response_partition, from->partitions.count);
        for (int32_t p = 0; p < from->partitions.count; p++) {
            const partition_out *offset = &from->partitions.items[p];
            to->partitions.items[p] =
                (struct offset_fetch_response_partition){offset->partition_index, offset->committed_offset,
                                                         offset->committed_leader_epoch, offset->metadata,
                                                         offset->error_code ? offset->error_code
                                                         : version < 2      ? group->error_code
                                                                            : KE_NONE};
        }
    }
}

/* What an old version asked, in the form of the new ones. */
static struct offset_fetch_request_group *from_flat(const struct offset_fetch_request *body,
                                                    struct arena *arena)
{
    struct offset_fetch_request_group *group = wire_new(arena, offset_fetch_request_group);
    group->group_id = body->group_id;
    group->topics.count = body->topics.count;
    if (body->topics.count >= 0)
        wire_array(arena, &group->topics, offset_fetch_request_group_topic, body->topics.count);
    for (int32_t t = 0; t < body->topics.count; t++) {
        group->topics.items[t].name = body->topics.items[t].name;
        group->topics.items[t].partition_indexes.items = body->topics.items[t].partition_indexes.items;
        group->topics.items[t].partition_indexes.count = body->topics.items[t].partition_indexes.count;
    }
    return group;
}

/*
 * Consumers by librdkafka that hear NOT_COORDINATOR here never read the partitions that they ask for (its
 * issue 5586). When the connection ends they look for the coordinator, and ask it.
 */
static bool is_lost_on(const struct request *request, const group_out *group)
{
    const struct conn *conn = request->conn;
    return group->error_code == KE_NOT_COORDINATOR && conn && conn->software &&
           (strstr(conn->software, "rdkafka") || strstr(conn->software_version, "rdkafka"));
}

static void offset_fetch_again(struct request *request)
{
    handle_offset_fetch(group_api_of(request), request);
}

void handle_offset_fetch(struct group_api *api, struct request *request)
{
    const struct offset_fetch_request *body = request->body;
    struct arena *arena = &request->arena;
    struct offset_fetch_response *response = wire_new(arena, offset_fetch_response);
    bool flat = request->version < 8;
    int32_t count = flat ? 1 : body->groups.count, shard_count = 0;
    const struct offset_fetch_request_group *asked = flat ? from_flat(body, arena) : body->groups.items;
    struct shard **shards = arena_alloc(arena, ((size_t)count + 1) * sizeof *shards);
    if (count == 1 &&
        loads_first(api->common, request, COORDINATOR_GROUP, asked->group_id, offset_fetch_again))
        return;
    wire_array(arena, &response->groups, offset_fetch_response_group, count);
    for (int32_t i = 0; i < count; i++) {
        if (request_outgrows(request))
            return;
        fetch_group(request, &asked[i], &response->groups.items[i], &shards[shard_count]);
        shard_count += shards[shard_count] != NULL;
    }
    if (count == 1 && is_lost_on(request, &response->groups.items[0])) {
        request_abort(request);
        return;
    }
    if (flat)
        put_flat(&response->groups.items[0], request->version, arena, response);
    coordinator_reply_all(shards, shard_count, request, response);
}

/* ---- OffsetDelete (KIP-496) ---- */

void handle_offset_delete(struct group_api *api, struct request *request)
{
    const struct offset_delete_request *body = request->body;
    struct arena *arena = &request->arena;
    struct offset_delete_response *response = wire_new(arena, offset_delete_response);
    struct groups *groups = NULL;
    response->error_code = find_groups_unless_empty(api->common, body->group_id, &groups);
    struct group *group = response->error_code ? NULL : group_find(groups, body->group_id);
    if (!response->error_code && (!group || group->share))
        response->error_code = KE_GROUP_ID_NOT_FOUND;
    else if (!response->error_code && !coordinator_writable(groups->shard))
        response->error_code = KE_COORDINATOR_NOT_AVAILABLE;
    else if (!response->error_code && !group_is_empty(group) && group->classic.protocol_type &&
             strcmp(group->classic.protocol_type, "consumer") != 0)
        response->error_code = KE_NON_EMPTY_GROUP;
    if (response->error_code) {
        request_reply(request, response);
        return;
    }
    struct read_topics topics = {0};
    group_add_topics(group, &topics);
    wire_array(arena, &response->topics, offset_delete_response_topic, body->topics.count);
    for (int32_t t = 0; t < body->topics.count; t++) {
        const struct offset_delete_request_topic *asked = &body->topics.items[t];
        struct offset_delete_response_topic *out = &response->topics.items[t];
        bool read = topic_is_read(&topics, asked->name);
        int16_t refused = check_access(request, ACL_READ, ACL_TOPIC, asked->name);
        out->name = asked->name;
        wire_array(arena, &out->partitions, offset_delete_response_partition, asked->partitions.count);
        for (int32_t p = 0; p < asked->partitions.count; p++) {
            int32_t partition = asked->partitions.items[p].partition_index;
            int16_t error =
                refused ? refused : check_partition(image_topic(api->view->image, asked->name), partition);
            if (!error && read)
                error = KE_GROUP_SUBSCRIBED_TO_TOPIC;
            out->partitions.items[p] = (struct offset_delete_response_partition){partition, error};
            if (!error && (group_committed(group, asked->name, partition) ||
                           group_is_unstable(group, asked->name, partition))) {
                audit_request(request, AUDIT_DATA, "offset deleted",
                              "resource_type=GROUP resource=%.*s topic=%.*s partition=%d",
                              STR_ARG(audit_text(body->group_id)), STR_ARG(asked->name), partition);
                mirror_mark_own(group, asked->name, partition);
                group_forget_offset(group, asked->name, partition);
            }
        }
    }
    map_free(&topics.names);
    coordinator_reply(groups->shard, request, response);
}
