/*
 * mirror_offsets.c - CommitMirrorOffsets: the source's group offsets, from the sync broker of a mirror.
 *
 * The sender may be outdated, so the coordinator decides. It writes only for topics that are not promoted and
 * that no member here reads. A group may have moved here before the promotion and be empty for a moment, so
 * an offset is lowered only if the group has moved at the source, or has never had members here. What
 * clients have committed or deleted here is kept by group/mirror_marks.h.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/coordinators/group/mirror_marks.h"
#include "broker/coordinators/group/share_mirror.h"
#include "broker/coordinators/share/ledger.h"
#include "broker/front/api/common/auto_topics.h"
#include "broker/front/api/common/group_lookup.h"
#include "broker/front/api/group/group_api.h"
#include "common/marks.h"
#include "common/minmax.h"

struct delivery { /* In the request's arena. */
    struct group_api *api;
    const struct commit_mirror_offsets_request *body;
    struct request *request;
    struct commit_mirror_offsets_response *response;
    struct map shards;      /* Partition -> leader epoch, of those that the response waits for. */
    struct shard **written; /* Room for them. */
    int32_t waits;          /* The handler, and share groups whose start offsets are being stored. */
};

struct share_delivery {
    struct share_mirror mirror;
    struct delivery *delivery;
    int32_t index; /* Among the request's groups. */
};

/* NULL: the mirror does not copy this partition. */
static const struct topic *mirrored_partition(const struct delivery *self, struct uuid id, int32_t index)
{
    const struct image *image = self->api->view->image;
    const struct topic *topic = image_visible_topic(image, id);
    if (!topic_partition(topic, index))
        return NULL;
    struct mirrored_topic mirrored = image_mirrored_topic(image, str_of(topic->name));
    return mirrored_is_read_only(&mirrored) && str_is(self->body->name, mirrored.mirror) ? topic : NULL;
}

/* true: it was used before. */
static bool use_shard(struct delivery *self, const struct shard *shard)
{
    if (map_get_int(&self->shards, shard->partition->index))
        return true;

    int32_t *epoch = arena_alloc(&self->request->arena, sizeof *epoch);
    *epoch = shard->leader_epoch;
    map_put_int(&self->shards, shard->partition->index, epoch);
    return false;
}

/*
 * A request on a connection that the sender has given up may arrive after its successor. With the same
 * metadata both come from one process, so their times can be compared. With older metadata than this
 * coordinator began with, another one may have taken the successor. is_late() covers the other cases.
 */
static bool keeps_order(const struct delivery *self, struct groups *groups)
{
    const struct commit_mirror_offsets_request *body = self->body;
    bool is_overtaken =
        body->metadata_offset == groups->mirrored.metadata_offset && body->sent_ms < groups->mirrored.sent_ms;
    bool predates = body->metadata_offset >= 0 && body->metadata_offset < groups->first_metadata_offset;
    if (is_overtaken || predates)
        return false;

    groups->mirrored.metadata_offset = body->metadata_offset;
    groups->mirrored.sent_ms = body->sent_ms;
    return true;
}

/* It is written again in good time, so that it does not expire while the source has the group. */
static bool is_aging(const struct delivery *self, const struct group_offset *offset)
{
    const struct runtime *runtime = self->api->runtime;

    return replicas_stamp(self->api->coordinators->replicas) - offset->commit_ms >=
           config_int(runtime->config, "offsets.retention.minutes") * 60000 / 2;
}

static bool takes_offsets(const struct group *group)
{
    return !group->share && group_is_empty(group);
}

static bool needs_write(const struct delivery *self, const struct group *group,
                        const struct group_offset *before,
                        const struct commit_mirror_offsets_request_offset *sent)
{
    bool moved = sent->change == OFFSET_MOVED, unused = group_epoch(group) == 0;
    if (!before || sent->offset > before->offset)
        return true;
    if (sent->offset < before->offset)
        return moved || (unused && sent->change == OFFSET_FIRST_SEEN);
    bool differs = sent->leader_epoch != before->leader_epoch || !str_is(sent->metadata, before->metadata);
    return (differs && (moved || unused)) || is_aging(self, before);
}

static void commit(struct group *group, const struct topic *topic,
                   const struct commit_mirror_offsets_request_offset *sent)
{
    group_commit(group, &(struct commit){.topic = str_of(topic->name),
                                         .topic_id = topic->id,
                                         .partition = sent->index,
                                         .offset = sent->offset,
                                         .leader_epoch = sent->leader_epoch,
                                         .metadata = sent->metadata,
                                         .expire_ms = -1,
                                         .producer_id = -1,
                                         .by_mirror = true});
}

