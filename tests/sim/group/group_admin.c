/* group_admin.c - see group_admin.h. */
#include "tests/sim/group/group_admin.h"

#include "common/minmax.h"
#include "tests/sim/broker.h"
#include "tests/sim/group/member.h"
#include "tests/sim/group/mixed_commits.h"
#include "tests/sim/share/takings.h"
#include "tests/sim/txn/ledger.h"

enum { CALL_MS = 60000, RETRY_MS = 200, SETTLE_MS = 1000, REST_MS = 12000, CHANGES_MAX = 3 };
enum { SHARE_GROUP = -1 };
enum action { ACTION_RESET, ACTION_DELETE_OFFSET, ACTION_DELETE_GROUP, ACTIONS };

struct group_change {
    enum action action;
    const struct history *history; /* Of the partition that it names. */
    int64_t offset;                /* -1: none. */

    /* Of the last try: */
    int32_t node;
    int64_t sent_us;
    bool is_coordinator; /* The node was no former leader. */
    struct uuid named;   /* See truth_named_topic(). */
};

struct group_admin {
    struct client *client;
    struct world *world;
    struct peer link; /* Of its own, so that no other request's timeout closes it. */
    struct timer next;

    bool has_stopped;
    int group;
    int64_t stopped_us, counted_on_us; /* The coordinator counts on a member between these times. */
    int changes_left;
    struct group_change change;
};

static const struct {
    const char *name;
    int16_t key, version, share_key;
} actions[ACTIONS] = {
    [ACTION_RESET] = {"reset", API_OFFSET_COMMIT, 10, API_ALTER_SHARE_GROUP_OFFSETS},
    [ACTION_DELETE_OFFSET] = {"delete the offset", API_OFFSET_DELETE, 0, API_DELETE_SHARE_GROUP_OFFSETS},
    [ACTION_DELETE_GROUP] = {"delete", API_DELETE_GROUPS, 2, API_DELETE_GROUPS},
};

static const char *name_of(const struct group_admin *self)
{
    return self->group == SHARE_GROUP ? TAKERS : plan_group(self->group);
}

static int16_t key_of(const struct group_admin *self)
{
    enum action action = self->change.action;
    if (self->group == SHARE_GROUP)
        return actions[action].share_key;
    return actions[action].key;
}

static void go_on(struct group_admin *self, void (*step)(struct timer *timer), int64_t in_ms)
{
    self->next.fire = step;
    timer_set(&self->client->timers, &self->next, client_now(self->client) + in_ms);
}

static bool is_coordinator(const struct group_admin *self, int32_t node)
{
    const struct meta_partition *state =
        mixed_commits_partition(self->world, "__consumer_offsets", name_of(self));
    return truth_leader(self->world, (struct place){state->topic_id, state->index}) == node;
}

/* ---- what a change means ---- */

/* A request by name may have met any topic that has had the name. */
static bool may_touch(const struct group_admin *self, const struct history *history)
{
    const struct group_change *change = &self->change;
    if (change->action == ACTION_DELETE_GROUP)
        return plan_has_topic(history->topic);
    if (key_of(self) == API_OFFSET_COMMIT)
        return history == change->history;
    if (key_of(self) == API_DELETE_SHARE_GROUP_OFFSETS)
        return strcmp(history->topic, change->history->topic) == 0;
    return strcmp(history->name, change->history->name) == 0;
}

static bool has_touched(const struct group_admin *self, const struct history *history)
{
    const struct group_change *change = &self->change;
    if (change->action == ACTION_DELETE_GROUP || key_of(self) == API_OFFSET_COMMIT)
        return true;
    return uuid_eq(history->place.topic_id, change->named) &&
           !truth_has_changed(self->world, history->topic, change->sent_us);
}

static void note_change(const struct group_admin *self, bool has_worked)
{
    struct world *world = self->world;
    int64_t offset = self->change.offset;
    const struct history *history;

    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);) {
        if (!may_touch(self, history))
            continue;

        bool is_certain = has_worked && has_touched(self, history);
        if (self->group == SHARE_GROUP)
            takings_rewind(world, history->place, max_of(offset, 0), is_certain);
        else
            shares_reset(world, self->group, history->place, offset, is_certain);
        if (self->group == world->plan.groups)
            ledger_rewind(world, history->place, max_of(offset, 0));
    }
}

/* ---- responses ---- */

int16_t group_admin_error(int16_t key, const void *response)
{
    const struct offset_commit_response *committed = response;
    const struct offset_delete_response *deleted = response;
    const struct alter_share_group_offsets_response *altered = response;
    const struct delete_share_group_offsets_response *unshared = response;

    switch (key) {
    case API_OFFSET_COMMIT: return committed->topics.items[0].partitions.items[0].error_code;
    case API_OFFSET_DELETE:
        if (deleted->error_code)
            return deleted->error_code;
        return deleted->topics.items[0].partitions.items[0].error_code;
    case API_ALTER_SHARE_GROUP_OFFSETS:
        if (altered->error_code)
            return altered->error_code;
        return altered->responses.items[0].partitions.items[0].error_code;
    case API_DELETE_SHARE_GROUP_OFFSETS:
        if (unshared->error_code)
            return unshared->error_code;
        return unshared->responses.items[0].error_code;
    default: return ((const struct delete_groups_response *)response)->results.items[0].error_code;
    }
}

