/* second_cluster.c - see second_cluster.h. */
#include "broker/core/quorum/second_cluster.h"

#include "broker/base/metadata/drill.h"
#include "broker/core/cluster/identity.h"
#include "broker/core/controller/policies/owners.h"
#include "broker/core/quorum/id_claim.h"
#include "broker/core/quorum/quorum.h"

#include <stdio.h>

/* How long a controller stays to tell the other nodes. */
enum { TELLING_MS = 100 };

struct second_cluster {
    struct quorum *quorum;
    int64_t first_batch_ms;  /* The timestamp of the log's first batch; 0: a snapshot has replaced it. */
    bool is_founder;         /* This process began with an empty log, and is among the first voters. */
    bool was_late_voter;     /* This cluster's own log has had this node as a voter without a directory. */
    bool has_stopped_caller; /* It has told a node of a newer cluster to shut down. */
    bool is_stopping;
    struct timer timer; /* Ends the process. */
};

static void on_timer(struct timer *timer)
{
    container_of(timer, struct second_cluster, timer)->quorum->runtime->failed = true;
}

void second_cluster_init(struct quorum *quorum)
{
    quorum->second_cluster = mem_zalloc(sizeof *quorum->second_cluster);
    quorum->second_cluster->quorum = quorum;
    quorum->second_cluster->timer.fire = on_timer;
}

void second_cluster_free(struct quorum *quorum)
{
    if (quorum->second_cluster)
        timer_cancel(&quorum->runtime->timers, &quorum->second_cluster->timer);
    mem_free(quorum->second_cluster);
    quorum->second_cluster = NULL;
}

void second_cluster_marker_path(const struct quorum *quorum, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/second-cluster", quorum->dir);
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

void second_cluster_on_voters(struct quorum *quorum, int64_t offset, int64_t timestamp_ms)
{
    struct second_cluster *state = quorum->second_cluster;
    if (!state || offset > 0)
        return;

    /* The founding timer is set up after the log has been read, so this batch was written since the start. */
    bool is_new = quorum->founding.timer.fire != NULL;
    state->first_batch_ms = offset == 0 ? timestamp_ms : 0;
    state->is_founder = offset == 0 && is_new && own_voter_address(quorum);
}

/* 0: the cluster was restored or imported, or its first batch was gone before the time could be recorded. */
static int64_t founded_ms(const struct quorum *quorum)
{
    int64_t recorded_ms = owners_founded_ms(quorum->view->image);
    return recorded_ms ? recorded_ms : quorum->second_cluster->first_batch_ms;
}

void second_cluster_record_founding(struct quorum *quorum)
{
    if (quorum->second_cluster->first_batch_ms > 0 && !owners_founded_ms(quorum->controller->image))
        owners_set_founded_ms(quorum->controller, quorum->second_cluster->first_batch_ms);
}

void second_cluster_describe(const struct quorum *quorum, const struct quorum_peer *to,
                             struct fetch_request_caller *caller, struct arena *arena)
{
    caller->founded_ms = founded_ms(quorum);
    caller->is_second_cluster = quorum->second_cluster->is_stopping;

    /* A drill that was given the original's addresses must not pass for an older cluster. */
    if (image_is_drill(quorum->view->image))
        return;

    /* Before the directory has a cluster id, the first batch may be one that is never committed. */
    if (!to || !quorum->voter_sets.count || !quorum->log_dirs->metadata_dir->cluster_id ||
        caller->is_second_cluster)
        return;

    const struct voter_set *set = &vec_last(&quorum->voter_sets);
    for (size_t i = 0; i < set->count; i++) {
        if (!quorum_same_place(&set->places[i], &to->place))
            continue;

        caller->voter_id = set->voters[i].id;
        caller->voter_directory_id = set->voters[i].directory;
        caller->voter_address =
            id_claim_address(str_of(to->place.host), to->place.port, arena_alloc(arena, CLAIM_ADDRESS_MAX));
    }
}

/* ---- being contacted ---- */

static bool has_other_cluster_id(const struct quorum *quorum, const struct fetch_request *request)
{
    const char *own = node_cluster_id(quorum->log_dirs);
    return own && request->cluster_id.size >= 0 && !str_is(request->cluster_id, own);
}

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
    if (quorum->second_cluster->is_founder)
        return true;

    /* With the same cluster id and no age, it may be a node of this cluster that has missed a replacement. */
    bool is_comparable = caller->founded_ms > 0 || has_other_cluster_id(quorum, request);
    return is_comparable && founded_ms(quorum) > 0 && caller->founded_ms < founded_ms(quorum);
}

