/* ghost.c - see ghost.h. */
#include "tests/sim/controller/ghost.h"

#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"

enum { CALL_MS = 4000, STEP_US = 20000, PATIENCE_US = 10000000 };

/* ---- asking ---- */

/* Of the whole request, or else of the one partition that it names. */
#define FIRST_ERROR(response)                            \
    ((response)->error_code || !(response)->topics.count \
         ? (response)->error_code                        \
         : (response)->topics.items[0].partitions.items[0].error_code)

static int16_t error_of(int16_t key, const void *body)
{
    switch (key) {
    case API_BROKER_REGISTRATION: return ((const struct broker_registration_response *)body)->error_code;
    case API_BROKER_HEARTBEAT: return ((const struct broker_heartbeat_response *)body)->error_code;
    case API_ALTER_PARTITION: return FIRST_ERROR((const struct alter_partition_response *)body);
    case API_ALLOCATE_PRODUCER_IDS: return ((const struct allocate_producer_ids_response *)body)->error_code;
    case API_ASSIGN_REPLICAS_TO_DIRS:
        return ((const struct assign_replicas_to_dirs_response *)body)->error_code;
    case API_ELECT_LEADERS: return ((const struct elect_leaders_response *)body)->error_code;
    case API_ALTER_BALANCER: return ((const struct alter_balancer_response *)body)->error_code;
    case API_INCREMENTAL_ALTER_CONFIGS:
        return ((const struct incremental_alter_configs_response *)body)->responses.items[0].error_code;
    case API_VOTE: return ((const struct vote_response *)body)->error_code;
    case API_END_QUORUM_EPOCH: return ((const struct end_quorum_epoch_response *)body)->error_code;
    case API_FETCH: return ((const struct fetch_response *)body)->error_code;
    case API_FETCH_SNAPSHOT: return ((const struct fetch_snapshot_response *)body)->error_code;
    case API_ADD_RAFT_VOTER: return ((const struct add_raft_voter_response *)body)->error_code;
    case API_REMOVE_RAFT_VOTER: return ((const struct remove_raft_voter_response *)body)->error_code;
    case API_UPDATE_RAFT_VOTER: return ((const struct update_raft_voter_response *)body)->error_code;
    default: return FIRST_ERROR((const struct begin_quorum_epoch_response *)body);
    }
}

static void on_answer(void *context, enum err err, void *body, struct arena *arena)
{
    struct ghost *ghost = context;
    (void)arena;
    ghost->answered = true;
    ghost->error = err ? KE_NETWORK_EXCEPTION : error_of(ghost->key, body);
}

void ghost_init(struct ghost *ghost, const struct machine *whom, int port)
{
    struct world *world = whom->world;
    struct machine *machine = &world->machines[world->plan.nodes + 1];
    struct client *client = (struct client *)(void *)machine->process;
    *ghost = (struct ghost){.world = world, .client = client};
    peer_init(&ghost->peer, &client->process.env, &client->timers, &client->scratch, whom->host, port,
              machine->host);
}

void ghost_free(struct ghost *ghost)
{
    peer_free(&ghost->peer);
    arena_free(&ghost->arena);
}

bool ghost_is_refused(struct ghost *ghost, struct call call, const void *request, int16_t wanted)
{
    call.on_reply = on_answer;
    call.context = ghost;
    call.timeout_ms = CALL_MS;
    ghost->key = call.key;
    ghost->answered = false;
    peer_call(&ghost->peer, &call, request);
    process_wake(&ghost->client->process, 1);
    while (!ghost->answered)
        world_run(ghost->world, ghost->world->now_us + STEP_US);
    return ghost->error == wanted ||
           excused(ghost->error == KE_NOT_CONTROLLER || ghost->error == KE_NETWORK_EXCEPTION,
                   "M4: a request reached no active controller (also M2, R13)");
}

/* ---- M2, M4 ---- */

static void play_former_broker(struct ghost *ghost, int32_t id)
{
    int64_t epoch = brokers_former_epoch(ghost->world, id);
    if (epoch < 0)
        epoch = image_broker(brokers_image(ghost->world), id)->epoch - 1;
    struct broker_heartbeat_request *heartbeat = wire_new(&ghost->arena, broker_heartbeat_request);
    struct alter_partition_request *alter = wire_new(&ghost->arena, alter_partition_request);
    struct allocate_producer_ids_request *ids = wire_new(&ghost->arena, allocate_producer_ids_request);
    struct assign_replicas_to_dirs_request *dirs = wire_new(&ghost->arena, assign_replicas_to_dirs_request);
    heartbeat->broker_id = alter->broker_id = ids->broker_id = dirs->broker_id = id;
    heartbeat->broker_epoch = alter->broker_epoch = ids->broker_epoch = dirs->broker_epoch = epoch;
    heartbeat->want_shut_down = true;
    const struct {
        const char *what;
        struct call call;
        const void *request;
    } asks[] = {
        {"to leave", {.key = API_BROKER_HEARTBEAT, .version = 2}, heartbeat},
        {"to change who is in sync", {.key = API_ALTER_PARTITION, .version = 3}, alter},
        {"ids of producers", {.key = API_ALLOCATE_PRODUCER_IDS}, ids},
        {"to tell of its directories", {.key = API_ASSIGN_REPLICAS_TO_DIRS}, dirs},
    };
    for (size_t i = 0; i < countof(asks); i++)
        if (!ghost_is_refused(ghost, asks[i].call, asks[i].request, KE_STALE_BROKER_EPOCH))
            world_fail(ghost->world, "M4", "n%d wants %s in its former epoch %lld, and is told %s", id,
                       asks[i].what, (long long)epoch, kafka_error_name(ghost->error));
}

