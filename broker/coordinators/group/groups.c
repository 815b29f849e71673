/* groups.c - all groups of one shard: replay, expiry, removal; see group.h. */
#include "broker/coordinators/group/group.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/base/metadata/rules.h"
#include "broker/coordinators/group/mirror_marks.h"
#include "broker/coordinators/group/pending_offsets.h"
#include "broker/coordinators/group/renamed_offsets.h"
#include "broker/core/replica/wall_clock.h"
#include "common/bugs.h"
#include "common/marks.h"

struct group *group_find(const struct groups *groups, struct str id)
{
    return map_get_str(&groups->by_id, id);
}

bool group_has_room(const struct groups *groups, struct str id)
{
    return !room_lacks(groups, 0, sizeof(struct group) + (size_t)id.size);
}

struct group *group_make(struct groups *groups, struct str id)
{
    struct group *group = group_find(groups, id);
    if (group)
        return group;
    group = mem_zalloc(sizeof *group);
    group->groups = groups;
    group->id = mem_copy_str(id);
    classic_init(group);
    map_put_str(&groups->by_id, id, group);
    room_count(groups, &group->counted, sizeof *group + (size_t)id.size);
    return group;
}

static void free_group(struct group *group)
{
    map_remove_str(&group->groups->by_id, str_of(group->id));
    if (group->consumer)
        consumer_unmake(group);
    if (group->share)
        share_group_free(group);
    if (group->streams)
        streams_free(group);
    classic_free(group);
    group_free_offsets(group);
    room_count(group->groups, &group->counted, 0);
    for (int i = 0; i < REASONS_KEPT; i++)
        mem_free(group->rebalances[i].reason);
    mem_free(group->id);
    mem_free(group);
}

void group_put_tombstone(struct group *group)
{
    struct group_metadata_key key = {str_of(group->id)};
    if (group->recorded)
        coordinator_put(group->groups->shard, &group_metadata_key_message, &key, NULL, 0, NULL);
    group->recorded = false;
}

bool group_is_empty(const struct group *group)
{
    return group->share      ? group->share->members.count == 0
           : group->streams  ? group->streams->members.count == 0
           : group->consumer ? group->consumer->members.count == 0
                             : classic_size(group) == 0;
}

static bool has_open_txn(const struct group *group)
{
    return group_is_unstable(group, STR_NULL, -1);
}

void group_put_end(struct group *group)
{
    if (group->consumer)
        consumer_put_end(group);
    if (group->share)
        share_put_end(group);
    if (group->streams)
        streams_put_end(group);
    group_put_tombstone(group);
}

void group_drop_if_unused(struct group *group)
{
    if (!group_is_empty(group) || group->classic.members.count > 0 || group->offsets.count > 0 ||
        has_open_txn(group) || group->classic.state == CLASSIC_PREPARING ||
        (group->share && share_group_is_used(group)))
        return;
    group_put_end(group);
    free_group(group);
}

int32_t group_epoch(const struct group *group)
{
    return group->share      ? group->share->epoch
           : group->streams  ? group->streams->epoch
           : group->consumer ? group->consumer->epoch
                             : group->classic.generation;
}

void group_drop_if_new(struct group *group)
{
    if (group_epoch(group) == 0)
        group_drop_if_unused(group);
}

void group_add_topics(const struct group *group, struct read_topics *topics)
{
    if (group->share)
        share_group_add_topics(group, topics);
    else if (group->streams)
        streams_add_topics(group, topics);
    else if (group->consumer && !has_bug(BUG_SUBSCRIPTION_IGNORED))
        consumer_add_topics(group, topics);
    else
        classic_add_topics(group, topics);
}

const char *group_state(const struct group *group)
{
    static const char *const names[] = {"Empty", "PreparingRebalance", "CompletingRebalance", "Stable"};
    return group->share      ? share_group_state(group)
           : group->streams  ? streams_state(group)
           : group->consumer ? consumer_state(group)
                             : names[group->classic.state];
}

const char *group_type(const struct group *group)
{
    return group->share ? "share" : group->streams ? "streams" : group->consumer ? "consumer" : "classic";
}

void group_note_rebalance(struct group *group, const char *reason, ...)
{
    struct rebalance *note = &group->rebalances[group->rebalance_count++ % REASONS_KEPT];
    char text[REASON_TEXT];
    va_list values;
    va_start(values, reason);
    vsnprintf(text, sizeof text, reason, values);
    va_end(values);
    mem_free(note->reason);
    note->reason = mem_copy_text(text, strlen(text));
    note->wall_ms = env_wall(coordinators_of(group->groups)->env);
    log_event(coordinators_of(group->groups)->logger, LOG_INFO, "group", "Preparing to rebalance group",
              "group=\"%s\" generation=%d because=\"%s\"", group->id, group_epoch(group), note->reason);
}

int64_t group_target_wait_ms(const struct group *group, const char *interval, int64_t target_ms)
{
    const struct coordinators *coordinators = coordinators_of(group->groups);
    int64_t most = group_setting_int(coordinators->settings, str_of(group->id), interval);
    int64_t wait = target_ms + most - env_wall(coordinators->env);
    return wait > 0 && wait <= most ? wait : 0;
}