static bool says_not_empty(int16_t error)
{
    return error == KE_NON_EMPTY_GROUP || error == KE_GROUP_SUBSCRIBED_TO_TOPIC ||
           error == KE_UNKNOWN_MEMBER_ID;
}

/* An earlier try may have worked. */
static bool says_not_found(int16_t error)
{
    return error == KE_GROUP_ID_NOT_FOUND || error == KE_UNKNOWN_TOPIC_OR_PARTITION ||
           error == KE_UNKNOWN_TOPIC_ID;
}

static void on_send(struct timer *timer);
static void on_change(struct timer *timer);

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct group_admin *self = context;
    struct world *world = self->world;
    const struct group_change *change = &self->change;
    (void)arena;
    if (self->client->process.dead)
        return;

    int16_t error = KE_NETWORK_EXCEPTION;
    if (!err)
        error = group_admin_error(key_of(self), body);
    world_say(world, "admin: %s: %s, %s to %lld: %s", name_of(self), actions[change->action].name,
              change->history->name, (long long)change->offset, kafka_error_name(error));

    if (error && !says_not_found(error)) {
        if (!says_not_empty(error) && !client_error_passes(error))
            world_fail(world, "A1", "the administrator cannot change the group %s: %s", name_of(self),
                       kafka_error_name(error));
        go_on(self, on_send, err ? SETTLE_MS : RETRY_MS);
        return;
    }

    bool has_worked = !error && change->is_coordinator && is_coordinator(self, change->node);
    if (has_worked && world->now_us < self->counted_on_us && world->truth->undeleted_us < self->stopped_us)
        world_fail(world, "G9", "n%d lets a client change the group %s, which has a member", change->node,
                   name_of(self));

    if (has_worked)
        world_exercise(world, WITH_GROUP_ADMIN);
    note_change(self, has_worked);
    go_on(self, on_change, world_between(world, 1, RETRY_MS));
}

/* ---- requests ---- */

static void send_request(struct group_admin *self, const void *request)
{
    int16_t key = key_of(self), version = 0;
    if (key == actions[self->change.action].key)
        version = actions[self->change.action].version;

    peer_call(&self->link, &(struct call){on_response, self, key, version, CALL_MS}, request);
}

static void reset(struct group_admin *self, struct str group, struct place place)
{
    const struct committed *before = truth_batch(self->world, place, self->change.offset - 1);
    struct offset_commit_request_partition partition = {.partition_index = place.index,
                                                        .committed_offset = self->change.offset,
                                                        .committed_leader_epoch =
                                                            before ? before->epoch : -1};
    struct offset_commit_request_topic topic = {.topic_id = place.topic_id, .partitions = {&partition, 1}};

    send_request(self, &(struct offset_commit_request){.group_id = group,
                                                       .generation_id_or_member_epoch = -1,
                                                       .group_instance_id = STR_NULL,
                                                       .topics = {&topic, 1}});
}

static void send_change(struct group_admin *self)
{
    struct str group = str_of(name_of(self)), name = str_of(self->change.history->topic);
    struct place place = self->change.history->place;
    struct offset_delete_request_partition index = {place.index};
    struct alter_share_group_offsets_request_partition start = {place.index, self->change.offset};

    switch (key_of(self)) {
    case API_OFFSET_COMMIT: reset(self, group, place); break;
    case API_OFFSET_DELETE:
        send_request(self, &(struct offset_delete_request){
                               group, {&(struct offset_delete_request_topic){name, {&index, 1}}, 1}});
        break;
    case API_ALTER_SHARE_GROUP_OFFSETS:
        send_request(self,
                     &(struct alter_share_group_offsets_request){
                         group, {&(struct alter_share_group_offsets_request_topic){name, {&start, 1}}, 1}});
        break;
    case API_DELETE_SHARE_GROUP_OFFSETS:
        send_request(self, &(struct delete_share_group_offsets_request){
                               group, {&(struct delete_share_group_offsets_request_topic){name}, 1}});
        break;
    default: send_request(self, &(struct delete_groups_request){{&group, 1}});
    }
}

static void on_send(struct timer *timer)
{
    struct group_admin *self = container_of(timer, struct group_admin, next);
    struct world *world = self->world;
    struct group_change *change = &self->change;

    change->node = mixed_commits_partition(world, "__consumer_offsets", name_of(self))->leader;
    if (change->node < 0) {
        go_on(self, on_send, RETRY_MS);
        return;
    }

    change->sent_us = world->now_us;
    change->is_coordinator = is_coordinator(self, change->node);
    change->named = truth_named_topic(world, change->history->topic, change->node);
    peer_move(&self->link, world->machines[change->node].host, BROKER_PORT);
    send_change(self);
}

