/*
 * taker.c - a member of a share group: it takes records, ends most of their deliveries, and forgets some.
 *
 * takings.h checks what it receives.
 */
#include "broker/coordinators/group/partition_set.h"
#include "broker/coordinators/share/share.h"
#include "tests/sim/broker.h"
#include "tests/sim/client.h"
#include "tests/sim/share/takings.h"
#include "tests/sim/share/waits.h"

#include <stdio.h>

enum { CALL_MS = 5000, AGAIN_MS = 100, HEARTBEAT_MS = 700, FETCH_MS = 300 };

struct grab { /* Records that were taken together. */
    struct place place;
    int64_t first, last;
    int8_t type; /* What becomes of them. */
    int16_t deliveries;
};

struct talk { /* With one leader. */
    struct taker *taker;
    int32_t node, epoch; /* The latter of the session; 0: it has to be opened. */
    bool busy;
    int64_t sent_us, again_ms;
    VEC(struct place) places;
    VEC(struct grab) grabs;
};

struct taker {
    struct client client; /* First. */
    struct peer link;     /* To the coordinator. */
    int32_t coordinator, epoch;
    bool asking, upgraded, begun, has_ended_delay;
    char id[16];
    struct partition_set assigned;
    struct timer speak;
    struct talk talks[MACHINES_MAX + 1];
};

static struct world *world_of(const struct taker *taker)
{
    return taker->client.process.world;
}

static void speak_in(struct taker *taker, int64_t ms)
{
    timer_set(&taker->client.timers, &taker->speak, client_now(&taker->client) + ms);
}

/* ---- the group ---- */

static void on_begun(void *context, enum err err, void *body, struct arena *arena)
{
    struct taker *taker = context;
    const struct incremental_alter_configs_response *response = body;
    (void)arena;
    taker->asking = false;
    taker->begun = !err && !response->responses.items[0].error_code;
    speak_in(taker, taker->begun ? 0 : AGAIN_MS);
}

/* The group reads from the first record on. */
static void set_begin(struct taker *taker)
{
    struct arena arena = {0};
    struct incremental_alter_configs_request_config configs[5 + WAITS_CONFIGS] = {
        {STR("share.auto.offset.reset"), 0, STR("earliest")},
        {STR("errors.deadletterqueue.topic.name"), 0, STR(TAKERS_DLQ)},
        {STR("errors.deadletterqueue.copy.record.enable"), 0, STR("true")},
        {STR("share.isolation.level"), 0, STR("read_committed")}};
    int32_t count = world_of(taker)->plan.dlq ? 3 : 1;
    if (world_of(taker)->plan.takes_committed)
        configs[count++] = configs[3];
    if (world_of(taker)->plan.member_records)
        configs[count++] = (struct incremental_alter_configs_request_config){
            STR("share.member.max.records"), 0,
            arena_printf(&arena, "%d", world_of(taker)->plan.member_records)};
    taker->has_ended_delay = waits_delay_has_to_end(world_of(taker));
    count += waits_configs(world_of(taker), &arena, &configs[count]);

    struct incremental_alter_configs_request_resource resource = {32, STR(TAKERS), {configs, count}};
    struct incremental_alter_configs_request request = {{&resource, 1}, false};
    taker->asking = true;
    peer_call(client_peer(&taker->client, client_any_node(&taker->client)),
              &(struct call){on_begun, taker, API_INCREMENTAL_ALTER_CONFIGS, 1, CALL_MS}, &request);
    arena_free(&arena);
}

static void on_upgraded(void *context, enum err err, void *body, struct arena *arena)
{
    struct taker *taker = context;
    const struct update_features_response *response = body;
    (void)arena;
    taker->asking = false;
    taker->upgraded = !err && !response->error_code;
    speak_in(taker, taker->upgraded ? 0 : AGAIN_MS);
}

static void enable_dlq(struct taker *taker)
{
    struct update_features_request_feature_update update = {
        .feature = STR("share.version"), .max_version_level = 2, .upgrade_type = 1};
    struct update_features_request request = {.timeout_ms = CALL_MS, .feature_updates = {&update, 1}};
    taker->asking = true;
    peer_call(client_peer(&taker->client, client_any_node(&taker->client)),
              &(struct call){on_upgraded, taker, API_UPDATE_FEATURES, 2, CALL_MS}, &request);
}

