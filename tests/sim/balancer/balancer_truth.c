/*
 * balancer_truth.c - whether the balancer may do what it does (B3, B5); see balancer.h.
 *
 * B5 compares each committed record with the state before it. The times of B3 are taken from the active
 * controller's own image, because a commit can take longer than the threshold.
 *
 *   B3  no repair is decided before the threshold, or while a maintenance holds it; none takes a rack from a
 *       partition that takes writes before the rack's threshold; a rolling restart moves nothing
 *   B5  the balancer moves no partition without a leader, and none to a broker that is fenced or being
 *       removed; it touches no manual reassignment; off or paused, it starts only what a command needs; it
 *       changes a replication factor, marks a broker or unregisters one only at a client's request; it drops
 *       no eligible replica when it takes a move back, unless that broker is being removed
 */
#include "tests/sim/balancer/balancer.h"

#include "broker/base/metadata/min_isr.h"
#include "broker/core/controller/controller.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"

#include <stdio.h>

struct step { /* From one committed state of a partition to the next. */
    struct balancer_truth *truth;
    const struct image *image;
    const struct topic *topic;
    const struct meta_partition *old, *next;
    char name[80];
};

void balancer_truth_begin(struct world *world)
{
    if (!plan_has(&world->plan, WITH_BALANCER))
        return;

    world->truth->balancer = mem_zalloc(sizeof(struct balancer_truth));
    world->truth->balancer->world = world;
}

void balancer_truth_end(struct world *world)
{
    struct balancer_truth *truth = world->truth->balancer;
    struct moved_partition *partition;
    if (!truth)
        return;

    for (size_t at = 0; map_next(&truth->partitions, &at, &partition);)
        mem_free(partition);
    map_free(&truth->partitions);
    map_free(&truth->placed_by_hand);
    vec_free(&truth->changes);
    mem_free(truth);
}

struct moved_partition *balancer_truth_partition(struct balancer_truth *truth, struct place place)
{
    struct moved_partition *partition = map_get(&truth->partitions, &place, sizeof place);
    if (!partition) {
        partition = mem_zalloc(sizeof *partition);
        map_put(&truth->partitions, &place, sizeof place, partition);
    }
    return partition;
}

bool balancer_truth_has_dropped(const struct world *world, struct place place, int32_t id)
{
    struct balancer_truth *truth = world->truth->balancer;
    return truth && (balancer_truth_partition(truth, place)->dropped & broker_bit(id));
}

bool balancer_truth_is_dropping(const struct world *world, int32_t id)
{
    return world->truth->balancer && (world->truth->balancer->dropping & broker_bit(id));
}

bool balancer_truth_may_remove(const struct world *world, int32_t id)
{
    return world->truth->balancer && (world->truth->balancer->asked[BALANCER_REMOVE_BROKER] & broker_bit(id));
}

static uint64_t bits_of(const int32_t *ids, int32_t count)
{
    uint64_t bits = 0;
    for (int32_t i = 0; i < count; i++)
        bits |= broker_bit(ids[i]);
    return bits;
}

static uint64_t set_of(struct id_list list)
{
    return bits_of(list.ids, list.count);
}

/* ---- what clients have asked for ---- */

static void note_change(struct balancer_truth *truth, struct str topic, struct sent_change change)
{
    snprintf(change.topic, sizeof change.topic, "%.*s", STR_ARG(topic));
    vec_push(&truth->changes, change);
}

static void note_reassignments(struct balancer_truth *truth,
                               const struct alter_partition_reassignments_request_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct alter_partition_reassignments_request_partition *asked = &topic->partitions.items[i];
        note_change(truth, topic->name,
                    (struct sent_change){.index = asked->partition_index,
                                         .count = asked->replicas.count,
                                         .brokers = bits_of(asked->replicas.items, asked->replicas.count)});
    }
}

void balancer_truth_on_request(struct world *world, int16_t key, const void *request)
{
    struct balancer_truth *truth = world->truth->balancer;
    if (truth)
        balancer_racks_on_request(truth, key, request);

    if (truth && key == API_ALTER_PARTITION_REASSIGNMENTS) {
        const struct alter_partition_reassignments_request *asked = request;
        for (int32_t i = 0; i < asked->topics.count; i++)
            note_reassignments(truth, &asked->topics.items[i]);
    } else if (truth && key == API_ALTER_BALANCER) {
        const struct alter_balancer_request *asked = request;
        if (asked->action == BALANCER_SET_REPLICATION)
            note_change(truth, asked->topic,
                        (struct sent_change){.index = -1, .count = asked->replication_factor});
        else if (asked->broker_id >= 0)
            truth->asked[asked->action] |= broker_bit(asked->broker_id);
    }
}

