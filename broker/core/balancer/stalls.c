/* stalls.c - says why moves do not start or end, and what to do about it. */
#include "broker/core/balancer/state.h"
#include "common/shell_word.h"

enum { PERCENT = 100 };

static const struct cause {
    const char *name, *because, *remedy;
    bool is_temporary;
} causes[STALL_CAUSES] = {
    [STALL_NO_SPARE_BROKER] =
        {"no_spare_broker",
         "every other broker has a replica already, is cordoned or is down, or its config differs",
         "Add or start a broker, or lower the replication factor with `cairn topic set-replication TOPIC N`.",
         false},
    [STALL_NO_DISK_SPACE] = {"no_disk_space", "no other broker has room below balancer.disk.max.load",
                             "Add a broker or disk space, or shorten retention.", false},
    [STALL_NO_LEADER] = {"no_leader", "there is no leader to copy from",
                         "Start a broker that `cairn topic describe TOPIC` lists as eligible, or delete the "
                         "topic permanently.",
                         false},
    [STALL_TOO_MANY_DOWN] = {"too_many_down", "more than 40% of the brokers are down",
                             "Start them, or remove each one that is lost, as with `cairn broker remove ID`.",
                             false},
    [STALL_MANUAL_REASSIGNMENT] = {"manual_reassignment", "a manual reassignment is in progress",
                                   "Wait for it, or cancel all moves with `cairn rebalance --cancel`.",
                                   false},
    [STALL_EXCLUDED_TOPIC] = {"excluded_topic",
                              "its topics are excluded, or have fewer replicas than min.insync.replicas",
                              "Change balancer.exclude.topic.names and .prefixes, or free disk space.",
                              false},
    [STALL_NO_PROGRESS] =
        {"no_progress", "the new replicas are not catching up",
         "Raise balancer.throttle.bytes.per.second above the rate at which these partitions are written, and "
         "run `cairn doctor`.",
         false},
    [STALL_TARGET_DOWN] =
        {"target_down", "a broker that they move to is down",
         "Start it, remove it with `cairn broker remove ID`, or cancel a manual reassignment "
         "with `cairn rebalance --cancel`.",
         false},
    [STALL_UPGRADE_NEEDED] =
        {"upgrade_needed", "a registered node does not support cairn.version 6",
         "Finish the rolling upgrade. Move replicas off a lost broker of the old version with "
         "`cairn rebalance --repair-only --execute`, and unregister it.",
         false},
    [STALL_TOO_MANY_REPLICAS] = {"too_many_replicas",
                                 "a partition can have at most 12 replicas, also while it moves",
                                 "Lower the replication factor with `cairn topic set-replication TOPIC N`.",
                                 false},
    [STALL_OUT_OF_SYNC] = {"out_of_sync", "fewer replicas are in sync than are to stay",
                           "Start the brokers that are down, and wait until they have caught up.", true},
    [STALL_WAITING_FOR_SIZES] = {"waiting_for_sizes",
                                 "a broker has not reported the sizes of its replicas yet", NULL, true},
    [STALL_WAITING_FOR_BROKERS] = {"waiting_for_brokers",
                                   "a broker is down, in maintenance, catching up or only just started", NULL,
                                   true},
    [STALL_WAITING_FOR_THRESHOLD] = {"waiting_for_threshold",
                                     "balancer.heal.broker.failure.threshold.ms has not passed", NULL, true},
    [STALL_WAITING_FOR_RACK] =
        {"waiting_for_rack",
         "that would leave fewer racks, and balancer.heal.rack.failure.threshold.ms has not passed", NULL,
         true},
    [STALL_RACK_ABSENT] =
        {"rack_absent",
         "a new replica belongs in a rack that is down or in maintenance, so it cannot be copied",
         "Bring that rack back first. To do without it, cordon or remove its brokers.", true},
    [STALL_MAINTENANCE] = {"maintenance", "its maintenance holds repairs", NULL, true},
};

const char *stall_cause_name(enum stall_cause cause)
{
    return causes[cause].name;
}

bool stall_is_temporary(enum stall_cause cause)
{
    return causes[cause].is_temporary;
}

static bool is_of_running_move(const struct stall *stall)
{
    return stall->cause == STALL_NO_PROGRESS || stall->cause == STALL_TARGET_DOWN ||
           stall->reason == MOVE_MANUAL;
}

