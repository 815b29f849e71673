/*
 * fetcher.c - how followers get their records: a loop has one connection to each leader, or more by
 * num.replica.fetchers, with one request at a time for all partitions on it.
 *
 * A fetch session (KIP-227) remembers the partitions, so a request names only what has changed since the
 * last one, and an idle cluster exchanges a few bytes twice a second. The next request leaves as soon as
 * the last answer is written: its offsets are what the leader counts as acknowledged. Without write.caching
 * it therefore waits for the sync, but not for a disk that is slow: its partitions pause.
 *
 * A request may wait at the leader for half a second. News for it does not, be it a partition that is to be
 * followed now or an offset: that goes into a second request, and the leader answers the first when it
 * arrives.
 *
 * Only partitions that are due are looked at for a request. The others rest until an answer names them or
 * their log moves, so a record costs the same beside any number of idle partitions.
 */
#include "broker/core/replication/fetcher.h"

#include "broker/core/cluster/peers.h"
#include "common/bugs.h"

enum { MISSED_MS = 250 }; /* So long the controller may take to say what became of a leader. */
enum { FETCHERS_MAX = 64, ANY_LEADER = INT32_MIN };
enum { MOVES_FETCHER = FETCHERS_MAX }; /* The number of the one for the balancer's moves. */
enum { FLUSH_MS = 100 };               /* So long all partitions of a leader wait for the flush of one. */

static void fetch(struct fetcher *fetcher);

/* ---- who fetches what ---- */

static struct fetched *fetched_of(struct list *link)
{
    return container_of(link, struct fetched, link);
}

static bool has_partitions(const struct fetcher *fetcher)
{
    return !list_empty(&fetcher->due) || !list_empty(&fetcher->resting);
}

void fetched_set_rest(struct fetched *fetched, bool rests)
{
    if (fetched->rests == rests)
        return;
    fetched->rests = rests;
    list_unlink(&fetched->link);
    list_push(rests ? &fetched->fetcher->resting : &fetched->fetcher->due, &fetched->link);
}

static void rouse_all(struct fetcher *fetcher)
{
    list_each_safe(&fetcher->resting, link)
        fetched_set_rest(fetched_of(link), false);
}

static void on_moved(struct partition_watch *watch, bool urgent)
{
    (void)urgent;
    fetched_set_rest(container_of(watch, struct fetched, watch), false);
}

static void wake_by(struct fetcher *fetcher, int64_t at_ms)
{
    if (!timer_is_set(&fetcher->timer) || fetcher->timer.at_ms > at_ms)
        timer_set(&fetcher->replication->runtime->timers, &fetcher->timer, at_ms);
}

static void on_timer(struct timer *timer)
{
    struct fetcher *fetcher = container_of(timer, struct fetcher, timer);
    int64_t now = env_now(fetcher->replication->runtime->env);
    fetch(fetcher);
    /* Others may still pause: without this they would wait for the next answer, which can take its time. */
    list_each(&fetcher->due, link)
        if (fetched_of(link)->pause_until_ms > now)
            wake_by(fetcher, fetched_of(link)->pause_until_ms);
}

/* Tells other loops until when the leader counts as missed. */
static void publish_missed(const struct fetcher *fetcher, int64_t until_ms)
{
    __atomic_store_n(
        &fetcher->replication->leaders_missed_until_ms[(uint32_t)fetcher->leader_id % MISSED_LEADERS],
        until_ms, __ATOMIC_RELAXED);
}

static void on_lost(struct peer *peer)
{
    struct fetcher *fetcher = container_of(peer, struct fetcher, peer);
    if (fetcher->missed_until_ms)
        return;
    fetcher->missed_until_ms = env_now(fetcher->replication->runtime->env) + MISSED_MS;
    if (has_partitions(fetcher))
        publish_missed(fetcher, fetcher->missed_until_ms);
    __atomic_store_n(&fetcher->replication->missed_until_ms, fetcher->missed_until_ms, __ATOMIC_RELAXED);
}