static int16_t take_offset(const struct delivery *self, struct group *group,
                           const struct commit_mirror_offsets_request_offset *sent)
{
    struct shard *shard = group->groups->shard;
    const struct topic *topic = mirrored_partition(self, sent->topic_id, sent->index);
    if (!topic_partition(image_visible_topic(self->api->view->image, sent->topic_id), sent->index))
        return KE_UNKNOWN_TOPIC_ID;
    if (sent->offset < 0 || sent->metadata.size > INT16_MAX || str_has_nul(sent->metadata))
        return KE_INVALID_REQUEST;
    const struct group_offset *before =
        topic ? group_committed(group, str_of(topic->name), sent->index) : NULL;
    if (!topic || !needs_write(self, group, before, sent))
        return KE_NONE;
    bool grows = !before || (size_t)sent->metadata.size > strlen(before->metadata);
    if (coordinator_batch_is_full(shard))
        return KE_INVALID_COMMIT_OFFSET_SIZE;
    if (grows && !coordinators_may_keep(shard->coordinators, LASTING_OFFSETS, 1))
        return KE_COORDINATOR_NOT_AVAILABLE;
    commit(group, topic, sent);
    return KE_NONE;
}

static void renew(const struct delivery *self, struct group *group, const struct topic *topic, int32_t index)
{
    const struct group_offset *own = group_committed(group, str_of(topic->name), index);

    if (own && takes_offsets(group) && is_aging(self, own) &&
        !group_is_unstable(group, str_of(topic->name), index))
        commit(group, topic,
               &(struct commit_mirror_offsets_request_offset){.index = index,
                                                              .offset = own->offset,
                                                              .leader_epoch = own->leader_epoch,
                                                              .metadata = str_of(own->metadata)});
}

static int16_t take_unless_own(const struct delivery *self, struct group *group,
                               const struct read_topics *read,
                               struct commit_mirror_offsets_request_offset sent)
{
    struct mirror_mark_key key = {str_of(group->id), sent.topic_id, sent.index};
    const struct topic *topic = mirrored_partition(self, sent.topic_id, sent.index);
    const mirror_mark *mark = topic ? mirror_mark_find(group->groups, key) : NULL;
    /* Members without any known subscription may read every topic. */
    bool is_unread = topic && read->names.count > 0 && !topic_is_read(read, str_of(topic->name));

    if (!mark)
        return takes_offsets(group) || is_unread ? take_offset(self, group, &sent) : KE_NONE;
    if (coordinator_batch_is_full(group->groups->shard))
        return KE_INVALID_COMMIT_OFFSET_SIZE;

    /* A sender of an older version does not tell the source's offset. */
    bool comparable = mark->source_offset >= 0 && sent.source_offset >= 0;
    /* A sender that has missed the response reports the same move again. */
    bool repeated = mark->copied_offset > 0 && sent.source_offset == mark->copied_offset - 1;
    bool moved =
        comparable ? sent.source_offset != mark->source_offset : sent.change == OFFSET_MOVED && !repeated;
    if (!moved || !takes_offsets(group)) {
        mirror_mark_set(group->groups, key, (mirror_mark){.source_offset = sent.source_offset});
        renew(self, group, topic, sent.index);
        return KE_NONE;
    }

    sent.change = OFFSET_MOVED;
    int16_t error = take_offset(self, group, &sent);
    if (!error)
        mirror_mark_remove(group->groups, key);
    return error;
}

static int16_t take_group(struct delivery *self, const struct commit_mirror_offsets_request_group *sent)
{
    struct groups *groups;
    int16_t error = str_has_nul(sent->group_id) ? KE_INVALID_GROUP_ID
                                                : find_groups(self->api->common, sent->group_id, &groups);
    if (error)
        return error;
    if (!keeps_order(self, groups))
        return KE_STALE_BROKER_EPOCH;

    struct group *group = group_find(groups, sent->group_id);
    if (group && group->share)
        return KE_NON_EMPTY_GROUP;
    mark_if(!coordinator_writable(groups->shard), "mirrored-offsets",
            "mirrored offsets reach a coordinator that cannot write");
    if (!coordinator_writable(groups->shard) || (!group && !group_has_room(groups, sent->group_id)))
        return KE_COORDINATOR_NOT_AVAILABLE;
    use_shard(self, groups->shard);
    group = group_make(groups, sent->group_id);

    struct read_topics read = {0};
    group_add_topics(group, &read);
    for (int32_t i = 0; i < sent->offsets.count && !error; i++)
        error = take_unless_own(self, group, &read, sent->offsets.items[i]);
    map_free(&read.names);

    if (!error && !takes_offsets(group))
        error = KE_NON_EMPTY_GROUP;
    group_drop_if_new(group);
    return error;
}

/* ---- the response ---- */

