/* quorum_open.c - what a node needs to take part in the quorum: its log, and where the others are. */
#include "broker/core/cluster/dirs.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/quorum/balancing.h"
#include "broker/core/quorum/bootstrap.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/quorum/voter_checks.h"
#include "broker/core/quorum/voter_removal.h"
#include "broker/core/replica/replicas.h"
#include "storage/scrub.h"

#include <stdio.h>

/* More than the configuration, the voters, a leader and this node can be together. */
enum { PEERS_MANY = 3 * QUORUM_SERVERS_MAX };
/* Fetch time-outs for a flush. A leader that takes longer resigns, and is fenced: see state_writer_hangs().
 */
enum { HUNG_DISK = 10 };

static void on_raft_timer(struct timer *timer)
{
    struct quorum *quorum = container_of(timer, struct quorum, timer);
    struct raft *raft = &quorum->raft;
    int64_t now = env_now(quorum->runtime->env);
    if (state_writer_is_awaited(quorum)) /* The timer is set again after the write. */
        return;
    /* If this process slept, the end of the flush may wait to be heard of. */
    bool hangs = quorum->flushing && !raft_is_late(raft, now) &&
                 now - quorum->flushing_ms >= (int64_t)HUNG_DISK * raft->config.fetch_ms;
    if (hangs && raft->role == RAFT_LEADER && raft_majority(raft) > 1) {
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
                  "a flush of the metadata log is stalled; resigning as quorum leader. Check the disk",
                  "dir=%s ms=%lld", quorum->dir, (long long)(now - quorum->flushing_ms));
        raft_resign(raft, now);
    } else if (raft->role == RAFT_FOLLOWER && (quorum->fetching || quorum->incoming)) {
        const struct quorum_peer *leader = quorum_peer_of(quorum, raft->durable.leader_id);
        if (snapshot_fetch_is_decoding(quorum))
            raft_excuse_leader(raft, now);
        else if (leader && leader->peer.arriving_ms)
            raft_excuse_leader(raft, leader->peer.arriving_ms);
    } else if (quorum->flushing && !hangs) {
        raft_excuse_leader(raft, now);
    }
    raft_tick(raft, now);
}

static void on_fetch_timer(struct timer *timer)
{
    quorum_fetch_next(container_of(timer, struct quorum, fetch_timer));
}

static void on_peer_lost(struct peer *peer)
{
    struct quorum_peer *lost = peer->owner;
    struct quorum *quorum = lost->quorum;
    int64_t now = env_now(lost->quorum->runtime->env);
    if (lost->id < 0)
        return;
    if (peer->refused) {
        if (peer->gone) /* The process is, and not just a connection. */
            raft_on_leader_gone(&quorum->raft, now, lost->id);
        voters_look_elsewhere(quorum, lost);
    } else if (lost->id == quorum->raft.durable.leader_id && quorum->knocked_ms != quorum->raft.heard_ms) {
        /* Which of the two is it? The next fetch will tell, and need not wait. */
        quorum->knocked_ms = quorum->raft.heard_ms;
        timer_set(&quorum->runtime->timers, &quorum->fetch_timer, now);
    }
}

static void add_peer(struct quorum *quorum, const struct quorum_server *server)
{
    struct quorum_peer *peer = mem_zalloc(sizeof *peer);
    peer->quorum = quorum;
    peer->id = server->id;
    peer->place = *server;
    node_peer_init(quorum->node_peers, &peer->peer, REMOTE_CONTROLLER, "cairn-quorum");
    peer_move(&peer->peer, server->host, server->port);
    peer->peer.owner = peer;
    peer->peer.on_lost = on_peer_lost;
    peer->peer.traffic = &quorum->stats.traffic;
    vec_push(&quorum->peers, peer);
    env_meet(quorum->runtime->env, server->host);
}

struct quorum_server *quorum_server_of(struct quorum *quorum, int32_t id)
{
    struct quorum_peer *peer = quorum_peer_of(quorum, id);
    return peer ? &peer->place : NULL;
}

struct quorum_peer *quorum_peer_of(struct quorum *quorum, int32_t id)
{
    for (size_t i = 0; i < quorum->peers.count; i++)
        if (quorum->peers.items[i]->id == id)
            return quorum->peers.items[i];
    return NULL;
}