static bool was_sent(const struct balancer_truth *truth, struct str topic, struct sent_change change)
{
    for (size_t i = 0; i < truth->changes.count; i++) {
        const struct sent_change *sent = &truth->changes.items[i];
        if (sent->index == change.index && sent->count == change.count && sent->brokers == change.brokers &&
            str_is(topic, sent->topic))
            return true;
    }
    return false;
}

/* ---- B5: partitions ---- */

static bool is_requested(const struct step *step)
{
    struct id_list target = meta_target(step->next);
    bool is_reverted = !meta_is_moving(step->next) && set_of(target) == set_of(meta_origin(step->old));
    if (is_reverted && was_sent(step->truth, str_of(step->topic->name),
                                (struct sent_change){.index = step->next->index, .count = -1}))
        return true;

    return step->next->move_reason == MOVE_MANUAL &&
           was_sent(step->truth, str_of(step->topic->name),
                    (struct sent_change){
                        .index = step->next->index, .count = target.count, .brokers = set_of(target)});
}

/* The balancer gives up some or all of the adding replicas of its own move, and keeps former ones instead. */
static bool is_withdrawal(const struct step *step)
{
    const struct meta_partition *old = step->old;
    uint64_t kept = set_of(meta_target(step->next));
    uint64_t staying = set_of(old->replicas) & ~set_of(old->adding) & ~set_of(old->removing);

    return old->move_reason != MOVE_MANUAL && !(kept & ~set_of(old->replicas)) && !(staying & ~kept);
}

/* While the ISR is too small, an eligible replica may be the only other one with the committed records. */
static void check_eligible_stay(const struct step *step)
{
    for (int32_t i = 0; i < step->old->eligible.count; i++) {
        int32_t id = step->old->eligible.ids[i];
        const struct meta_broker *broker = image_broker(step->image, id);
        bool is_dropped = ids_has(&step->old->adding, id) && !ids_has(&step->next->replicas, id);

        if (is_dropped && broker && !broker->removing && step->next->isr.count <= step->old->isr.count)
            world_fail(step->truth->world, "B5",
                       "a move of %s is taken back without its eligible replica n%d", step->name, id);
    }
}

static void check_withdrawal(const struct step *step)
{
    const struct world *world = step->truth->world;
    int32_t origin = meta_origin(step->old).count, planned = meta_target(step->old).count;
    int32_t count = meta_target(step->next).count;
    world_say(world, "the move of %s is taken back to %llx", step->name,
              (unsigned long long)set_of(meta_target(step->next)));

    check_eligible_stay(step);
    if (step->old->leader < 0 &&
        !excused(step->truth->asked[BALANCER_CANCEL_ALL], "B5: a client has once asked to cancel all moves"))
        world_fail(world, "B5", "the balancer takes back a move of %s, which has no leader", step->name);
    if ((count < origin && count < planned) || (count > origin && count > planned))
        world_fail(world, "B5", "%s had %d replicas, was to get %d, and is left with %d", step->name, origin,
                   planned, count);
}

/* It may take several moves to reach the wanted factor. */
static void check_factor(const struct step *step)
{
    int32_t before = meta_target(step->old).count, after = meta_target(step->next).count;
    int32_t wanted = image_wanted_factor(step->image, str_of(step->topic->name));
    bool approaches = wanted && (before < after ? after <= wanted : after >= wanted);

    if (after != before && !approaches)
        world_fail(step->truth->world, "B5",
                   "%s goes from %d to %d replicas, and no client has asked for that", step->name, before,
                   after);
}

/* It only changes the replication factor, or replaces replicas of brokers that are being removed. */
static bool is_commanded(const struct step *step)
{
    struct id_list before = meta_target(step->old), after = meta_target(step->next);
    int32_t others = 0;

    for (int32_t i = 0; i < before.count; i++) {
        const struct meta_broker *broker = image_broker(step->image, before.ids[i]);
        others += !ids_has(&after, before.ids[i]) && !(broker && broker->removing);
    }
    return others == 0 || others <= before.count - after.count;
}

