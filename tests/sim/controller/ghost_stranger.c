/*
 * ghost_stranger.c - a node of another cluster comes with the number of a voter (R13); see ghost.h.
 *
 * Elections and registrations may go on meanwhile, so no state is compared with an earlier one. The stranger
 * has an epoch, a directory and a host that nobody else has, and those must not turn up.
 *
 * AN EMPTY DISK belongs to the cluster that cluster.id names. Without that it cannot know a stranger from
 * those whom it is to join, and any answer will do; but a call for another directory still changes nothing.
 */
#include "broker/core/controller/controller.h"
#include "tests/sim/controller/ghost.h"

#include "tests/sim/broker.h"
#include "tests/sim/excuses.h"
#include "tests/sim/faults.h"

enum { AHEAD = 1000, LONG_LOG = 1 << 30, STEP_US = 20000 };

#define STRANGE "strange"                       /* Its cluster. */
#define STRANGE_HOST "c1"                       /* Where no node is. */
static const struct uuid strange_uuid = {{13}}; /* Its directory, and its process. */
static const struct uuid lost_uuid = {{14}};

struct stranger {
    struct ghost ghost;
    const struct machine *whom;
    bool unknowable; /* For that node. */
    int32_t id, epoch;
    int32_t far_epoch;        /* The cluster does not get there by itself. */
    struct uuid to_directory; /* Zero: any. */
};

/* NULL: there is none. */
static const char *find_trace(const struct stranger *stranger, struct node *node)
{
    const struct raft *raft = &node->quorum.raft;
    const struct quorum_server *server = quorum_server_of(&node->quorum, stranger->id);
    const struct meta_broker *broker = image_broker(
        node->quorum.controller ? node->quorum.controller->image : node->view.image, stranger->id);
    if (raft->durable.epoch >= stranger->far_epoch)
        return "has its epoch";
    if (uuid_eq(raft->durable.voted_directory, strange_uuid))
        return "has voted for it";
    if (server && strcmp(server->host, STRANGE_HOST) == 0)
        return "takes its address for that of a voter";
    if (broker && uuid_eq(broker->incarnation, strange_uuid))
        return "has registered it";
    for (size_t i = 0; i < raft->voters.count; i++)
        if (uuid_eq(raft->voters.items[i].directory, strange_uuid))
            return "takes it for a voter";
    for (size_t i = 0; i < raft->observers.count; i++)
        if (uuid_eq(raft->observers.items[i].directory, strange_uuid))
            return "takes it for an observer";
    return NULL;
}

static void ask(struct stranger *stranger, const char *what, struct call call, const void *request)
{
    struct ghost *ghost = &stranger->ghost;
    const char *host = stranger->whom->host;
    /* An empty node without a cluster.id cannot detect it, but ignores requests for another directory. */
    if (!ghost_is_refused(ghost, call, request, KE_INCONSISTENT_CLUSTER_ID) &&
        !excused(stranger->unknowable, "R13: an empty node has no cluster.id"))
        world_fail(ghost->world, "R13", "a node of another cluster %s, and %s says %s", what, host,
                   kafka_error_name(ghost->error));
    struct node *node = broker_node(stranger->whom);
    const char *trace = node ? find_trace(stranger, node) : NULL;
    if (trace)
        world_fail(ghost->world, "R13", "a node of another cluster %s, and %s %s", what, host, trace);
}

/* ---- what it says ---- */

static void play_candidate(struct stranger *stranger, bool pre_vote)
{
    struct vote_request_partition partition = {.replica_epoch = stranger->epoch,
                                               .replica_id = stranger->id,
                                               .replica_directory_id = strange_uuid,
                                               .voter_directory_id = stranger->to_directory,
                                               .last_offset_epoch = stranger->epoch,
                                               .last_offset = LONG_LOG,
                                               .pre_vote = pre_vote};
    struct vote_request_topic topic = {STR(METADATA_TOPIC), {&partition, 1}};
    struct vote_request request = {STR(STRANGE), stranger->whom->number, {&topic, 1}, 0};
    ask(stranger, "wants a vote", (struct call){.key = API_VOTE, .version = 2}, &request);
}

