/*
 * partitions.c - who leads a partition, and which replicas count.
 *
 * ELECTION. The leader stays if it can. Otherwise the first replica, in the order of the assignment,
 * that is in sync and alive; then an eligible one (KIP-966: it left the in-sync replicas while they were
 * too few to commit anything, so it lacks nothing); then, when nobody is left who could know more, the
 * last one that was, unless another log is better (recovery.c). Only an operator's word lets another replica
 * lead, which may lose records, or one that is damaged where no other has any. A blank replica
 * (metadata/directories.h) leads only by an operator's command, never by a config (data_loss.c).
 */
#include "broker/base/metadata/levels.h"
#include "broker/core/controller/controller.h"
#include "broker/core/controller/directories.h"
#include "broker/core/controller/lost_records.h"
#include "broker/core/controller/maintenance.h"
#include "broker/core/controller/policy.h"

#include "broker/base/metadata/min_isr.h"
#include "common/bugs.h"

bool controller_can_lead(const struct controller *controller, const struct meta_partition *partition,
                         int32_t id)
{
    const struct meta_broker *broker = image_broker(controller->image, id);
    return broker && !broker->fenced && !broker->in_shutdown && !ids_has(&partition->offline, id);
}

bool controller_is_able(const struct controller *controller, const struct meta_partition *partition,
                        int32_t id)
{
    return controller_can_lead(controller, partition, id) &&
           (!ids_has(&partition->blank, id) || has_bug(BUG_BLANK_LEADS));
}

static int32_t first_able(const struct controller *controller, const struct meta_partition *partition,
                          const struct id_list *among)
{
    const struct id_list *replicas = &partition->replicas;
    for (int32_t i = 0; i < replicas->count; i++)
        if (ids_has(among, replicas->ids[i]) && controller_is_able(controller, partition, replicas->ids[i]))
            return replicas->ids[i];
    return -1;
}

/*
 * Who was the last to have everything, of those that came back with a log that they can use? Nothing was
 * committed since the first of them left (KIP-966). For this one the others wait.
 */
static int32_t last_known(const struct controller *controller, const struct meta_partition *partition)
{
    for (int32_t i = partition->last_eligible.count - 1; i >= 0; i--) {
        int32_t id = partition->last_eligible.ids[i];
        if (image_broker(controller->image, id) && !ids_has(&partition->offline, id) &&
            (!ids_has(&partition->blank, id) || has_bug(BUG_BLANK_LEADS)))
            return id;
    }
    return -1;
}

static void lead_alone(struct meta_partition *next, int32_t leader, bool recovering)
{
    next->leader = leader;
    next->isr = (struct id_list){.count = 1, .ids = {leader}};
    next->recovering = recovering;
    ids_remove(&next->eligible, leader);
    next->last_eligible.count = 0;
}

static bool allows_unclean(const struct controller *controller, struct str topic)
{
    if (has_bug(BUG_UNCLEAN_IF_SET))
        return image_config(controller->image, RESOURCE_TOPIC, topic, "unclean.leader.election.enable");
    const char *why = NULL;
    policies_ask(why, controller, why_no_unclean_election, topic, NULL);
    return !why && topic_setting_bool(&controller->settings, topic, "unclean.leader.election.enable");
}

