/* copy.c - copies, lanes and copiers: who belongs where, and what all steps share; see copy.h. */
#include "broker/services/mirror/copy.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "broker/services/mirror/txn_search.h"
#include "common/backoff.h"
#include "protocol/kafka_error.h"

enum { LANES_PER_BROKER = 2, BACKOFF_FIRST_MS = 50, BACKOFF_MAX_MS = 2000 };
enum { EPOCH_HEADROOM = 10 }; /* So many elections at the source need no further record here. */

int64_t copier_now(const struct copier *copier)
{
    return env_now(copier->loop->env);
}

static void wake_by(struct copier *copier, struct timer *timer, int64_t at_ms)
{
    if (!copier->closing && (!timer_is_set(timer) || timer->at_ms > at_ms))
        timer_set(copier->loop->server->timers, timer, at_ms);
}

/* ---- lanes ---- */

void lane_wake(struct lane *lane, int64_t at_ms)
{
    wake_by(lane->copier, &lane->timer, at_ms);
}

static void count_lane(struct lane *lane, bool counted)
{
    if (lane->counted != counted)
        __atomic_add_fetch(&lane->copier->mirror->lane_count, counted ? 1 : -1, __ATOMIC_RELAXED);
    lane->counted = counted;
}

static void lane_go(struct lane *lane)
{
    int64_t now = copier_now(lane->copier);
    count_lane(lane, !list_empty(&lane->copies));
    if (lane->calls || !lane->counted)
        return;
    lane->round = ++lane->copier->rounds;
    if (now < lane->next_ms)
        lane_wake(lane, lane->next_ms);
    else if (!lane_check(lane) && !lane_fetch(lane))
        lane_wake(lane, now + POLL_MS / 2);
}

static void on_lane_timer(struct timer *timer)
{
    lane_go(container_of(timer, struct lane, timer));
}

void lane_fail_round(struct lane *lane)
{
    list_each_safe(&lane->copies, link) {
        struct mirror_copy *copy = container_of(link, struct mirror_copy, link);
        if (copy->round == lane->round)
            copy_retry(copy, "%s", source_problem(lane->copier->source));
    }
}

/* By the timer, so that the appends of this iteration have moved the high watermarks first. */
void lane_end_call(struct lane *lane)
{
    verify(lane->calls > 0);
    lane_release(lane);
    if (--lane->calls == 0)
        lane_wake(lane, copier_now(lane->copier));
}

void copy_join(struct mirror_copy *copy, int32_t broker_id)
{
    struct copier *copier = copy->copier;
    struct source_route route = {broker_id, (int32_t)(copier->joins++ % LANES_PER_BROKER)};
    struct lane *lane = map_get(&copier->lanes, &route, sizeof route);
    verify(copy->step == STEP_LOCATE);
    if (!lane) {
        lane = mem_zalloc(sizeof *lane);
        *lane = (struct lane){.copier = copier, .route = route, .timer.fire = on_lane_timer};
        list_init(&lane->copies);
        map_put(&copier->lanes, &route, sizeof route, lane);
    }
    list_unlink(&copy->link);
    list_push(&lane->copies, &copy->link);
    copy->lane = lane;
    copy->step = STEP_CHECK;
    copy->round = 0;
    lane_wake(lane, copier_now(copier));
}

/* ---- copiers ---- */

static void on_copier_timer(struct timer *timer)
{
    copier_locate(container_of(timer, struct copier, timer));
}

static struct copier *copier_of(struct mirror *mirror, int number)
{
    struct copier *copier = mirror->copiers[number];
    if (copier)
        return copier;
    copier = mirror->copiers[number] = mem_zalloc(sizeof *copier);
    copier->mirror = mirror;
    copier->loop = mirror->mirrors->loops->at[number];
    copier->source = source_new(copier->loop->server, mirror->access);
    copier->timer.fire = on_copier_timer;
    list_init(&copier->unlocated);
    return copier;
}

static void drop_copies(struct list *copies)
{
    list_each_safe(copies, link) {
        struct mirror_copy *copy = container_of(link, struct mirror_copy, link);
        list_unlink(link);
        copy->copier = NULL;
        copy->lane = NULL;
    }
}

