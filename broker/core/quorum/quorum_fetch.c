/*
 * quorum_fetch.c - how metadata gets from the leader to everybody else.
 *
 * A fetch waits at the leader until there are records for it, or until the follower does not know yet
 * how far the log is committed (KIP-1166): so news of a commit costs one way and no timer.
 *
 * The leader hears of a follower only by its next question. So one that is far behind asks for no more than
 * its line brings in a part of the fetch time-out: a little at first, and more with each quick answer.
 */
#include "broker/core/cluster/identity.h"
#include "broker/core/controller/controller.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/quorum/voter_removal.h"
#include "broker/core/replica/replicas.h"
#include "common/bugs.h"

enum { PORTION_MIN = 16 * 1024, PORTION_GROWTH = 4 };

/* ---- the leader ---- */

struct waiting {
    struct raft_fetch fetch;
    int64_t known_watermark;
    int32_t max_bytes;
    struct quorum *quorum; /* Set when the request is parked. */
};

static int16_t error_of(enum raft_verdict verdict)
{
    return verdict == RAFT_FENCED          ? KE_FENCED_LEADER_EPOCH
           : verdict == RAFT_UNKNOWN_EPOCH ? KE_UNKNOWN_LEADER_EPOCH
           : verdict == RAFT_OK            ? KE_NONE
                                           : KE_NOT_LEADER_OR_FOLLOWER;
}

static void reject(struct request *request, int16_t error)
{
    struct fetch_response *response = wire_new(&request->arena, fetch_response);
    response->error_code = error;
    request_reply(request, response);
}

/* false: nothing new for it, so it can wait. */
static bool answer(struct quorum *quorum, struct request *request, bool now)
{
    struct raft *raft = &quorum->raft;
    struct waiting *waiting = request->context;
    struct raft_fetch_answer answer;
    raft_on_fetch(raft, env_now(quorum->runtime->env), &waiting->fetch, &answer);
    snapshot_note_fetch(quorum, &waiting->fetch, &answer);
    bool news = answer.verdict || answer.diverged || answer.snapshot ||
                waiting->fetch.offset < quorum->log->end_offset ||
                waiting->known_watermark < raft->high_watermark;
    if (!news && !now)
        return false;

    struct arena *arena = &request->arena;
    struct fetch_response *response = wire_new(arena, fetch_response);
    wire_array(arena, &response->topics, fetch_response_topic, 1);
    response->topics.items[0].topic = STR(METADATA_TOPIC);
    response->topics.items[0].topic_id = METADATA_TOPIC_ID;
    wire_array(arena, &response->topics.items[0].partitions, fetch_response_partition, 1);
    struct fetch_response_partition *partition = &response->topics.items[0].partitions.items[0];
    partition->error_code = error_of(answer.verdict);
    partition->high_watermark = raft->high_watermark;
    partition->log_start_offset = quorum->log->start_offset;
    partition->current_leader.leader_id = raft_known_leader(raft);
    partition->current_leader.leader_epoch = raft->durable.epoch;
    partition->records.size = 0;
    const struct quorum_server *leader = quorum_server_of(quorum, raft->durable.leader_id);
    if (leader) {
        wire_array(arena, &response->node_endpoints, fetch_response_node_endpoint, 1);
        response->node_endpoints.items[0] =
            (struct fetch_response_node_endpoint){leader->id, str_of(leader->host), leader->port, STR_NULL};
    }
    safety_call(describe_response, quorum, response, arena);
    if (answer.diverged) {
        partition->diverging_epoch.epoch = answer.common.epoch;
        partition->diverging_epoch.end_offset = answer.common.offset;
    } else if (answer.snapshot) {
        partition->snapshot_id.end_offset = quorum->snapshot.offset;
        partition->snapshot_id.epoch = quorum->snapshot.epoch;
    } else if (!answer.verdict) {
        struct plog_want want = {waiting->fetch.offset, quorum->log->end_offset, waiting->max_bytes,
                                 .whole_batch = true};
        struct plog_slice slice;
        if (plog_read(quorum->log, &want, &slice))
            partition->error_code = KE_KAFKA_STORAGE_ERROR;
        else if (slice.size)
            partition->records = (struct records){.size = slice.size, .file = slice.file, .pos = slice.pos};
    }
    if ((partition->records.size || answer.snapshot) && waiting->fetch.id >= 0)
        quorum_scrub_given(quorum, waiting->fetch.id, waiting->fetch.offset);
    request_reply(request, response);
    return true;
}