static bool is_of_spread(const struct stall *stall)
{
    return stall->cause == STALL_NO_DISK_SPACE && stall->reason == MOVE_RACK;
}

static struct str subject_of(const struct balancer *balancer, const struct stall *stall, struct arena *arena)
{
    int32_t id = stall->broker_id;
    if (stall->cause == STALL_UPGRADE_NEEDED)
        return STR("The planned moves wait");
    if (is_of_spread(stall))
        return STR("Replicas that share a rack cannot be spread");
    if (is_of_running_move(stall) || (id < 0 && stall->reason != MOVE_REPLICATION && stall->partition_count))
        return STR("Running reassignments wait");

    switch (stall->reason) {
    case MOVE_REPAIR: return arena_printf(arena, "The offline replicas of broker %d are not replaced", id);
    case MOVE_REMOVE: return arena_printf(arena, "The replicas of broker %d cannot be moved", id);
    case MOVE_REPLICATION: return STR("The replication factor cannot be changed");
    case MOVE_DISK:
        return arena_printf(arena, "A disk of broker %d is more than %.0f%% full, and cannot be relieved", id,
                            balancer->settings.disk_load_max * PERCENT);
    default: return STR("Evening out the brokers waits");
    }
}

/* One replica less than a partition has, or its present number if the stall is about raising that. */
static int32_t lower_factor(const struct stall *stall, const struct topic *topic)
{
    const struct meta_partition *partition = topic_partition(topic, stall->first.index);
    int32_t factor = partition ? meta_target(partition).count : 1;
    return stall->reason == MOVE_REPLICATION || factor == 1 ? factor : factor - 1;
}

static struct str with_value(struct arena *arena, struct str text, const char *placeholder, struct str value)
{
    const char *at = strstr(text.data, placeholder);
    if (!at)
        return text;
    return arena_printf(arena, "%.*s %.*s`%s", (int)(at - text.data), text.data, STR_ARG(value),
                        at + strlen(placeholder));
}

/* Its commands get the broker and the first topic of the stall. */
static struct str remedy_of(const struct stall *stall, const struct topic *topic, struct arena *arena)
{
    struct str remedy = str_of(causes[stall->cause].remedy);
    if (remedy.size > 0 && stall->broker_id >= 0)
        remedy = with_value(arena, remedy, " ID`", arena_printf(arena, "%d", stall->broker_id));
    if (remedy.size <= 0 || !topic)
        return remedy;

    const char *name = shell_operand(arena, str_of(topic->name));
    remedy = with_value(arena, remedy, " TOPIC`", str_of(name));
    return with_value(arena, remedy, " TOPIC N`",
                      arena_printf(arena, "%s %d", name, lower_factor(stall, topic)));
}

void stall_describe(const struct balancer *balancer, const struct stall *stall, struct arena *arena,
                    struct describe_balancer_response_stall *out)
{
    const struct cause *cause = &causes[stall->cause];
    const struct topic *topic =
        stall->partition_count ? image_topic_by_id(balancer->controller->image, stall->first.topic_id) : NULL;
    struct str which = STR("");
    const char *because = cause->because;

    if (is_of_spread(stall))
        because = "no broker in another rack has room, as these moves stop 5% below balancer.disk.max.load";
    if (topic && (stall->partition_count == 1 || stall->reason == MOVE_DISK))
        which = arena_printf(arena, " (partition %s-%d)", topic->name, stall->first.index);
    else if (topic)
        which = arena_printf(arena, " (%lld partitions, such as %s-%d)", (long long)stall->partition_count,
                             topic->name, stall->first.index);

    *out = (struct describe_balancer_response_stall){
        .cause = str_of(cause->name),
        .reason = str_of(move_reason_name(stall->reason)),
        .is_temporary = cause->is_temporary,
        .partition_count = stall->partition_count,
        .broker_id = stall->broker_id,
        .topic = topic ? arena_str(arena, str_of(topic->name)) : STR_NULL,
        .message = arena_printf(arena, "%.*s%.*s: %s.", STR_ARG(subject_of(balancer, stall, arena)),
                                STR_ARG(which), because),
        .remedy = remedy_of(stall, topic, arena)};
}