static void on_coordinator(void *context, enum err err, void *body, struct arena *arena)
{
    struct taker *taker = context;
    const struct find_coordinator_response *response = body;
    (void)arena;
    taker->asking = false;
    if (taker->client.process.dead)
        return;
    if (!err && !response->coordinators.items[0].error_code) {
        taker->coordinator = response->coordinators.items[0].node_id;
        peer_move(&taker->link, world_of(taker)->machines[taker->coordinator].host, BROKER_PORT);
    }
    speak_in(taker, taker->coordinator ? 0 : AGAIN_MS);
}

static void look_for_coordinator(struct taker *taker)
{
    struct str key = STR(TAKERS);
    struct find_coordinator_request request = {.key_type = 0, .coordinator_keys = {&key, 1}};
    taker->asking = true;
    peer_call(client_peer(&taker->client, client_any_node(&taker->client)),
              &(struct call){on_coordinator, taker, API_FIND_COORDINATOR, 4, CALL_MS}, &request);
}

static void on_heard(void *context, enum err err, void *body, struct arena *arena)
{
    struct taker *taker = context;
    const struct share_group_heartbeat_response *response = body;
    int16_t error = err ? KE_NOT_COORDINATOR : response->error_code;
    (void)arena;
    taker->asking = false;
    if (taker->client.process.dead)
        return;
    if (error)
        world_say(world_of(taker), "%s in epoch %d is told %s", taker->id, taker->epoch,
                  kafka_error_name(error));
    if (error == KE_NOT_COORDINATOR || error == KE_COORDINATOR_NOT_AVAILABLE)
        taker->coordinator = 0;
    else if (error == KE_FENCED_MEMBER_EPOCH || error == KE_UNKNOWN_MEMBER_ID)
        taker->epoch = 0;
    else if (error && error != KE_COORDINATOR_LOAD_IN_PROGRESS)
        world_fail(world_of(taker), "Q1", "%s cannot join: %s", taker->id, kafka_error_name(error));
    if (!error)
        taker->epoch = response->member_epoch;
    if (!error && response->assignment)
        PSET_READ(&taker->assigned, response->assignment->topic_partitions);
    speak_in(taker, error ? AGAIN_MS : HEARTBEAT_MS);
}

static void beat(struct taker *taker)
{
    struct str topics[TOPICS_MAX];
    struct share_group_heartbeat_request request = {.group_id = STR(TAKERS),
                                                    .member_id = str_of(taker->id),
                                                    .member_epoch = taker->epoch,
                                                    .rack_id = STR_NULL,
                                                    .subscribed_topic_names = {topics, -1}};
    if (taker->epoch == 0) {
        request.subscribed_topic_names.count = world_of(taker)->plan.topics;
        for (int i = 0; i < request.subscribed_topic_names.count; i++)
            topics[i] = str_of(plan_topic(i));
    }
    taker->asking = true;
    peer_call(&taker->link, &(struct call){on_heard, taker, API_SHARE_GROUP_HEARTBEAT, 1, CALL_MS}, &request);
}

static void on_speak(struct timer *timer)
{
    struct taker *taker = container_of(timer, struct taker, speak);
    if (taker->asking)
        return; /* The answer goes on. */
    if (world_of(taker)->plan.dlq && !taker->upgraded)
        enable_dlq(taker);
    else if (!taker->begun || (!taker->has_ended_delay && waits_delay_has_to_end(world_of(taker))))
        set_begin(taker);
    else if (!taker->coordinator)
        look_for_coordinator(taker);
    else
        beat(taker);
}

/* ---- records ---- */

static void open_anew(struct talk *talk, int64_t in_ms)
{
    talk->epoch = 0;
    talk->again_ms = client_now(&talk->taker->client) + in_ms;
    client_refresh(&talk->taker->client, in_ms);
}