void quorum_learn(struct quorum *quorum, int32_t id, struct str host, int port)
{
    if (id < 0 || port <= 0 || str_empty(host) || host.size >= HOST_MAX)
        return;
    struct quorum_server *server = quorum_server_of(quorum, id);
    if (server && id == quorum->runtime->id && quorum->place_known)
        return;
    if (server) { /* It may have moved. */
        if (server->port != port || !str_is(host, server->host)) {
            server->port = port;
            snprintf(server->host, sizeof server->host, "%.*s", STR_ARG(host));
            peer_move(&quorum_peer_of(quorum, id)->peer, server->host, port);
            channel_follow(quorum);
        }
        return;
    }
    if (quorum->peers.count >= PEERS_MANY && !voters_have(quorum, id))
        return; /* Hearsay, which will come again when there is room. */
    struct quorum_server place = {.id = id, .port = port};
    snprintf(place.host, sizeof place.host, "%.*s", STR_ARG(host));
    add_peer(quorum, &place);
}

static bool is_needed(const struct quorum *quorum, const struct quorum_peer *peer)
{
    return peer->given.port || peer->id == quorum->runtime->id ||
           peer->id == quorum->raft.durable.leader_id || voters_have(quorum, peer->id);
}

/*
 * Whoever looks for a leader would ask each that was ever there, and wait for machines that are long gone.
 * But while it looks any of them may be the one who knows, as the last leader of which its log has not heard.
 */
void quorum_forget_peers(struct quorum *quorum)
{
    if (raft_known_leader(&quorum->raft) < 0 && quorum->peers.count < PEERS_MANY)
        return;
    for (size_t i = quorum->peers.count; i-- > 0;) {
        struct quorum_peer *peer = quorum->peers.items[i];
        if (is_needed(quorum, peer))
            continue;
        vec_remove(&quorum->peers, i);
        peer_free(&peer->peer);
        mem_free(peer);
    }
}

static enum err open_log(struct quorum *quorum, int64_t recovery_point)
{
    const struct config *settings = quorum->runtime->config;
    struct plog_config config = {.segment_bytes = config_int(settings, "metadata.log.segment.bytes"),
                                 .segment_ms = config_int(settings, "metadata.log.segment.ms"),
                                 .index_interval_bytes = 4096,
                                 .segment_index_bytes = 10 << 20,
                                 .retention_ms = -1,
                                 .retention_bytes = -1};
    struct plog_how how = {.disk = quorum->runtime->env->disk,
                           .logger = &quorum->runtime->logger,
                           .dir = quorum->dir,
                           .config = &config,
                           .recovery_point = recovery_point,
                           .start_offset = quorum->snapshot.offset};
    enum err err = plog_open(&how, &quorum->log);
    if (err)
        return err;
    /* A crash has left the log that a leader's snapshot was to replace: nobody committed what it has beyond.
     * One that begins later belongs to a snapshot that could not be read. */
    struct plog *log = quorum->log;
    int32_t last = epochs_last(&log->epochs);
    bool follows = log->start_offset == quorum->snapshot.offset;
    if (follows && (log->end_offset > log->start_offset || last >= 0) && last < quorum->snapshot.epoch)
        err = plog_restart(log, quorum->snapshot.offset);
    return err;
}

static bool names_only_itself(const struct quorum *quorum, const struct listener *own,
                              const struct quorum_server *servers, int count)
{
    const struct quorum_server *only = &servers[0];
    if (count != 1)
        return count == 0;

    bool on_loopback = !*own->host || strcmp(own->host, "0.0.0.0") == 0 || host_is_loopback(own->host);
    bool here = strcmp(only->host, node_host(quorum->view, own)) == 0 ||
                (on_loopback && host_is_loopback(only->host));
    return only->id == quorum->runtime->id || (only->port == own->advertised_port && here);
}

/*
 * The file that comes with Kafka names the node itself as the only place to ask for the quorum. Nobody else
 * could found one then. A node that belongs to a cluster has had its quorum, and must not get another, in
 * which its replicas would be strays: not even if the directory of its metadata is new.
 */
