/*
 * search.c - ListOffsets by time (KIP-1075) and OffsetForLeaderEpoch in the store.
 *
 * A search is a job that outlives its request. Its result is kept for a moment, for the request that waits
 * and for any that asks the same.
 *
 * LIMITS. SEARCHES_MAX at a time, SEARCH_THREADS of them running.
 */
#include "broker/services/tier/work.h"

#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "protocol/kafka_error.h"
#include "protocol/list_offsets.h"
#include "storage/tier.h"

enum { SEARCHES_MAX = 256, SEARCH_THREADS = 8, RESULT_MS = 10000, ERROR_MS = 1000 };

struct search {
    struct job job;
    struct list link;
    struct tiers *tiers;
    struct partition_key key;
    uint64_t serial; /* Of the partition's work. */
    int64_t timestamp, begun_ms, until_ms;
    enum { SEARCH_QUEUED, SEARCH_RUNNING, SEARCH_DONE } step;
    int slot;
    struct tier_access access;
    struct plog_time found;
    enum err err;
};

static struct search *search_of(struct list *link)
{
    return container_of(link, struct search, link);
}

static void search_free(struct search *search)
{
    list_unlink(&search->link);
    tier_access_free(&search->access);
    mem_free(search);
}

static void start_queued(struct tiers *tiers)
{
    list_each(&tiers->searches, link) {
        struct search *search = search_of(link);
        if (search->step != SEARCH_QUEUED || tiers->search_slots.count == SEARCH_THREADS)
            continue;
        search->step = SEARCH_RUNNING;
        search->slot = tier_slot_take(&tiers->search_slots, &search->job);
        tiers->runtime->env->ops->submit(tiers->runtime->env, &search->job);
    }
}

static void run_search(struct job *job)
{
    struct search *search = container_of(job, struct search, job);
    if (search->timestamp > SEARCH_EPOCH_END + INT32_MAX) {
        search->err = tier_find_time(&search->access, search->timestamp, &search->found);
        return;
    }

    struct epoch_start end = {-1, -1};
    search->err =
        tier_find_epoch_end(&search->access.walk, (int32_t)(search->timestamp - SEARCH_EPOCH_END), &end);
    search->found = (struct plog_time){.offset = end.offset, .timestamp = -1, .epoch = end.epoch};
}

static void on_searched(struct job *job)
{
    struct search *search = container_of(job, struct search, job);
    struct tiers *tiers = search->tiers;
    if (partition_defer_job(replicas_peek(tiers->replicas, search->key.id, search->key.index), job))
        return;
    struct partition *partition = replicas_find(tiers->replicas, search->key.id, search->key.index);
    tier_slot_return(&tiers->search_slots, search->slot);
    enum err of_store = search->err == ERR_RECORD_SIZE ? OK : search->err;
    remote_count_for(tiers->remote, partition, TIER_FETCH, of_store, 0);
    if (!tier_is_loss(of_store))
        remote_note_result(tiers->remote, of_store, &search->access.why);
    search->step = SEARCH_DONE;
    search->until_ms = env_now(tiers->runtime->env) + (search->err ? ERROR_MS : RESULT_MS);
    if (partition && partition->tier)
        partition->tier->searching = false;
    if (partition && partition->tier && partition->tier->work->base.serial == search->serial)
        work_suspect(partition->tier->work, &search->access.suspect, search->access.suspect_chunk);
    if (!tiers->runtime->closing)
        start_queued(tiers);
}

/* The local log has to begin where the search has ended, or before. */
static bool is_outdated(const struct search *search, const struct partition *partition)
{
    bool final = search->found.offset >= 0 && search->timestamp != OFFSET_MAX_TIMESTAMP;
    if (search->step != SEARCH_DONE)
        return false;
    if (env_now(search->tiers->runtime->env) >= search->until_ms ||
        search->access.record_max != partition->record_max)
        return true;
    if (search->err)
        return false;
    return (search->found.offset >= 0 && search->found.offset < partition->tier->state.start) ||
           (!final && search->access.state.head.end < partition->log->start_offset);
}

/* NULL: there are too many. */
static struct search *find_or_add(struct tiers *tiers, const struct partition *partition, int64_t timestamp)
{
    struct search *done = NULL;
    int count = 0;
    list_each_safe(&tiers->searches, link) {
        struct search *search = search_of(link);
        bool same = search->serial == partition->tier->work->base.serial && search->timestamp == timestamp;
        if (same && !is_outdated(search, partition))
            return search;
        if (same) {
            search_free(search);
            continue;
        }
        count++;
        done = !done && search->step == SEARCH_DONE ? search : done;
    }
    if (count >= SEARCHES_MAX && !done)
        return NULL;
    if (count >= SEARCHES_MAX)
        search_free(done);
    struct search *search = mem_alloc(sizeof *search);
    struct tier_place place = remote_place(tiers->remote, partition->topic_id, partition->index);
    *search = (struct search){.job = {.work = run_search, .done = on_searched},
                              .tiers = tiers,
                              .key = {partition->topic_id, partition->index},
                              .serial = partition->tier->work->base.serial,
                              .timestamp = timestamp,
                              .begun_ms = env_now(tiers->runtime->env)};
    tier_access_init(&search->access, tiers->remote->store, &place, &partition->tier->state);
    search->access.walk.get_list = tier_get_list;
    search->access.record_max = partition->record_max;
    list_push(&tiers->searches, &search->link);
    start_queued(tiers);
    return search;
}

bool search_time(void *owner, struct partition *partition, int64_t timestamp, struct plog_time *found,
                 int16_t *error)
{
    struct tiers *tiers = owner;
    const struct search *search = tiers->remote->store ? find_or_add(tiers, partition, timestamp) : NULL;
    *error = KE_KAFKA_STORAGE_ERROR;
    if (search && search->step != SEARCH_DONE) {
        *error = KE_REQUEST_TIMED_OUT;
        partition->tier->searching =
            env_now(tiers->runtime->env) - search->begun_ms <
            broker_setting_int(&tiers->view->settings, "remote.list.offsets.request.timeout.ms");
        return !partition->tier->searching;
    }
    if (search && search->err == ERR_RECORD_SIZE)
        *error = KE_INVALID_RECORD;
    if (search && !search->err) {
        *found = search->found;
        *error = KE_NONE;
    }
    return true;
}

void searches_review(struct tiers *tiers, bool all)
{
    list_each_safe(&tiers->searches, link) {
        struct search *search = search_of(link);
        if (all || (search->step == SEARCH_DONE && env_now(tiers->runtime->env) >= search->until_ms))
            search_free(search);
    }
}