static void play_leader(struct stranger *stranger)
{
    struct begin_quorum_epoch_request_partition partition = {.voter_directory_id = stranger->to_directory,
                                                             .leader_id = stranger->id,
                                                             .leader_epoch = stranger->epoch};
    struct begin_quorum_epoch_request_topic topic = {STR(METADATA_TOPIC), {&partition, 1}};
    struct begin_quorum_epoch_request_leader_endpoint place = {STR("CONTROLLER"), STR(STRANGE_HOST),
                                                               CONTROLLER_PORT};
    struct begin_quorum_epoch_request request = {
        STR(STRANGE), stranger->whom->number, {&topic, 1}, {&place, 1}, 0};
    ask(stranger, "says that it leads", (struct call){.key = API_BEGIN_QUORUM_EPOCH, .version = 1}, &request);
}

static void play_leaving_leader(struct stranger *stranger)
{
    struct end_quorum_epoch_request_partition partition = {.leader_id = stranger->id,
                                                           .leader_epoch = stranger->epoch};
    struct end_quorum_epoch_request_topic topic = {STR(METADATA_TOPIC), {&partition, 1}};
    struct end_quorum_epoch_request request = {.cluster_id = STR(STRANGE), .topics = {&topic, 1}};
    ask(stranger, "resigns", (struct call){.key = API_END_QUORUM_EPOCH, .version = 1}, &request);
}

static void play_follower(struct stranger *stranger)
{
    struct fetch_request_partition partition = {.current_leader_epoch = stranger->epoch,
                                                .last_fetched_epoch = -1,
                                                .partition_max_bytes = 1,
                                                .replica_directory_id = strange_uuid};
    struct fetch_request_topic topic = {.topic_id = METADATA_TOPIC_ID, .partitions = {&partition, 1}};
    struct fetch_request request = {.cluster_id = STR(STRANGE),
                                    .replica_state = {stranger->id, -1},
                                    .session_epoch = -1,
                                    .topics = {&topic, 1}};
    ask(stranger, "wants metadata", (struct call){.key = API_FETCH, .version = 18}, &request);
}

static void play_late_follower(struct stranger *stranger)
{
    struct fetch_snapshot_request_partition partition = {.current_leader_epoch = stranger->epoch,
                                                         .replica_directory_id = strange_uuid};
    struct fetch_snapshot_request_topic topic = {STR(METADATA_TOPIC), {&partition, 1}};
    struct fetch_snapshot_request request = {STR(STRANGE), stranger->id, 1, {&topic, 1}};
    ask(stranger, "wants a snapshot", (struct call){.key = API_FETCH_SNAPSHOT, .version = 1}, &request);
}

static void play_broker(struct stranger *stranger)
{
    struct broker_registration_request_listener place = {STR("PLAINTEXT"), STR(STRANGE_HOST), BROKER_PORT, 0};
    struct broker_registration_request request = {.broker_id = stranger->id,
                                                  .cluster_id = STR(STRANGE),
                                                  .incarnation_id = strange_uuid,
                                                  .listeners = {&place, 1},
                                                  .previous_broker_epoch = -1};
    ask(stranger, "registers", (struct call){.key = API_BROKER_REGISTRATION, .version = 4}, &request);
}