static int8_t decide(struct world *world)
{
    if (world->quiet)
        return ACK_ACCEPT;
    switch (world_draw(world, 10)) {
    case 0: return ACK_RELEASE;
    case 1: return -1; /* It forgets them. */
    case 2:
    case 3: return world->plan.dlq ? ACK_REJECT : ACK_ACCEPT;
    default: return ACK_ACCEPT;
    }
}

static void note_fetch(const struct talk *talk, enum taking_fetch event)
{
    for (size_t i = 0; i < talk->places.count; i++) {
        takings_fetch(world_of(talk->taker), talk->places.items[i], event);
        waits_fetch(world_of(talk->taker), talk->places.items[i], event, talk->sent_us);
    }
}

static void on_records(void *context, enum err err, void *body, struct arena *arena)
{
    struct talk *talk = context;
    struct taker *taker = talk->taker;
    const struct share_fetch_response *response = body;
    (void)arena;
    talk->busy = false;
    note_fetch(talk, err || taker->client.process.dead ? FETCH_LOST : FETCH_ANSWERED);
    if (taker->client.process.dead)
        return;
    if (err || response->error_code) {
        open_anew(talk, AGAIN_MS);
        return;
    }
    talk->epoch++;
    for (int32_t t = 0; t < response->responses.count; t++)
        for (int32_t p = 0; p < response->responses.items[t].partitions.count; p++) {
            const struct share_fetch_response_partition *from =
                &response->responses.items[t].partitions.items[p];
            struct place place = {response->responses.items[t].topic_id, from->partition_index};
            if (from->error_code)
                open_anew(talk, AGAIN_MS);
            for (int32_t i = 0; i < from->acquired_records.count; i++) {
                const struct share_fetch_response_acquired_record *got = &from->acquired_records.items[i];
                struct grab grab = {place, got->first_offset, got->last_offset, decide(world_of(taker)),
                                    got->delivery_count};
                struct taken taken = {got->first_offset, got->last_offset, got->delivery_count,
                                      talk->node,        talk->sent_us,    &from->records};
                if (!takings_given(world_of(taker), taker->id, place, &taken))
                    grab.type = ACK_RELEASE;
                if (grab.type >= 0)
                    vec_push(&talk->grabs, grab);
            }
        }
}

static void take(struct talk *talk)
{
    struct arena arena = {0};
    struct share_fetch_request *request = wire_new(&arena, share_fetch_request);
    request->group_id = STR(TAKERS);
    request->member_id = str_of(talk->taker->id);
    request->share_session_epoch = talk->epoch;
    request->max_wait_ms = FETCH_MS;
    request->min_bytes = 1;
    request->max_records = 1 + (int32_t)world_draw(world_of(talk->taker), 20);
    request->batch_size = request->max_records;
    request->share_acquire_mode = (int8_t)world_draw(world_of(talk->taker), 2);
    if (talk->epoch == 0) {
        wire_array(&arena, &request->topics, share_fetch_request_topic, (int32_t)talk->places.count);
        for (size_t i = 0; i < talk->places.count; i++) {
            request->topics.items[i].topic_id = talk->places.items[i].topic_id;
            wire_array(&arena, &request->topics.items[i].partitions, share_fetch_request_partition, 1);
            request->topics.items[i].partitions.items[0].partition_index = talk->places.items[i].index;
        }
    }
    talk->busy = true;
    talk->sent_us = world_of(talk->taker)->now_us;
    note_fetch(talk, FETCH_SENT);
    peer_call(client_peer(&talk->taker->client, talk->node),
              &(struct call){on_records, talk, API_SHARE_FETCH, 2, CALL_MS}, request);
    arena_free(&arena);
}

/* One grab after the other, so that each has an answer of its own. */
static void on_ended(void *context, enum err err, void *body, struct arena *arena)
{
    struct talk *talk = context;
    struct world *world = world_of(talk->taker);
    const struct share_acknowledge_response *response = body;
    struct grab grab = vec_last(&talk->grabs);
    (void)arena;
    talk->busy = false;
    talk->grabs.count--;
    if (grab.type == ACK_ACCEPT && err)
        takings_ended(world, grab.place, grab.first, grab.last, TAKING_UNKNOWN);
    if (talk->taker->client.process.dead)
        return;
    if (err || response->error_code) {
        talk->grabs.count = 0;
        open_anew(talk, AGAIN_MS);
        return;
    }
    talk->epoch++;
    int16_t error = response->responses.items[0].partitions.items[0].error_code;
    if (error)
        open_anew(talk, AGAIN_MS);
    else if (grab.type == ACK_ACCEPT)
        takings_ended(world, grab.place, grab.first, grab.last, TAKING_ACCEPTED);
    else if (grab.type == ACK_RELEASE)
        waits_released(world, grab.place,
                       (struct release){grab.first, grab.last, grab.deliveries, talk->sent_us});
}