struct parked {
    struct list link; /* First: in quorum->fetches. */
    struct request *request;
};

static void expire(struct timer *timer)
{
    struct request *request = container_of(timer, struct request, timer);
    struct quorum *quorum = ((const struct waiting *)request->context)->quorum;
    list_each_safe(&quorum->fetches, link) {
        struct parked *parked = (struct parked *)(void *)link;
        if (parked->request != request)
            continue;
        list_unlink(link);
        if (request->conn)
            answer(quorum, request, true);
        else /* It would count as a sign of life. */
            request_done(request);
        mem_free(parked);
        return;
    }
}

void quorum_answer_fetches(struct quorum *quorum)
{
    list_each_safe(&quorum->fetches, link) {
        struct parked *parked = (struct parked *)(void *)link;
        bool gone = parked->request->conn == NULL;
        if (gone)
            request_done(parked->request);
        if (gone || answer(quorum, parked->request, false)) {
            list_unlink(link);
            mem_free(parked);
        }
    }
}

void quorum_answer_overdue(struct quorum *quorum)
{
    if (quorum->raft.role != RAFT_LEADER || !quorum_is_fresh(quorum))
        return;
    int64_t now = env_now(quorum->runtime->env);
    list_each_safe(&quorum->fetches, link) {
        struct request *request = ((struct parked *)(void *)link)->request;
        if (!request->conn || request->timer.at_ms > now)
            continue;
        answer(quorum, request, true);
        list_unlink(link);
        mem_free(link);
    }
}

void quorum_answer_all(struct quorum *quorum)
{
    list_each_safe(&quorum->fetches, link) {
        struct request *request = ((struct parked *)(void *)link)->request;
        int16_t error = safety_verdict(quorum, SAFETY_PARKED_FETCH, request);
        if (!request->conn)
            request_done(request);
        else if (error)
            reject(request, error);
        else
            answer(quorum, request, true);
        list_unlink(link);
        mem_free(link);
    }
}

void quorum_drop_fetches(struct quorum *quorum)
{
    list_each_safe(&quorum->fetches, link) {
        list_unlink(link);
        request_done(((struct parked *)(void *)link)->request);
        mem_free(link);
    }
}

/* Only of brokers, as anybody can name ever new ids. The largest number says that he tells none (KIP-1166).
 */
static void note_known(struct quorum *quorum, int32_t id, int64_t watermark)
{
    if (image_broker(quorum->controller ? quorum->controller->image : quorum->view->image, id))
        map_put_int(&quorum->known, id,
                    (void *)(intptr_t)(watermark < 0 || watermark == INT64_MAX ? 1 : watermark + 1));
}

/* A voter that is not a broker registers no rack, so DescribeQuorum has it from here. */
static void note_rack(struct quorum *quorum, int32_t id, struct str rack)
{
    char *known = map_get_int(&quorum->racks, id);
    bool is_same = known ? str_is(rack, known) : str_empty(rack);
    if (is_same || !raft_voter_of(&quorum->raft, id))
        return;

    map_put_int(&quorum->racks, id, mem_copy_str(str_empty(rack) ? STR("") : rack));
    mem_free(known);
}

