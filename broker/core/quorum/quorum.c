/* quorum.c - the turn of the metadata quorum on this node; see quorum.h. */
#include "broker/core/quorum/quorum.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/core/cluster/identity.h"
#include "broker/core/controller/policies/cluster_rules.h"
#include "broker/core/controller/policies/node_checks.h"
#include "broker/core/quorum/applying.h"
#include "broker/core/quorum/balancing.h"
#include "broker/core/quorum/bootstrap.h"
#include "broker/core/quorum/voter_checks.h"
#include "broker/core/quorum/voter_presence.h"
#include "broker/core/quorum/watchman.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/wall_clock.h"
#include "common/bugs.h"

#include <stdio.h>
#include <stdlib.h>

const struct uuid METADATA_TOPIC_ID = {{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}};

enum { LOST_MS = 5000, LOST_AGAIN_MS = 10000, FLUSH_AGAIN_MS = 1000 };
enum { BATCH_MOST = 200 * 1024 * 1024 }; /* Less than FRAME_MAX of net/peer.c. */

/* ---- writing ---- */

struct quorum_flush {
    struct job job; /* First. */
    struct quorum *quorum;
    struct plog_flush flush;
};

static void flush_work(struct job *job)
{
    struct plog_flush *flush = &((struct quorum_flush *)(void *)job)->flush;
    plog_flush_work(flush);
    if (!flush->err)
        quorum_note_flushed(flush->disk, flush->dir, flush->end_offset);
}

static void flush_done(struct job *job)
{
    struct quorum_flush *done = (struct quorum_flush *)(void *)job;
    struct quorum *quorum = done->quorum;
    enum err err = done->flush.err;
    plog_flush_end(quorum->log, &done->flush);
    quorum->flushing = false;
    int64_t now = env_now(quorum->runtime->env);
    if (now - quorum->flushing_ms < quorum->raft.disk_ms)
        quorum->raft.disk_ms = now - quorum->flushing_ms;
    if (err == ERR_IO) {
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    } else if (err) {
        quorum->flush_ms = now + FLUSH_AGAIN_MS;
        raft_resign(&quorum->raft, now);
    } else {
        raft_excuse_leader(&quorum->raft, now); /* Only now he can be asked again. */
        raft_on_flushed(&quorum->raft,
                        has_bug(BUG_FLUSH_OVERRATED) ? quorum->log->end_offset : quorum->log->recovery_point);
    }
    mem_free(done);
}

void quorum_flush(struct quorum *quorum)
{
    if (quorum->flushing || quorum->log->recovery_point >= quorum->log->end_offset ||
        env_now(quorum->runtime->env) < quorum->flush_ms || quorum->writer.truncation == TRUNCATION_DUE)
        return;
    state_writer_end_truncation(quorum);
    struct quorum_flush *job = mem_zalloc(sizeof *job);
    job->job = (struct job){.work = flush_work, .done = flush_done, .lane = quorum};
    job->quorum = quorum;
    plog_flush_begin(quorum->log, &job->flush, true);
    quorum->flushing = true;
    quorum->flushing_ms = env_now(quorum->runtime->env);
    quorum->runtime->env->ops->submit(quorum->runtime->env, &job->job);
}

bool quorum_still_leads(const struct quorum *quorum)
{
    return quorum->raft.role == RAFT_LEADER && quorum->raft.durable.epoch == quorum->seen_epoch;
}

