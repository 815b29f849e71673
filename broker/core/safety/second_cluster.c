/*
 * second_cluster.c - a cluster that has formed in the place of an older one stops when that one contacts it.
 *
 * Each metadata fetch says which voter of the sender's metadata log it is addressed to. A controller belongs
 * to a second cluster if that voter has its node id and address but another directory, and the sender's
 * cluster is older. That is so in two cases:
 *
 *   - This process has founded its cluster. It has had the address ever since, so no clock is needed.
 *   - The sender's metadata log began earlier than this one.
 *
 * A node that only has a wrong address in its config proves nothing, because its log names another address.
 * Neither does a node of a second cluster that calls the first one after its return.
 *
 * A majority that has a cluster.id forms without the other voters, whose directories it does not know. One of
 * those may be a quorum of one with the same id, since its file lacks the list. It takes no part in the
 * callers' elections, and decides which cluster is the second: its own if that has no topic, else the newer.
 *
 * The controller tells its leader, and the leader tells every node that fetches from it. They all exit. The
 * controllers leave the file `second-cluster`, which founding_open() finds.
 */
#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/recovery.h"
#include "broker/core/cluster/dirs.h"
#include "broker/core/controller/policies/owners.h"
#include "broker/core/safety/safety.h"
#include "common/bugs.h"

/* How long a controller stays to tell the other nodes. */
enum { TELLING_MS = 100 };

static void on_timer(struct timer *timer)
{
    container_of(timer, struct safety, second_cluster.timer)->quorum->runtime->failed = true;
}

static void second_cluster_close(struct quorum *quorum)
{
    timer_cancel(&quorum->runtime->timers, &quorum->safety->second_cluster.timer);
}

/* ---- the age of this cluster ---- */

/* NULL: the last voter set of the log does not have this node with this directory. */
static const struct quorum_server *own_voter_address(const struct quorum *quorum)
{
    const struct voter_set *set = quorum->voter_sets.count ? &vec_last(&quorum->voter_sets) : NULL;
    int index = set ? voters_index(set, quorum->runtime->id) : -1;
    if (index < 0 || !uuid_eq(set->voters[index].directory, quorum->raft.config.directory))
        return NULL;
    return &set->places[index];
}

static void on_voters(struct quorum *quorum, int64_t offset, const struct record_batch *batch)
{
    struct second_cluster *state = &quorum->safety->second_cluster;
    if (offset > 0)
        return;

    /* The founding timer is set up after the log has been read, so this batch was written since the start. */
    bool is_new = quorum->safety->founding.timer.fire != NULL;
    state->first_batch_ms = offset == 0 ? batch->max_timestamp : 0;
    state->is_founder = offset == 0 && is_new && own_voter_address(quorum);
}

/* 0: the cluster was restored or imported, or its first batch was gone before the time could be recorded. */
static int64_t founded_ms(const struct quorum *quorum)
{
    int64_t recorded_ms = owners_founded_ms(quorum->view->image);
    return recorded_ms ? recorded_ms : quorum->safety->second_cluster.first_batch_ms;
}

/* The recorded time outlives the first batch. */
static void record_founding(struct quorum *quorum)
{
    if (quorum->safety->second_cluster.first_batch_ms > 0 && !owners_founded_ms(quorum->controller->image))
        owners_set_founded_ms(quorum->controller, quorum->safety->second_cluster.first_batch_ms);
}

static void describe_fetch(const struct quorum *quorum, const struct safety_fetch *fetch)
{
    struct fetch_request_caller *caller = &fetch->request->callers.items[0];
    caller->founded_ms = founded_ms(quorum);
    caller->is_second_cluster = quorum->safety->second_cluster.is_stopping;

    /* A drill that was given the original's addresses must not pass for an older cluster. */
    if (image_is_drill(quorum->view->image))
        return;

    /* Before the directory has a cluster id, the first batch may be one that is never committed. */
    if (!fetch->to || !quorum->voter_sets.count || !quorum->log_dirs->metadata_dir->cluster_id ||
        caller->is_second_cluster)
        return;

    const struct voter_set *set = &vec_last(&quorum->voter_sets);
    for (size_t i = 0; i < set->count; i++) {
        if (!quorum_same_place(&set->places[i], &fetch->to->place))
            continue;

        caller->voter_id = set->voters[i].id;
        caller->voter_directory_id = set->voters[i].directory;
        caller->voter_address = id_claim_address(str_of(fetch->to->place.host), fetch->to->place.port,
                                                 arena_alloc(fetch->arena, CLAIM_ADDRESS_MAX));
    }
}

