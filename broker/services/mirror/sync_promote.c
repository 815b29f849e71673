/*
 * sync_promote.c - two tasks, SYNC_PLANNED and SYNC_FORCED, so that a dead source holds up only the first.
 *
 * A round:  Metadata --> CreateAcls (deny.writes) --> ListOffsets --> our leaders --> UpdateMirror
 * A topic, by what the round has found:
 *
 *     COPYING  --planned: all of the source is committed here, and its end has stood still-->  DETACHED
 *     COPYING  --forced-->                                                                     DETACHED
 *     DETACHED --all leaders have settled in the detached epoch-->                             SYNCING
 *     SYNCING  --configs, offsets and ACLs were copied once more; forced: or were tried-->     promoted
 *
 * The metadata says whether it is detached. Another broker that takes over only repeats the waits.
 */
#include "broker/services/mirror/sync.h"

#include "common/minmax.h"
#include "protocol/kafka_error.h"

enum { LIST_OFFSETS_MIN = 2, LIST_OFFSETS_MAX = 7, CREATE_ACLS_MIN = 1, CREATE_ACLS_MAX = 3 };
enum { LATEST = -1, READ_UNCOMMITTED = 0, READ_COMMITTED = 1 };
enum { STILL_MS = 1000, PATIENCE_MS = 2000, DENIALS_MAX = 1000 };

struct source_end {
    int64_t end, stable; /* As this round was told; -1: it was not. */
    int64_t known;       /* The last that any round or leader was told. */
    int16_t error;
};

struct promotion {
    char *name;
    struct uuid id;
    uint64_t round; /* The last that found it in the metadata. */
    int64_t began_ms;
    bool denied;      /* The source has the DENY ACL. */
    bool asked;       /* The source, for its ends, since the topic was detached. */
    bool moved;       /* The source's end has, since the promotion began... */
    int64_t still_ms; /* ...and not since then. */
    int64_t sync_ms;  /* When SYNCING began; -1: it has not. */
    uint64_t sync_rounds[SYNC_PLANNED];
    VEC(struct source_end) ends;
};

struct promotions {
    struct map by_name;
    int64_t asked_ms; /* When this round sent ListOffsets. */
};

static struct map *promotions_of(const struct sync_task *task)
{
    return &((struct promotions *)task->state)->by_name;
}

static void promotion_free(struct sync_task *task, struct promotion *promotion)
{
    map_remove_str(promotions_of(task), str_of(promotion->name));
    vec_free(&promotion->ends);
    mem_free(promotion->name);
    mem_free(promotion);
}

static void free_state(struct sync_task *task)
{
    struct promotion *promotion;
    if (!task->state)
        return;
    for (size_t at = 0; map_next(promotions_of(task), &at, &promotion);)
        promotion_free(task, promotion);
    map_free(promotions_of(task));
    mem_free(task->state);
    task->state = NULL;
}

/* A promotion with its topic as the metadata has it at this step. */
struct subject {
    struct promotion *promotion;
    const struct topic *topic;
    struct mirrored_topic mirrored;
    const struct source_topic *source; /* NULL: see sync_source_of(). */
};

/* size_t at = 0; while (next_subject(task, &at, &subject)) ... */
static bool next_subject(const struct sync_task *task, size_t *at, struct subject *subject)
{
    while (map_next(promotions_of(task), at, &subject->promotion)) {
        struct str name = str_of(subject->promotion->name);
        subject->topic = sync_topic(task, name, &subject->mirrored);
        if (!subject->topic || !uuid_eq(subject->topic->id, subject->promotion->id))
            continue;
        while (subject->promotion->ends.count < (size_t)subject->topic->partition_count)
            vec_push(&subject->promotion->ends, ((struct source_end){-1, -1, -1, KE_NONE}));
        subject->source = sync_source_of(task, name, &subject->mirrored);
        return true;
    }
    return false;
}

/* ---- deciding. A function that yields text says what the promotion waits for; NULL: nothing. ---- */