/* true: a config or a command has chosen a replica that may lack committed records. */
static bool elect(const struct controller *controller, struct meta_partition *next, enum election how,
                  struct str topic)
{
    int32_t preferred = next->replicas.ids[0];
    if (how == ELECT_PREFERRED && ids_has(&next->isr, preferred) &&
        controller_is_able(controller, next, preferred) && !maintenance_has(controller->image, preferred)) {
        next->leader = preferred;
        return false;
    }
    bool salvages = next->leader == meta_damaged(next) && image_broker_alive(controller->image, next->leader);
    if (next->leader >= 0 && ids_has(&next->isr, next->leader) &&
        (controller_can_lead(controller, next, next->leader) || salvages))
        return false;
    next->leader = first_able(controller, next, &next->isr);
    if (next->leader >= 0)
        return false;
    int32_t eligible = first_able(controller, next, &next->eligible);
    struct id_list old = next->replicas; /* Who is only just coming has the least. */
    for (int32_t i = 0; i < next->adding.count; i++)
        ids_remove(&old, next->adding.ids[i]);
    int32_t any = first_able(controller, next, &old);
    if (any < 0)
        any = first_able(controller, next, &next->adding);
    if (how == ELECT_UNCLEAN)
        any = data_loss_best_replica(controller, next, any);
    int32_t last = last_known(controller, next);
    bool nobody_knows = next->isr.count == 0 && next->eligible.count == 0;
    if (eligible >= 0 && next->isr.count == 0) {
        lead_alone(next, eligible, false);
    } else if (nobody_knows && last >= 0 && controller_can_lead(controller, next, last)) {
        if (how == ELECT_UNCLEAN || !controller_awaits_logs(controller, next))
            lead_alone(next, controller_best_log(controller, next, last), true);
        return how == ELECT_UNCLEAN;
    } else if (next->damaged && controller_awaits_logs(controller, next)) {
        return false; /* An empty log must not be taken for want of knowing. */
    } else if (how == ELECT_UNCLEAN && image_broker_alive(controller->image, meta_damaged(next)) &&
               controller_sees_no_records(controller, next)) {
        /* Its broker goes on with what stands in front of the damage. */
        next->eligible.count = 0;
        lead_alone(next, meta_damaged(next), true);
        return true;
    } else if ((allows_unclean(controller, topic) || how == ELECT_UNCLEAN || has_bug(BUG_ANYBODY_LEADS)) &&
               any >= 0) {
        next->eligible.count = 0;
        lead_alone(next, any, true);
        return true;
    }
    return false;
}

/* A blank replica that had all committed records has nothing to set aside when another one is elected. */
static bool replaces_blank(const struct meta_partition *before, int32_t leader)
{
    for (int32_t i = 0; i < before->last_eligible.count; i++)
        if (ids_has(&before->blank, before->last_eligible.ids[i]))
            return !ids_has(&before->last_eligible, leader);
    return false;
}

/* true: the election is unclean. A crash alone does not make it so: see lost_records.h. */
static bool hold_election(struct controller *controller, struct meta_partition *next, enum election how,
                          struct str topic)
{
    if (next->last_eligible.count == 0 || how == ELECT_UNCLEAN)
        return elect(controller, next, how, topic);

    const struct meta_partition before = *next;
    bool is_forced = elect(controller, next, how, topic);
    if (next->leader < 0 || next->leader == before.leader || ids_has(&before.eligible, next->leader))
        return is_forced;

    bool is_lost = is_forced ? replaces_blank(&before, next->leader)
                             : controller_sees_loss(controller, &before, next->leader);
    if (is_lost)
        lost_records_add(controller, &before);
    return is_forced || is_lost;
}

/* A replica that was moved away counts for nothing. */
static void keep(struct id_list *list, const struct id_list *replicas)
{
    const struct id_list all = *list;
    for (int32_t i = 0; i < all.count; i++)
        if (!ids_has(replicas, all.ids[i]))
            ids_remove(list, all.ids[i]);
}

/* A blank replica lacks what it had. Only its place among the last ones is kept, for its directory's return.
 */
static void set_blank_apart(struct meta_partition *next, struct id_list *list)
{
    for (int32_t i = 0; i < next->blank.count; i++) {
        int32_t id = next->blank.ids[i];
        if (!ids_has(list, id) || id == next->leader)
            continue;
        ids_remove(list, id);
        ids_add(&next->last_eligible, id);
    }
}

/* KIP-966: who left the ISR while it was below the minimum still has all that was committed. */
static void note_eligible(const struct meta_partition *old, struct meta_partition *next, int32_t config)
{
    int32_t min_isr = min_isr_of(config, next);
    keep(&next->eligible, &next->replicas);
    keep(&next->last_eligible, &next->replicas);
    keep(&next->offline, &next->replicas);
    if (min_isr > next->replicas.count)
        min_isr = next->replicas.count;
    if (next->isr.count >= min_isr) {
        next->eligible.count = next->last_eligible.count = 0;
        return;
    }
    for (int32_t i = 0; i < old->isr.count; i++)
        if (!ids_has(&next->isr, old->isr.ids[i]) && ids_has(&next->replicas, old->isr.ids[i]))
            ids_add(&next->eligible, old->isr.ids[i]);
    for (int32_t i = 0; i < next->isr.count; i++)
        ids_remove(&next->eligible, next->isr.ids[i]);
    set_blank_apart(next, &next->eligible);
}