int64_t balancer_records_written(const struct world *world)
{
    const struct topic *topic;
    int64_t records = 0;

    for (size_t at = 0; map_next(&brokers_image(world)->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            records += truth_end(world, (struct place){topic->id, i});
    return records;
}

/*
 * With ANY_UNEVEN_LOAD, the records that are written after a restart can tip the balance. Retention can
 * delete as many bytes elsewhere, so the total size alone does not show them.
 */
static bool has_load_changed(const struct step *step)
{
    const struct world *world = step->truth->world;
    return world->plan.balancer.evens_any_load && step->next->move_reason == MOVE_BALANCE &&
           (balancer_disks_used(world) != step->truth->bytes_at_roll ||
            balancer_records_written(world) != step->truth->records_at_roll);
}

static void check_reason(const struct step *step)
{
    const struct world *world = step->truth->world;
    const char *reason = move_reason_name(step->next->move_reason);
    bool is_on = world->plan.balancer.is_enabled && !image_has_balancer_flag(step->image, BALANCER_PAUSED);

    /* A move that only drops replicas ends in the record that starts it, which has no mark. */
    bool only_drops =
        !meta_is_moving(step->next) && !(set_of(step->next->replicas) & ~set_of(step->old->replicas));
    if (step->next->move_reason == MOVE_MANUAL && !only_drops)
        world_fail(world, "B5", "%s gets other replicas without a mark, and no client has asked for that",
                   step->name);
    if (!is_on && !is_commanded(step))
        world_fail(world, "B5", "%s moves for the reason %s, and the balancer is off or paused", step->name,
                   reason);
    if (step->truth->is_rolling && has_load_changed(step)) {
        excuses_note("B3: the load changed during a rolling restart with ANY_UNEVEN_LOAD");
        step->truth->is_rolling = false;
    }
    if (step->truth->is_rolling)
        world_fail(world, "B3", "%s moves for the reason %s because of a rolling restart", step->name,
                   reason);
}

static void check_start(const struct step *step)
{
    struct world *world = step->truth->world;
    const struct meta_partition *old = step->old, *next = step->next;
    world_say(world, "the balancer moves %s from %llx to %llx: %s", step->name,
              (unsigned long long)set_of(meta_origin(old)), (unsigned long long)set_of(meta_target(next)),
              move_reason_name(next->move_reason));

    if (old->leader < 0)
        world_fail(world, "B5", "the balancer moves %s, which has no leader", step->name);
    check_reason(step);
    check_factor(step);

    for (int32_t i = 0; i < next->adding.count; i++) {
        const struct meta_broker *broker = image_broker(step->image, next->adding.ids[i]);
        if (ids_has(&old->replicas, next->adding.ids[i]))
            continue;
        if (!broker || broker->fenced || broker->removing)
            world_fail(world, "B5", "the balancer moves %s to n%d, which is down or being removed",
                       step->name, next->adding.ids[i]);
        balancer_disks_check_start(step->truth, step->name, broker->id);
    }
    step->truth->started++;
}

static void note_end(const struct step *step)
{
    const struct meta_partition *old = step->old;
    world_say(step->truth->world, "the move of %s has ended", step->name);
    world_exercise(step->truth->world, WITH_BALANCER);

    for (int32_t i = 0; i < old->adding.count; i++)
        balancer_disks_check_end(step->truth, (struct place){old->topic_id, old->index}, old->adding.ids[i]);
}

static void note_partition(struct balancer_truth *truth, const struct meta_partition *next)
{
    const struct image *image = brokers_image(truth->world);
    const struct topic *topic = image_topic_by_id(image, next->topic_id);
    const struct meta_partition *old = topic_partition(topic, next->index);
    struct step step = {truth, image, topic, old, next, ""};
    if (!old) {
        balancer_racks_check_new(truth, next);
        return;
    }

    snprintf(step.name, sizeof step.name, "%s-%d", topic->name, next->index);
    bool is_retargeted = set_of(meta_target(old)) != set_of(meta_target(next));
    bool was_manual = meta_is_moving(old) && old->move_reason == MOVE_MANUAL;
    bool becomes_manual = !was_manual && meta_is_moving(next) && next->move_reason == MOVE_MANUAL;
    if ((is_retargeted || becomes_manual) && is_requested(&step))
        return;
    if (becomes_manual)
        world_fail(truth->world, "B5", "%s moves without a mark, and no client has asked for that",
                   step.name);
    if (was_manual && (is_retargeted || next->move_reason != MOVE_MANUAL))
        world_fail(truth->world, "B5", "the balancer changes the manual reassignment of %s", step.name);
    if (was_manual)
        return;

    if (is_retargeted && is_withdrawal(&step))
        check_withdrawal(&step);
    else if (is_retargeted)
        check_start(&step);
    else if (meta_is_moving(old) && !meta_is_moving(next))
        note_end(&step);

    truth->dropping = set_of(old->replicas) & ~set_of(next->replicas);
    balancer_truth_partition(truth, (struct place){next->topic_id, next->index})->dropped |= truth->dropping;
}

/* ---- B5: marks and registrations ---- */

static void check_marks(const struct balancer_truth *truth, const struct meta_broker *broker)
{
    uint64_t bit = broker_bit(broker->id);
    bool is_maintained = broker->in_maintenance || broker->repairs_held_until_ms;

    if (broker->removing && !balancer_truth_may_remove(truth->world, broker->id))
        world_fail(truth->world, "B5", "n%d is being removed, and no client has asked for that", broker->id);
    if (is_maintained && !(truth->asked[BALANCER_BEGIN_MAINTENANCE] & bit))
        world_fail(truth->world, "B5", "n%d is in maintenance, and no client has asked for that", broker->id);
}

static void check_unregistered(const struct balancer_truth *truth, int32_t id)
{
    const struct world *world = truth->world;
    const struct meta_broker *broker = image_broker(brokers_image(world), id);
    int32_t replicas = balancer_goals_replicas_on(world, id);

    world_say(world, "n%d is unregistered", id);
    if (!broker->removing)
        world_fail(world, "B5", "n%d is unregistered, and was not being removed", id);
    if (!broker->fenced || replicas)
        world_fail(world, "B5", "n%d is unregistered while it is %s and has %d replicas", id,
                   broker->fenced ? "fenced" : "unfenced", replicas);
}

static void check_wanted_factor(const struct balancer_truth *truth, struct str topic, struct str value)
{
    int32_t factor;
    if (!item_number(value, &factor) ||
        !was_sent(truth, topic, (struct sent_change){.index = -1, .count = factor}))
        world_fail(truth->world, "B5", "%.*s is to get %.*s replicas, and no client has asked for that",
                   STR_ARG(topic), STR_ARG(value));
}

void balancer_truth_on_metadata(struct world *world, const struct meta_record *record)
{
    struct balancer_truth *truth = world->truth->balancer;
    if (!truth)
        return;

    truth->dropping = 0;
    if (record->type == META_PARTITION)
        note_partition(truth, &record->partition);
    else if (record->type == META_BROKER)
        check_marks(truth, &record->broker);
    else if (record->type == META_BROKER_GONE)
        check_unregistered(truth, record->broker.id);
    else if (record->type == META_CONFIG && record->config.type == RESOURCE_BALANCER &&
             str_is(record->config.key, BALANCER_FACTOR) && record->config.value.size >= 0)
        check_wanted_factor(truth, record->config.name, record->config.value);
}

/* ---- B3: when a repair is decided ---- */

static int64_t failed_ms(const struct world *world, const struct seen_broker *seen)
{
    int64_t since_us = seen->alive_us < seen->whole_us ? seen->alive_us : seen->whole_us;
    return (world->now_us - since_us) / 1000 + 1;
}

/* `seen` is from before the iteration, in which the broker may also have returned or got a mark. */
static void check_repair(const struct machine *machine, const struct image *image,
                         const struct meta_partition *state, int32_t id)
{
    const struct world *world = machine->world;
    const struct seen_broker *seen = &world->truth->balancer->brokers[id];
    const struct meta_broker *broker = image_broker(image, id);
    const char *topic = image_topic_by_id(image, state->topic_id)->name;
    if (!broker || broker->removing || seen->is_removing)
        return;

    int64_t down_ms = failed_ms(world, seen);
    if (down_ms < world->plan.balancer.threshold_ms)
        world_fail(world, "B3", "%s replaces the replica of %s-%d on n%d after %lld ms; the threshold is %d",
                   machine->host, topic, state->index, id, (long long)down_ms,
                   world->plan.balancer.threshold_ms);

    int64_t wall_ms = env_wall(&machine->process->env);
    if (wall_ms < seen->held_until_ms && wall_ms < broker->repairs_held_until_ms)
        world_fail(world, "B3", "%s replaces the replica of %s-%d on n%d, whose repairs are held for %lld ms",
                   machine->host, topic, state->index, id, (long long)(seen->held_until_ms - wall_ms));
}

/* One replica that may leave is enough to explain the loss of a rack. */
static void check_rack_loss(const struct machine *machine, const struct image *image,
                            const struct meta_partition *state, uint64_t begun)
{
    const struct world *world = machine->world;
    int threshold_ms = balancer_plan_rack_threshold_ms(&world->plan);

    for (int id = 1; id <= world->plan.nodes; id++) {
        const struct seen_broker *seen = &world->truth->balancer->brokers[id];
        const struct meta_broker *broker = image_broker(image, id);
        bool may_leave =
            !broker || broker->removing || seen->is_removing || failed_ms(world, seen) >= threshold_ms;
        if ((begun & broker_bit(id)) && may_leave)
            return;
    }
    world_fail(world, "B3", "%s takes a rack from %s-%d before the threshold of %d ms", machine->host,
               image_topic_by_id(image, state->topic_id)->name, state->index, threshold_ms);
}

/* Returns whether the partition took writes when it was last seen, and has fewer racks now. */
static bool watch_racks(const struct machine *machine, const struct meta_partition *state,
                        struct moved_partition *seen)
{
    const struct controller *controller = broker_node(machine)->quorum.controller;
    if (!balancer_plan_racks(&machine->world->plan))
        return false;

    const struct topic *topic = image_topic_by_id(controller->image, state->topic_id);
    struct id_list target = meta_target(state);
    int32_t count = balancer_racks_count(controller->image, &target);
    bool loses_rack = seen->took_writes && count < seen->rack_count;

    seen->rack_count = count;
    seen->took_writes = state->isr.count >= min_isr_needed(&controller->settings, topic, state);
    return loses_rack;
}

static void watch_partition(const struct machine *machine, const struct image *image,
                            const struct meta_partition *state, bool is_new_controller)
{
    struct balancer_truth *truth = machine->world->truth->balancer;
    struct moved_partition *seen =
        balancer_truth_partition(truth, (struct place){state->topic_id, state->index});
    uint64_t leaving = set_of(state->removing), begun = is_new_controller ? 0 : leaving & ~seen->leaving;
    if (is_new_controller && (leaving & ~seen->leaving) && state->move_reason == MOVE_REPAIR)
        excuses_note("B3: a repair was first seen at a new controller");
    seen->leaving = leaving;
    bool loses_rack = watch_racks(machine, state, seen);
    if (!begun || state->move_reason == MOVE_MANUAL)
        return;

    for (int32_t i = 0; state->move_reason == MOVE_REPAIR && i < state->removing.count; i++)
        if (begun & broker_bit(state->removing.ids[i]))
            check_repair(machine, image, state, state->removing.ids[i]);
    if (loses_rack && state->move_reason == MOVE_REPAIR)
        check_rack_loss(machine, image, state, begun);
    balancer_faults_on_move(truth);
}

void balancer_truth_watch(const struct machine *machine)
{
    const struct world *world = machine->world;
    struct balancer_truth *truth = world->truth->balancer;
    const struct quorum *quorum = &broker_node(machine)->quorum;
    if (!truth || !quorum->controller || quorum->raft.durable.epoch < truth->controller_epoch)
        return;

    const struct image *image = quorum->controller->image;
    const struct topic *topic;
    uint64_t offline = 0;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            watch_partition(machine, image, &topic->partitions[i],
                            quorum->raft.durable.epoch > truth->controller_epoch);
            offline |= set_of(topic->partitions[i].offline);
        }
    truth->controller_epoch = quorum->raft.durable.epoch;

    for (int id = 1; id <= world->plan.nodes; id++) {
        const struct meta_broker *broker = image_broker(image, id);
        struct seen_broker *seen = &truth->brokers[id];
        if (broker && !broker->fenced)
            seen->alive_us = world->now_us;
        if (!(offline & broker_bit(id)))
            seen->whole_us = world->now_us;
        seen->held_until_ms = broker ? broker->repairs_held_until_ms : 0;
        seen->is_removing = broker && broker->removing;
    }
}