/* Writes and lists the shards that were used. One that has lost its state since makes the request fail. */
static int32_t write_shards(struct delivery *self)
{
    struct shard *shard;
    int32_t count = 0;

    for (size_t at = 0; map_next(&self->api->coordinators->shards[COORDINATOR_GROUP], &at, &shard);) {
        const int32_t *epoch = map_get_int(&self->shards, shard->partition->index);
        if (!epoch || *epoch != shard->leader_epoch || shard->loading)
            continue;

        coordinator_write(shard);
        if (!shard->lost)
            self->written[count++] = shard;
    }

    mark_if((size_t)count != self->shards.count, "mirrored-offsets",
            "a coordinator is lost while it stores mirrored offsets");
    if ((size_t)count != self->shards.count)
        self->response->error_code = KE_NOT_COORDINATOR;
    return count;
}

static void end_wait(struct delivery *self)
{
    int32_t count = 0;

    if (--self->waits > 0)
        return;

    if (self->response->error_code != KE_NOT_COORDINATOR)
        count = write_shards(self);
    map_free(&self->shards);
    coordinator_reply_all(self->written, count, self->request, self->response);
}

/* ---- share groups ---- */

static void on_share_taken(struct share_mirror *mirror, int16_t error)
{
    struct share_delivery *share = container_of(mirror, struct share_delivery, mirror);

    share->delivery->response->group_errors.items[share->index] = error;
    if (error == KE_NOT_COORDINATOR)
        share->delivery->response->error_code = error;
    end_wait(share->delivery);
}

/* Leaves out the partitions of topics that are promoted. */
static int16_t choose_starts(const struct delivery *self, struct commit_mirror_offsets_request_group *sent)
{
    const struct image *image = self->api->view->image;
    int32_t count = 0;

    if (str_has_nul(sent->group_id) || sent->offsets.count > image->partition_count)
        return KE_INVALID_REQUEST;

    for (int32_t i = 0; i < sent->offsets.count; i++) {
        struct commit_mirror_offsets_request_offset start = sent->offsets.items[i];
        if (!topic_partition(image_visible_topic(image, start.topic_id), start.index))
            return KE_UNKNOWN_TOPIC_ID;
        if (start.offset < 0 || start.source_offset < start.offset)
            return KE_INVALID_REQUEST;
        if (mirrored_partition(self, start.topic_id, start.index))
            sent->offsets.items[count++] = start;
    }
    sent->offsets.count = count;
    return KE_NONE;
}

static void take_share_group(struct delivery *self, int32_t index)
{
    struct commit_mirror_offsets_request_group *sent = &self->body->groups.items[index];
    struct str states = str_of(share_kind.topic);
    struct groups *groups = NULL;
    int16_t error = choose_starts(self, sent);

    if (!error)
        error = find_groups_of(self->api->common, "share", sent->group_id, &groups);
    if (!error && !coordinator_writable(groups->shard))
        error = KE_COORDINATOR_NOT_AVAILABLE;
    if (!error && !keeps_order(self, groups))
        error = KE_STALE_BROKER_EPOCH;
    self->response->group_errors.items[index] = error;
    if (error)
        return;

    if (self->waits == 1 && !image_topic(self->api->view->image, states))
        create_missing_topics(self->api->common, NULL, &states, 1);

    struct share_delivery *share = arena_alloc(&self->request->arena, sizeof *share);
    *share = (struct share_delivery){{groups, sent, on_share_taken}, self, index};
    use_shard(self, groups->shard);
    self->waits++;
    share_mirror_take(&share->mirror);
}

/* ---- after a partition was truncated: all groups, whether the source has them or not ---- */

struct end_key {
    struct uuid topic_id;
    int32_t index;
};

static int16_t lower_group(const struct delivery *self, struct group *group, const struct map *ends)
{
    const struct group_offset *offset;
    VEC(struct commit_mirror_offsets_request_offset) lowered = {0};
    for (size_t at = 0; map_next(&group->offsets, &at, &offset);) {
        const struct topic *topic = image_topic(self->api->view->image, str_of(offset->topic));
        struct end_key key = {topic ? topic->id : UUID_ZERO, offset->partition};
        const struct commit_mirror_offsets_request_end *end = map_get(ends, &key, sizeof key);
        if (end && offset->offset > end->offset && group_committed(group, str_of(offset->topic), end->index))
            vec_push(&lowered,
                     ((struct commit_mirror_offsets_request_offset){.topic_id = end->topic_id,
                                                                    .index = end->index,
                                                                    .offset = end->offset,
                                                                    .leader_epoch = -1,
                                                                    .metadata = str_of(offset->metadata),
                                                                    .change = OFFSET_MOVED}));
    }
    int16_t error = KE_NONE;
    for (size_t i = 0; i < lowered.count && !error; i++)
        error = take_offset(self, group, &lowered.items[i]);
    vec_free(&lowered);
    return error;
}