void copier_free(struct copier *copier)
{
    struct timers *timers = copier->loop->server->timers;
    struct lane *lane;
    struct uuid *id;
    copier->closing = true;
    source_free(copier->source);
    for (size_t at = 0; map_next(&copier->lanes, &at, &lane);) {
        drop_copies(&lane->copies);
        count_lane(lane, false);
        lane_release(lane);
        timer_cancel(timers, &lane->timer);
        mem_free(lane);
    }
    for (size_t at = 0; map_next(&copier->by_source_id, &at, &id);)
        mem_free(id);
    drop_copies(&copier->unlocated);
    timer_cancel(timers, &copier->timer);
    map_free(&copier->lanes);
    map_free(&copier->by_source_id);
    copier->mirror->copiers[copier->loop->number] = NULL;
    mem_free(copier);
}

/* ---- copies ---- */

static void on_committed(struct partition_watch *watch, bool urgent)
{
    struct mirror_copy *copy = container_of(watch, struct mirror_copy, watch);
    (void)urgent;
    if (copy->lane && !copy->lane->calls)
        lane_wake(copy->lane, copier_now(copy->copier));
}

static void unlocate(struct mirror_copy *copy, int64_t at_ms)
{
    if (copy->lane) /* It may have no other, and then leaves its share of fetch.max.bytes. */
        lane_wake(copy->lane, copier_now(copy->lane->copier));
    list_unlink(&copy->link);
    list_push(&copy->copier->unlocated, &copy->link);
    copy->lane = NULL;
    copy->step = STEP_LOCATE;
    copy->round = 0;
    copy->retry_ms = at_ms;
    txn_search_free(copy->search); /* The source's next leader may have another log. */
    copy->search = NULL;
    copy->safe_end = copy->final_gap_end = copy->empty.count = 0;
    copy->probe = (struct gap_probe){0};
    wake_by(copy->copier, &copy->copier->timer, at_ms);
}

void copy_restart(struct mirror_copy *copy)
{
    struct partition *partition = copy->partition;
    struct copier *copier = copy->copier = copier_of(copy->mirror, partition->loop);
    if (!uuid_is_zero(copy->source_id))
        mem_free(map_put(&copier->by_source_id, &copy->source_id, sizeof copy->source_id,
                         mem_copy(&partition->topic_id, sizeof partition->topic_id)));
    list_unlink(&copy->watch.link);
    list_push(&partition->watches, &copy->watch.link);
    copy->backoff_ms = 0;
    unlocate(copy, copier_now(copier));
}

void copy_create(struct mirror *mirror, struct partition *partition)
{
    struct mirror_copy *copy = mem_alloc(sizeof *copy);
    int64_t now = env_now(mirror->mirrors->runtime->env);
    verify(!partition->mirror.copy);
    *copy = (struct mirror_copy){
        .watch = {.moved = on_committed},
        .partition = partition,
        .mirror = mirror,
        .source_id = image_mirrored_topic(mirror->mirrors->view->image, str_of(partition->topic)).source_id,
        .source_end = -1,
        .heard_ms = now - POLL_MS,
        .caught_up_ms = now};
    partition->mirror.copy = copy;
    list_push(&mirror->copies, &copy->in_mirror);
    copy_restart(copy);
}

void copy_free(struct mirror_copy *copy)
{
    if (copy->lane)
        lane_wake(copy->lane, copier_now(copy->copier));
    list_unlink(&copy->link);
    list_unlink(&copy->in_mirror);
    list_unlink(&copy->watch.link);
    copy->partition->mirror.copy = NULL;
    for (int kind = 0; kind < NOTE_KINDS; kind++)
        mem_free(copy->notes[kind]);
    txn_search_free(copy->search);
    mem_free(copy->problem);
    mem_free(copy);
}

bool copy_is_attached(const struct mirror_copy *copy)
{
    const struct partition *partition = copy->partition;
    return partition->mirror.phase == PHASE_COPYING && !partition->replicas->is_frozen &&
           !partition_check_leader(partition, -1) && !partition_dir_failed(partition);
}

bool copy_is_stopped(const struct mirror_copy *copy)
{
    return copy->mirror->paused || copy->failed || copy->notes[NOTE_FAILED] || copy->notes[NOTE_STALE] ||
           copy->cut || copy->wanted_epoch > copy->partition->state.leader_epoch;
}

struct mirror_copy *copy_find(const struct copier *copier, uint64_t round, struct str topic,
                              struct uuid source_id, int32_t index)
{
    const struct replicas *replicas = copier->mirror->mirrors->replicas;
    const struct uuid *id = map_get(&copier->by_source_id, &source_id, sizeof source_id);
    const struct partition *partition = NULL;
    if (!str_empty(topic))
        partition = replicas_peek_named(replicas, topic, index);
    else if (id)
        partition = replicas_peek(replicas, *id, index);
    struct mirror_copy *copy =
        partition && partition->loop == copier->loop->number ? partition->mirror.copy : NULL;
    return copy && copy->copier == copier && copy->round == round && copy_is_attached(copy) ? copy : NULL;
}