static bool is_on_its_own(const struct quorum *quorum, const struct listener *own,
                          const struct quorum_server *servers, int count)
{
    bool belongs = quorum->log_dirs->metadata_dir->cluster_id != NULL;
    for (size_t i = 0; i < quorum->log_dirs->dirs.count; i++)
        belongs |= quorum->log_dirs->dirs.items[i]->cluster_id != NULL;
    return count == 0 || (names_only_itself(quorum, own, servers, count) && !belongs);
}

/* Who the configuration says are the voters, and where to find them. */
static enum err know_servers(struct quorum *quorum, struct buf *why)
{
    struct quorum_server servers[QUORUM_SERVERS_MAX] = {0};
    int count = 0;
    enum err err = quorum_servers_parse(quorum->runtime->config, servers, &count, why);
    if (err)
        return err;
    const struct listener *own =
        &quorum->view->listeners
             .list[quorum->runtime->roles.controller ? quorum->view->listeners.controller : 0];
    bool listed = config_given(quorum->runtime->config, "controller.quorum.voters") != NULL;
    quorum->names_only_itself =
        quorum->runtime->roles.controller && names_only_itself(quorum, own, servers, count);
    /* A quorum of one. */
    if (quorum->runtime->roles.controller && !listed && is_on_its_own(quorum, own, servers, count)) {
        count = 1;
        servers[0].id = quorum->runtime->id;
        snprintf(servers[0].host, HOST_MAX, "%s", node_host(quorum->view, own));
        servers[0].port = own->advertised_port;
    }
    for (int i = 0; i < count; i++) {
        add_peer(quorum, &servers[i]);
        vec_last(&quorum->peers)->given = servers[i];
        if (servers[i].id >= 0)
            vec_push(&quorum->raft.voters, ((struct raft_voter){.id = servers[i].id}));
    }
    if (quorum->runtime->roles.controller && listed && !quorum_server_of(quorum, quorum->runtime->id)) {
        buf_printf(why,
                   "controller.quorum.voters: must include this node (node.id %d), because process.roles "
                   "contains controller",
                   quorum->runtime->id);
        return ERR_INVALID;
    }
    if (!quorum->runtime->roles.controller && count == 1 && servers[0].id == quorum->runtime->id) {
        buf_printf(why,
                   "controller.quorum.voters: the only voter is this node (node.id %d), but process.roles "
                   "does not contain controller",
                   quorum->runtime->id);
        return ERR_INVALID;
    }
    quorum->place_known = quorum->runtime->roles.controller &&
                          (*own->advertised || (listed && quorum_server_of(quorum, quorum->runtime->id)));
    if (quorum->place_known && !quorum_server_of(quorum, quorum->runtime->id))
        quorum_learn(quorum, quorum->runtime->id, str_of(own->advertised), own->advertised_port);
    return OK;
}

/* ---- damage ---- */

/* So damaged files are called until this node has everything again. */
static const char damaged[] = ".damaged";

static void drop_file(void *context, const char *name)
{
    const struct quorum *quorum = context;
    char path[SEGMENT_PATH_MAX + 256];
    snprintf(path, sizeof path, "%s/%s", quorum->dir, name);
    if (text_ends_with(name, damaged))
        replicas_remove_later(quorum->replicas, path, 0);
}

static void drop_damaged(struct quorum *quorum)
{
    struct disk *disk = quorum->runtime->env->disk;
    enum err err = disk->ops->list(disk, quorum->dir, drop_file, quorum);
    if (err)
        log_event(&quorum->runtime->logger, LOG_WARN, "raft", "cannot delete corrupt metadata files",
                  "dir=%s error=\"%s\"", quorum->dir, err_text(err));
}

void quorum_caught_up(struct quorum *quorum)
{
    if (!quorum->raft.durable.lost_records)
        return;
    raft_on_caught_up(&quorum->raft);
    log_event(&quorum->runtime->logger, LOG_INFO, "raft",
              "the metadata log has caught up with the quorum leader again", "offset=%lld",
              (long long)quorum->log->end_offset);
    drop_damaged(quorum);
}

/*
 * No checksum covers offset and epoch of a batch, and behind the last one no other stands that would show
 * them up. Just by these two a node wins elections (R5). But this log has no gaps, and each epoch begins with
 * a control record, after the node has written down that it knows of it: `known` is the last such.
 */