void quorum_on_fetch(struct quorum *quorum, struct request *request)
{
    const struct fetch_request *asked = request->body;
    const struct fetch_request_partition *partition = &asked->topics.items[0].partitions.items[0];
    int32_t id = request->version >= 15 ? asked->replica_state.replica_id : asked->replica_id;
    int16_t error = safety_verdict(quorum, SAFETY_SCREEN_FETCH, request);
    if (error == SAFETY_ANSWERED)
        return;
    if (!error && node_is_stranger(quorum->log_dirs, asked->cluster_id, request))
        error = KE_INCONSISTENT_CLUSTER_ID;
    if (!error)
        error = safety_verdict(quorum, SAFETY_ADMIT_FETCH, request);
    if (error) {
        reject(request, error);
        return;
    }
    struct waiting *waiting = arena_alloc(&request->arena, sizeof *waiting);
    *waiting = (struct waiting){.fetch = {.id = id,
                                          .directory = partition->replica_directory_id,
                                          .epoch = partition->current_leader_epoch,
                                          .offset = partition->fetch_offset,
                                          .last_epoch = partition->last_fetched_epoch},
                                .known_watermark = partition->high_watermark,
                                .max_bytes = partition->partition_max_bytes};
    request->context = waiting;
    voter_removal_on_fetch(quorum, &waiting->fetch);
    safety_verdict(quorum, SAFETY_COUNT_FETCH, request);
    if (id >= 0)
        request->conn->broker_id = id; /* For the watchman: a follower keeps this connection all its life. */
    if (id >= 0 && quorum->controller) {
        controller_hears(quorum->controller, id, env_now(quorum->runtime->env));
        controller_expects(quorum->controller, id, leader_probe_early_ms(quorum, asked->max_wait_ms));
    }
    if (id >= 0 && quorum->raft.role == RAFT_LEADER) {
        note_known(quorum, id, partition->high_watermark);
        note_rack(quorum, id, asked->rack_id);
        quorum->hooks.on_contact(quorum->hooks.owner, id);
    }
    /* A voter that was removed as he stood for election could never follow this leader, and nobody asks him
     * for his epoch any more. Who is further ahead than that knows another quorum than this one. */
    struct raft *raft = &quorum->raft;
    if (raft->role == RAFT_LEADER && waiting->fetch.epoch == (int64_t)raft->durable.epoch + 1)
        raft_on_epoch(raft, env_now(quorum->runtime->env), waiting->fetch.epoch, -1);
    if (answer(quorum, request, asked->max_wait_ms <= 0))
        return;
    struct parked *parked = mem_zalloc(sizeof *parked);
    parked->request = request;
    waiting->quorum = quorum;
    list_push(&quorum->fetches, &parked->link);
    request->timer.fire = expire;
    timer_set(&quorum->runtime->timers, &request->timer, env_now(quorum->runtime->env) + asked->max_wait_ms);
}

/* ---- the follower ---- */

struct fetching {
    struct quorum *quorum;
    struct quorum_peer *from;
    int64_t offset; /* Where the log ended when it was asked. */
    int64_t asked_ms;
    int32_t wait_ms;
    bool is_keep_alive; /* See is_keep_alive_due(). */
};

void quorum_pause_fetching(struct quorum *quorum)
{
    timer_set(&quorum->runtime->timers, &quorum->fetch_timer,
              env_now(quorum->runtime->env) +
                  config_int(quorum->runtime->config, "controller.quorum.retry.backoff.ms"));
}

void quorum_note_portion(struct quorum *quorum, int32_t bytes, int64_t asked_ms)
{
    int64_t took_ms = env_now(quorum->runtime->env) - asked_ms, aim_ms = quorum->raft.config.fetch_ms / 4;
    quorum->portion =
        took_ms * PORTION_GROWTH > aim_ms ? bytes * aim_ms / took_ms : (int64_t)bytes * PORTION_GROWTH;
}

int32_t quorum_portion(const struct quorum *quorum, const char *most_key)
{
    int64_t most = config_int(quorum->runtime->config, most_key);
    int64_t portion = quorum->portion > PORTION_MIN ? quorum->portion : PORTION_MIN;
    return (int32_t)(portion < most ? portion : most);
}