/* Both clusters can have the same cluster id, if that is in the config. */
static bool is_from_this_cluster(const struct quorum *quorum, const struct fetch_request *request)
{
    return request->callers.count > 0 && !has_other_cluster_id(quorum, request) && founded_ms(quorum) > 0 &&
           request->callers.items[0].founded_ms == founded_ms(quorum);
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
    quorum->second_cluster->is_stopping = true;

    enum err err = ERR_MISSING;
    if (runtime->roles.controller) {
        second_cluster_marker_path(quorum, path);
        err = plog_write_safely(runtime->env->disk, path, "\n", 1);
    }
    log_event(
        &runtime->logger, LOG_ERROR, "raft",
        "shutting down because this is a second cluster: one of its controllers is a voter of an existing "
        "one. It started with an empty metadata log, or controller.quorum.voters differs between nodes. "
        "See 'A second cluster' in the operations manual",
        "peer=%s marker=%s written=%d", peer, path, !err);

    bool has_others = quorum->raft.voters.count > 1 || has_other_brokers(quorum, quorum->view->image);
    if (!runtime->roles.controller || !has_others) {
        runtime->failed = true;
        return;
    }

    quorum_answer_all(quorum);
    id_claim_call_leader(quorum);
    timer_set(&runtime->timers, &quorum->second_cluster->timer, env_now(runtime->env) + TELLING_MS);
}

/* ---- a quorum of one that other voters wait for ---- */

static bool is_awaited(const struct quorum *quorum, int32_t voter_id, struct uuid directory)
{
    bool is_sole_voter = own_voter_address(quorum) && vec_last(&quorum->voter_sets).count == 1;

    return is_sole_voter && voter_id == quorum->runtime->id && uuid_is_zero(directory) &&
           !quorum->second_cluster->was_late_voter;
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
        quorum->second_cluster->was_late_voter = true;
        return KE_NONE;
    }

    const struct image *image = quorum->controller->image;
    if (image->topics.count == 0 || callers_ms < founded_ms(quorum)) {
        stop(quorum, request->conn->peer);
        return KE_INCONSISTENT_CLUSTER_ID;
    }

    if (!quorum->second_cluster->has_stopped_caller)
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
                  "other controllers have formed a second cluster with this cluster.id, and are told to shut "
                  "down. See 'A second cluster' in the operations manual",
                  "peer=%s", request->conn->peer);
    quorum->second_cluster->has_stopped_caller = true;
    return SECOND_CLUSTER_ERROR;
}

bool second_cluster_has_stopped_other(const struct quorum *quorum)
{
    return quorum->second_cluster->has_stopped_caller && quorum->raft.voters.count == 1;
}

/* ---- requests ---- */

bool second_cluster_rejects_vote(const struct quorum *quorum, const struct vote_request *request)
{
    if (request->topics.count != 1 || request->topics.items[0].partitions.count != 1)
        return false;

    const struct vote_request_partition *from = &request->topics.items[0].partitions.items[0];
    return from->last_offset > 0 && is_awaited(quorum, request->voter_id, from->voter_directory_id);
}

bool second_cluster_rejects_begin(const struct quorum *quorum,
                                  const struct begin_quorum_epoch_request *request)
{
    if (request->topics.count != 1 || request->topics.items[0].partitions.count != 1)
        return false;

    return is_awaited(quorum, request->voter_id,
                      request->topics.items[0].partitions.items[0].voter_directory_id);
}

int16_t second_cluster_error(const struct quorum *quorum, const struct fetch_request *request)
{
    if (!quorum->second_cluster->is_stopping)
        return KE_NONE;
    return is_from_this_cluster(quorum, request) ? SECOND_CLUSTER_ERROR : KE_INCONSISTENT_CLUSTER_ID;
}

int16_t second_cluster_on_fetch(struct quorum *quorum, const struct request *request)
{
    const struct fetch_request *asked = request->body;
    if (quorum->second_cluster->is_stopping || asked->callers.count < 1)
        return second_cluster_error(quorum, asked);

    const struct fetch_request_caller *caller = &asked->callers.items[0];
    if (is_awaited(quorum, caller->voter_id, caller->voter_directory_id) &&
        !has_other_cluster_id(quorum, asked))
        return choose_cluster(quorum, request);

    if (is_from_older_cluster(quorum, asked) || is_voters_report(quorum, asked))
        stop(quorum, request->conn->peer);
    return second_cluster_error(quorum, asked);
}

void second_cluster_on_told(struct quorum *quorum)
{
    if (!quorum->second_cluster->is_stopping)
        stop(quorum, "controller");
}