static void append(struct quorum *quorum, struct batch_writer *writer, int16_t attributes)
{
    struct buf batch = {0};
    int64_t start = quorum->log->end_offset, start_ns = env_now_ns(quorum->runtime->env);
    batch_finish(writer,
                 &(struct batch_meta){.base_offset = quorum->log->end_offset,
                                      .leader_epoch = quorum->raft.durable.epoch,
                                      .attributes = attributes,
                                      .producer_id = -1,
                                      .producer_epoch = -1,
                                      .base_sequence = -1},
                 &batch);
    /* What does not fit into an answer no other node could ever fetch, nor anything behind it. */
    enum err err = batch.size > BATCH_MOST
                       ? ERR_LIMIT
                       : plog_append(quorum->log, batch.data, batch.size, env_now(quorum->runtime->env));
    struct record_batch written;
    if (!err && (attributes & BATCH_CONTROL) && !batch_view(batch.data, batch.size, &written))
        voters_note(quorum, &written, written.base_offset);
    buf_free(&batch);
    windowed_sum_add(&quorum->stats.appended, quorum->log->end_offset - start, env_now(quorum->runtime->env));
    if (!err)
        quorum_stats_time_batch(&quorum->stats, quorum->raft.durable.epoch, quorum->log->end_offset,
                                start_ns);
    if (err == ERR_IO) {
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    } else if (err) {
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
                  "cannot append to the metadata log; resigning as quorum leader", "error=\"%s\"",
                  err_text(err));
        raft_resign(&quorum->raft, env_now(quorum->runtime->env));
    }
}

void quorum_append_control(struct quorum *quorum, struct batch_writer *writer)
{
    struct controller *controller = quorum->controller;
    int64_t end = quorum->log->end_offset;
    append(quorum, writer, BATCH_CONTROL);
    if (controller) /* What it decides stands behind them. */
        controller->image->next_offset += quorum->log->end_offset - end;
}

void quorum_add_control(struct quorum *quorum, struct batch_writer *writer, enum control_type type,
                        const struct wire_message *message, const void *body)
{
    uint8_t key[4] = {0, 0, 0, (uint8_t)type};
    struct buf value = {0};
    /* Kafka reads each as version 0, whatever it says of itself. */
    wire_encode(message, 0, body, &value, NULL);
    batch_add(writer, &(struct record_data){.timestamp = env_wall(quorum->runtime->env),
                                            .key = {key, sizeof key},
                                            .value = {value.data, (int32_t)value.size}});
    buf_free(&value);
}

/* The first record of an epoch: it lets everything before it become committed. */
static void append_leader_change(struct quorum *quorum)
{
    struct arena arena = {0};
    struct batch_writer writer = {0};
    const struct raft *raft = &quorum->raft;
    int32_t count = (int32_t)raft->voters.count;
    struct leader_change_message *change = wire_new(&arena, leader_change_message);
    change->leader_id = quorum->runtime->id;
    wire_array(&arena, &change->voters, leader_change_message_voter, count);
    for (int32_t i = 0; i < count; i++)
        change->voters.items[i].voter_id = raft->voters.items[i].id;
    quorum_add_control(quorum, &writer, CONTROL_LEADER, &leader_change_message_message, change);
    if (quorum->log->end_offset == 0) { /* A new quorum begins with who is in it. */
        struct kraft_version_record *version = wire_new(&arena, kraft_version_record);
        version->kraft_version = KRAFT_VERSION;
        quorum_add_control(quorum, &writer, CONTROL_KRAFT_VERSION, &kraft_version_record_message, version);
        voters_add_first(quorum, &writer);
    }
    append(quorum, &writer, BATCH_CONTROL);
    buf_free(&writer.records);
    arena_free(&arena);
}

bool quorum_append_decided(struct quorum *quorum, int64_t *end)
{
    struct controller *controller = quorum->controller;
    *end = quorum->log->end_offset;
    if (!quorum_still_leads(quorum))
        return true;
    if (controller->decided.count == 0) /* Perhaps because of something that is not committed yet. */
        return quorum->raft.high_watermark < *end;
    append(quorum, &controller->decided, 0);
    *end = quorum->log->end_offset;
    return true;
}

/* ---- the turn ---- */

static void end_controller(struct quorum *quorum)
{
    if (quorum->controller)
        log_event(&quorum->runtime->logger, LOG_INFO, "controller",
                  "Renouncing the leadership: this node is no longer the active controller", "epoch=%d",
                  quorum->raft.durable.epoch);
    balancing_stop(quorum);
    controller_free(quorum->controller);
    quorum->controller = NULL;
    quorum->controller_due = false;
    timer_cancel(&quorum->runtime->timers, &quorum->controller_timer);
}