/* ---- what a step can end in ---- */

void copy_set_problem(struct mirror_copy *copy, const char *text)
{
    mem_free(copy->problem);
    copy->problem = text ? mem_copy_text(text, strlen(text)) : NULL;
}

void copy_retry(struct mirror_copy *copy, const char *format, ...)
{
    char text[SOURCE_PROBLEM_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    bool lasted = copy->backoff_ms == BACKOFF_MAX_MS;
    copy->backoff_ms = backoff_next_ms(copy->backoff_ms, BACKOFF_FIRST_MS, BACKOFF_MAX_MS);
    struct server *server = copy->copier->loop->server;
    if (!lasted && copy->backoff_ms == BACKOFF_MAX_MS && server_may_complain(server))
        log_event(server->logger, LOG_WARN, "mirror", "cannot copy a partition from the source; retrying",
                  "mirror=%s topic=%s partition=%d reason=\"%s\"", copy->mirror->name, copy->partition->topic,
                  copy->partition->index, text);
    copy_set_problem(copy, text);
    unlocate(copy, copier_now(copy->copier) + copy->backoff_ms);
}

void copy_retry_error(struct mirror_copy *copy, const char *request, int16_t error)
{
    const char *hint = "";
    if (error == KE_TOPIC_AUTHORIZATION_FAILED)
        hint = "; allow the mirror's user Read and Describe on the topic there";
    else if (error == KE_UNKNOWN_TOPIC_OR_PARTITION || error == KE_UNKNOWN_TOPIC_ID)
        hint = "; if the topic was deleted there, promote it with --force or delete it here";
    copy_retry(copy, "the source answers %s with %s%s", request, kafka_error_name(error), hint);
}

void copy_note(struct mirror_copy *copy, enum mirror_note kind, struct str text)
{
    verify(text.size > 0 && text.size <= MIRROR_NOTE_MAX);
    mem_free(copy->notes[kind]);
    copy->notes[kind] = mem_copy_text(text.data, (size_t)text.size);
}

void copy_fail(struct mirror_copy *copy, const char *format, ...)
{
    char text[SOURCE_PROBLEM_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    copy_set_problem(copy, NULL);
    unlocate(copy, copier_now(copy->copier) + BACKOFF_MAX_MS);
    if (copy->failed || copy->notes[NOTE_FAILED])
        return;
    log_event(copy->copier->loop->server->logger, LOG_ERROR, "mirror",
              "stopped copying a partition; its records here are unchanged",
              "mirror=%s topic=%s partition=%d reason=\"%s\"", copy->mirror->name, copy->partition->topic,
              copy->partition->index, text);
    copy_note(copy, NOTE_FAILED, str_of(text));
    mirrors_wake(copy->mirror->mirrors, copy->copier->loop);
}

void copy_take_source_end(struct mirror_copy *copy, int64_t end)
{
    int64_t own_end = copy->partition->log->end_offset, now = copier_now(copy->copier);
    if (own_end >= end)
        copy->caught_up_ms = now;
    else if (copy->source_end >= 0 && own_end >= copy->source_end && copy->heard_ms > copy->caught_up_ms)
        copy->caught_up_ms = copy->heard_ms;
    copy->source_end = end;
    copy->heard_ms = now;
}

void copy_want_epoch(struct mirror_copy *copy, int32_t source_epoch)
{
    if (source_epoch <= copy->partition->state.leader_epoch || source_epoch <= copy->wanted_epoch)
        return;
    if (source_epoch > MIRROR_EPOCH_MAX) {
        copy_fail(copy, "the source's leader epoch %d is above the limit of %d", source_epoch,
                  MIRROR_EPOCH_MAX);
        return;
    }
    copy->wanted_epoch = source_epoch + EPOCH_HEADROOM;
    mirrors_wake(copy->mirror->mirrors, copy->copier->loop);
}

void copy_want_cut(struct mirror_copy *copy, enum copy_cut cut, int64_t offset)
{
    verify(offset >= 0);
    copy->cut = cut;
    copy->cut_offset = offset;
    copy->cut_remote_end = copy->partition->tier ? copy->partition->tier->state.head.end : 0;
    copy->step = STEP_CHECK;
    mirrors_wake(copy->mirror->mirrors, copy->copier->loop);
}