bool group_was_deaf(const struct group *group, const struct timer *session)
{
    enum { LATE_MS = 1000 };
    return !coordinator_writable(group->groups->shard) ||
           env_now(coordinators_of(group->groups)->env) - session->at_ms > LATE_MS;
}

int32_t group_beat_ms(const struct group *group, const char *interval, const struct timer *target)
{
    const struct coordinators *coordinators = coordinators_of(group->groups);
    int64_t beat = group_setting_int(coordinators->settings, str_of(group->id), interval);
    int64_t wait = timer_is_set(target) ? target->at_ms + 1 - env_now(coordinators->env) : beat;
    return (int32_t)(wait >= beat ? beat : wait > 0 ? wait : 1);
}

void group_name_client(const struct request *request, char **client_id, char **client_host)
{
    struct buf host = {0};
    buf_printf(&host, "/%s", request->conn ? request->conn->peer : "");
    mem_free(*client_id);
    mem_free(*client_host);
    *client_id = mem_copy_str(request->client_id.size < 0 ? STR("") : request->client_id);
    *client_host = mem_copy_text((char *)host.data, host.size);
    buf_free(&host);
}

struct str group_make_id(struct groups *groups, struct arena *arena)
{
    uint8_t random[16];
    char *text = arena_alloc(arena, UUID_TEXT);
    struct env *env = coordinators_of(groups)->env;
    env->ops->random(env, random, sizeof random);
    return str_of(uuid_print(uuid_make(random), text));
}

int16_t group_delete(struct groups *groups, struct str id)
{
    struct group *group = group_find(groups, id);
    struct group_offset *offset;
    if (!group)
        return KE_GROUP_ID_NOT_FOUND;
    if (!group_is_empty(group))
        return KE_NON_EMPTY_GROUP;
    if (group->share && share_group_is_used(group)) /* Its ledgers have to go first. */
        return KE_COORDINATOR_NOT_AVAILABLE;
    for (size_t at = 0; map_next(&group->offsets, &at, &offset);) {
        mirror_mark_own(group, str_of(offset->topic), offset->partition);
        group_forget_offset(group, str_of(offset->topic), offset->partition);
    }
    if (!has_bug(BUG_PENDING_OUTLIVES))
        pending_offsets_forget(group);
    group_put_end(group);
    free_group(group);
    return KE_NONE;
}

/* ---- regular work ---- */

static void set_regular(struct groups *groups)
{
    struct coordinators *coordinators = coordinators_of(groups);
    timer_set(coordinators->timers, &groups->regular,
              env_now(coordinators->env) +
                  span_of(config_int(coordinators->settings->config, "offsets.retention.check.interval.ms")));
}

static void look_after(struct timer *timer)
{
    struct groups *groups = container_of(timer, struct groups, regular);
    struct coordinators *coordinators = coordinators_of(groups);
    struct group *group;
    if (coordinator_writable(groups->shard)) {
        int64_t keep_ms = cluster_setting_int(coordinators->settings, "offsets.retention.minutes") * 60000;
        int64_t wall = wall_clock_for_retention(coordinators->replicas, keep_ms);
        for (size_t at = 0; map_next(&groups->by_id, &at, &group);) {
            group_expire_offsets(group, wall);
            group_drop_if_unused(group);
        }
        mirror_marks_expire(groups);
        coordinator_write(groups->shard);
    }
    set_regular(groups);
}

static void forget_topic(struct groups *groups, const struct topic *topic, const struct former_topics *gone)
{
    offset_list offsets = {0};
    topic_links links = {0};

    offsets_of_topic(groups, topic, &offsets);
    for (size_t i = 0; i < offsets.count; i++) {
        const struct group_offset *offset = offsets.items[i];
        if (offset_is_of_gone_topic(offset->group, offset, gone))
            group_forget_offset(offset->group, str_of(offset->topic), offset->partition);
        if (coordinator_batch_is_full(groups->shard))
            coordinator_write(groups->shard);
    }
    vec_free(&offsets);

    topic_index_find(&groups->share_topics, topic_index_key(&topic->id), &links);
    for (size_t i = 0; i < links.count; i++) {
        share_group_topics_gone(container_of(links.items[i], struct indexed_topic, link)->group, gone);
        if (coordinator_batch_is_full(groups->shard))
            coordinator_write(groups->shard);
    }
    vec_free(&links);
}

void groups_topics_gone(struct coordinators *coordinators, const struct former_topics *gone)
{
    struct shard *shard;
    const struct topic *topic;
    for (size_t at = 0; map_next(&coordinators->shards[COORDINATOR_GROUP], &at, &shard);) {
        mark_if(shard->loading || !coordinator_writable(shard), "groups,topic-deletion",
                "a coordinator cannot remove a deleted topic's offsets");
        if (shard->loading || !coordinator_writable(shard))
            continue; /* They expire in their time. */
        for (size_t next = 0; map_next(&gone->by_id, &next, &topic);)
            forget_topic(shard->state, topic, gone);
        coordinator_write(shard);
    }
}