/* Controllers send brokers no orders. All that a former one can say is that it leads the quorum. */
static void play_former_controller(struct ghost *ghost, const struct node *controller)
{
    struct begin_quorum_epoch_request *request = wire_new(&ghost->arena, begin_quorum_epoch_request);
    const struct history *metadata = &ghost->world->truth->metadata;
    int32_t epoch = controller->quorum.raft.durable.epoch - 1;
    while (epoch > 0 && !metadata->leaders.items[epoch])
        epoch--;
    if (epoch <= 0)
        return;
    request->cluster_id = str_of(brokers_image(ghost->world)->cluster_id);
    wire_array(&ghost->arena, &request->topics, begin_quorum_epoch_request_topic, 1);
    request->topics.items[0].topic_name = str_of(METADATA_TOPIC);
    wire_array(&ghost->arena, &request->topics.items[0].partitions, begin_quorum_epoch_request_partition, 1);
    request->topics.items[0].partitions.items[0].leader_id = metadata->leaders.items[epoch];
    request->topics.items[0].partitions.items[0].leader_epoch = epoch;
    if (!ghost_is_refused(ghost, (struct call){.key = API_BEGIN_QUORUM_EPOCH, .version = 1}, request,
                          KE_FENCED_LEADER_EPOCH))
        world_fail(ghost->world, "M4", "the controller of epoch %d says that it leads, and is told %s", epoch,
                   kafka_error_name(ghost->error));
}

/*
 * A new controller believes whoever comes first, so the broker has to report to this one before. The twin
 * knows no features: should the id be free after all, it is refused for that, and takes nobody's place.
 */
static void play_twin(struct ghost *ghost, const struct node *controller, const struct node *broker)
{
    struct world *world = ghost->world;
    int64_t end = brokers_image(world)->next_offset, until = world->now_us + PATIENCE_US;
    int32_t epoch = controller->quorum.raft.durable.epoch;
    for (int reports = 0; reports < 2;) { /* The first answer may be of an earlier one. */
        int64_t answered_ms = broker->replicas.answered_ms;
        world_run(world, world->now_us + STEP_US);
        reports += broker->replicas.answered_ms != answered_ms;
        if (excused(world->now_us > until, "M2: no twin, as the broker's heartbeats were not answered"))
            return;
    }
    struct broker_registration_request *request = wire_new(&ghost->arena, broker_registration_request);
    request->broker_id = broker->runtime.id;
    request->cluster_id = str_of(brokers_image(world)->cluster_id);
    request->incarnation_id = (struct uuid){{1}};
    wire_array(&ghost->arena, &request->listeners, broker_registration_request_listener, 1);
    request->listeners.items[0] =
        (struct broker_registration_request_listener){STR("PLAINTEXT"), STR("twin"), BROKER_PORT, 0};
    bool refused = ghost_is_refused(ghost, (struct call){.key = API_BROKER_REGISTRATION, .version = 4},
                                    request, KE_DUPLICATE_BROKER_REGISTRATION);
    bool calm = controller->quorum.raft.durable.epoch == epoch && controller->quorum.log->end_offset == end;
    if (!refused && !excused(!calm, "M2: the metadata changed during a twin's registration") &&
        image_broker_alive(brokers_image(world), broker->runtime.id))
        world_fail(world, "M2", "n%d is in service, and a second process with its id is told %s",
                   broker->runtime.id, kafka_error_name(ghost->error));
}

void ghost_visit(struct world *world, const struct machine *controller, const struct machine *broker)
{
    struct ghost ghost;
    world_say(world, "--- ghosts of %s speak to %s", broker->host, controller->host);
    ghost_init(&ghost, controller, CONTROLLER_PORT);
    play_former_controller(&ghost, broker_node(controller));
    play_former_broker(&ghost, broker->number);
    play_twin(&ghost, broker_node(controller), broker_node(broker));
    ghost_free(&ghost);
}