static enum err check_end(struct quorum *quorum, int32_t known)
{
    struct segment *segment = plog_active(quorum->log);
    struct batch_scan scan;
    struct record_batch batch;
    int64_t next = segment->base;
    int32_t epoch = -1;
    enum err err = segment_scan(segment, next, quorum->log->config.index_interval_bytes, false, &scan);
    while (!err && !(err = scan_next(&scan, &batch))) {
        bool rises = epoch >= 0 && batch.leader_epoch != epoch;
        if (batch.base_offset != next || batch.leader_epoch > known ||
            (rises && !(batch.attributes & BATCH_CONTROL)))
            err = ERR_CORRUPT;
        next = batch_next_offset(&batch);
        epoch = batch.leader_epoch;
    }
    scan_free(&scan);
    return err == ERR_RANGE ? OK : err;
}

/* Snapshot and log. What is committed will be read anyway, and then it is too late to notice. */
static enum err read_metadata(struct quorum *quorum, int32_t known_epoch)
{
    struct scrub scrub;
    const struct rot *rot;
    enum err err = snapshot_load(quorum);
    if (!err)
        err = open_log(quorum, quorum_flushed(quorum));
    if (err)
        return err;
    int64_t from = quorum->view->image->next_offset;
    scrub_begin(&scrub, quorum->log, from, INT64_MAX);
    while (scrub_next(&scrub, quorum->log, &rot))
        scrub_work(&scrub);
    scrub_free(&scrub);
    if (scrub.err)
        return scrub.err;
    if (quorum->log->rotten.count || from < quorum->log->start_offset)
        return ERR_CORRUPT;
    return quorum->has_others ? check_end(quorum, known_epoch) : OK;
}

struct moving {
    struct quorum *quorum;
    enum err err;
};

static void move_aside(void *context, const char *name)
{
    struct moving *moving = context;
    const struct quorum *quorum = moving->quorum;
    struct disk *disk = quorum->runtime->env->disk;
    char from[SEGMENT_PATH_MAX + 256], to[SEGMENT_PATH_MAX + 256 + sizeof damaged];
    snprintf(from, sizeof from, "%s/%s", quorum->dir, name);
    snprintf(to, sizeof to, "%s%s", from, damaged);
    if (!moving->err && strcmp(name, "quorum-state") != 0 && !safety_is_marker(quorum, name) &&
        !text_ends_with(name, damaged))
        moving->err = disk->ops->rename(disk, from, to);
}

/*
 * The others have all of it. First this node writes down that it has no vote until it has everything again,
 * so it does not matter where it dies in what follows. The damaged files stay meanwhile: should the others
 * have worse luck, they are better than nothing.
 */
static enum err start_over(struct quorum *quorum, struct raft_durable *durable)
{
    struct disk *disk = quorum->runtime->env->disk;
    struct moving moving = {.quorum = quorum};
    log_event(&quorum->runtime->logger, LOG_WARN, "raft",
              "the local metadata log is corrupt; fetching it again from the quorum leader. This node cannot "
              "vote until it has caught up",
              "dir=%s", quorum->dir);
    durable->lost_records = true;
    quorum->raft.durable = *durable;
    quorum->raft.flushed_offset = 0;
    quorum->raft.save = true;
    if (quorum->log)
        plog_close(quorum->log);
    quorum->log = NULL;
    enum err err = state_writer_save_now(quorum);
    if (!err)
        err = disk->ops->list(disk, quorum->dir, move_aside, &moving);
    quorum->snapshot = (struct metadata_snapshot){0};
    quorum->voter_sets.count = 0;
    quorum->hooks.adopt(quorum->hooks.owner, image_new());
    return err ? err : moving.err;
}