static const char *source_obstacle(struct sync_task *task, const struct subject *subject)
{
    const struct source_topic *named = map_get_str(&task->source_topics, str_of(subject->topic->name));
    if (task->cluster_id.size < 0)
        return "the source to respond; --force promotes without it";
    if (named && named->error == KE_TOPIC_AUTHORIZATION_FAILED)
        return "the mirror's user to get the Read and DescribeConfigs rights on it at the source; with "
               "allow.everyone.if.no.acl.found there, the DENY ACL of --deny-writes ends all rights that no "
               "ACL "
               "grants";
    if (!subject->source)
        return "the source, which no longer has this topic; --force promotes without it";
    if (subject->mirrored.deny_writes && !subject->promotion->denied)
        return "the DENY ACL at the source; to go on without it, stop the producers and promote again "
               "without --deny-writes";
    return subject->source->partition_count > subject->topic->partition_count
               ? "the source's new partitions to be created here"
               : NULL;
}

static const char *copying_obstacle(struct sync_task *task, const struct subject *subject, int32_t index)
{
    const struct source_end *source = &subject->promotion->ends.items[index];
    const leader_status *status = sync_status(task, subject->topic, index);
    if (source->end < 0 || source->stable < 0)
        return arena_printf(&task->arena, "the source to tell its end offset (%s)",
                            kafka_error_name(source->error ? source->error : KE_LEADER_NOT_AVAILABLE))
            .data;
    if (!status)
        return "its leader here";
    if (!status->verified || status->high_watermark != source->end || status->end_offset != source->end)
        return status->problem.size > 0
                   ? arena_printf(&task->arena, "the rest of its records: %.*s", STR_ARG(status->problem))
                         .data
                   : "the rest of its records; producers must stop writing at the source";
    return source->stable != source->end ? "an open transaction at the source to end" : NULL;
}

static const char *detached_obstacle(struct sync_task *task, const struct subject *subject, int32_t index)
{
    const leader_status *status = sync_status(task, subject->topic, index);
    if (!status || status->leader_epoch < subject->mirrored.detached_epoch)
        return "its leader here";
    if (status->settled)
        return NULL;
    return status->problem.size > 0
               ? arena_printf(&task->arena, "its log to be committed: %.*s", STR_ARG(status->problem)).data
               : "its log to be committed";
}

static const char *partitions_obstacle(struct sync_task *task, const struct subject *subject)
{
    for (int32_t i = 0; i < subject->topic->partition_count; i++) {
        const char *what = subject->mirrored.detached_epoch ? detached_obstacle(task, subject, i)
                                                            : copying_obstacle(task, subject, i);
        if (what)
            return arena_printf(&task->arena, "partition %d, which needs %s", i, what).data;
    }
    return NULL;
}

static const char *const copied[SYNC_PLANNED] = {
    [SYNC_CONFIGS] = "its configs to be copied; topic.config.sync.enable=false promotes without them",
    [SYNC_OFFSETS] = "group offsets to be copied; consumer.offset.sync.enable=false promotes without them",
    [SYNC_ACLS] = "ACLs to be copied; acl.sync.enable=false promotes without them"};

static const char *detach_obstacle(struct sync_task *task, const struct subject *subject)
{
    const struct promotion *promotion = subject->promotion;
    const char *what = source_obstacle(task, subject);
    what = what ? what : partitions_obstacle(task, subject);
    if (!what && ((struct promotions *)task->state)->asked_ms - promotion->still_ms < STILL_MS)
        return promotion->moved ? "producers to stop writing at the source"
                                : "the source's end to stand still";
    /* What fails at present would fail after the topic is detached too, which cannot be undone. */
    for (int job = SYNC_CONFIGS; !what && job < SYNC_PLANNED; job++) {
        const struct sync_task *other = &task->sync->tasks[job];
        if (sync_is_enabled(other) && (other->failing_ms >= 0 || !other->good_round))
            what = copied[job];
    }
    return what;
}

/* `rounds`: those that this step has asked for. */
static const char *open_obstacle(struct sync_task *task, const struct subject *subject, uint64_t *rounds)
{
    struct promotion *promotion = subject->promotion;
    bool forced = task->job == SYNC_FORCED, begins = promotion->sync_ms < 0;
    const char *what = partitions_obstacle(task, subject);
    if (what)
        return what;
    if (begins)
        promotion->sync_ms = sync_now(task);
    for (int job = SYNC_CONFIGS; job < SYNC_PLANNED; job++) {
        struct sync_task *other = &task->sync->tasks[job];
        if (!sync_is_enabled(other) || (job == SYNC_ACLS && task->sync->paused))
            continue;
        if (begins && !rounds[job])
            rounds[job] = sync_hurry(other, forced);
        if (begins)
            promotion->sync_rounds[job] = rounds[job];
        if ((forced ? other->stored_round : other->good_round) < promotion->sync_rounds[job])
            what = copied[job];
    }
    return forced && sync_now(task) - promotion->sync_ms >= FORCED_SYNC_MS ? NULL : what;
}

