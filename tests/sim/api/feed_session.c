/* feed_session.c - see feed_session.h. */
#include "tests/sim/api/feed_session.h"

#include "tests/sim/excuses.h"

enum { REOPEN_PER_MILLE = 5, PAUSE_PER_MILLE = 30, SLOW_READ_US = 90000000 };

static struct session_partition *find(struct feed_session *session, struct place place)
{
    for (int32_t i = 0; i < session->count; i++)
        if (memcmp(&session->partitions[i].place, &place, sizeof place) == 0)
            return &session->partitions[i];
    return NULL;
}

/* ---- requests ---- */

static struct place place_of(const struct fetch_request_topic *topic)
{
    return (struct place){topic->topic_id, topic->partitions.items[0].partition};
}

static bool is_named(const struct fetch_request *request, struct place place)
{
    for (int32_t i = 0; i < request->topics.count; i++) {
        struct place named = place_of(&request->topics.items[i]);
        if (memcmp(&named, &place, sizeof place) == 0)
            return true;
    }
    return false;
}

static void forget_unnamed(struct feed_session *session, struct fetch_request *request, struct arena *arena)
{
    wire_array(arena, &request->forgotten, fetch_request_forgotten, session->count);
    request->forgotten.count = 0;

    for (int32_t i = session->count - 1; i >= 0; i--) {
        struct place place = session->partitions[i].place;
        if (is_named(request, place))
            continue;

        int32_t *index = arena_alloc(arena, sizeof *index);
        *index = place.index;
        request->forgotten.items[request->forgotten.count++] =
            (struct fetch_request_forgotten){.topic_id = place.topic_id, .partitions = {index, 1}};
        session->partitions[i] = session->partitions[--session->count];
    }
}

/* Returns whether the broker has to be sent this entry. */
static bool update(struct feed_session *session, const struct fetch_request_topic *topic)
{
    const struct fetch_request_partition *wanted = &topic->partitions.items[0];
    struct place place = place_of(topic);
    struct session_partition *partition = find(session, place);
    if (!partition) {
        verify(session->count < FEED_PARTITIONS_MAX);
        partition = &session->partitions[session->count++];
        *partition = (struct session_partition){.place = place, .offset = -1};
    }

    bool changed = partition->offset != wanted->fetch_offset ||
                   partition->last_epoch != wanted->last_fetched_epoch ||
                   partition->leader_epoch != wanted->current_leader_epoch;
    partition->offset = wanted->fetch_offset;
    partition->leader_epoch = wanted->current_leader_epoch;
    partition->last_epoch = wanted->last_fetched_epoch;

    const struct history *history = map_get(&session->world->truth->partitions, &place, sizeof place);
    partition->is_owed = partition->readable_end > partition->offset ||
                         (history && history->agreed[session->node] > partition->watermark);
    return changed;
}

void feed_session_prepare(struct feed_session *session, struct fetch_request *request, struct arena *arena)
{
    static const int32_t sizes[] = {1, 3000, INT32_MAX};
    struct world *world = session->world;
    if (!plan_has(&world->plan, WITH_FETCH_SESSIONS))
        return;

    if (session->epoch == 0 || world_chance(world, REOPEN_PER_MILLE)) {
        session->epoch = session->count = 0;
        session->max_bytes = sizes[world_draw(world, countof(sizes))];
    } else {
        request->max_bytes = session->max_bytes;
    }
    session->asked_us = world->now_us;
    session->committed_only = request->isolation_level == 1;
    request->session_id = session->id;
    request->session_epoch = session->epoch;

    if (request->topics.count > 1 && world_chance(world, PAUSE_PER_MILLE)) {
        uint64_t paused = world_draw(world, (uint64_t)request->topics.count);
        request->topics.items[paused] = request->topics.items[--request->topics.count];
    }
    forget_unnamed(session, request, arena);

    int32_t changed = 0;
    for (int32_t i = 0; i < request->topics.count; i++)
        if (update(session, &request->topics.items[i]))
            request->topics.items[changed++] = request->topics.items[i];
    request->topics.count = changed;
}

/* ---- responses ---- */

static void take_partition(struct feed_session *session, struct uuid topic_id,
                           const struct fetch_response_partition *result, bool named[FEED_PARTITIONS_MAX])
{
    struct place place = {topic_id, result->partition_index};
    struct session_partition *partition = find(session, place);
    if (!partition || named[partition - session->partitions])
        world_fail(session->world, "K1", "n%d names %s %s", session->node, truth_name(session->world, place),
                   partition ? "twice in a response" : "in a fetch session that does not have it");
    named[partition - session->partitions] = true;

    partition->watermark = result->high_watermark;
    partition->readable_end = session->committed_only ? result->last_stable_offset : result->high_watermark;
    bool is_redirected =
        result->error_code || result->preferred_read_replica >= 0 || result->diverging_epoch.end_offset >= 0;
    if (result->records.size > 0 || is_redirected || partition->readable_end <= partition->offset)
        partition->is_owed = false;

    if (result->records.size > 0 && session->epoch > 0)
        world_exercise(session->world, WITH_FETCH_SESSIONS);
}

/* Partitions take turns. One that waits for a disk, the remote store or a blocked loop misses its turns. */
static void check_served(const struct feed_session *session, struct session_partition *partition)
{
    const struct world *world = session->world;
    if (!partition->is_owed) {
        partition->skipped = 0;
        partition->waited_us = 0;
        return;
    }

    bool may_be_slow = world->plan.cold_percent || world->plan.tier.is_tiered || world->plan.blocks;
    int64_t waited_us = partition->waited_us += world->now_us - session->asked_us;
    if (++partition->skipped > FEED_PARTITIONS_MAX &&
        !excused(may_be_slow && waited_us <= SLOW_READ_US, "K2: the plan has slow reads"))
        world_fail(world, "K2",
                   "n%d has skipped %s at %lld in %d responses and %lld ms; it has reported %lld",
                   session->node, truth_name(world, partition->place), (long long)partition->offset,
                   partition->skipped, (long long)waited_us / 1000, (long long)partition->readable_end);
}

static void take_partitions(struct feed_session *session, const struct fetch_response *response)
{
    bool named[FEED_PARTITIONS_MAX] = {0};
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++)
            take_partition(session, response->topics.items[t].topic_id,
                           &response->topics.items[t].partitions.items[p], named);

    for (int32_t i = 0; i < session->count; i++) {
        if (session->epoch == 0 && !named[i])
            world_fail(session->world, "K1", "a full response of n%d lacks %s", session->node,
                       truth_name(session->world, session->partitions[i].place));
        check_served(session, &session->partitions[i]);
    }
}

void feed_session_on_response(struct feed_session *session, const struct fetch_response *response)
{
    if (!plan_has(&session->world->plan, WITH_FETCH_SESSIONS))
        return;

    bool is_evicted = response && session->epoch > 0 && response->error_code == KE_FETCH_SESSION_ID_NOT_FOUND;
    if (is_evicted)
        session->id = 0;
    if (!response || is_evicted) {
        session->epoch = 0;
        return;
    }

    if (response->error_code ||
        (session->epoch > 0 && response->session_id && response->session_id != session->id))
        world_fail(session->world, "K1", "n%d answers epoch %d of fetch session %d with %s and the id %d",
                   session->node, session->epoch, session->id, kafka_error_name(response->error_code),
                   response->session_id);

    if (response->topics.count > 0 || response->throttle_time_ms == 0)
        take_partitions(session, response);
    session->id = response->session_id;
    session->epoch = session->id ? session->epoch + 1 : 0;
}