static void take_records(struct quorum *quorum, const struct fetch_response_partition *partition)
{
    const struct records *records = &partition->records;
    struct record_batch batch;
    size_t whole = 0, size = records->size > 0 ? (size_t)records->size : 0;
    int64_t start = quorum->log->end_offset, next = start;
    enum err err = OK;
    while (!err && whole < size && !(err = batch_view(records->data + whole, size - whole, &batch))) {
        if (!batch_crc_ok(&batch) || batch.base_offset != next)
            err = ERR_CORRUPT;
        else if (batch.leader_epoch > quorum->raft.durable.epoch) /* See find_whole() in replica/follow.c. */
            err = whole ? ERR_RANGE : ERR_CORRUPT;
        else
            whole += (size_t)batch.size;
        next = batch_next_offset(&batch);
    }
    if (whole && (!err || err == ERR_RANGE))
        err = plog_append(quorum->log, records->data, whole, env_now(quorum->runtime->env));
    windowed_sum_add(&quorum->stats.fetched, quorum->log->end_offset - start, env_now(quorum->runtime->env));
    for (size_t at = 0; !err && at < whole && !batch_view(records->data + at, whole - at, &batch);
         at += (size_t)batch.size)
        voters_note(quorum, &batch, batch.base_offset);
    if (err == ERR_IO) {
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    } else if (err && err != ERR_RANGE) {
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
                  "cannot append fetched records to the metadata log", "error=\"%s\"", err_text(err));
        quorum_pause_fetching(quorum);
    }
}

static void contradicted(struct quorum *quorum, int64_t end)
{
    log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
              "the quorum leader's log diverges from metadata that this node has already committed",
              "end=%lld", (long long)end);
    quorum->runtime->failed = true;
}

/* It takes the place of the whole log. */
static void ask_for_snapshot(struct quorum *quorum, struct metadata_snapshot id)
{
    if (id.offset < quorum->raft.high_watermark && id.offset < quorum->log->end_offset)
        contradicted(quorum, id.offset);
    else
        snapshot_fetch(quorum, id);
}

static void cut_back(struct quorum *quorum, struct epoch_start common)
{
    /* The largest offset that both logs can share: the end of the common epoch in the shorter one. */
    struct epoch_start mine = epochs_end_of(&quorum->log->epochs, common.epoch, quorum->log->end_offset);
    int64_t end = mine.epoch == common.epoch && mine.offset < common.offset ? mine.offset : common.offset;
    if (mine.epoch >= 0 && mine.epoch < common.epoch)
        end = mine.offset;
    /* A leader has all that he wrote himself. Unless he is another one, of a cluster that was begun anew. */
    bool his_own = end < quorum->log->end_offset &&
                   epochs_at(&quorum->log->epochs, quorum->log->end_offset - 1) == quorum->raft.durable.epoch;
    if (his_own || end < quorum->raft.high_watermark || end < quorum->snapshot.offset) {
        contradicted(quorum, end);
        return;
    }
    /* `end` may be amid a batch, and then all of it goes; but nothing that is committed. */
    int64_t least = quorum->raft.high_watermark < end ? quorum->raft.high_watermark : end;
    if (!state_writer_allows_truncation(quorum, least))
        return;
    log_event(&quorum->runtime->logger, LOG_INFO, "raft",
              "Truncating the metadata log to match the quorum leader", "from=%lld to=%lld",
              (long long)quorum->log->end_offset, (long long)end);
    enum err err = plog_begin_cut(quorum->log, end);
    state_writer_end_truncation(quorum);
    if (err_may_pass(err)) {
        quorum_pause_fetching(quorum);
    } else if (err) {
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    } else {
        raft_on_flushed(&quorum->raft, quorum->log->recovery_point);
        voters_cut(quorum, quorum->log->end_offset);
    }
}