/* ---- being contacted ---- */

static bool names_predecessor(const struct quorum *quorum, const struct fetch_request_caller *caller)
{
    const struct quorum_server *own = own_voter_address(quorum);
    char address[CLAIM_ADDRESS_MAX];

    return own && caller->voter_id == quorum->runtime->id && !uuid_is_zero(caller->voter_directory_id) &&
           !uuid_eq(caller->voter_directory_id, quorum->raft.config.directory) &&
           str_eq(caller->voter_address, id_claim_address(str_of(own->host), own->port, address));
}

static bool is_from_older_cluster(const struct quorum *quorum, const struct fetch_request *request)
{
    const struct fetch_request_caller *caller = &request->callers.items[0];
    if (!names_predecessor(quorum, caller))
        return false;
    if (quorum->safety->second_cluster.is_founder || has_bug(BUG_AGES_UNCOMPARED))
        return true;

    /* With the same cluster id and no age, it may be a node of this cluster that has missed a replacement. */
    bool is_comparable = caller->founded_ms > 0 || safety_is_other_cluster(quorum, request->cluster_id);
    return is_comparable && founded_ms(quorum) > 0 && caller->founded_ms < founded_ms(quorum);
}

/* Both clusters can have the same cluster id, if that is in the config. */
static bool is_from_this_cluster(const struct quorum *quorum, const struct fetch_request *request)
{
    return request->callers.count > 0 && !safety_is_other_cluster(quorum, request->cluster_id) &&
           founded_ms(quorum) > 0 && request->callers.items[0].founded_ms == founded_ms(quorum);
}

static bool is_voters_report(struct quorum *quorum, const struct fetch_request *request)
{
    const struct fetch_request_caller *caller = &request->callers.items[0];
    const struct raft_voter *voter = raft_voter_of(&quorum->raft, caller->node_id);

    return caller->is_second_cluster && is_from_this_cluster(quorum, request) && voter &&
           uuid_eq(voter->directory, request->topics.items[0].partitions.items[0].replica_directory_id);
}

static bool has_other_brokers(const struct quorum *quorum, const struct image *image)
{
    return image->brokers.count > (size_t)(image_broker(image, quorum->runtime->id) != NULL);
}

static void stop(struct quorum *quorum, const char *peer)
{
    struct runtime *runtime = quorum->runtime;
    char path[SEGMENT_PATH_MAX] = "-";
    quorum->safety->second_cluster.is_stopping = true;

    bool is_written = runtime->roles.controller && safety_write_marker(quorum, SECOND_CLUSTER_FILE, path);
    log_event(
        &runtime->logger, LOG_ERROR, "raft",
        "shutting down because this is a second cluster: one of its controllers is a voter of an existing "
        "one. It started with an empty metadata log, or controller.quorum.voters differs between nodes. "
        "See 'A second cluster' in the operations manual",
        "peer=%s marker=%s written=%d", peer, path, is_written);

    bool has_others = quorum->raft.voters.count > 1 || has_other_brokers(quorum, quorum->view->image);
    if (!runtime->roles.controller || !has_others) {
        runtime->failed = true;
        return;
    }

    quorum_answer_all(quorum);
    id_claim_call_leader(quorum);
    quorum->safety->second_cluster.timer.fire = on_timer;
    timer_set(&runtime->timers, &quorum->safety->second_cluster.timer, env_now(runtime->env) + TELLING_MS);
}

/* ---- a quorum of one that other voters wait for ---- */

static bool is_awaited(const struct quorum *quorum, int32_t voter_id, struct uuid directory)
{
    bool is_sole_voter = own_voter_address(quorum) && vec_last(&quorum->voter_sets).count == 1;

    return is_sole_voter && voter_id == quorum->runtime->id && uuid_is_zero(directory) &&
           !quorum->safety->second_cluster.was_late_voter;
}