/* Before KIP-966 the last replicas in sync remained so, whatever became of them: nobody else can lead. */
static void keep_last_in_sync(const struct meta_partition *old, struct meta_partition *next,
                              bool remembers_crashes)
{
    if (next->isr.count == 0)
        next->isr = old->isr.count ? old->isr : old->eligible;
    struct id_list last = next->last_eligible;
    keep(&last, &next->replicas);
    for (int32_t i = last.count - 1; i >= 0 && next->isr.count == 0; i--)
        if (!ids_has(&next->blank, last.ids[i]))
            ids_add(&next->isr, last.ids[i]);
    keep(&next->isr, &next->replicas);
    keep(&next->offline, &next->replicas);
    next->eligible.count = next->last_eligible.count = 0;
    for (int32_t i = 0; remembers_crashes && i < last.count; i++) /* For lost_records.h. */
        if (ids_has(&next->isr, last.ids[i]))
            ids_add(&next->last_eligible, last.ids[i]);
    set_blank_apart(next, &last);
    set_blank_apart(next, &next->isr);
}

/* Of those, once one of them leads: he could propose no ISR that still has the others. */
static void drop_absent(const struct controller *controller, struct meta_partition *next)
{
    const struct id_list kept = next->isr;
    for (int32_t i = 0; next->leader >= 0 && i < kept.count; i++)
        if (kept.ids[i] != next->leader && !controller_can_lead(controller, next, kept.ids[i]))
            ids_remove(&next->isr, kept.ids[i]);
}

static bool same(const struct meta_partition *a, const struct meta_partition *b)
{
    return a->leader == b->leader && a->recovering == b->recovering && ids_eq(&a->replicas, &b->replicas) &&
           ids_eq(&a->isr, &b->isr) && ids_eq(&a->eligible, &b->eligible) &&
           ids_eq(&a->last_eligible, &b->last_eligible) && ids_eq(&a->adding, &b->adding) &&
           ids_eq(&a->removing, &b->removing) && ids_eq(&a->offline, &b->offline) &&
           ids_eq(&a->blank, &b->blank) && a->damaged == b->damaged && a->move_reason == b->move_reason &&
           memcmp(a->directories, b->directories, sizeof a->directories) == 0;
}

/*
 * Does somebody go? He may come back under the same leader, with an empty log. In a new epoch the leader has
 * forgotten what he had before.
 */
static bool has_left(const struct id_list *old, const struct id_list *next)
{
    for (int32_t i = 0; i < old->count; i++)
        if (!ids_has(next, old->ids[i]))
            return true;
    return false;
}

/* A move never leaves fewer replicas in sync than a write needs (P14). */
static void end_move(struct meta_partition *next, int32_t min_isr)
{
    if (next->adding.count == 0 && next->removing.count == 0)
        return;

    struct meta_partition done = *next;
    controller_finish_reassignment(&done);
    if (done.isr.count >= min_isr_of(min_isr, &done) || done.isr.count == done.replicas.count)
        *next = done;
}

bool controller_settle(struct controller *controller, const struct topic *topic, struct meta_partition *next,
                       enum election how)
{
    int32_t min_isr = min_isr_config(&controller->settings, str_of(topic->name));
    return controller_settle_with(controller, topic, next, (struct settling){how, min_isr});
}