/* What the operator has to do, where this node must not help itself. */
static enum err explain(const struct quorum *quorum, struct buf *why, enum err err)
{
    buf_printf(why, "%s: cannot read the cluster metadata (%s).", quorum->dir, err_text(err));
    if ((err != ERR_CORRUPT && err != ERR_MISSING) || !quorum->runtime->roles.controller)
        return err;
    if (err == ERR_MISSING)
        buf_printf(why, " If you have moved it, set metadata.log.dir to the directory that has it now.");
    const struct listener *own = &quorum->view->listeners.list[quorum->view->listeners.controller];
    bool asks_several =
        quorum->peers.count > 1 && quorum->peers.items[1]->id < 0; /* For want of a list of voters. */
    if (quorum->has_others || asks_several)
        buf_printf(why,
                   " To recover: delete this directory and the meta.properties next to it, remove the voter "
                   "with `cairn quorum remove %d`, start the node, and once it is running add it back with "
                   "`cairn quorum add %d@%s:%d`. The other controllers must have a quorum leader for this.",
                   quorum->runtime->id, quorum->runtime->id, node_host(quorum->view, own),
                   own->advertised_port);
    else
        buf_printf(why, " No other controller has a copy. Recover the quorum from a broker, and then let "
                        "this node join it: see `cairn help quorum recover`.");
    return err;
}

/* What this node knows, and what it has promised. Brokers that are no controllers have promised nothing. */
static enum err read_all(struct quorum *quorum, struct raft_durable *durable, bool *formed)
{
    bool votes = quorum->runtime->roles.controller;
    enum err err = quorum_load_state(quorum, durable);
    *formed = !err;
    if (err == ERR_CORRUPT)
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft", "the quorum-state file is corrupt",
                  "file=%s/quorum-state", quorum->dir);
    for (size_t i = 0; err && i < quorum->peers.count; i++) /* There is only the configuration to tell. */
        quorum->has_others |=
            quorum->peers.items[i]->id >= 0 && quorum->peers.items[i]->id != quorum->runtime->id;
    if (err && err != ERR_MISSING && (votes || err != ERR_CORRUPT))
        return err;
    quorum->has_others |= durable->lost_records; /* Or it would not have begun that. */
    bool may_start_over = !votes || (*formed && quorum->has_others);
    err = err == ERR_CORRUPT ? err : read_metadata(quorum, *formed ? durable->epoch : INT32_MAX);
    /* Somebody has removed all of it. Who counts on this directory must not get the vote of an empty one. */
    if (!err && votes && !*formed && quorum->log_dirs->metadata_dir->of_voter && quorum->log->end_offset == 0)
        return ERR_MISSING;
    /* No record comes before its epoch is written down, here or in Kafka: so there was such a file. */
    if (!err && votes && !*formed && quorum->log->end_offset > 0)
        *formed = durable->lost_vote = true;
    if (durable->lost_vote && !durable->lost_records)
        log_event(&quorum->runtime->logger, LOG_WARN, "raft",
                  "this controller has lost its quorum-state file and cannot vote until it has heard from "
                  "all other voters; if one is permanently lost, `cairn doctor` says what to do",
                  "dir=%s", quorum->dir);
    if (err != ERR_CORRUPT || !may_start_over)
        return err;
    err = start_over(quorum, durable);
    *formed = true;
    return err ? err : read_metadata(quorum, durable->epoch);
}

static void init_parts(struct quorum *quorum)
{
    quorum->timer.fire = on_raft_timer;
    quorum->fetch_timer.fire = on_fetch_timer;
    quorum->controller_timer.fire = quorum_on_controller_timer;
    list_init(&quorum->knocks);
    list_init(&quorum->fetches);
    list_init(&quorum->waits);
    node_peer_init(quorum->node_peers, &quorum->guide, REMOTE_BROKER, "cairn-quorum");
    node_peer_init(quorum->node_peers, &quorum->probe, REMOTE_CONTROLLER, "cairn-quorum");
    voter_removal_init(quorum);
}