/* ---- choosing ---- */

/* NULL: the group reads none. */
static const struct history *draw_partition(const struct group_admin *self)
{
    struct world *world = self->world;
    const struct history *history, *drawn = NULL;
    uint64_t count = 0;

    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);) {
        bool is_output =
            self->group == world->plan.groups && plan_is_for_copies(&world->plan, history->topic);
        if (plan_has_topic(history->topic) && !is_output && !truth_is_deleted(world, history->place) &&
            world_draw(world, ++count) == 0)
            drawn = history;
    }
    return drawn;
}

/* A reset skips no record. That of a share group goes by the name, so it has to suit any topic. */
static int64_t draw_offset(const struct group_admin *self, struct place place)
{
    struct world *world = self->world;
    if (self->group == SHARE_GROUP && plan_has(&world->plan, WITH_TOPIC_DELETION))
        return 0;

    int64_t most = self->group == SHARE_GROUP ? takings_start(world, place)
                                              : shares_last_offset(world, self->group, place);
    const struct committed *batch = truth_batch(world, place, world_between(world, 0, max_of(most, 0)));
    return batch ? batch->base : 0;
}

static bool is_member(const struct group_admin *self, const struct machine *machine)
{
    if (self->group == SHARE_GROUP)
        return client_role(machine) == &taker_role;
    return client_role(machine) == &member_role && member_group(machine) == self->group;
}

static void stop_members(struct group_admin *self)
{
    struct world *world = self->world;
    world_say(world, "admin: the members of %s end", name_of(self));
    self->has_stopped = true;
    self->stopped_us = world->now_us;
    self->counted_on_us = 0;

    for (int i = world->plan.nodes + 1; i <= world->machine_count; i++) {
        struct machine *machine = &world->machines[i];
        if (!is_member(self, machine))
            continue;

        const struct member *member = (const struct member *)(const void *)machine->process;
        if (self->group != SHARE_GROUP && member && !member->leaving)
            self->counted_on_us = max_of(self->counted_on_us, shares_counted_on_us(world, i));
        machine->stays_down = true;
        process_kill(machine);
    }

    if (self->group == SHARE_GROUP)
        takings_set_resetting(world, true);
    else
        shares_stop(world, self->group);
}

static void start_members(struct group_admin *self)
{
    struct world *world = self->world;
    self->has_stopped = false;
    if (self->group == SHARE_GROUP)
        takings_set_resetting(world, false);

    for (int i = world->plan.nodes + 1; i <= world->machine_count; i++)
        if (is_member(self, &world->machines[i])) {
            world->machines[i].stays_down = false;
            timer_set(&world->events, &world->machines[i].start, world->now_us + 1);
        }
}

static void on_stop(struct timer *timer)
{
    struct group_admin *self = container_of(timer, struct group_admin, next);
    struct world *world = self->world;
    const struct plan *plan = &world->plan;
    if (world->mended)
        return;

    self->group = (int)world_between(world, plan->takers ? SHARE_GROUP : 0, plan->groups - !plan->copiers);
    if (!mixed_commits_partition(world, "__consumer_offsets", name_of(self))) {
        go_on(self, on_stop, SETTLE_MS);
        return;
    }

    self->changes_left = (int)world_between(world, 1, CHANGES_MAX);
    stop_members(self);
    go_on(self, on_change, 0);
}

static void on_change(struct timer *timer)
{
    struct group_admin *self = container_of(timer, struct group_admin, next);
    struct world *world = self->world;
    const struct history *history = self->changes_left-- > 0 ? draw_partition(self) : NULL;
    if (!history) {
        start_members(self);
        go_on(self, on_stop, world_between(world, 1, REST_MS));
        return;
    }

    self->change = (struct group_change){(enum action)world_draw(world, ACTIONS), history, .offset = -1};
    if (self->change.action == ACTION_RESET)
        self->change.offset = draw_offset(self, history->place);
    on_send(timer);
}

/* ---- life ---- */

struct group_admin *group_admin_new(struct client *client)
{
    struct world *world = client->process.world;
    const char *host = client->process.machine->host;
    if (!plan_has(&world->plan, WITH_GROUP_ADMIN) || (!world->plan.groups && !world->plan.takers))
        return NULL;

    struct group_admin *self = mem_alloc(sizeof *self);
    *self = (struct group_admin){.client = client, .world = world};
    peer_init(&self->link, &client->process.env, &client->timers, &client->scratch, host, 0, host);
    go_on(self, on_stop, world_between(world, world->plan.chaos_ms / 8, world->plan.chaos_ms * 3 / 4));
    return self;
}

bool group_admin_is_done(const struct group_admin *self, struct buf *why)
{
    if (self && self->has_stopped)
        buf_printf(why, "the administrator still wants to change the group %s", name_of(self));
    return !self || !self->has_stopped;
}

void group_admin_free(struct group_admin *self)
{
    if (!self)
        return;

    timer_cancel(&self->client->timers, &self->next);
    peer_free(&self->link);
    mem_free(self);
}