static void play_voter(struct stranger *stranger)
{
    struct update_raft_voter_request_listener moved = {STR("CONTROLLER"), STR(STRANGE_HOST), CONTROLLER_PORT};
    struct update_raft_voter_request update = {.cluster_id = STR(STRANGE),
                                               .current_leader_epoch = stranger->epoch,
                                               .voter_id = stranger->id,
                                               .voter_directory_id = strange_uuid,
                                               .listeners = {&moved, 1},
                                               .kraft_version_feature = {0, KRAFT_VERSION}};
    struct remove_raft_voter_request leave = {STR(STRANGE), stranger->id, strange_uuid};
    struct add_raft_voter_request_listener place = {STR("CONTROLLER"), STR(STRANGE_HOST), CONTROLLER_PORT};
    struct add_raft_voter_request join = {.cluster_id = STR(STRANGE),
                                          .voter_id = stranger->id,
                                          .voter_directory_id = strange_uuid,
                                          .listeners = {&place, 1}};
    ask(stranger, "has moved", (struct call){.key = API_UPDATE_RAFT_VOTER}, &update);
    ask(stranger, "leaves the voters", (struct call){.key = API_REMOVE_RAFT_VOTER}, &leave);
    ask(stranger, "joins the voters", (struct call){.key = API_ADD_RAFT_VOTER, .version = 1}, &join);
}

/* ---- to whom ---- */

static void visit_controller(struct stranger *stranger, const struct machine *whom)
{
    stranger->whom = whom;
    ghost_init(&stranger->ghost, whom, CONTROLLER_PORT);
    play_candidate(stranger, true);
    play_candidate(stranger, false);
    play_leader(stranger);
    play_leaving_leader(stranger);
    play_follower(stranger);
    play_late_follower(stranger);
    play_broker(stranger);
    play_voter(stranger);
    ghost_free(&stranger->ghost);
}

/* Brokers tell who leads the quorum to nodes that find none of their controllers. */
static void visit_broker(struct stranger *stranger, const struct machine *whom)
{
    stranger->whom = whom;
    ghost_init(&stranger->ghost, whom, BROKER_PORT);
    play_follower(stranger);
    ghost_free(&stranger->ghost);
}

static void cut_off(struct world *world, const struct machine *machine, bool cut)
{
    for (int i = 1; i <= world->plan.nodes; i++)
        if (i != machine->number)
            world->links[i][machine->number].cut = world->links[machine->number][i].cut = cut;
}

/* It hears none of its own, and so stays empty. Then it gets its disk back: to them it was only away. */
static void visit_empty_voter(struct stranger *stranger, struct machine *machine)
{
    struct world *world = machine->world;
    machine->given_id = world_draw(world, 2);
    stranger->unknowable = !machine->given_id;
    stranger->to_directory = machine->given_id ? UUID_ZERO : lost_uuid;
    cut_off(world, machine, true);
    faults_swap_disk(world, machine);
    while (!broker_node(machine))
        world_run(world, world->now_us + STEP_US);
    visit_controller(stranger, machine);
    const struct raft *raft = &broker_node(machine)->quorum.raft;
    if (raft->role != RAFT_FORMING || raft->durable.epoch != 0)
        world_fail(world, "R13", "%s is empty, and a node of another cluster has made it %s in epoch %d",
                   machine->host, raft_role_name(raft->role), raft->durable.epoch);
    machine->given_id = false;
    faults_swap_disk(world, machine);
    cut_off(world, machine, false);
}

void ghost_intrude(struct world *world, const struct machine *controller)
{
    const struct plan *plan = &world->plan;
    int32_t epoch = broker_node(controller)->quorum.raft.durable.epoch;
    struct stranger stranger = {.far_epoch = epoch + AHEAD};
    stranger.id = 1 + (int32_t)world_draw(world, (uint64_t)plan->controllers);
    stranger.epoch = world_draw(world, 3) ? stranger.far_epoch : epoch;
    world_say(world, "--- n%d of another cluster speaks in epoch %d", stranger.id, stranger.epoch);
    for (int i = 1; i <= plan->controllers; i++)
        visit_controller(&stranger, &world->machines[i]);
    for (int i = 0; i < plan->brokers; i++)
        visit_broker(&stranger, &world->machines[plan->nodes - i]);
    /* The shelf has room for one disk. */
    struct machine *voter = &world->machines[1 + world_draw(world, (uint64_t)plan->controllers)];
    if (plan->controllers >= 3 && !voter->other_disk.root && rot_is_mended(world, true))
        visit_empty_voter(&stranger, voter);
}