static int16_t lower_shard(struct delivery *self, int32_t index, const struct map *ends)
{
    struct shard *shard = map_get_int(&self->api->coordinators->shards[COORDINATOR_GROUP], index);
    struct group *group;
    int16_t error = KE_NONE;
    if (!shard || shard->loading || shard->lost || !coordinator_writable(shard))
        return KE_COORDINATOR_NOT_AVAILABLE;
    if (use_shard(self, shard))
        return KE_NONE;
    struct groups *groups = shard->state;
    if (!keeps_order(self, groups))
        return KE_STALE_BROKER_EPOCH;

    for (size_t at = 0; !error && map_next(&groups->by_id, &at, &group);)
        if (takes_offsets(group))
            error = lower_group(self, group, ends);
    return error;
}

static int16_t lower_all(struct delivery *self)
{
    const struct commit_mirror_offsets_request *body = self->body;
    struct map ends = {0};
    int16_t error = KE_NONE;
    for (int32_t i = 0; i < body->ends.count; i++) {
        struct end_key key = {body->ends.items[i].topic_id, body->ends.items[i].index};
        if (mirrored_partition(self, key.topic_id, key.index))
            map_put(&ends, &key, sizeof key, &body->ends.items[i]);
    }
    for (int32_t i = 0; ends.count && i < body->shards.count && !error; i++)
        error = lower_shard(self, body->shards.items[i], &ends);
    map_free(&ends);
    return error;
}

static int64_t *latest_offset(const struct group_api *api)
{
    return &api->common->loop->loops->control.api->families.group->mirror_metadata_offset;
}

static void raise_latest_offset(const struct group_api *api, int64_t offset)
{
    int64_t latest = __atomic_load_n(latest_offset(api), __ATOMIC_RELAXED);
    while (latest < offset)
        if (__atomic_compare_exchange_n(latest_offset(api), &latest, offset, true, __ATOMIC_RELAXED,
                                        __ATOMIC_RELAXED))
            return;
}

/*
 * A network partition may hold a request until its sender has restarted, or has lost its role and got it
 * back. Its offsets would then look like a move at the source. A broker's epoch is the offset of its
 * registration.
 */
static bool is_late(const struct group_api *api, const struct commit_mirror_offsets_request *body)
{
    const struct meta_broker *sender = image_broker(api->view->image, body->broker_id);

    if (body->metadata_offset < 0) /* A sender of an older version does not tell it. */
        return false;
    return !sender || body->metadata_offset <= sender->epoch ||
           body->metadata_offset < __atomic_load_n(latest_offset(api), __ATOMIC_RELAXED);
}

static int16_t check_sender(struct group_api *api, const struct commit_mirror_offsets_request *body)
{
    const struct image *image = api->view->image;
    const struct config_set *mirror = image_mirror(image, body->name);
    if (!mirror || !uuid_eq(mirror_id(mirror), body->mirror_id))
        return KE_RESOURCE_NOT_FOUND;
    if (body->broker_id != mirror_sync_broker(image) || is_late(api, body))
        return KE_STALE_BROKER_EPOCH;

    /* A wrong offset must not lock out all later requests. */
    int64_t known = __atomic_load_n(&image->next_offset, __ATOMIC_RELAXED);
    raise_latest_offset(api, min_of(body->metadata_offset, known));

    if (!image_topic(image, str_of(group_kind.topic))) {
        struct str name = str_of(group_kind.topic);
        create_missing_topics(api->common, NULL, &name, 1);
        return KE_COORDINATOR_NOT_AVAILABLE;
    }
    /* With old metadata a promoted topic would pass for a mirrored one. */
    return replicas_are_informed(api->coordinators->replicas) ? KE_NONE : KE_COORDINATOR_NOT_AVAILABLE;
}

void handle_commit_mirror_offsets(struct group_api *api, struct request *request)
{
    const struct commit_mirror_offsets_request *body = request->body;
    struct commit_mirror_offsets_response *response =
        wire_new(&request->arena, commit_mirror_offsets_response);
    struct delivery *self = arena_alloc(&request->arena, sizeof *self);
    *self = (struct delivery){.api = api, .body = body, .request = request, .response = response, .waits = 1};
    response->error_code = check_sender(api, body);
    if (!response->error_code)
        response->error_code = lower_all(self);
    if (!response->error_code) {
        response->group_errors.count = body->groups.count;
        response->group_errors.items =
            arena_alloc(&request->arena, (size_t)body->groups.count * sizeof(int16_t));
        for (int32_t i = 0; i < body->groups.count; i++)
            if (body->groups.items[i].share)
                take_share_group(self, i);
            else
                response->group_errors.items[i] = take_group(self, &body->groups.items[i]);
    }

    self->written = arena_alloc(&request->arena, (self->shards.count + 1) * sizeof(struct shard *));
    write_shards(self);
    end_wait(self);
}
