/*
 * committer.c - a client of mixed_commits.h.
 *
 * It repeats no request. After an error in a transaction it asks for a new epoch, which ends the transaction.
 */
#include "tests/sim/group/mixed_commits.h"

#include "tests/sim/group/group_admin.h"

enum { CALL_MS = 6000, RETRY_MS = 100, STEPS_PER_RUN = 150, QUIET_MS = 700, DELETED_ONE_IN = 4 };
enum step {
    STEP_INIT,
    STEP_IDLE,
    STEP_ADD,
    STEP_OFFSET,
    STEP_END,
    STEP_PLAIN,
    STEP_DELETE_OFFSET,
    STEP_DELETE_GROUP
};

struct committer {
    struct client client; /* First. */
    struct timer next;
    enum step step;
    bool is_newer; /* It uses transaction version 2 (KIP-890). */
    bool commits;
    int64_t producer_id, offset;
    int16_t epoch;
};

static struct str id_of(const struct committer *self)
{
    return str_of(self->client.process.machine->host);
}

static void go_on(struct committer *self, enum step step, int64_t in_ms)
{
    self->step = step;
    timer_set(&self->client.timers, &self->next, client_now(&self->client) + in_ms);
}

static bool is_outside_transaction(enum step step)
{
    return step >= STEP_PLAIN;
}

/* ---- responses ---- */

static int16_t error_of(enum step step, const void *body)
{
    switch (step) {
    case STEP_INIT: return ((const struct init_producer_id_response *)body)->error_code;
    case STEP_ADD: return ((const struct add_offsets_to_txn_response *)body)->error_code;
    case STEP_END: return ((const struct end_txn_response *)body)->error_code;
    case STEP_DELETE_OFFSET: return group_admin_error(API_OFFSET_DELETE, body);
    case STEP_DELETE_GROUP: return group_admin_error(API_DELETE_GROUPS, body);
    case STEP_OFFSET:
        return ((const struct txn_offset_commit_response *)body)
            ->topics.items[0]
            .partitions.items[0]
            .error_code;
    default:
        return ((const struct offset_commit_response *)body)->topics.items[0].partitions.items[0].error_code;
    }
}

static enum step take_success(struct committer *self, const void *body)
{
    struct world *world = self->client.process.world;
    if (self->step == STEP_ADD)
        return STEP_OFFSET;
    if (self->step == STEP_OFFSET) {
        mixed_commits_placed(world, self->offset);
        return STEP_END;
    }

    if (self->step == STEP_INIT) {
        self->producer_id = ((const struct init_producer_id_response *)body)->producer_id;
        self->epoch = ((const struct init_producer_id_response *)body)->producer_epoch;
    } else if (self->step == STEP_END && self->is_newer) {
        self->producer_id = ((const struct end_txn_response *)body)->producer_id;
        self->epoch = ((const struct end_txn_response *)body)->producer_epoch;
    }

    if (is_outside_transaction(self->step) || (self->step == STEP_END && self->commits))
        mixed_commits_counted(world, self->offset);
    return STEP_IDLE;
}

static int64_t pause_ms(struct world *world)
{
    return world_between(world, 1, 2 * world->plan.chaos_ms / STEPS_PER_RUN);
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    static const char *const names[] = {
        "InitProducerId", "", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn", "OffsetCommit", "OffsetDelete",
        "DeleteGroups"};
    struct committer *self = context;
    struct world *world = self->client.process.world;
    (void)arena;
    if (self->client.process.dead)
        return;

    int16_t error = KE_NETWORK_EXCEPTION;
    if (!err)
        error = error_of(self->step, body);
    world_say(world, "%s: %s with the offset %lld of " MIXED_GROUP ": %s", id_of(self).data,
              names[self->step], (long long)self->offset, kafka_error_name(error));

    /* Or a deletion that found nothing could explain any loss for good. */
    if (error && !err && self->step > STEP_PLAIN)
        mixed_commits_placed(world, self->offset);

    if (error)
        go_on(self, is_outside_transaction(self->step) ? STEP_IDLE : STEP_INIT, RETRY_MS);
    else
        go_on(self, take_success(self, body), pause_ms(world));
}

/* ---- requests ---- */

static void send_request(struct committer *self, struct peer *peer, struct call call, const void *request)
{
    call.on_reply = on_response;
    call.context = self;
    call.timeout_ms = CALL_MS;
    peer_call(peer, &call, request);
}

static void commit_plainly(struct committer *self, struct peer *peer, int32_t node)
{
    struct world *world = self->client.process.world;
    self->offset = mixed_commits_send(world, MIXED_COMMIT, node);
    mixed_commits_allow(world, self->offset);

    struct offset_commit_request_partition partition = {.committed_offset = self->offset,
                                                        .committed_leader_epoch = -1};
    struct offset_commit_request_topic topic = {.name = str_of(plan_topic(0)), .partitions = {&partition, 1}};
    send_request(self, peer, (struct call){.key = API_OFFSET_COMMIT, .version = 9},
                 &(struct offset_commit_request){.group_id = STR(MIXED_GROUP),
                                                 .generation_id_or_member_epoch = -1,
                                                 .group_instance_id = STR_NULL,
                                                 .topics = {&topic, 1}});
}

static void delete_offset(struct committer *self, struct peer *peer, int32_t node)
{
    struct offset_delete_request_partition partition = {0};
    struct offset_delete_request_topic topic = {str_of(plan_topic(0)), {&partition, 1}};

    self->offset = mixed_commits_send(self->client.process.world, MIXED_DELETE_OFFSET, node);
    send_request(self, peer, (struct call){.key = API_OFFSET_DELETE, .version = 0},
                 &(struct offset_delete_request){STR(MIXED_GROUP), {&topic, 1}});
}