void quorum_brief_time(const struct quorum *quorum)
{
    struct cut_times times = wall_clock_cut_times(quorum->replicas);
    quorum->controller->wall_ms = times.wall_ms;
    quorum->controller->cut_ahead_ms = times.cut_ms - times.wall_ms;
    quorum->controller->deletions.stamp_ms = replicas_stamp(quorum->replicas);
    quorum->controller->holds.agreed_ms = replicas_wall(quorum->replicas);
}

void quorum_brief_controller(struct quorum *quorum)
{
    struct controller *controller = quorum->controller;
    quorum_brief_time(quorum);
    controller->wall_is_doubted =
        env_wall(quorum->runtime->env) - CLOCK_TOLERANCE_MS > replicas_wall(quorum->replicas);
    voter_presence_brief_controller(quorum);
}

void quorum_on_controller_timer(struct timer *timer)
{
    struct quorum *quorum = container_of(timer, struct quorum, controller_timer);
    if (!quorum->controller)
        return;
    int64_t now = env_now(quorum->runtime->env), end;
    quorum_brief_controller(quorum);
    watchman_listen(quorum, now - timer->at_ms);
    node_checks_review(quorum->controller);
    safety_call(on_controller_tick, quorum);
    cluster_rules_tick(quorum->controller, now);
    if (quorum->controller->image->deleted.count > 0)
        quorum->controller->deletions.expiry_ms =
            wall_clock_for_retention(quorum->replicas, deleted_retention_ms(&quorum->controller->settings));
    controller_tick(quorum->controller, now);
    quorum_append_decided(quorum, &end);
    int64_t next = controller_deadline(quorum->controller),
            rules = cluster_rules_deadline(quorum->controller);
    next = rules < next ? rules : next;
    timer_set(&quorum->runtime->timers, timer, next > now ? next : now + 1);
}

static void forget_question(struct quorum *quorum)
{
    bool asked = quorum->fetching || quorum->incoming;
    leader_probe_stop(quorum);
    quorum->fetching = NULL;
    snapshot_fetch_forget(quorum);
    quorum->portion = 0;
    /* An answer that is half here would be waited for, and on a narrow line the next ones would pile up. */
    for (size_t i = 0; asked && i < quorum->peers.count; i++)
        if (quorum->peers.items[i]->peer.stream.partial)
            peer_disconnect(&quorum->peers.items[i]->peer);
}

static void note_role(struct quorum *quorum)
{
    struct raft *raft = &quorum->raft;
    if (raft->role == quorum->seen_role && raft->durable.epoch == quorum->seen_epoch)
        return;
    bool told = raft->role == RAFT_LEADER || raft->role == RAFT_FOLLOWER || quorum->seen_role == RAFT_LEADER;
    log_event(&quorum->runtime->logger, told ? LOG_INFO : LOG_DEBUG, "raft",
              "Completed transition to a new role or epoch in the metadata quorum",
              "role=%s epoch=%d leader=%d", raft_role_name(raft->role), raft->durable.epoch,
              raft->durable.leader_id);
    if (raft->role == RAFT_LEADER || raft->role == RAFT_FOLLOWER)
        quorum->hooks.on_leader(quorum->hooks.owner, raft->durable.leader_id, raft->durable.epoch);
    if (!has_bug(BUG_CONTROLLER_STAYS) || raft->durable.epoch != quorum->seen_epoch)
        end_controller(quorum);
    quorum->seen_role = raft->role;
    quorum->seen_epoch = raft->durable.epoch;
    quorum->seen_end = -1; /* Whoever waits for records here must look elsewhere. */
    timer_cancel(&quorum->runtime->timers, &quorum->fetch_timer); /* The pause was for the last leader... */
    forget_question(quorum); /* ...and so was the question: if he hangs, it would hold up the next one. */
    quorum->change_due = raft->role == RAFT_LEADER;
    if (raft->role == RAFT_LEADER) {
        quorum->controller_due = true;
        quorum->is_accepted = true;
        safety_call(on_accepted, quorum, NULL, 0);
        map_free(&quorum->known);
    }
    channel_follow(quorum);
}