/* Stops this cluster, or returns the error that stops the caller's. */
static int16_t choose_cluster(struct quorum *quorum, const struct request *request)
{
    const struct fetch_request *asked = request->body;
    int64_t callers_ms = asked->callers.items[0].founded_ms;

    /* The age and the topics are known only when the log has been applied. */
    if (callers_ms && !quorum->controller)
        return KE_INCONSISTENT_CLUSTER_ID;

    /* A cluster that has formed by itself knows its age. An imported one begins without directories too. */
    if (callers_ms == 0 || callers_ms == founded_ms(quorum)) {
        quorum->safety->second_cluster.was_late_voter = true;
        return KE_NONE;
    }

    const struct image *image = quorum->controller->image;
    if (image->topics.count == 0 || callers_ms < founded_ms(quorum)) {
        stop(quorum, request->conn->peer);
        return KE_INCONSISTENT_CLUSTER_ID;
    }

    if (!quorum->safety->second_cluster.has_stopped_caller)
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
                  "other controllers have formed a second cluster with this cluster.id, and are told to shut "
                  "down. See 'A second cluster' in the operations manual",
                  "peer=%s", request->conn->peer);
    quorum->safety->second_cluster.has_stopped_caller = true;
    return SECOND_CLUSTER_ERROR;
}

/* ---- requests ---- */

/* A Vote or BeginQuorumEpoch request may be another cluster's. Its sender answers the error with a fetch. */
static int16_t on_vote(struct quorum *quorum, struct request *request)
{
    const struct vote_request *asked = request->body;
    if (asked->topics.count != 1 || asked->topics.items[0].partitions.count != 1)
        return KE_NONE;

    const struct vote_request_partition *from = &asked->topics.items[0].partitions.items[0];
    bool is_rejected = from->last_offset > 0 && is_awaited(quorum, asked->voter_id, from->voter_directory_id);
    return is_rejected ? KE_INCONSISTENT_CLUSTER_ID : KE_NONE;
}

static int16_t on_begin(struct quorum *quorum, struct request *request)
{
    const struct begin_quorum_epoch_request *asked = request->body;
    if (asked->topics.count != 1 || asked->topics.items[0].partitions.count != 1)
        return KE_NONE;

    struct uuid directory = asked->topics.items[0].partitions.items[0].voter_directory_id;
    return is_awaited(quorum, asked->voter_id, directory) ? KE_INCONSISTENT_CLUSTER_ID : KE_NONE;
}

static int16_t error_if_stopping(struct quorum *quorum, struct request *request)
{
    if (!quorum->safety->second_cluster.is_stopping)
        return KE_NONE;
    return is_from_this_cluster(quorum, request->body) ? SECOND_CLUSTER_ERROR : KE_INCONSISTENT_CLUSTER_ID;
}

static int16_t on_fetch(struct quorum *quorum, struct request *request)
{
    const struct fetch_request *asked = request->body;
    if (quorum->safety->second_cluster.is_stopping || asked->callers.count < 1)
        return error_if_stopping(quorum, request);

    const struct fetch_request_caller *caller = &asked->callers.items[0];
    if (is_awaited(quorum, caller->voter_id, caller->voter_directory_id) &&
        !safety_is_other_cluster(quorum, asked->cluster_id))
        return choose_cluster(quorum, request);

    if (is_from_older_cluster(quorum, asked) || is_voters_report(quorum, asked))
        stop(quorum, request->conn->peer);
    return error_if_stopping(quorum, request);
}

static void on_response(struct quorum *quorum, const struct fetch_response *response)
{
    if (response->error_code != SECOND_CLUSTER_ERROR || quorum->runtime->failed)
        return;

    /* An old voter of release 1.2.0 passes on what a recovered quorum has told it. */
    if (!image_recovery(quorum->view->image).ms && !quorum->safety->second_cluster.is_stopping)
        stop(quorum, "controller");
}

static void add_findings(struct quorum *quorum, const struct safety_report *report)
{
    if (quorum->safety->second_cluster.has_stopped_caller && quorum->raft.voters.count == 1)
        report->add_finding(
            report->arena, report->response,
            STR("other controllers formed a second cluster with this cluster.id, and were stopped"),
            STR("Records that it has acknowledged are only on its own disks."),
            STR("see \"A second cluster\" in docs/operate/recovery.md"));
}

const struct safety_check SECOND_CLUSTER_CHECK = {
    .marker = SECOND_CLUSTER_FILE,
    .close = second_cluster_close,
    .on_request = {[SAFETY_SCREEN_FETCH] = on_fetch,
                   [SAFETY_PARKED_FETCH] = error_if_stopping,
                   [SAFETY_ADMIT_VOTE] = on_vote,
                   [SAFETY_ADMIT_BEGIN] = on_begin},
    .describe_fetch = describe_fetch,
    .on_response = on_response,
    .on_voters = on_voters,
    .on_controller_tick = record_founding,
    .findings = add_findings,
};