bool controller_settle_with(struct controller *controller, const struct topic *topic,
                            struct meta_partition *next, struct settling settling)
{
    struct str name = str_of(topic->name);
    const struct meta_partition old = topic->partitions[next->index];
    enum election how = settling.how;
    int32_t min_isr = settling.min_isr;
    bool is_unclean;
    end_move(next, min_isr);
    if (ids_has(&next->blank, next->leader))
        next->leader = -1;
    if (image_feature(controller->image, "eligible.leader.replicas.version") > 0) {
        note_eligible(&old, next, min_isr);
        is_unclean = hold_election(controller, next, how, name);
        end_move(next, min_isr); /* Who leads alone may be the only one that was wanted. */
        const struct meta_partition elected =
            *next; /* Who leads alone may suffice to commit without the others. */
        note_eligible(&elected, next, min_isr);
    } else {
        keep_last_in_sync(&old, next, image_checks_nodes(controller->image));
        is_unclean = hold_election(controller, next, how, name);
        if (next->leader >= 0)
            next->last_eligible.count = 0;
        if (old.leader < 0)
            drop_absent(controller, next);
        end_move(next, min_isr);
    }
    maintenance_spare_leader(controller, next);
    next->damaged &= (next->leader < 0 || next->leader == meta_damaged(next)) &&
                     (!old.damaged || meta_damaged(next) == meta_damaged(&old));
    keep(&next->blank, &next->replicas);
    directories_settle(&old, next);
    bool asked = next->leader_epoch > old.leader_epoch;
    if (!asked && next->partition_epoch == old.partition_epoch && same(&old, next))
        return false;
    bool replaced = next->leader != old.leader && !(old.leader < 0 && has_bug(BUG_EPOCH_INHERITED));
    bool shrinks = has_left(&old.replicas, &next->replicas) && !has_bug(BUG_LEAVES_IN_EPOCH);
    next->leader_epoch = old.leader_epoch + (replaced || shrinks || asked);
    next->partition_epoch = old.partition_epoch + 1;
    if (is_unclean && image_checks_nodes(controller->image)) /* For replica/aside_rule.h. */
        next->unclean_epoch = next->leader_epoch;
    if (is_unclean)
        log_event(controller->logger, LOG_WARN, "controller",
                  "UNCLEAN leader election: committed records may be lost", "topic=%s partition=%d leader=%d",
                  topic->name, next->index, next->leader);
    controller_decide(controller, &(struct meta_record){.type = META_PARTITION, .partition = *next});
    return true;
}

void controller_review_leaders(struct controller *controller)
{
    struct topic *topic;
    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *now = &topic->partitions[i];
            if (now->leader >= 0 && now->eligible.count == 0 && now->last_eligible.count == 0 &&
                now->adding.count == 0 && now->removing.count == 0)
                continue;

            struct meta_partition next = *now;
            controller_settle(controller, topic, &next, ELECT_NEEDED);
            topic = image_topic_by_id(controller->image, next.topic_id);
        }
}

/* ---- AlterPartition: a leader reports who is in sync with it. The order of the checks is P7's. ---- */

static int16_t check_epochs(int32_t sender, const struct alter_partition_request_partition *asked,
                            const struct meta_partition *now)
{
    if (asked->leader_epoch > now->leader_epoch || asked->partition_epoch > now->partition_epoch)
        return KE_NOT_CONTROLLER; /* The sender has heard of a later controller. */
    if (asked->leader_epoch < now->leader_epoch)
        return KE_FENCED_LEADER_EPOCH;
    if (now->leader != sender)
        return KE_INVALID_REQUEST;
    if (asked->partition_epoch < now->partition_epoch && !has_bug(BUG_LATE_PROPOSAL))
        return KE_INVALID_UPDATE_VERSION;
    return KE_NONE;
}

static int16_t check_isr(const struct controller *controller,
                         const struct alter_partition_request_partition *asked,
                         const struct meta_partition *now, struct id_list *isr)
{
    bool with_epochs = asked->new_isr_with_epochs.count > 0, eligible = true;
    int32_t count = with_epochs ? asked->new_isr_with_epochs.count : asked->new_isr.count;
    isr->count = 0;
    for (int32_t i = 0; i < count; i++) {
        int32_t id = with_epochs ? asked->new_isr_with_epochs.items[i].broker_id : asked->new_isr.items[i];
        int64_t epoch = with_epochs ? asked->new_isr_with_epochs.items[i].broker_epoch : -1;
        if (!ids_has(&now->replicas, id) || ids_has(isr, id))
            return KE_INVALID_REQUEST;
        if (has_bug(BUG_STALE_JOINER) && !ids_has(&now->isr, id))
            epoch = -1;
        /* KIP-903: an old life of the broker may have been in sync, the present one must prove it. */
        eligible &= controller_can_lead(controller, now, id) &&
                    replica_may_join(controller->image, now, id) &&
                    (epoch < 0 || epoch == image_broker(controller->image, id)->epoch);
        ids_add(isr, id);
    }
    if (!eligible && has_bug(BUG_REFUSALS_SWAPPED))
        return KE_INELIGIBLE_REPLICA;
    /* Only an unclean election makes a leader recover, and he is alone until he is done (KIP-704). */
    if (!ids_has(isr, now->leader) ||
        (asked->leader_recovery_state == 1 && (isr->count > 1 || !now->recovering)))
        return KE_INVALID_REQUEST;
    return eligible ? KE_NONE : KE_INELIGIBLE_REPLICA;
}