/* The loops share the connections that num.replica.fetchers asks for, and each has at least one. */
static int32_t number_for(const struct replication *replication, const struct partition *partition)
{
    if (partition->moves_in)
        return MOVES_FETCHER;

    int64_t wanted = broker_setting_int(&replication->view->settings, "num.replica.fetchers");
    uint32_t loops = partition->loop ? (uint32_t)loops_used(replication->loop->loops) : 1;
    loops = loops ? loops : 1;
    wanted = wanted < 1 ? 1 : wanted < FETCHERS_MAX ? wanted : FETCHERS_MAX;
    return partition->internal
               ? 0
               : (int32_t)(partition->rank / loops % (((uint32_t)wanted + loops - 1) / loops));
}

static struct fetcher *fetcher_of(struct replication *replication, int32_t leader_id, int32_t number)
{
    int64_t key = (int64_t)leader_id * (MOVES_FETCHER + 1) + number;
    struct fetcher *fetcher = map_get_int(&replication->fetchers, key);
    if (!fetcher) {
        fetcher = mem_zalloc(sizeof *fetcher);
        fetcher->replication = replication;
        fetcher->leader_id = leader_id;
        fetcher->number = number;
        fetcher->timer.fire = on_timer;
        list_init(&fetcher->due);
        list_init(&fetcher->resting);
        node_peer_init(replication->peers, &fetcher->peer, REMOTE_BROKER, "cairn-replica");
        fetcher->peer.on_lost = on_lost;
        fetcher_steps_init(fetcher);
        map_put_int(&replication->fetchers, key, fetcher);
        peer_to_broker(fetcher->replication->peers, &fetcher->peer, fetcher->leader_id);
    }
    return fetcher;
}

static void fetched_free(struct fetched *fetched)
{
    list_unlink(&fetched->link);
    list_unlink(&fetched->watch.link);
    fetched->partition->fetcher = NULL;
    mem_free(fetched);
}

static void leave(struct partition *partition)
{
    struct fetched *fetched = partition->fetcher;
    struct fetcher *fetcher = fetched->fetcher;
    if (fetched->in_session)
        vec_push(&fetcher->forgotten, ((struct partition_id){partition->topic_id, partition->index}));
    fetched_free(fetched);
    if (!has_partitions(fetcher))
        publish_missed(fetcher, 0);
    /* The others may have waited for its flush. */
    timer_set(&fetcher->replication->runtime->timers, &fetcher->timer,
              env_now(fetcher->replication->runtime->env));
}

void fetcher_on_role(struct replication *replication, struct partition *partition)
{
    if (partition->fetcher)
        leave(partition);
    if (partition->role != PARTITION_FOLLOWER || !partition->log)
        return;
    struct fetcher *fetcher =
        fetcher_of(replication, partition->state.leader, number_for(replication, partition));
    struct fetched *fetched = mem_zalloc(sizeof *fetched);
    if (!has_partitions(fetcher))
        fetcher->missed_until_ms = 0;
    fetched->fetcher = fetcher;
    fetched->partition = partition;
    partition->fetcher = fetched;
    fetched->watch = (struct partition_watch){.follower = true, .moved = on_moved};
    list_push(&partition->watches, &fetched->watch.link);
    list_push(&fetcher->due, &fetched->link);
    /* At the end of the turn, when more partitions may have come along. */
    int64_t now = env_now(replication->runtime->env);
    if (!timer_is_set(&fetcher->timer) || fetcher->timer.at_ms > now)
        timer_set(&replication->runtime->timers, &fetcher->timer, now);
}

static bool is_missed(const struct fetcher *fetcher)
{
    return has_partitions(fetcher) && !fetcher->peer.connected &&
           env_now(fetcher->replication->runtime->env) < fetcher->missed_until_ms;
}

static bool has_published_miss(const struct replication *other, int32_t leader_id, int64_t now)
{
    for (int32_t i = 0; i < MISSED_LEADERS; i++)
        if ((leader_id == ANY_LEADER || leader_id % MISSED_LEADERS == i) &&
            now < __atomic_load_n(&other->leaders_missed_until_ms[i], __ATOMIC_RELAXED))
            return true;
    return false;
}

