/*
 * ghost_proposals.c - a leader proposes what he must not (P7); see ghost.h.
 *
 * The cluster goes on while a proposal is under way. So each mistake is one that no later state makes right,
 * and the error is judged only if nothing was decided meanwhile. That none of them changes a partition is
 * seen by decisions.c, to which it is a change that the leader has not asked for.
 */
#include "broker/core/controller/controller.h"
#include "tests/sim/controller/ghost.h"

#include "tests/sim/broker.h"
#include "tests/sim/excuses.h"

enum { PROPOSALS = 24, FAR = 1000000, RECOVERING = 1 };

/* In the order in which Kafka's controller looks for them (ReplicationControlManager). */
enum mistake {
    MISTAKE_FORMER_SENDER,
    MISTAKE_NO_TOPIC,
    MISTAKE_NO_PARTITION,
    MISTAKE_LATER_LEADER,
    MISTAKE_LATER_STATE,
    MISTAKE_FORMER_LEADER,
    MISTAKE_OTHER_SENDER,
    MISTAKE_FORMER_STATE,
    MISTAKE_NO_REPLICA,
    MISTAKE_TWICE,
    MISTAKE_LEADERLESS,
    MISTAKE_RECOVERING,
    MISTAKE_FORMER_MEMBER,
    MISTAKE_COUNT,
};

static const struct {
    const char *what;
    int16_t error;
} mistakes[MISTAKE_COUNT] = {
    [MISTAKE_FORMER_SENDER] = {"by an earlier life of its sender", KE_STALE_BROKER_EPOCH},
    [MISTAKE_NO_TOPIC] = {"with an unknown topic id", KE_UNKNOWN_TOPIC_ID},
    [MISTAKE_NO_PARTITION] = {"with an unknown index", KE_UNKNOWN_TOPIC_OR_PARTITION},
    [MISTAKE_LATER_LEADER] = {"in a later leader epoch", KE_NOT_CONTROLLER},
    [MISTAKE_LATER_STATE] = {"in a later partition epoch", KE_NOT_CONTROLLER},
    [MISTAKE_FORMER_LEADER] = {"in an earlier leader epoch", KE_FENCED_LEADER_EPOCH},
    [MISTAKE_OTHER_SENDER] = {"by one who does not lead", KE_INVALID_REQUEST},
    [MISTAKE_FORMER_STATE] = {"in an earlier partition epoch", KE_INVALID_UPDATE_VERSION},
    [MISTAKE_NO_REPLICA] = {"with one who is no replica", KE_INVALID_REQUEST},
    [MISTAKE_TWICE] = {"with a replica twice", KE_INVALID_REQUEST},
    [MISTAKE_LEADERLESS] = {"without the leader", KE_INVALID_REQUEST},
    [MISTAKE_RECOVERING] = {"to recover again", KE_INVALID_REQUEST},
    [MISTAKE_FORMER_MEMBER] = {"with an earlier life of a replica", KE_INELIGIBLE_REPLICA},
};

struct proposal {
    struct world *world;
    const struct image *image; /* These two only until the world goes on. */
    const struct meta_partition *state;
    struct alter_partition_request request;
    struct alter_partition_request_topic topic;
    struct alter_partition_request_partition change;
    struct alter_partition_request_new_isr_with_epoch members[REPLICAS_MAX + 2]; /* The leader first. */
};

static void add_member(struct proposal *proposal, int32_t id)
{
    const struct meta_broker *broker = image_broker(proposal->image, id);
    proposal->change.new_isr_with_epochs.items[proposal->change.new_isr_with_epochs.count++] =
        (struct alter_partition_request_new_isr_with_epoch){id, broker ? broker->epoch : -1};
}

/* One that would be taken: the leader keeps some of those in sync. */
static void begin_proposal(struct proposal *proposal)
{
    const struct meta_partition *state = proposal->state;
    proposal->request = (struct alter_partition_request){
        state->leader, image_broker(proposal->image, state->leader)->epoch, {&proposal->topic, 1}};
    proposal->topic = (struct alter_partition_request_topic){state->topic_id, {&proposal->change, 1}};
    proposal->change =
        (struct alter_partition_request_partition){.partition_index = state->index,
                                                   .leader_epoch = state->leader_epoch,
                                                   .new_isr_with_epochs = {proposal->members, 0},
                                                   .partition_epoch = state->partition_epoch};
    add_member(proposal, state->leader);
    for (int32_t i = 0; i < state->isr.count; i++)
        if (state->isr.ids[i] != state->leader && world_draw(proposal->world, 3))
            add_member(proposal, state->isr.ids[i]);
}

static bool change_sender(struct proposal *proposal)
{
    const struct plan *plan = &proposal->world->plan;
    int32_t id = plan->nodes - (int32_t)world_draw(proposal->world, (uint64_t)plan->brokers);
    const struct meta_broker *broker = image_broker(proposal->image, id);
    if (!broker || id == proposal->state->leader)
        return false;
    proposal->request.broker_id = id;
    proposal->request.broker_epoch = broker->epoch;
    return true;
}