static void put_missing(struct sync_task *task, const struct subject *subject,
                        struct update_mirror_request *request)
{
    for (int32_t i = 0; i < subject->topic->partition_count; i++) {
        int64_t first = sync_status(task, subject->topic, i)->copied_end_offset;
        int64_t end = subject->promotion->ends.items[i].known;
        if (end <= first)
            continue;
        struct update_mirror_request_partition *report =
            &request->partitions.items[request->partitions.count++];
        report->topic_id = subject->topic->id;
        report->index = i;
        wire_array(&task->arena, &report->notes, update_mirror_request_note, 1);
        report->notes.items[0] = (struct update_mirror_request_note){
            NOTE_MISSING, arena_printf(&task->arena, "%lld-%lld", (long long)first, (long long)end - 1)};
    }
}

/* Where the source has not answered, the leaders may have heard more recently than this task. */
static void take_leaders_ends(const struct sync_task *task, const struct subject *subject)
{
    for (int32_t i = 0; subject->mirrored.detached_epoch && i < subject->topic->partition_count; i++) {
        const leader_status *status = sync_status(task, subject->topic, i);
        struct source_end *source = &subject->promotion->ends.items[i];
        if (status && source->known < status->source_end_offset && source->end < 0)
            source->known = status->source_end_offset;
    }
}

static struct update_mirror_request *new_update(struct sync_task *task)
{
    struct update_mirror_request *request = sync_new_update(task);
    size_t size = promotions_of(task)->count * sizeof(struct uuid);
    request->detach.items = arena_alloc(&task->arena, size);
    request->open.items = arena_alloc(&task->arena, size);
    return request;
}

static void hurry_on(struct sync_task *task)
{
    task->again |= !task->incomplete;
}

static void decide(struct sync_task *task)
{
    struct update_mirror_request *request = new_update(task);
    uint64_t rounds[SYNC_PLANNED] = {0};
    struct subject subject;
    int32_t partitions = 0;
    for (size_t at = 0; next_subject(task, &at, &subject);)
        partitions += subject.topic->partition_count;
    wire_array(&task->arena, &request->partitions, update_mirror_request_partition, partitions);
    request->partitions.count = 0;
    for (size_t at = 0; next_subject(task, &at, &subject);) {
        bool detached = subject.mirrored.detached_epoch;
        take_leaders_ends(task, &subject);
        /* One that was detached during this round has not been looked at as such. */
        if (detached ? !subject.promotion->asked : task->job == SYNC_FORCED)
            continue;
        const char *what = detached ? open_obstacle(task, &subject, rounds) : detach_obstacle(task, &subject);
        if (what && sync_now(task) - subject.promotion->began_ms >= PATIENCE_MS)
            sync_problem(task, MIRROR_PROMOTION_WAITS "%s waits for %s", subject.topic->name, what);
        if (what)
            continue;
        if (detached) {
            put_missing(task, &subject, request);
            request->open.items[request->open.count++] = subject.topic->id;
        } else {
            request->detach.items[request->detach.count++] = subject.topic->id;
        }
    }
    if (request->detach.count || request->open.count) {
        sync_send_update(task, request);
        task->next = hurry_on;
    }
}

static void ask_leaders(struct sync_task *task)
{
    struct subject subject;
    for (size_t at = 0; next_subject(task, &at, &subject);)
        sync_ask_leaders(task, subject.topic);
    task->next = decide;
}

/* ---- the source's ends ---- */

static void take_end(struct sync_task *task, struct promotion *promotion,
                     const struct list_offsets_response_partition *told, bool stable)
{
    if (told->partition_index < 0 || (size_t)told->partition_index >= promotion->ends.count)
        return;
    struct source_end *source = &promotion->ends.items[told->partition_index];
    if (told->error_code || told->offset < 0) {
        source->error = told->error_code;
    } else if (stable) {
        source->stable = told->offset;
    } else {
        if (source->known != told->offset) {
            promotion->moved |= source->known >= 0;
            promotion->still_ms = sync_now(task);
        }
        source->end = source->known = told->offset;
    }
}

