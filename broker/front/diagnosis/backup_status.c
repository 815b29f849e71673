/* backup_status.c - the rule and its words; see backup_status.h. */
#include "broker/front/diagnosis/backup_status.h"

#include "common/minmax.h"
#include "common/shell_word.h"
#include "common/timers.h"

struct judging {
    const struct describe_node_response *const *nodes;
    size_t count;
    struct arena *arena;
    const struct describe_node_response *latest; /* It has the latest point. */
    const struct describe_node_response *asking; /* Its remote.backup.enable is not in force; NULL: none. */
    int64_t now_ms;                              /* The time of that broker's backup. */
    struct backup_status *status;
};

/* ---- names ---- */

const char *backup_health_name(enum backup_health health)
{
    static const char *const names[BACKUP_HEALTHS] = {[BACKUP_HEALTH_OFF] = "off",
                                                      [BACKUP_HEALTH_NOT_IN_FORCE] = "not_in_force",
                                                      [BACKUP_HEALTH_NO_POINT] = "no_point",
                                                      [BACKUP_HEALTH_CURRENT] = "current",
                                                      [BACKUP_HEALTH_BEHIND] = "behind",
                                                      [BACKUP_HEALTH_NOT_EXAMINED] = "not_examined",
                                                      [BACKUP_HEALTH_STORE_ERROR] = "store_error",
                                                      [BACKUP_HEALTH_STARTING] = "starting"};
    return names[health];
}

const char *backup_limit_name(int limit)
{
    static const char *const names[CUT_LIMITS] = {[LIMIT_CHECKPOINT] = "checkpoint",
                                                  [LIMIT_UPLOAD] = "upload",
                                                  [LIMIT_NO_LEADER] = "no_leader",
                                                  [LIMIT_FIRST_UPLOAD] = "first_upload",
                                                  [LIMIT_NEW_BASE] = "restarted"};
    return limit >= 0 && limit < CUT_LIMITS ? names[limit] : "other";
}

const char *backup_exclusion_name(int exclusion)
{
    switch (exclusion) {
    case EXCLUDED_NOT_ENABLED: return "not_enabled";
    case EXCLUDED_COPY_DISABLED: return "copy_disabled";
    case EXCLUDED_COPY_LAG: return "copy_lag";
    default: return "other";
    }
}

const char *backup_exclusion_text(int exclusion)
{
    switch (exclusion) {
    case EXCLUDED_NOT_ENABLED: return "neither backed up nor tiered";
    case EXCLUDED_COPY_DISABLED: return "tiered, with remote.log.copy.disable=true";
    case EXCLUDED_COPY_LAG:
        return "tiered, but remote.copy.lag.ms and remote.copy.lag.bytes delay its uploads";
    default: return "for a reason that this version does not know";
    }
}

bool backup_status_names_partition(const struct backup_status *status)
{
    return status->limit && status->facts->limit != LIMIT_CHECKPOINT;
}

/* ---- the state ---- */

/* The times come from a peer, so they may be anything. */
static int64_t bounded(int64_t ms)
{
    return ms > 0 ? span_of(ms) : 0;
}

static int64_t ms_between(int64_t earlier_ms, int64_t later_ms)
{
    return bounded(bounded(later_ms) - bounded(earlier_ms));
}

/* The backup goes by the time that the nodes agree on, which a wrong clock may be ahead of. */
static int64_t backup_time_of(const struct describe_node_response *node)
{
    int64_t ahead_ms = node->backup.ahead_ms;
    if (ahead_ms >= 0)
        return bounded(node->now_ms) + bounded(ahead_ms);
    return bounded(bounded(node->now_ms) + ahead_ms);
}

static bool is_later(const struct describe_node_response_backup *one,
                     const struct describe_node_response_backup *other)
{
    return one->examined_ms != other->examined_ms ? one->examined_ms > other->examined_ms
                                                  : one->since_ms > other->since_ms;
}