/*
 * The only voter leads without having asked anybody, and so before its epoch is written down. After a power
 * failure it would take that epoch again, and write other records in it (R4).
 */
static void begin_epoch(struct quorum *quorum)
{
    int64_t watermark = quorum->raft.high_watermark;
    if (!quorum->change_due || !state_writer_settle(quorum))
        return;
    quorum->change_due = false;
    if (has_bug(BUG_LEADER_TIDIES) && watermark > 0 && plog_cut_end(quorum->log, watermark))
        return;
    append_leader_change(quorum);
}

/* Brokers need one in common, and whoever knows it sees which users there are: see cluster/security.c. */
static void make_secret(struct quorum *quorum)
{
    uint8_t random[32];
    struct buf text = {0};
    if (image_config(quorum->controller->image, RESOURCE_SECRET, STR(""), SECRET_SALTS))
        return;
    quorum->runtime->env->ops->random(quorum->runtime->env, random, sizeof random);
    buf_put_base64(&text, random, sizeof random);
    controller_set_config(quorum->controller, RESOURCE_SECRET, STR(""), STR(SECRET_SALTS),
                          (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

/* A new cluster would know none of the topics of which there are replicas here, and remove them. */
static bool has_lost_cluster(struct quorum *quorum)
{
    if (quorum->view->image->cluster_id || !quorum->replicas->partitions.count)
        return false;
    log_event(&quorum->runtime->logger, LOG_ERROR, "broker",
              "shutting down because the log directories hold replicas but the cluster metadata is missing. "
              "Restore the metadata log directory, or move these replicas away to start a new cluster",
              "metadata=%s replicas=%zu", quorum->dir, quorum->replicas->partitions.count);
    quorum->runtime->failed = true;
    return true;
}

/* A new controller starts from the applied metadata. Until then the cluster would have none. */
static void resign_if_unapplied(struct quorum *quorum)
{
    enum { UNAPPLIED_MS_MAX = 1000 };
    int64_t now = env_now(quorum->runtime->env);
    if (quorum->raft.role != RAFT_LEADER || quorum->raft.voters.count < 2 ||
        now - quorum->unapplied_ms < UNAPPLIED_MS_MAX)
        return;

    log_event(
        &quorum->runtime->logger, LOG_WARN, "raft",
        "cannot become the active controller while an event loop is stalled; resigning as quorum leader",
        "epoch=%d", quorum->raft.durable.epoch);
    raft_resign(&quorum->raft, now);
    note_role(quorum);
}

static void start_controller(struct quorum *quorum)
{
    int64_t end;
    if (quorum->controller_due && quorum->unapplied_ms)
        resign_if_unapplied(quorum);
    if (!quorum->controller_due || quorum->raft.role != RAFT_LEADER ||
        quorum->raft.high_watermark <= quorum->raft.epoch_start ||
        quorum->view->image->next_offset < quorum->log->end_offset)
        return;
    quorum->controller_due = false;
    if (has_lost_cluster(quorum))
        return;
    quorum->controller = controller_new(
        controller_policies, spare_image_or_committed(quorum), quorum->runtime->config, quorum->runtime->id,
        &quorum->runtime->logger, prng_next(&quorum->runtime->prng), env_now(quorum->runtime->env));
    spare_image_drop(quorum);
    safety_call(on_controller_start, quorum);
    quorum_brief_time(quorum);
    controller_expects(quorum->controller, quorum->raft.silent_id,
                       leader_probe_early_ms(quorum, leader_probe_fetch_wait_ms(quorum)));
    controller_misses(quorum->controller, quorum->raft.silent_id, quorum->raft.silent_ms);
    quorum->raft.silent_id = -1; /* That was said. */
    log_event(&quorum->runtime->logger, LOG_INFO, "controller", "Becoming the active controller",
              "epoch=%d offset=%lld", quorum->raft.durable.epoch,
              (long long)quorum->view->image->next_offset);
    if (!quorum->view->image->cluster_id) {
        uint8_t random[16];
        int16_t levels[FEATURES_MAX];
        quorum->runtime->env->ops->random(quorum->runtime->env, random, sizeof random);
        controller_found_cluster(quorum->controller, str_of(node_cluster_id(quorum->log_dirs)), random,
                                 bootstrap_levels(quorum, levels) ? levels : NULL);
        bootstrap_users(quorum);
    }
    make_secret(quorum);
    quorum_append_decided(quorum, &end);
    timer_set(&quorum->runtime->timers, &quorum->controller_timer, env_now(quorum->runtime->env));
    watchman_look_around(quorum);
    balancing_start(quorum);
}

/*
 * Have all living brokers heard that it is committed? Then a client finds it wherever he asks next. Who is to
 * come back into service in a moment counts: he may not even have noticed that he was out of it.
 */
static bool is_spread(struct quorum *quorum, int64_t offset)
{
    const struct image *image = quorum->controller ? quorum->controller->image : quorum->view->image;
    struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        int32_t id = broker->info.id;
        bool serves = !broker->info.fenced || image_broker_alive(quorum->view->image, id);
        if (serves && id != quorum->runtime->id && (intptr_t)map_get_int(&quorum->known, id) - 1 < offset)
            return false;
    }

    /* A stalled loop is not waited for: other admin requests may be queued behind this one. */
    return !quorum->unapplied_ms || quorum->view->image->next_offset >= offset ||
           loops_most_stalled(quorum->replicas->loops);
}

static void complete_waits(struct quorum *quorum)
{
    int64_t now = env_now(quorum->runtime->env);
    list_each_safe(&quorum->waits, link) {
        struct quorum_wait *wait = (struct quorum_wait *)(void *)link;
        bool lost = wait->epoch != quorum->raft.durable.epoch || quorum->raft.role != RAFT_LEADER;
        bool committed = !lost && quorum->raft.high_watermark >= wait->offset;
        if (!lost && (!committed || (now < wait->spread_until_ms && !is_spread(quorum, wait->offset))))
            continue;
        /* A client that creates topic after topic must not get ahead of the disk. */
        if (committed && wait->spread_until_ms && backlog_has_work_below(quorum->replicas, wait->offset) &&
            !loops_most_stalled(quorum->replicas->loops))
            continue;
        list_unlink(link);
        wait->done(wait, committed);
    }
}

void quorum_wait_for(struct quorum *quorum, struct quorum_wait *wait, int64_t offset, int64_t spread_ms)
{
    wait->offset = offset;
    wait->epoch = quorum->raft.durable.epoch;
    wait->spread_until_ms =
        spread_ms && !has_bug(BUG_NEWS_UNSPREAD) ? env_now(quorum->runtime->env) + spread_ms : 0;
    list_push(&quorum->waits, &wait->link);
}

static void arm(struct quorum *quorum)
{
    int64_t next = quorum->raft.deadline_ms;
    list_each(&quorum->waits, link) {
        const struct quorum_wait *wait = (struct quorum_wait *)(void *)link;
        if (wait->spread_until_ms && wait->spread_until_ms < next &&
            wait->spread_until_ms > env_now(quorum->runtime->env))
            next = wait->spread_until_ms;
    }
    if (!timer_is_set(&quorum->timer) || quorum->timer.at_ms != next)
        timer_set(&quorum->runtime->timers, &quorum->timer, next);
}

static const char *why_lost(const struct quorum *quorum)
{
    struct safety_status status = safety_status(quorum);
    if (status.is_blocked)
        return status.blocked_advice;
    if (quorum->runtime->roles.controller && !quorum->raft.voters.count &&
        !quorum->replicas->partitions.count)
        return "the metadata quorum has no known leader. If this node joins a cluster or replaces one of its "
               "nodes, start the other controllers and check controller.quorum.bootstrap.servers. Only for a "
               "new cluster, set controller.quorum.voters or run `kafka-storage format` with --standalone or "
               "--initial-controllers";
    if (quorum->raft.durable.lost_vote)
        return "the metadata quorum has no known leader, and this node cannot vote until it has heard from "
               "all other voters. If a voter is permanently lost and the rest are not a majority, see "
               "`cairn help quorum recover`";
    if (raft_lacks_committed(&quorum->raft))
        return "the metadata quorum has no known leader, and this controller's metadata log is an older "
               "copy. Start the other controllers, or put the newer volume back. See 'A controller was "
               "rolled back' in the operations manual";
    if (quorum->runtime->roles.controller && quorum->raft.durable.lost_records)
        return "the metadata quorum has no known leader, and this node cannot vote until it has caught up "
               "with a leader. If the other voters are not a majority, see `cairn help quorum recover`";
    return "the metadata quorum has no known leader; check that a majority of the controllers is running and "
           "reachable";
}

/* An operator who waits for this node wants to know for whom it waits. */
static void tell_if_lost(struct quorum *quorum)
{
    const struct raft *raft = &quorum->raft;
    int64_t now = env_now(quorum->runtime->env);
    if (raft_known_leader(raft) >= 0 || quorum->lost_ms == 0) {
        quorum->lost_ms = now + LOST_MS;
        return;
    }
    if (now < quorum->lost_ms)
        return;
    quorum->lost_ms = now + LOST_AGAIN_MS;
    struct buf silent = {0};
    for (size_t i = 0; i < quorum->peers.count; i++) {
        const struct quorum_peer *peer = quorum->peers.items[i];
        const struct raft_voter *voter =
            raft->role == RAFT_FORMING ? raft_voter_of(&quorum->raft, peer->id) : NULL;
        if (peer->id != quorum->runtime->id && (voter ? !voter->ready : !peer->peer.connected))
            buf_printf(&silent, "%s%s:%d", silent.size ? "," : "", peer->peer.host, peer->peer.port);
    }
    log_event(&quorum->runtime->logger, LOG_WARN, "raft", why_lost(quorum), "role=%s silent=%s",
              raft_role_name(raft->role), silent.size ? (char *)silent.data : "-");
    buf_free(&silent);
}

void quorum_settle(struct quorum *quorum)
{
    struct raft *raft = &quorum->raft;
    snapshot_fetch_settle(quorum);
    quorum_scrub_settle(quorum);
    note_role(quorum);
    begin_epoch(quorum);
    if (raft_recall(raft, env_now(quorum->runtime->env)))
        log_event(&quorum->runtime->logger, LOG_INFO, "raft",
                  "this controller has heard from all other voters and can vote again", "epoch=%d",
                  raft->durable.epoch);
    voter_checks_settle(quorum);
    if (!state_writer_settle(quorum))
        return;
    node_note_vote(quorum);
    voters_complete(quorum);
    enrol_settle(quorum);
    safety_call(settle, quorum);
    quorum_flush(quorum);
    quorum_apply_committed(quorum);
    start_controller(quorum);
    quorum_send_all(quorum);
    /* To look at a voter's request again can commit more. Whoever is told of that finds it here, too. */
    while (quorum->seen_end != quorum->log->end_offset || quorum->seen_watermark != raft->high_watermark) {
        quorum->seen_end = quorum->log->end_offset;
        quorum->seen_watermark = raft->high_watermark;
        quorum_stats_on_commit(&quorum->stats, raft->durable.epoch, raft->high_watermark,
                               env_now_ns(quorum->runtime->env));
        quorum_answer_fetches(quorum);
        quorum_apply_committed(quorum);
    }
    if (quorum->runtime->timers.listened)
        quorum_answer_overdue(quorum);
    complete_waits(quorum);
    voters_settle(quorum);
    quorum_forget_peers(quorum);
    voters_ask(quorum);
    quorum_fetch_next(quorum);
    quorum_seek(quorum);
    safety_call(end_turn, quorum);
    snapshot_make_if_due(quorum);
    snapshot_remove_garbage(quorum);
    spare_image_settle(quorum);
    tell_if_lost(quorum);
    arm(quorum);
}

void quorum_start(struct quorum *quorum)
{
    quorum_scrub_start(quorum);
    quorum_settle(quorum);
}