static void on_ends(struct sync_task *task, void *stable, const void *body)
{
    const struct list_offsets_response *response = body;
    for (int32_t t = 0; t < response->topics.count; t++) {
        const struct list_offsets_response_topic *topic = &response->topics.items[t];
        struct promotion *promotion = map_get_str(promotions_of(task), topic->name);
        for (int32_t p = 0; promotion && p < topic->partitions.count; p++)
            take_end(task, promotion, &topic->partitions.items[p], stable != NULL);
    }
}

static void put_partitions(const struct subject *subject, int32_t broker_id, struct arena *arena,
                           struct list_offsets_request *request)
{
    const struct source_topic *source = subject->source;
    int32_t both = subject->topic->partition_count, count = 0;
    both = min_of(source->partition_count, both);
    for (int32_t i = 0; i < both; i++)
        count += source->leaders[i] == broker_id;
    if (count == 0)
        return;
    struct list_offsets_request_topic *topic = &request->topics.items[request->topics.count++];
    topic->name = arena_str(arena, source->name);
    wire_array(arena, &topic->partitions, list_offsets_request_partition, count);
    for (int32_t i = 0, n = 0; i < both; i++)
        if (source->leaders[i] == broker_id)
            topic->partitions.items[n++] = (struct list_offsets_request_partition){i, -1, LATEST};
}

static void ask_broker_ends(struct sync_task *task, int32_t broker_id, int8_t isolation)
{
    struct arena arena = {0};
    struct list_offsets_request *request = wire_new(&arena, list_offsets_request);
    struct subject subject;
    request->replica_id = -1;
    request->isolation_level = isolation;
    wire_array(&arena, &request->topics, list_offsets_request_topic, (int32_t)promotions_of(task)->count);
    request->topics.count = 0;
    for (size_t at = 0; next_subject(task, &at, &subject);)
        if (subject.source)
            put_partitions(&subject, broker_id, &arena, request);
    if (request->topics.count)
        sync_call_source(task,
                         &(struct sync_call){broker_id, API_LIST_OFFSETS, LIST_OFFSETS_MIN, LIST_OFFSETS_MAX,
                                             on_ends, isolation == READ_COMMITTED ? task : NULL},
                         &arena, request);
    else
        arena_free(&arena);
}

static void ask_ends(struct sync_task *task)
{
    struct str key;
    void *unused;
    ((struct promotions *)task->state)->asked_ms = sync_now(task);
    for (size_t at = 0; map_next_key(&task->source_brokers, &at, &key, &unused);) {
        ask_broker_ends(task, sync_broker_id(key), READ_UNCOMMITTED);
        if (task->job == SYNC_PLANNED)
            ask_broker_ends(task, sync_broker_id(key), READ_COMMITTED);
    }
    task->next = ask_leaders;
}

/* ---- the DENY ACL ---- */

struct denials {
    struct promotion *items[DENIALS_MAX];
    int32_t count;
};

static void on_denied(struct sync_task *task, void *item, const void *body)
{
    const struct create_acls_response *response = body;
    const struct denials *denials = item;
    for (int32_t i = 0; i < denials->count && i < response->results.count; i++) {
        int16_t error = response->results.items[i].error_code;
        struct promotion *promotion = denials->items[i];
        promotion->denied = !error;
        promotion->still_ms = sync_now(task); /* The source's brokers need a moment to hear of it. */
        if (error)
            sync_problem(task,
                         "cannot add the DENY ACL for topic %s at the source (%s): %s; or stop the producers "
                         "and promote again without --deny-writes",
                         promotion->name, kafka_error_name(error),
                         error == KE_SECURITY_DISABLED
                             ? "it needs an authorizer"
                             : "the mirror's user needs the Alter right on the cluster");
    }
}

static void on_no_acls(struct sync_task *task, void *item)
{
    (void)item;
    sync_problem(task, "cannot add the DENY ACL at the source, which does not support CreateAcls; stop the "
                       "producers and promote again without --deny-writes");
}