static void compare_nodes(struct judging *self)
{
    int64_t interval_ms = 0;
    for (size_t i = 0; i < self->count; i++) {
        const struct describe_node_response *node = self->nodes[i];
        if (!node->backup.is_known)
            continue;

        if (!self->latest || is_later(&node->backup, &self->latest->backup))
            self->latest = node;
        if (!self->asking && node->backup.is_asked && !node->backup.is_default)
            self->asking = node;
        if (node->backup.interval_ms > interval_ms)
            interval_ms = node->backup.interval_ms;
    }

    int64_t ms = BACKUP_INTERVALS_BEHIND * bounded(interval_ms);
    self->status->max_age_ms = max_of(ms, BACKUP_BEHIND_MS_MIN);
}

/* A point from a clock that is ahead would look current until the other clocks have caught up. */
static bool is_from_future(const struct judging *self)
{
    const struct describe_node_response_backup *facts = &self->latest->backup;
    int64_t newest_ms = max_of(facts->cut_ms, facts->examined_ms);
    return ms_between(self->now_ms, newest_ms) > self->status->max_age_ms;
}

/* `cairn doctor` fails for the same report. */
static bool has_store_problem(const struct judging *self)
{
    for (size_t i = 0; i < self->count; i++)
        if (!str_empty(self->nodes[i]->backup.store_problem))
            return true;
    return false;
}

static enum backup_health health_of(const struct judging *self)
{
    const struct describe_node_response_backup *facts = &self->latest->backup;
    const struct backup_status *status = self->status;
    if (self->asking)
        return BACKUP_HEALTH_NOT_IN_FORCE;
    if (facts->since_ms <= 0)
        return BACKUP_HEALTH_OFF;
    if (facts->examined_ms <= 0)
        return BACKUP_HEALTH_NO_POINT;

    if (ms_between(facts->examined_ms, self->now_ms) > status->max_age_ms || is_from_future(self))
        return BACKUP_HEALTH_NOT_EXAMINED;
    if (status->age_ms < 0)
        return BACKUP_HEALTH_NO_POINT;
    if (status->age_ms > status->max_age_ms)
        return BACKUP_HEALTH_BEHIND;
    return has_store_problem(self) ? BACKUP_HEALTH_STORE_ERROR : BACKUP_HEALTH_CURRENT;
}

/* A broker deletes by its own config, so the shortest delay counts. */
static struct backup_window window_of(const struct judging *self)
{
    const struct describe_node_response_backup *facts = &self->latest->backup;
    struct backup_window window = {.length_ms = -1};
    if (facts->since_ms <= 0)
        return window;

    for (size_t i = 0; i < self->count; i++) {
        const struct describe_node_response_backup *own = &self->nodes[i]->backup;
        bool has_delay = own->is_known && own->delete_delay_ms >= 0;
        if (has_delay && (window.length_ms < 0 || own->delete_delay_ms < window.length_ms))
            window.length_ms = bounded(own->delete_delay_ms);
    }

    int64_t start_ms = ms_between(window.length_ms, self->now_ms);
    start_ms = max_of(start_ms, facts->since_ms);
    if (window.length_ms >= 0 && start_ms <= facts->cut_ms) {
        window.start_ms = start_ms;
        window.end_ms = facts->cut_ms;
    }
    return window;
}

/* ---- the error ---- */

enum problem_rank { PROBLEM_NONE, PROBLEM_OTHER_UPLOAD, PROBLEM_STORE, PROBLEM_CULPRIT, PROBLEM_LIMIT };

static enum problem_rank rank_problem(const struct judging *self, const struct describe_node_response *node)
{
    const struct describe_node_response_backup *point = &self->latest->backup;
    const struct describe_node_response_backup *facts = &node->backup;
    bool has_partition = !self->asking && backup_status_names_partition(self->status);
    bool has_same_limit =
        str_eq(facts->limit_topic, point->limit_topic) && facts->limit_partition == point->limit_partition;

    if (has_partition && has_same_limit && !str_empty(facts->limit_error))
        return PROBLEM_LIMIT;
    if (str_empty(facts->store_problem))
        return facts->stuck > 0 ? PROBLEM_OTHER_UPLOAD : PROBLEM_NONE;

    bool is_culprit = node == self->asking || (has_partition && node->node_id == point->limit_leader);
    return is_culprit ? PROBLEM_CULPRIT : PROBLEM_STORE;
}