bool fetchers_miss(const struct replication *replication, int32_t leader_id)
{
    struct loops *loops = replication->loop->loops;
    int64_t now = env_now(replication->runtime->env);
    for (int number = 0; number <= loops->started; number++) {
        const struct replication *other = loops->at[number]->replication;
        const struct fetcher *fetcher;
        if (now >= __atomic_load_n(&other->missed_until_ms, __ATOMIC_RELAXED))
            continue;
        if (other != replication && has_published_miss(other, leader_id, now))
            return true;
        for (size_t at = 0; other == replication && map_next(&other->fetchers, &at, &fetcher);)
            if ((leader_id == ANY_LEADER || fetcher->leader_id == leader_id) && is_missed(fetcher))
                return true;
    }
    return false;
}

bool fetchers_miss_any(const struct replication *replication)
{
    return fetchers_miss(replication, ANY_LEADER);
}

void fetchers_configure(struct replication *replication)
{
    struct partition *partition;
    for (size_t at = 0; map_next(&replication->replicas->partitions, &at, &partition);) {
        const struct fetched *fetched = partition->fetcher;
        if (fetched && fetched->fetcher->replication == replication &&
            fetched->fetcher->number != number_for(replication, partition))
            fetcher_on_role(replication, partition);
    }
}

void fetchers_readdress(struct replication *replication)
{
    struct fetcher *fetcher;
    for (size_t at = 0; map_next(&replication->fetchers, &at, &fetcher);)
        peer_to_broker(fetcher->replication->peers, &fetcher->peer, fetcher->leader_id);
}

void fetchers_free(struct replication *replication)
{
    struct fetcher *fetcher;
    for (size_t at = 0; map_next(&replication->fetchers, &at, &fetcher);) {
        fetcher->in_flight = 2; /* Nothing is asked again. */
        rouse_all(fetcher);
        list_each_safe(&fetcher->due, link)
            fetched_free(fetched_of(link));
        peer_free(&fetcher->peer);
        fetcher_steps_free(fetcher);
        timer_cancel(&replication->runtime->timers, &fetcher->timer);
        vec_free(&fetcher->forgotten);
        mem_free(fetcher);
    }
    map_free(&replication->fetchers);
}

void fetcher_flushed(struct replicas *replicas, struct partition *partition)
{
    struct fetched *fetched = partition->fetcher;
    (void)replicas;
    if (!fetched)
        return;
    if (fetched->awaits_flush)
        fetched->pause_until_ms = 0;
    fetched->awaits_flush = false;
    if (partition->log && fetched->start_offset != follower_saved_start(partition))
        fetched_set_rest(fetched, false);
    /* At the end of the turn, since one sync may have served many partitions. */
    wake_by(fetched->fetcher, env_now(fetched->fetcher->replication->runtime->env));
}

/* ---- answers ---- */

void fetched_pause(struct fetched *fetched, int64_t ms)
{
    fetched->pause_until_ms = env_now(fetched->fetcher->replication->runtime->env) + ms;
    wake_by(fetched->fetcher, fetched->pause_until_ms);
}

/* Nothing reports the end of a log's changes. The pauses grow with the wait, so a slow disk costs little. */
void fetched_await_disk(struct fetched *fetched)
{
    enum { LOOKS = 4 };
    int64_t now = env_now(fetched->fetcher->replication->runtime->env);
    if (now > fetched->pause_until_ms + RETRY_MS || !fetched->disk_wait_ms)
        fetched->disk_wait_ms = now;

    int64_t ms = 1 + (now - fetched->disk_wait_ms) / LOOKS;
    fetched_pause(fetched, ms < RETRY_MS ? ms : RETRY_MS);
}

static void forget_session(struct fetcher *fetcher)
{
    fetcher->session_id = fetcher->session_epoch = 0;
    fetcher->forgotten.count = 0;
    rouse_all(fetcher);
    list_each(&fetcher->due, link)
        fetched_of(link)->in_session = false;
}

static void end_reservation(struct fetcher *fetcher, int64_t request_number)
{
    struct reservation *reservation = fetcher_reservation(fetcher, request_number);
    if (reservation->bytes)
        fetcher_release(fetcher, reservation);
}