static void delete_group(struct committer *self, struct peer *peer, int32_t node)
{
    struct str group = STR(MIXED_GROUP);

    self->offset = mixed_commits_send(self->client.process.world, MIXED_DELETE_GROUP, node);
    send_request(self, peer, (struct call){.key = API_DELETE_GROUPS, .version = 2},
                 &(struct delete_groups_request){{&group, 1}});
}

static void commit_in_transaction(struct committer *self, struct peer *peer, int32_t node)
{
    self->offset = mixed_commits_send(self->client.process.world, MIXED_COMMIT, node);

    struct txn_offset_commit_request_partition partition = {.committed_offset = self->offset,
                                                            .committed_leader_epoch = -1};
    struct txn_offset_commit_request_topic topic = {.name = str_of(plan_topic(0)),
                                                    .partitions = {&partition, 1}};
    send_request(self, peer, (struct call){.key = API_TXN_OFFSET_COMMIT, .version = self->is_newer ? 5 : 4},
                 &(struct txn_offset_commit_request){.transactional_id = id_of(self),
                                                     .group_id = STR(MIXED_GROUP),
                                                     .producer_id = self->producer_id,
                                                     .producer_epoch = self->epoch,
                                                     .generation_id = -1,
                                                     .group_instance_id = STR_NULL,
                                                     .topics = {&topic, 1}});
}

static void end_transaction(struct committer *self, struct peer *peer)
{
    struct world *world = self->client.process.world;
    self->commits = world_draw(world, 4) > 0;
    if (self->commits)
        mixed_commits_allow(world, self->offset);

    send_request(self, peer, (struct call){.key = API_END_TXN, .version = self->is_newer ? 5 : 4},
                 &(struct end_txn_request){.transactional_id = id_of(self),
                                           .producer_id = self->producer_id,
                                           .producer_epoch = self->epoch,
                                           .committed = self->commits});
}

static void read_and_choose(struct committer *self, int32_t node)
{
    struct world *world = self->client.process.world;
    enum step steps[] = {STEP_IDLE, STEP_IDLE, STEP_PLAIN, self->is_newer ? STEP_OFFSET : STEP_ADD};

    if (world->truth->mixed_commits && peer_asked_ms(client_peer(&self->client, node)) == INT64_MAX)
        mixed_commits_read(&self->client, node);

    if (world->quiet) {
        go_on(self, STEP_IDLE, QUIET_MS);
        return;
    }

    /* Compilers differ in the order in which they evaluate arguments. */
    int64_t wait_ms = pause_ms(world);
    enum step step = steps[world_draw(world, countof(steps))];
    if (step == STEP_PLAIN && plan_has(&world->plan, WITH_GROUP_ADMIN) &&
        world_draw(world, DELETED_ONE_IN) == 0)
        step = world_draw(world, 2) ? STEP_DELETE_OFFSET : STEP_DELETE_GROUP;
    go_on(self, step, wait_ms);
}

static void on_next(struct timer *timer)
{
    struct committer *self = container_of(timer, struct committer, next);
    struct world *world = self->client.process.world;
    bool is_for_group =
        self->step == STEP_IDLE || self->step == STEP_OFFSET || is_outside_transaction(self->step);
    const struct meta_partition *state =
        is_for_group ? mixed_commits_partition(world, "__consumer_offsets", MIXED_GROUP)
                     : mixed_commits_partition(world, "__transaction_state", id_of(self).data);
    if (!state || state->leader < 0) {
        go_on(self, self->step, RETRY_MS);
        return;
    }

    struct peer *peer = client_peer(&self->client, state->leader);
    switch (self->step) {
    case STEP_IDLE: read_and_choose(self, state->leader); break;
    case STEP_PLAIN: commit_plainly(self, peer, state->leader); break;
    case STEP_DELETE_OFFSET: delete_offset(self, peer, state->leader); break;
    case STEP_DELETE_GROUP: delete_group(self, peer, state->leader); break;
    case STEP_OFFSET: commit_in_transaction(self, peer, state->leader); break;
    case STEP_END: end_transaction(self, peer); break;
    case STEP_INIT:
        send_request(self, peer, (struct call){.key = API_INIT_PRODUCER_ID, .version = 5},
                     &(struct init_producer_id_request){.transactional_id = id_of(self),
                                                        .transaction_timeout_ms = world->plan.txn_ms,
                                                        .producer_id = -1,
                                                        .producer_epoch = -1});
        break;
    case STEP_ADD:
        send_request(self, peer, (struct call){.key = API_ADD_OFFSETS_TO_TXN, .version = 3},
                     &(struct add_offsets_to_txn_request){.transactional_id = id_of(self),
                                                          .producer_id = self->producer_id,
                                                          .producer_epoch = self->epoch,
                                                          .group_id = STR(MIXED_GROUP)});
        break;
    }
}

/* ---- life ---- */

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct committer *self = (const struct committer *)(const void *)machine->process;
    if (self->step != STEP_IDLE)
        buf_printf(why, "%s has not finished its commit of the offset %lld", machine->host,
                   (long long)self->offset);
    return self->step == STEP_IDLE;
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {0};
    struct committer *self = mem_zalloc(sizeof *self);

    client_start(&self->client, machine, &ops);
    self->is_newer = world_draw(machine->world, 2);
    self->next.fire = on_next;
    go_on(self, STEP_INIT, RETRY_MS);
}

const struct role committer_role = {start, is_done, false};