static struct str partition_text(struct arena *arena, struct str topic, int32_t index)
{
    return str_empty(topic) ? STR("a partition") : arena_printf(arena, "%.*s-%d", STR_ARG(topic), index);
}

static struct str find_problem(const struct judging *self)
{
    const struct describe_node_response *worst = NULL;
    enum problem_rank rank = PROBLEM_NONE;
    for (size_t i = 0; i < self->count; i++) {
        enum problem_rank own = rank_problem(self, self->nodes[i]);
        if (own > rank) {
            rank = own;
            worst = self->nodes[i];
        }
    }
    if (!worst)
        return STR_NULL;

    const struct describe_node_response_backup *facts = &worst->backup;
    if (rank == PROBLEM_STORE || rank == PROBLEM_CULPRIT)
        return arena_printf(self->arena, "broker %d cannot use the remote store: %.*s", worst->node_id,
                            STR_ARG(facts->store_problem));

    struct str partition = rank == PROBLEM_LIMIT
                               ? partition_text(self->arena, facts->limit_topic, facts->limit_partition)
                               : partition_text(self->arena, facts->stuck_topic, facts->stuck_partition);
    struct str error = rank == PROBLEM_LIMIT ? facts->limit_error : facts->stuck_error;
    return arena_printf(self->arena, "broker %d cannot upload %.*s: %.*s", worst->node_id, STR_ARG(partition),
                        STR_ARG(error));
}

/* ---- the reason ---- */

static void explain_limit(const struct judging *self)
{
    static const struct {
        const char *reason, *remedy;
    } limits[CUT_LIMITS] = {
        [LIMIT_UPLOAD] = {"has records, or an open transaction, that are not in the store's checkpoints yet",
                          "check the leader's log, open transactions and "
                          "remote.log.manager.copy.max.bytes.per.second"},
        [LIMIT_NO_LEADER] = {"has no leader", "start a broker that has one of its replicas"},
        [LIMIT_FIRST_UPLOAD] = {"has not finished its first upload",
                                "wait for the upload; if it does not end, check the leader's log, open "
                                "transactions and remote.log.manager.copy.max.bytes.per.second"},
        [LIMIT_NEW_BASE] = {"has begun its backup again, and the other partitions have not passed that time",
                            "wait for the next uploads; the leader's log says why the backup began again. If "
                            "it keeps doing so, "
                            "raise the topic's retention or remote.log.manager.copy.max.bytes.per.second, or "
                            "set remote.backup.enable=false on the topic"}};
    struct backup_status *status = self->status;
    const struct describe_node_response_backup *facts = status->facts;

    if (facts->limit <= LIMIT_CHECKPOINT || facts->limit >= CUT_LIMITS) {
        status->reason = facts->limit == LIMIT_CHECKPOINT
                             ? STR("later changes wait for the brokers' next checkpoints")
                             : STR("this version does not know the reason that the broker gives");
        status->remedy = STR("check that every broker runs and can write to the remote store");
        return;
    }

    struct str partition = partition_text(self->arena, facts->limit_topic, facts->limit_partition);
    bool names_leader = facts->limit != LIMIT_NO_LEADER && facts->limit_leader >= 0;
    struct str leader =
        names_leader ? arena_printf(self->arena, ", led by broker %d,", facts->limit_leader) : STR("");
    status->reason = arena_printf(self->arena, "%.*s%.*s %s", STR_ARG(partition), STR_ARG(leader),
                                  limits[facts->limit].reason);
    status->remedy = str_of(limits[facts->limit].remedy);
    if (facts->limit == LIMIT_UPLOAD && !str_empty(facts->limit_topic))
        status->remedy =
            arena_printf(self->arena, "%.*s. To list the transactions: cairn txn describe %s",
                         STR_ARG(status->remedy), shell_operand(self->arena, facts->limit_topic));
}

static void explain_request(const struct judging *self)
{
    self->status->reason = arena_printf(
        self->arena, "broker %d has " BACKUP_ENABLE "=true, but the controller has not put that into force",
        self->asking->node_id);
    self->status->remedy =
        self->asking->has_store
            ? STR("upgrade all nodes, as the backup needs cairn.version 7, and check the controller quorum")
            : STR("set remote.log.storage.system.enable=true and remote.log.storage.url on all nodes, and "
                  "restart them");
}