/* ---- the kind ---- */

static void *create(struct shard *shard)
{
    struct groups *groups = mem_zalloc(sizeof *groups);
    groups->shard = shard;
    groups->first_metadata_offset =
        __atomic_load_n(&shard->coordinators->settings->image->next_offset, __ATOMIC_RELAXED);
    groups->regular.fire = look_after;
    return groups;
}

static void destroy(struct shard *shard, void *state)
{
    struct groups *groups = state;
    struct group *group;
    timer_cancel(shard->coordinators->timers, &groups->regular);
    for (size_t at = 0; map_next(&groups->by_id, &at, &group);)
        free_group(group);
    map_free(&groups->by_id);
    topic_index_free(&groups->offsets_by_name);
    topic_index_free(&groups->offsets_by_id);
    topic_index_free(&groups->share_topics);
    offsets_free_txns(groups);
    mirror_marks_free(groups);
    renamed_offsets_free(groups);
    mem_free(groups);
}

/* Decodes the part after the version; NULL: it is not what it should be. */
static void *decode(const struct wire_message *type, int16_t version, struct cursor in, struct arena *arena)
{
    void *data = NULL;
    if (version < type->min_version || version > type->max_version ||
        wire_decode(type, version, &in, arena, &data))
        return NULL;
    return data;
}

static void replay_one(struct groups *groups, const struct record *record, const struct record_batch *batch,
                       struct arena *arena)
{
    struct cursor key_in = cursor_of(record->key.data, record->key.size > 0 ? (size_t)record->key.size : 0);
    struct cursor value_in =
        cursor_of(record->value.data, record->value.size > 0 ? (size_t)record->value.size : 0);
    bool removed = record->value.size < 0;
    groups->replay_ms = record->timestamp;
    int16_t kind = (int16_t)cursor_u16(&key_in), version = removed ? 0 : (int16_t)cursor_u16(&value_in);
    if (kind == 0 || kind == 1) {
        const struct offset_commit_key *key = decode(&offset_commit_key_message, kind, key_in, arena);
        const void *value = removed ? NULL : decode(&offset_commit_value_message, version, value_in, arena);
        if (key && (value || removed))
            offsets_replay(groups, key, value, record, batch);
    } else if (kind == 2) {
        const struct group_metadata_key *key = decode(&group_metadata_key_message, kind, key_in, arena);
        const void *value = removed ? NULL : decode(&group_metadata_value_message, version, value_in, arena);
        struct group *group = key ? group_find(groups, key->group) : NULL;
        if (key && value) {
            classic_replay(group_make(groups, key->group), value);
        } else if (group && removed) {
            classic_free(group);
            classic_init(group);
            group->recorded = false;
        }
    } else if (kind == mirror_mark_key_message.max_version) {
        mirror_marks_replay(groups, record, arena);
    } else if (kind >= 10 && kind <= 15) {
        share_group_replay(groups, kind, key_in, version, value_in, removed, arena);
    } else if (kind >= 17 && kind <= 23) {
        streams_replay(groups, kind, key_in, version, value_in, removed, arena);
    } else {
        consumer_replay(groups, kind, key_in, version, value_in, removed, arena);
    }
}

static void replay(void *state, const struct record *record, const struct record_batch *batch)
{
    struct arena arena = coordinator_arena(record, batch);
    replay_one(state, record, batch, &arena);
    arena_free(&arena);
}

static void on_marker(void *state, int64_t producer_id, int16_t epoch, bool commit)
{
    (void)epoch;
    offsets_on_marker(state, producer_id, commit);
}

/* A corrupt batch may have had the group's last epoch, and no later change would get an assignment. */
static void repair_epoch(struct group *group)
{
    if (group->share && group->share->epoch < group->share->target_epoch)
        group->share->epoch = group->share->target_epoch;
    if (group->streams && group->streams->epoch < group->streams->target_epoch)
        group->streams->epoch = group->streams->target_epoch;
    if (group->consumer && group->consumer->epoch < group->consumer->target_epoch)
        group->consumer->epoch = group->consumer->target_epoch;
}

static void loaded(void *state)
{
    struct groups *groups = state;
    struct group *group;
    for (size_t at = 0; map_next(&groups->by_id, &at, &group);)
        repair_epoch(group);
    for (size_t at = 0; map_next(&groups->by_id, &at, &group);)
        if (group->share)
            share_group_loaded(group);
        else if (group->streams)
            streams_loaded(group);
        else if (group->consumer)
            consumer_loaded(group);
        else if (group->recorded || group->offsets.count > 0 || has_open_txn(group))
            classic_loaded(group);
        else /* All that was ever said of it has been taken back. */
            free_group(group);
    renamed_offsets_loaded(groups);
    set_regular(groups);
}

const struct coordinator_kind group_kind = {"__consumer_offsets", create, destroy, replay, on_marker, loaded};