static void on_failure(struct fetcher *fetcher, enum err err, const struct fetch_response *response)
{
    struct replication *replication = fetcher->replication;
    int64_t now = env_now(replication->runtime->env);
    verify(!fetcher->is_appending || replication->runtime->closing);
    fetcher->in_flight--;
    fetcher->answered++;

    /* A leader that was started again does not know the session: the next request opens one. */
    bool unknown = !err && response->error_code == KE_FETCH_SESSION_ID_NOT_FOUND && fetcher->session_id;
    /* Is it only the connection that has gone? One attempt tells. */
    bool is_news = err && !fetcher->missed_until_ms;
    end_reservation(fetcher, fetcher->answered);
    forget_session(fetcher);
    if (has_partitions(fetcher))
        timer_set(&replication->runtime->timers, &fetcher->timer, unknown || is_news ? now : now + RETRY_MS);
}

void fetcher_begin_response(struct fetcher *fetcher, const struct fetch_response *response)
{
    struct replication *replication = fetcher->replication;
    verify(!fetcher->is_appending);
    fetcher->is_appending = true;
    fetcher->in_flight--;
    fetcher->answered++;

    if (fetcher->missed_until_ms) {
        publish_missed(fetcher, 0);
        if (replication->loop->number != CONTROL_LOOP)
            loop_call_control(replication->loop); /* Requests there may wait for this. */
    }
    fetcher->missed_until_ms = 0;
    fetcher->responded_ms = env_now(replication->runtime->env);
    if (response->session_id != fetcher->session_id)
        fetcher->session_epoch = 1;
    fetcher->session_id = response->session_id;

    struct reservation *reservation = fetcher_reservation(fetcher, fetcher->answered);
    fetcher->settling = *reservation;
    reservation->bytes = 0;
}

void fetcher_on_response(struct fetcher *fetcher, enum err err, const struct fetch_response *response)
{
    if (err || response->error_code) {
        on_failure(fetcher, err, response);
        return;
    }

    if (!fetcher->is_appending)
        fetcher_begin_response(fetcher, response);
    fetcher_take(fetcher, response);
    fetcher->is_appending = false;

    if (fetcher->settling.bytes)
        fetcher_release(fetcher, &fetcher->settling);
    if (!response->session_id)
        forget_session(fetcher);
    fetch(fetcher);
}

static void on_fetched(void *context, enum err err, void *body, struct arena *arena)
{
    struct fetcher *fetcher = context;
    if (fetcher->replication->runtime->closing)
        fetcher_on_response(fetcher, err, body);
    else if (!fetcher_keeps(fetcher, err, body, arena))
        fetcher_deliver(fetcher, err, body);
}

/* ---- questions ---- */

static bool has_changed(const struct fetched *fetched)
{
    const struct partition *partition = fetched->partition;
    return !fetched->in_session || fetched->full != partition->dir->full ||
           fetched->offset != partition->log->end_offset ||
           fetched->disk_speed != journaling_disk_speed(partition) ||
           fetched->start_offset != follower_saved_start(partition) ||
           fetched->last_epoch != epochs_last(&partition->log->epochs) ||
           fetched->leader_epoch != partition->state.leader_epoch ||
           fetched->broker_epoch != fetched->fetcher->replication->replicas->broker_epoch;
}