enum err quorum_open(struct quorum *quorum, const char *dir, struct buf *why)
{
    quorum->dir = mem_copy_text(dir, strlen(dir));
    init_parts(quorum);
    enum err err = safety_start(quorum, SAFETY_PREPARE, why);
    if (!err)
        err = quorum->runtime->env->disk->ops->make_dir(quorum->runtime->env->disk, dir);
    if (!err)
        err = know_servers(quorum, why);
    if (err)
        return err;
    struct raft_durable durable = {.leader_id = -1, .voted_id = -1};
    bool formed;
    err = read_all(quorum, &durable, &formed);
    if (!err) { /* What a crash left in the page cache is not on disk yet, and this node will say it is. */
        struct plog_flush flush;
        plog_flush_begin(quorum->log, &flush, true);
        plog_flush_work(&flush);
        err = flush.err;
        if (!err)
            quorum_note_flushed(quorum->runtime->env->disk, dir, flush.end_offset);
        plog_flush_end(quorum->log, &flush);
    }
    if (err)
        return explain(quorum, why, err);
    const struct config *config = quorum->runtime->config;
    quorum->snapshot_bytes = config_int(config, "metadata.log.max.record.bytes.between.snapshots");
    struct raft_config raft = {
        .node_id = quorum->runtime->id,
        .directory = quorum->log_dirs->metadata_dir->quorum_id,
        .election_ms = (int32_t)config_int(config, "controller.quorum.election.timeout.ms"),
        .backoff_ms = (int32_t)config_int(config, "controller.quorum.election.backoff.max.ms"),
        .fetch_ms = (int32_t)config_int(config, "controller.quorum.fetch.timeout.ms"),
        .seed = prng_next(&quorum->runtime->prng),
        /* By the cluster's id, as Kafka's images are started, or by the format step of Kafka's own tool. */
        .consent = bootstrap_wanted(quorum) || config_given(quorum->runtime->config, "cluster.id"),
        .log = {&quorum->log->epochs, &quorum->log->start_offset, &quorum->log->end_offset,
                &quorum->snapshot.epoch}};
    struct raft with_voters = quorum->raft;
    raft_init(&quorum->raft, &raft, formed ? &durable : NULL, with_voters.voters.items,
              with_voters.voters.count, env_now(quorum->runtime->env));
    vec_free(&with_voters.voters);
    quorum->seen_role = RAFT_UNATTACHED;
    quorum->seen_epoch = quorum->raft.durable.epoch;
    if (!durable.lost_records) /* It may have died before it had removed them. */
        drop_damaged(quorum);
    err = voters_scan(quorum);
    /* The voters of `kafka-storage format` do not give a node the vote that a running quorum has denied it.
     */
    quorum->raft.durable.lost_disk |= durable.lost_disk && quorum->log->end_offset == 0;
    return err ? explain(quorum, why, err) : safety_start(quorum, SAFETY_OPEN, why);
}

void quorum_close(struct quorum *quorum)
{
    balancing_stop(quorum);
    controller_free(quorum->controller);
    quorum->controller = NULL; /* Whoever waits for the quorum may look. */
    timer_cancel(&quorum->runtime->timers, &quorum->controller_timer);
    list_each_safe(&quorum->waits, link) {
        list_unlink(link);
        ((struct quorum_wait *)(void *)link)->done((struct quorum_wait *)(void *)link, false);
    }
    spare_image_drop(quorum);
    timer_cancel(&quorum->runtime->timers, &quorum->replay_timer);
    timer_cancel(&quorum->runtime->timers, &quorum->backlog_timer);
    quorum_drop_fetches(quorum);
    state_writer_free(quorum);
    voter_removal_free(quorum);
    voter_checks_free(quorum);
    leader_probe_stop(quorum);
    quorum_scrub_stop(quorum);
    snapshot_fetch_forget(quorum);
    for (size_t i = 0; i < quorum->peers.count; i++) {
        peer_free(&quorum->peers.items[i]->peer);
        mem_free(quorum->peers.items[i]);
    }
    vec_free(&quorum->peers);
    peer_free(&quorum->guide);
    peer_free(&quorum->probe);
    safety_call(close, quorum);
    vec_free(&quorum->brokers);
    vec_free(&quorum->voter_sets);
    timer_cancel(&quorum->runtime->timers, &quorum->timer);
    timer_cancel(&quorum->runtime->timers, &quorum->fetch_timer);
    if (quorum->log)
        plog_close(quorum->log);
    raft_free(&quorum->raft);
    map_free(&quorum->known);
    char *rack;
    for (size_t at = 0; map_next(&quorum->racks, &at, &rack);)
        mem_free(rack);
    map_free(&quorum->racks);
    map_free(&quorum->latecomers);
    mem_free(quorum->dir);
}