static void alter_one(struct controller *controller, const struct alter_partition_request *request,
                      const struct topic *topic, const struct alter_partition_request_partition *asked,
                      struct arena *arena, struct alter_partition_response_partition *result)
{
    result->partition_index = asked->partition_index;
    if (!topic || asked->partition_index < 0 || asked->partition_index >= topic->partition_count) {
        result->error_code = topic ? KE_UNKNOWN_TOPIC_OR_PARTITION : KE_UNKNOWN_TOPIC_ID;
        return;
    }
    const struct meta_partition *now = &topic->partitions[asked->partition_index];
    struct meta_partition next = *now;
    result->error_code = check_epochs(request->broker_id, asked, now);
    if (!result->error_code)
        result->error_code = check_isr(controller, asked, now, &next.isr);
    if (result->error_code && !(result->error_code == KE_INELIGIBLE_REPLICA && has_bug(BUG_REFUSED_TAKEN)))
        return;
    for (int32_t i = 0; i < next.isr.count;
         i++) /* Now, for this may end a move, and one of them has to lead. */
        ids_remove(&next.blank, next.isr.ids[i]);
    next.recovering = asked->leader_recovery_state == 1;
    next.partition_epoch++; /* With it all that the leader has asked before is over, whenever it arrives. */
    controller_settle(controller, topic, &next, ELECT_NEEDED);
    /* The leader may have changed: a finished reassignment can take it out. */
    result->leader_id = next.leader;
    result->leader_epoch = next.leader_epoch;
    result->partition_epoch = next.partition_epoch;
    result->leader_recovery_state = next.recovering;
    result->isr.items = arena_alloc(arena, (size_t)next.isr.count * sizeof(int32_t));
    result->isr.count = next.isr.count;
    memcpy(result->isr.items, next.isr.ids, (size_t)next.isr.count * sizeof(int32_t));
}

void controller_alter_partition(struct controller *controller, const struct alter_partition_request *request,
                                struct arena *arena, struct alter_partition_response *response)
{
    const struct meta_broker *broker = image_broker(controller->image, request->broker_id);
    if (!broker || broker->epoch != request->broker_epoch) {
        response->error_code = KE_STALE_BROKER_EPOCH;
        return;
    }
    wire_array(arena, &response->topics, alter_partition_response_topic, request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        const struct alter_partition_request_topic *asked = &request->topics.items[t];
        struct alter_partition_response_topic *result = &response->topics.items[t];
        result->topic_id = asked->topic_id;
        wire_array(arena, &result->partitions, alter_partition_response_partition, asked->partitions.count);
        for (int32_t p = 0; p < asked->partitions.count; p++)
            alter_one(controller, request, image_topic_by_id(controller->image, asked->topic_id),
                      &asked->partitions.items[p], arena, &result->partitions.items[p]);
    }
}

/* ---- AssignReplicasToDirs: a broker tells which of its replicas have lost their disk (KIP-858), or have no
 * room ---- */

/*
 * A replica with damaged records wants to throw away all that it has. It may when the others suffice without
 * it; until then it shall at least not lead, as who copies from it would come no further than to the damage.
 */
static bool relieve(struct controller *controller, const struct topic *topic, struct meta_partition *next,
                    int32_t id)
{
    int32_t least = min_isr_needed(&controller->settings, topic, next);
    struct id_list others = {0};
    for (int32_t i = 0; i < next->isr.count; i++)
        if (next->isr.ids[i] != id && controller_can_lead(controller, next, next->isr.ids[i]))
            ids_add(&others, next->isr.ids[i]);
    if (others.count == 0 || (others.count < least && next->leader != id))
        return false;
    if (others.count >= least && !has_bug(BUG_DAMAGED_COUNTS))
        ids_remove(&next->isr, id);
    if (next->leader == id)
        next->leader = first_able(controller, next, &others);
    next->leader_epoch++; /* Under which nobody remembers what it had. */
    return true;
}