static void put_partition(struct fetched *fetched, struct arena *arena, struct fetch_request_topic *topic,
                          int32_t max_bytes)
{
    const struct partition *partition = fetched->partition;
    fetched->in_session = true;
    fetched->named_in = fetched->fetcher->asked + 1;
    fetched->offset = partition->log->end_offset;
    fetched->start_offset = follower_saved_start(partition);
    fetched->leader_epoch = partition->state.leader_epoch;
    fetched->broker_epoch = fetched->fetcher->replication->replicas->broker_epoch;
    fetched->last_epoch = epochs_last(&partition->log->epochs);
    topic->topic_id = partition->topic_id;
    wire_array(arena, &topic->partitions, fetch_request_partition, 1);
    struct fetch_request_partition *out = &topic->partitions.items[0];
    out->partition = partition->index;
    out->current_leader_epoch = fetched->leader_epoch;
    out->fetch_offset = fetched->offset;
    out->last_fetched_epoch = fetched->last_epoch;
    out->log_start_offset = fetched->start_offset;
    out->disk_speed = fetched->disk_speed = journaling_disk_speed(partition);
    /* Without room it still has to hear what is deleted. Who asks for nothing does not count as keeping up.
     */
    fetched->full = partition->dir->full;
    if (partition->moves_in) {
        fetched->fetcher->move_named_in = fetched->named_in;
        max_bytes =
            move_pace_fetch_bytes(&fetched->pace, partition, max_bytes, env_now(partition->replicas->env));
    }
    out->partition_max_bytes = fetched->full ? 0 : max_bytes > 0 ? max_bytes : 1;
}

static void put_forgotten(struct fetcher *fetcher, struct arena *arena, struct fetch_request *request)
{
    wire_array(arena, &request->forgotten, fetch_request_forgotten, (int32_t)fetcher->forgotten.count);
    for (size_t i = 0; i < fetcher->forgotten.count; i++) {
        struct fetch_request_forgotten *out = &request->forgotten.items[i];
        out->topic_id = fetcher->forgotten.items[i].topic_id;
        out->partitions.items = arena_alloc(arena, sizeof(int32_t));
        out->partitions.items[0] = fetcher->forgotten.items[i].index;
        out->partitions.count = 1;
    }
    fetcher->forgotten.count = 0;
}

/* Until when the others wait for its flush; 0: there is nothing to wait for. */
static int64_t flush_limit_ms(const struct partition *partition, int64_t now)
{
    if (!partition->durable || !partition->log || partition->flushed_end >= partition->log->end_offset)
        return 0;
    int64_t began_ms = partition_sync_began_ms(partition);
    if (began_ms != INT64_MAX)
        return began_ms + FLUSH_MS;
    if (partition->flush_ms > now) /* There was no room for it. */
        return now;
    return now + FLUSH_MS; /* It begins soon. */
}

/* Something went wrong with it a moment ago, or throttled replicas got more than they may. */
static bool is_pausing(struct fetched *fetched, bool needs_reservation)
{
    const struct replication *replication = fetched->fetcher->replication;
    int64_t now = env_now(replication->runtime->env), flush_ms = flush_limit_ms(fetched->partition, now);
    if (fetched->pause_until_ms > now)
        return true;
    if (plog_is_truncating(fetched->partition->log) && !has_bug(BUG_TRUNCATION_PASSED)) {
        fetched_await_disk(fetched);
        return true;
    }
    if (flush_ms && flush_ms <= now) {
        fetched->awaits_flush = true;
        fetched_pause(fetched, STORAGE_RETRY_MS);
        return true;
    }
    int64_t wait_ms =
        fetched->partition->throttled[COPY_IN] ? fetched_throttle_ms(fetched, needs_reservation) : 0;
    if (wait_ms <= 0 && fetched->partition->moves_in)
        wait_ms = move_pace_wait_ms(&fetched->pace, fetched->partition, now);
    if (wait_ms > 0)
        fetched_pause(fetched, wait_ms);
    return wait_ms > 0;
}