static void end_delivery(struct talk *talk)
{
    struct grab *grab = &vec_last(&talk->grabs);
    struct share_acknowledge_request_acknowledgement_batche batch = {
        grab->first, grab->last, {&grab->type, 1}};
    struct share_acknowledge_request_partition partition = {grab->place.index, {&batch, 1}};
    struct share_acknowledge_request_topic topic = {grab->place.topic_id, {&partition, 1}};
    struct share_acknowledge_request request = {.group_id = STR(TAKERS),
                                                .member_id = str_of(talk->taker->id),
                                                .share_session_epoch = talk->epoch,
                                                .topics = {&topic, 1}};
    if (grab->type != ACK_RELEASE)
        takings_ended(world_of(talk->taker), grab->place, grab->first, grab->last,
                      grab->type == ACK_ACCEPT ? TAKING_ACCEPT_SENT : TAKING_REJECT_SENT);
    talk->busy = true;
    talk->sent_us = world_of(talk->taker)->now_us;
    peer_call(client_peer(&talk->taker->client, talk->node),
              &(struct call){on_ended, talk, API_SHARE_ACKNOWLEDGE, 2, CALL_MS}, &request);
}

/* ---- life ---- */

/* Which partitions to take from this node. true: they are others than before. */
static bool choose(struct talk *talk)
{
    const struct client *client = &talk->taker->client;
    size_t count = 0;
    bool changed = false;
    for (size_t i = 0; i < client->partitions.count; i++) {
        const struct known *known = client->partitions.items[i];
        if (known->leader != talk->node ||
            !pset_has(&talk->taker->assigned, partition_of(known->place.topic_id, known->place.index)))
            continue;
        if (count == talk->places.count)
            vec_push(&talk->places, (struct place){0});
        changed |= memcmp(&talk->places.items[count], &known->place, sizeof known->place) != 0;
        talk->places.items[count++] = known->place;
    }
    changed |= count != talk->places.count;
    talk->places.count = count;
    return changed;
}

static void turn(struct client *client)
{
    struct taker *taker = (struct taker *)(void *)client;
    for (int32_t n = 1; n <= client->process.world->plan.nodes; n++) {
        struct talk *talk = &taker->talks[n];
        if (talk->busy || talk->again_ms > client_now(client))
            continue;
        if (choose(talk)) {
            talk->epoch = 0;
            talk->grabs.count = 0;
        }
        if (talk->grabs.count && talk->epoch > 0)
            end_delivery(talk);
        else if (talk->places.count)
            take(talk);
    }
}

static void destroy(struct client *client)
{
    struct taker *taker = (struct taker *)(void *)client;
    peer_free(&taker->link);
    pset_free(&taker->assigned);
    for (int n = 0; n <= MACHINES_MAX; n++) {
        vec_free(&taker->talks[n].places);
        vec_free(&taker->talks[n].grabs);
    }
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    return takings_are_all(machine->world, why);
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {NULL, NULL, turn, destroy};
    struct taker *taker = mem_zalloc(sizeof *taker);
    client_start(&taker->client, machine, &ops);
    peer_init(&taker->link, &taker->client.process.env, &taker->client.timers, &taker->client.scratch,
              machine->host, 0, machine->host);
    snprintf(taker->id, sizeof taker->id, "%s-%d", machine->host, (int)world_draw(machine->world, 1000));
    for (int32_t n = 0; n <= MACHINES_MAX; n++) {
        taker->talks[n].taker = taker;
        taker->talks[n].node = n;
    }
    taker->speak.fire = on_speak;
    speak_in(taker, 0);
}

const struct role taker_role = {start, is_done, true};