static void explain_silence(const struct judging *self)
{
    struct backup_status *status = self->status;
    int64_t examined_ms = status->facts->examined_ms;
    status->remedy = STR("check that the brokers can write to and read from the remote store, and that the "
                         "controller quorum has a leader");

    if (examined_ms <= 0) {
        status->reason = STR("no broker has examined the checkpoints in the store yet");
    } else if (is_from_future(self)) {
        status->reason =
            arena_printf(self->arena, "the checkpoints are dated later than the clock of broker %d",
                         self->latest->node_id);
        status->remedy = STR("run chrony or another NTP client on all machines");
    } else {
        status->reason =
            arena_printf(self->arena, "no broker has examined the checkpoints in the store for %lld s",
                         (long long)ms_between(examined_ms, self->now_ms) / 1000);
    }
}

static void explain_store_error(const struct judging *self)
{
    self->status->reason = STR("the restorable point is recent, but a broker cannot use the remote store, so "
                               "a restore may lack what only that broker has");
    self->status->remedy = STR("correct the error; `cairn doctor` lists that of each broker");
}

static void explain(const struct judging *self)
{
    struct backup_status *status = self->status;
    if (status->health == BACKUP_HEALTH_OFF) {
        status->reason = STR("no broker and no topic has " BACKUP_ENABLE "=true, or the cluster is a drill");
        status->remedy = STR("configure a remote store, and set " BACKUP_ENABLE "=true on the brokers");
        return;
    }

    if (self->asking)
        explain_request(self);
    else if (status->health == BACKUP_HEALTH_STORE_ERROR)
        explain_store_error(self);
    else if (status->health == BACKUP_HEALTH_NOT_EXAMINED || !status->limit)
        explain_silence(self);
    else
        explain_limit(self);

    status->problem = find_problem(self);
    if (status->health == BACKUP_HEALTH_CURRENT)
        status->remedy = STR_NULL;
}

static bool have_all_just_started(const struct judging *self)
{
    for (size_t i = 0; i < self->count; i++) {
        const struct describe_node_response *node = self->nodes[i];
        bool is_new =
            node->started_ms > 0 && ms_between(node->started_ms, node->now_ms) <= self->status->max_age_ms;
        if (node->backup.is_known && !is_new)
            return false;
    }
    return true;
}

/* A downtime ages the point too. That is no fault until the brokers have run for as long as a point may age.
 */
static void allow_for_downtime(const struct judging *self)
{
    struct backup_status *status = self->status;
    bool is_old = status->health == BACKUP_HEALTH_BEHIND || status->health == BACKUP_HEALTH_NOT_EXAMINED ||
                  (status->health == BACKUP_HEALTH_NO_POINT && !status->is_starting);
    status->may_catch_up = is_old && str_empty(status->problem) && !is_from_future(self);
    if (!status->may_catch_up || !have_all_just_started(self))
        return;

    if (status->health == BACKUP_HEALTH_NOT_EXAMINED)
        status->reason = STR("the brokers have not examined the store since they started");
    status->health = BACKUP_HEALTH_STARTING;
    status->remedy = STR("wait for the brokers' next uploads and checkpoints");
}

bool backup_status_judge(const struct describe_node_response *const *nodes, size_t count, struct arena *arena,
                         struct backup_status *status)
{
    struct judging self = {.nodes = nodes, .count = count, .arena = arena, .status = status};
    *status = (struct backup_status){.age_ms = -1, .problem = STR_NULL};
    compare_nodes(&self);
    if (!self.latest)
        return false;

    const struct describe_node_response_backup *facts = &self.latest->backup;
    self.now_ms = backup_time_of(self.latest);
    status->facts = facts;
    status->limit = facts->examined_ms > 0 ? backup_limit_name(facts->limit) : NULL;
    if (facts->cut_ms > 0)
        status->age_ms = ms_between(facts->cut_ms, self.now_ms);

    status->window = window_of(&self);
    status->health = health_of(&self);
    status->is_starting = status->health == BACKUP_HEALTH_NO_POINT &&
                          ms_between(facts->since_ms, self.now_ms) <= status->max_age_ms;
    explain(&self);
    allow_for_downtime(&self);
    return true;
}