static bool is_usable(const struct fetch_response *response)
{
    if (response->error_code || response->topics.count != 1 ||
        response->topics.items[0].partitions.count != 1)
        return false;
    const struct fetch_response_partition *partition = &response->topics.items[0].partitions.items[0];
    int64_t snapshot = partition->snapshot_id.end_offset;
    return (partition->diverging_epoch.epoch < 0 || partition->diverging_epoch.end_offset >= 0) &&
           (partition->snapshot_id.epoch < 0 || (snapshot >= 0 && snapshot < INT64_MAX / 2));
}

static void learn_endpoints(struct quorum *quorum, const struct fetch_response *response)
{
    for (int32_t i = 0; i < response->node_endpoints.count; i++)
        quorum_learn(quorum, response->node_endpoints.items[i].node_id,
                     response->node_endpoints.items[i].host, response->node_endpoints.items[i].port);
}

static bool is_from_leader(const struct raft *raft, int32_t id,
                           const struct fetch_response_partition *partition)
{
    return !partition->error_code && raft->role == RAFT_FOLLOWER && raft->durable.leader_id == id &&
           partition->current_leader.leader_epoch == raft->durable.epoch;
}

static void on_fetched(void *context, enum err err, void *body, struct arena *arena)
{
    struct fetching *fetching = context;
    struct quorum *quorum = fetching->quorum;
    struct raft *raft = &quorum->raft;
    struct quorum_peer *from = fetching->from;
    int32_t leader_id = from->id;
    int64_t offset = fetching->offset, asked_ms = fetching->asked_ms, now = env_now(quorum->runtime->env);
    const struct fetch_response *response = body;
    bool late = quorum->fetching != fetching; /* Another leader was asked meanwhile. */
    bool is_keep_alive = fetching->is_keep_alive;
    (void)arena;
    if (!err) { /* Also from a leader that was given up too soon: the next one gets more time. */
        raft_note_delay(raft, now, now - asked_ms - fetching->wait_ms);
        raft_on_response(raft, leader_id);
        safety_call(on_any_response, quorum, from, response);
    }
    mem_free(fetching);
    if (late)
        return;
    leader_probe_stop(quorum);
    quorum->fetching = NULL;
    if (!err)
        safety_call(on_response, quorum, response);
    if (!err && response->error_code == KE_INCONSISTENT_CLUSTER_ID && !response->is_other_restore)
        node_turned_away(quorum->log_dirs, &from->peer);
    if (err || !is_usable(response)) {
        quorum->portion = 0;
        quorum_pause_fetching(quorum);
        return;
    }
    learn_endpoints(quorum, response);
    const struct fetch_response_partition *partition = &response->topics.items[0].partitions.items[0];
    quorum_note_portion(quorum, partition->records.size, asked_ms);
    raft_on_epoch(raft, now, partition->current_leader.leader_epoch, partition->current_leader.leader_id);
    if (partition->error_code == KE_NOT_LEADER_OR_FOLLOWER &&
        partition->current_leader.leader_epoch == raft->durable.epoch) {
        raft_on_leader_gone(raft, now, leader_id);
        quorum->hooks.on_resigned(quorum->hooks.owner, leader_id);
    }
    /* What this node has written since, while it led itself, is not what the leader compared with its log. */
    if (!is_from_leader(raft, leader_id, partition) || offset != quorum->log->end_offset) {
        if (partition->error_code)
            quorum_pause_fetching(quorum);
        else if (is_keep_alive && is_from_leader(raft, leader_id, partition))
            raft_on_fetched(raft, now, leader_id, raft->high_watermark);
        return;
    }
    if (raft->save) /* No record comes before its epoch is written down: see check_end(). It is asked again.
                     */
        return;
    /* The leader's tells nothing of this log unless the two agree. */
    int64_t watermark = has_bug(BUG_WATERMARK_TRUSTED) ? partition->high_watermark : raft->high_watermark;
    if (partition->diverging_epoch.epoch >= 0)
        cut_back(quorum, (struct epoch_start){partition->diverging_epoch.epoch,
                                              partition->diverging_epoch.end_offset});
    else if (partition->snapshot_id.epoch >= 0)
        ask_for_snapshot(quorum, (struct metadata_snapshot){partition->snapshot_id.end_offset,
                                                            partition->snapshot_id.epoch});
    else {
        if (partition->records.size <= 0)
            quorum_caught_up(quorum);
        take_records(quorum, partition);
        watermark = partition->high_watermark;
    }
    safety_call(on_accepted, quorum, response, asked_ms);
    quorum->has_had_leader = true;
    quorum->told_watermark = partition->high_watermark;
    quorum->is_accepted = true;
    raft_on_fetched(raft, now, leader_id, watermark);
    quorum->hooks.on_contact(quorum->hooks.owner, leader_id);
    quorum->fresh_ms = asked_ms; /* The answer may have waited here while this process slept. */
}