/* Partitions that pause leave the session; the others are named when something about them is new. */
static bool collect(struct fetcher *fetcher, struct arena *arena, struct fetch_request *request)
{
    int64_t resume_ms = INT64_MAX;
    int32_t max_bytes = (int32_t)config_int(fetcher->replication->runtime->config, "replica.fetch.max.bytes");
    int32_t count = 0, changed = 0;
    fetcher->step_bytes = max_bytes;
    bool active = !list_empty(&fetcher->resting), throttled = false;
    list_each(&fetcher->due, link) {
        changed += fetched_of(link)->partition->log && has_changed(fetched_of(link));
        throttled |= fetched_of(link)->partition->throttled[COPY_IN];
    }
    if (throttled)
        fetcher_reserve(fetcher, request);
    wire_array(arena, &request->topics, fetch_request_topic, changed);
    list_each_safe(&fetcher->due, link) {
        struct fetched *fetched = fetched_of(link);
        struct partition *partition = fetched->partition;
        if (!partition->log || is_pausing(fetched, true)) {
            if (fetched->in_session)
                vec_push(&fetcher->forgotten, ((struct partition_id){partition->topic_id, partition->index}));
            fetched->in_session = false;
            if (partition->log && fetched->pause_until_ms < resume_ms)
                resume_ms = fetched->pause_until_ms;
            continue;
        }
        active = true;
        if (has_changed(fetched))
            put_partition(fetched, arena, &request->topics.items[count++], max_bytes);
        /* What others get can make it pause, and what they delete can make room. */
        fetched_set_rest(fetched, !partition->throttled[COPY_IN] && !fetched->full);
    }
    request->topics.count = count;
    if (active)
        put_forgotten(fetcher, arena, request);
    else if (resume_ms != INT64_MAX)
        timer_set(&fetcher->replication->runtime->timers, &fetcher->timer, resume_ms);
    return active;
}

static bool must_flush_first(struct fetcher *fetcher)
{
    struct replication *replication = fetcher->replication;
    int64_t now = env_now(replication->runtime->env);
    list_each(&fetcher->due, link) {
        int64_t limit_ms = flush_limit_ms(fetched_of(link)->partition, now);
        if (limit_ms <= now)
            continue;
        wake_by(fetcher, limit_ms);
        return true;
    }
    return false;
}

/* Is there something to tell the leader? */
static bool has_news(const struct fetcher *fetcher)
{
    list_each(&fetcher->due, link) {
        struct fetched *fetched = fetched_of(link);
        /* That request returns at once. If it were overtaken, the leader would send its records twice. */
        if (fetched->partition->moves_in && fetcher->move_named_in > fetcher->answered)
            continue;
        if (fetched->partition->log && has_changed(fetched) && !is_pausing(fetched, false))
            return true;
    }
    return false;
}

static void fetch(struct fetcher *fetcher)
{
    struct replication *replication = fetcher->replication;
    if (fetcher->is_appending)
        return;
    uint32_t speed_changes = replication->replicas->speed_changes;
    if (fetcher->broker_epoch != replication->replicas->broker_epoch ||
        fetcher->speed_changes != speed_changes)
        rouse_all(fetcher);
    fetcher->speed_changes = speed_changes;
    fetcher->broker_epoch = replication->replicas->broker_epoch;
    bool may_overtake = fetcher->in_flight == 1 && fetcher->session_id && has_news(fetcher);
    if ((fetcher->in_flight && !may_overtake) || must_flush_first(fetcher))
        return;
    struct arena arena = {0};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    if (fetcher->session_id == 0)
        forget_session(fetcher);
    request->max_wait_ms = (int32_t)config_int(replication->runtime->config, "replica.fetch.wait.max.ms");
    if (collect(fetcher, &arena, request)) {
        request->replica_state.replica_id = replication->runtime->id;
        request->replica_state.replica_epoch = replication->replicas->broker_epoch;
        request->min_bytes = (int32_t)config_int(replication->runtime->config, "replica.fetch.min.bytes");
        if (has_bug(BUG_FETCH_SLEEPS))
            request->min_bytes = INT32_MAX;
        request->max_bytes =
            (int32_t)config_int(replication->runtime->config, "replica.fetch.response.max.bytes");
        request->session_id = fetcher->session_id;
        request->session_epoch = fetcher->session_epoch;
        if (fetcher->session_id)
            fetcher->session_epoch = fetcher->session_epoch == INT32_MAX ? 1 : fetcher->session_epoch + 1;
        fetcher->in_flight++;
        fetcher->asked++;
        peer_call(&fetcher->peer,
                  &(struct call){.on_reply = on_fetched,
                                 .context = fetcher,
                                 .key = API_FETCH,
                                 .version = 17,
                                 .timeout_ms =
                                     request->max_wait_ms +
                                     config_int(replication->runtime->config, "replica.socket.timeout.ms")},
                  request);
    } else {
        end_reservation(fetcher, fetcher->asked + 1);
    }
    arena_free(&arena);
}