/* false: it cannot be made here. It may undo those that come later in the order, and no others. */
static bool make_mistake(struct proposal *proposal, enum mistake mistake)
{
    const struct meta_partition *state = proposal->state;
    struct alter_partition_request_partition *change = &proposal->change;
    int32_t count = change->new_isr_with_epochs.count;
    switch (mistake) {
    case MISTAKE_FORMER_SENDER: proposal->request.broker_epoch--; break;
    case MISTAKE_NO_TOPIC: proposal->topic.topic_id = (struct uuid){{7}}; break;
    case MISTAKE_NO_PARTITION: change->partition_index = FAR; break;
    case MISTAKE_LATER_LEADER: change->leader_epoch = state->leader_epoch + FAR; break;
    case MISTAKE_LATER_STATE: change->partition_epoch = state->partition_epoch + FAR; break;
    case MISTAKE_FORMER_LEADER: change->leader_epoch = state->leader_epoch - 1; break;
    case MISTAKE_OTHER_SENDER: return change_sender(proposal);
    case MISTAKE_FORMER_STATE: change->partition_epoch = state->partition_epoch - 1; break;
    case MISTAKE_NO_REPLICA: add_member(proposal, FAR); break;
    case MISTAKE_TWICE:
        if (count)
            add_member(proposal, change->new_isr_with_epochs.items[0].broker_id);
        return count > 0;
    case MISTAKE_LEADERLESS:
        proposal->members[0] = proposal->members[--change->new_isr_with_epochs.count];
        break;
    case MISTAKE_RECOVERING:
        change->leader_recovery_state = RECOVERING * !state->recovering;
        return !state->recovering;
    case MISTAKE_FORMER_MEMBER:
        proposal->members[world_draw(proposal->world, (uint64_t)count)].broker_epoch--;
        break;
    case MISTAKE_COUNT: break;
    }
    return true;
}

/* NULL: there is none. */
static const struct meta_partition *draw_partition(struct world *world, const struct image *image)
{
    const struct meta_partition *drawn = NULL;
    const struct topic *topic;
    uint64_t seen = 0;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (topic->partitions[i].leader >= 0 && world_draw(world, ++seen) == 0)
                drawn = &topic->partitions[i];
    return drawn;
}

/* It has been the controller since `epoch` began, and has decided nothing behind `end`. */
static bool is_calm(const struct machine *machine, int32_t epoch, int64_t end)
{
    const struct node *node = broker_node(machine);
    return node && node->quorum.controller && node->quorum.raft.durable.epoch == epoch &&
           node->quorum.log->end_offset == end;
}

static void propose_wrongly(struct ghost *ghost, const struct machine *controller)
{
    struct world *world = ghost->world;
    const struct node *node = broker_node(controller);
    if (!node || !node->quorum.controller)
        return;
    int32_t epoch = node->quorum.raft.durable.epoch;
    int64_t end =
        node->view.image->next_offset; /* What is committed, for no controller goes back behind that. */
    struct proposal proposal = {
        .world = world, .image = node->view.image, .state = draw_partition(world, node->view.image)};
    if (!proposal.state)
        return;
    struct place place = {proposal.state->topic_id, proposal.state->index};
    int first = (int)world_draw(world, MISTAKE_COUNT), more = 0;
    begin_proposal(&proposal);
    for (int later = MISTAKE_COUNT - 1; later > first; later--)
        more += world_draw(world, 3) == 0 && make_mistake(&proposal, (enum mistake)later);
    if (!make_mistake(&proposal, (enum mistake)first))
        return;
    int16_t wanted = mistakes[first].error;
    ghost_is_refused(ghost, (struct call){.key = API_ALTER_PARTITION, .version = 3}, &proposal.request,
                     wanted);
    bool judged = ghost->error != KE_NETWORK_EXCEPTION && is_calm(controller, epoch, end);
    if (ghost->error == KE_NONE ||
        (ghost->error != wanted &&
         !excused(!judged, "P7: an invalid proposal was lost, or the metadata changed")))
        world_fail(world, "P7", "%s: a proposal %s, and with %d later mistakes, is told %s and not %s",
                   truth_name(world, place), mistakes[first].what, more, kafka_error_name(ghost->error),
                   kafka_error_name(wanted));
}

void ghost_propose(struct world *world, const struct machine *controller)
{
    struct ghost ghost;
    world_say(world, "--- ghosts of leaders propose to %s", controller->host);
    ghost_init(&ghost, controller, CONTROLLER_PORT);
    for (int i = 0; i < PROPOSALS; i++)
        propose_wrongly(&ghost, controller);
    ghost_free(&ghost);
}