/* A follower asks its leader; whoever is no voter and knows none asks one server after the other. */
static struct quorum_peer *whom_to_ask(struct quorum *quorum)
{
    if (quorum->raft.role == RAFT_FOLLOWER)
        return quorum_peer_of(quorum, quorum->raft.durable.leader_id);
    if (raft_is_voter(&quorum->raft) || quorum->raft.role == RAFT_FORMING ||
        quorum->raft.role == RAFT_LEADER || quorum->peers.count == 0)
        return NULL; /* One who was voted out leads until that is committed. */
    struct quorum_peer *peer = quorum->peers.items[(size_t)quorum->next_server++ % quorum->peers.count];
    bool hangs =
        raft_suspects(&quorum->raft, env_now(quorum->runtime->env), quorum->raft.durable.epoch, peer->id);
    return peer->id == quorum->runtime->id || hangs ? NULL : peer;
}

/* The leader takes the next fetch to mean that clients see the records here. So it waits for a moment. */
static bool awaits_applying(struct quorum *quorum)
{
    enum { LOOK_MS = 2 };
    int64_t now = env_now(quorum->runtime->env);
    if (!quorum->unapplied_ms || now >= quorum->unapplied_ms + UNAPPLIED_FETCH_DELAY_MS)
        return false;
    timer_set(&quorum->runtime->timers, &quorum->fetch_timer, now + LOOK_MS);
    return true;
}

static void on_backlog_timer(struct timer *timer)
{
    (void)timer; /* The fetch is sent at the end of this loop iteration. */
}

/* Likewise for the replicas that those records create or delete. */
static bool awaits_backlog(struct quorum *quorum)
{
    int64_t until_ms = backlog_oldest_ms(quorum->replicas) + UNAPPLIED_FETCH_DELAY_MS;
    if (env_now(quorum->runtime->env) >= until_ms)
        return false;

    quorum->backlog_timer.fire = on_backlog_timer;
    timer_set(&quorum->runtime->timers, &quorum->backlog_timer, until_ms);
    return true;
}

/* The records that a fetch brings could not be appended at once. */
static bool awaits_truncation(struct quorum *quorum)
{
    enum { LOOK_MS = 2 };
    int64_t now = env_now(quorum->runtime->env);
    if (!plog_is_truncating(quorum->log))
        return false;

    raft_excuse_leader(&quorum->raft, now);
    timer_set(&quorum->runtime->timers, &quorum->fetch_timer, now + LOOK_MS);
    return true;
}

/*
 * The leader resigns if a majority does not fetch. So during a slow flush a voter fetches from the offset
 * that is on its disk, and ignores the records. It stops once the flush seems to hang.
 */