static void deny_writes(struct sync_task *task)
{
    struct denials *denials = arena_zalloc(&task->arena, sizeof *denials);
    struct subject subject;
    task->next = ask_ends;
    for (size_t at = 0; denials->count < DENIALS_MAX && next_subject(task, &at, &subject);)
        if (subject.source && subject.mirrored.deny_writes && !subject.promotion->denied)
            denials->items[denials->count++] = subject.promotion;
    if (denials->count == 0)
        return;
    struct arena arena = {0};
    struct create_acls_request *request = wire_new(&arena, create_acls_request);
    wire_array(&arena, &request->creations, create_acls_request_creation, denials->count);
    for (int32_t i = 0; i < denials->count; i++)
        request->creations.items[i] = (struct create_acls_request_creation){
            .resource_type = ACL_TOPIC,
            .resource_name = arena_str(&arena, str_of(denials->items[i]->name)),
            .resource_pattern_type = ACL_LITERAL,
            .principal = STR("User:*"),
            .host = STR("*"),
            .operation = ACL_WRITE,
            .permission_type = ACL_DENY};
    sync_call_optional(task,
                       &(struct sync_call){SOURCE_ANY, API_CREATE_ACLS, CREATE_ACLS_MIN, CREATE_ACLS_MAX,
                                           on_denied, denials},
                       on_no_acls, &arena, request);
}

/* ---- the beginning of a round ---- */

static void take_promotion(struct sync_task *task, const struct topic *topic)
{
    struct promotion *promotion = map_get_str(promotions_of(task), str_of(topic->name));
    if (promotion && !uuid_eq(promotion->id, topic->id)) {
        promotion_free(task, promotion);
        promotion = NULL;
    }
    if (!promotion) {
        promotion = mem_alloc(sizeof *promotion);
        *promotion = (struct promotion){.name = mem_copy_str(str_of(topic->name)),
                                        .id = topic->id,
                                        .began_ms = sync_now(task),
                                        .still_ms = sync_now(task),
                                        .sync_ms = -1};
        map_put_str(promotions_of(task), str_of(topic->name), promotion);
    }
    promotion->round = task->round;
    for (size_t i = 0; i < promotion->ends.count; i++)
        promotion->ends.items[i] = (struct source_end){-1, -1, promotion->ends.items[i].known, KE_NONE};
}

static void take_promotions(struct sync_task *task)
{
    const struct image *image = sync_image(task);
    const struct topic *topic;
    struct promotion *promotion;
    if (!task->state)
        task->state = mem_zalloc(sizeof(struct promotions));
    for (size_t at = 0; (topic = image_next_mirrored(image, str_of(task->sync->mirror->name), &at));) {
        struct mirrored_topic mirrored = image_mirrored_topic(image, str_of(topic->name));
        if (mirrored.promoting && !mirrored.promoted_epoch && mirrored.forced == (task->job == SYNC_FORCED))
            take_promotion(task, topic);
    }
    for (size_t at = 0; map_next(promotions_of(task), &at, &promotion);)
        if (promotion->round != task->round)
            promotion_free(task, promotion);
}

/* false: all are detached. */
static bool detach_at_once(struct sync_task *task)
{
    struct update_mirror_request *request = new_update(task);
    struct subject subject;
    for (size_t at = 0; next_subject(task, &at, &subject);)
        if (!subject.mirrored.detached_epoch)
            request->detach.items[request->detach.count++] = subject.topic->id;
    if (request->detach.count) {
        sync_send_update(task, request);
        task->next = hurry_on;
    }
    return request->detach.count > 0;
}

static void begin(struct sync_task *task)
{
    struct subject subject;
    int32_t count = 0;
    take_promotions(task);
    if (task->job == SYNC_PLANNED && task->sync->paused) {
        sync_problem(task, "planned promotions wait until the mirror is resumed");
        return;
    }
    if (task->job == SYNC_FORCED && detach_at_once(task))
        return;
    struct str *names = arena_alloc(&task->arena, promotions_of(task)->count * sizeof *names);
    for (size_t at = 0; next_subject(task, &at, &subject);) {
        if (task->job == SYNC_PLANNED || !subject.promotion->asked) /* A forced one tries once. */
            names[count++] = str_of(subject.topic->name);
        subject.promotion->asked = subject.mirrored.detached_epoch;
    }
    if (count)
        sync_ask_metadata(task, names, count);
    task->next = deny_writes;
}

static void check(const struct sync_task *task)
{
    const struct promotion *promotion;
    for (size_t at = 0; task->state && map_next(promotions_of(task), &at, &promotion);) {
        verify(promotion->round <= task->round);
        verify(promotion->sync_ms < 0 || promotion->asked);
    }
}

const struct sync_kind sync_promote_kind = {.begin = begin, .free_state = free_state, .check = check};