/* Beside a leader it counts no more, and so may be fetched anew. Without one it may be the last hope. */
static void note_unreadable(const struct controller *controller, struct meta_partition *next, int32_t id)
{
    ids_add(&next->offline, id);
    ids_remove(&next->isr, id);
    if (next->leader >= 0 && next->leader != id) {
        ids_remove(&next->eligible, id);
        ids_remove(&next->last_eligible, id);
    } else if (!image_broker_alive(controller->image, meta_damaged(next))) {
        next->offline.ids[next->offline.count - 1] = next->offline.ids[0];
        next->offline.ids[0] = id;
        next->damaged = true;
    }
}

static int16_t assign_one(struct controller *controller, int32_t id, const struct topic *topic, int32_t index,
                          struct uuid dir)
{
    if (!topic)
        return KE_UNKNOWN_TOPIC_ID;
    if (index < 0 || index >= topic->partition_count)
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    if (controller_is_full(controller))
        return KE_POLICY_VIOLATION;
    struct meta_partition next = topic->partitions[index];
    if (!ids_has(&next.replicas, id))
        return KE_NOT_LEADER_OR_FOLLOWER;
    if (directories_handle(controller, id, dir)) {
        directories_assign(controller, &next, id, dir);
        controller_settle(controller, topic, &next, ELECT_NEEDED);
        return KE_NONE;
    }
    if (uuid_eq(dir, DIRECTORY_BLANK) && ids_has(&next.offline, id))
        controller_note_blank(controller, &next, id);
    next.damaged &= meta_damaged(&next) != id;
    ids_remove(&next.offline, id);
    if (uuid_eq(dir, DIRECTORY_UNREADABLE)) {
        note_unreadable(controller, &next, id);
    } else if (uuid_eq(dir, DIRECTORY_LOST)) {
        ids_add(&next.offline, id);
        ids_remove(&next.isr, id);
    } else if (uuid_eq(dir, DIRECTORY_FULL)) {
        if (!controller_hand_over(controller, &next, id))
            return KE_NONE;  /* Without room it still serves readers. */
        next.leader_epoch++; /* Under which it must ask for records before it counts as being in sync. */
    } else if (uuid_eq(dir, DIRECTORY_DAMAGED)) {
        if (!relieve(controller, topic, &next, id))
            return KE_NONE;
    }
    controller_settle(controller, topic, &next, ELECT_NEEDED);
    return KE_NONE;
}

void controller_assign_dirs(struct controller *controller,
                            const struct assign_replicas_to_dirs_request *request, struct arena *arena,
                            struct assign_replicas_to_dirs_response *response)
{
    const struct meta_broker *broker = image_broker(controller->image, request->broker_id);
    if (!broker || broker->epoch != request->broker_epoch) {
        response->error_code = KE_STALE_BROKER_EPOCH;
        return;
    }
    wire_array(arena, &response->directories, assign_replicas_to_dirs_response_directory,
               request->directories.count);
    for (int32_t d = 0; d < request->directories.count; d++) {
        const struct assign_replicas_to_dirs_request_directory *dir = &request->directories.items[d];
        struct assign_replicas_to_dirs_response_directory *out = &response->directories.items[d];
        out->id = dir->id;
        wire_array(arena, &out->topics, assign_replicas_to_dirs_response_topic, dir->topics.count);
        for (int32_t t = 0; t < dir->topics.count; t++) {
            const struct assign_replicas_to_dirs_request_topic *asked = &dir->topics.items[t];
            struct assign_replicas_to_dirs_response_topic *topic = &out->topics.items[t];
            topic->topic_id = asked->topic_id;
            wire_array(arena, &topic->partitions, assign_replicas_to_dirs_response_partition,
                       asked->partitions.count);
            for (int32_t p = 0; p < asked->partitions.count; p++) {
                int32_t index = asked->partitions.items[p].partition_index;
                topic->partitions.items[p] = (struct assign_replicas_to_dirs_response_partition){
                    index, assign_one(controller, broker->id,
                                      image_topic_by_id(controller->image, asked->topic_id), index, dir->id)};
            }
        }
    }
    if (controller_is_full(controller)) /* A broker looks only here whether he has to tell it again. */
        response->error_code = KE_POLICY_VIOLATION;
}