static bool is_keep_alive_due(struct quorum *quorum)
{
    enum { FETCH_TIMEOUTS_MAX = 10 };
    const struct raft *raft = &quorum->raft;
    int64_t now = env_now(quorum->runtime->env), due_ms = raft->heard_ms + raft->config.fetch_ms / 2;
    bool hangs = now - quorum->flushing_ms >= (int64_t)FETCH_TIMEOUTS_MAX * raft->config.fetch_ms;
    if (!quorum->flushing || hangs || raft->role != RAFT_FOLLOWER || !raft_is_voter(raft))
        return false;
    if (now >= due_ms)
        return true;

    quorum->backlog_timer.fire = on_backlog_timer;
    timer_set(&quorum->runtime->timers, &quorum->backlog_timer, due_ms);
    return false;
}

void quorum_fetch_next(struct quorum *quorum)
{
    /* The offset that is asked for says what is on disk here: so the flush comes first. */
    bool is_unflushed =
        quorum->log->recovery_point < quorum->log->end_offset && !has_bug(BUG_UNFLUSHED_ACKED);
    int64_t offset = is_unflushed ? quorum->log->recovery_point : quorum->log->end_offset;
    if (quorum->fetching || quorum->incoming || timer_is_set(&quorum->fetch_timer) ||
        quorum->runtime->failed || quorum->raft.save || quorum->writer.truncation == TRUNCATION_DUE ||
        (is_unflushed && !is_keep_alive_due(quorum)))
        return;
    struct quorum_peer *peer = whom_to_ask(quorum);
    if (!peer) {
        if (quorum->raft.role == RAFT_FOLLOWER || !raft_is_voter(&quorum->raft))
            quorum_pause_fetching(quorum);
        return;
    }
    if (awaits_applying(quorum) || awaits_backlog(quorum) || awaits_truncation(quorum))
        return;
    struct arena arena = {0};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    request->cluster_id = str_of(node_cluster_id(quorum->log_dirs));
    request->replica_state.replica_id = quorum->runtime->id;
    request->restored_generation = (int64_t)quorum->log_dirs->restored_generation;
    request->rack_id = str_of(quorum_own_rack(quorum));
    request->max_wait_ms = leader_probe_fetch_wait_ms(quorum);
    wire_array(&arena, &request->topics, fetch_request_topic, 1);
    request->topics.items[0].topic_id = METADATA_TOPIC_ID;
    wire_array(&arena, &request->topics.items[0].partitions, fetch_request_partition, 1);
    struct fetch_request_partition *partition = &request->topics.items[0].partitions.items[0];
    /* Without an epoch it gets records and confirms none: it may have promised a later leader not to. */
    bool confirms = quorum->raft.role == RAFT_FOLLOWER && !quorum->raft.durable.lost_vote;
    partition->current_leader_epoch = confirms ? quorum->raft.durable.epoch : -1;
    partition->fetch_offset = offset;
    partition->last_fetched_epoch =
        is_unflushed ? epochs_at(&quorum->log->epochs, offset - 1) : raft_last_epoch(&quorum->raft);
    partition->log_start_offset = quorum->log->start_offset;
    partition->partition_max_bytes = quorum_portion(quorum, "controller.quorum.fetch.max.bytes");
    partition->replica_directory_id = quorum->raft.config.directory;
    partition->high_watermark = quorum->raft.high_watermark;
    wire_array(&arena, &request->callers, fetch_request_caller, 1);
    safety_call(describe_fetch, quorum, &(struct safety_fetch){peer, request, &arena});
    struct fetching *fetching = mem_alloc(sizeof *fetching);
    *fetching = (struct fetching){
        quorum, peer, offset, env_now(quorum->runtime->env), request->max_wait_ms, is_unflushed};
    quorum->fetching = fetching;
    leader_probe_start(quorum, request->max_wait_ms);
    peer_call(&peer->peer,
              &(struct call){.on_reply = on_fetched,
                             .context = fetching,
                             .key = API_FETCH,
                             .version = 18,
                             .timeout_ms = FETCH_WAIT_MS + quorum->raft.config.fetch_ms},
              request);
    arena_free(&arena);
}
