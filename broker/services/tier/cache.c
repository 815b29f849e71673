/* cache.c - see cache.h. */
#include "broker/services/tier/cache.h"

#include "broker/base/net/conn.h"
#include "broker/core/replica/ownership.h"
#include "common/minmax.h"

enum { SHORT_TICK_MS = 100, IDLE_TICK_MS = 500 };

struct chunk_file {
    struct file file;
    struct tier_memory *memory;
    size_t size;
    bool finished; /* Atomic. */
    _Alignas(size_t) uint8_t data[];
};

struct download {
    struct job job;
    struct tier_cache *cache;
    int slot;
    bool ahead, with_chunks;
    uint64_t serial; /* Of the partition's work. */
    struct tier_access access;
    struct remote_segment segment;
    struct tier_index *index;
    int64_t first;
    int count; /* Of chunks; 0: the index. */
    struct cached *items[DOWNLOAD_CHUNKS];
    struct iovec parts[DOWNLOAD_CHUNKS];
    enum err err;
};

/* ---- memory ---- */

void tier_memory_unref(struct tier_memory *memory)
{
    if (__atomic_sub_fetch(&memory->refs, 1, __ATOMIC_ACQ_REL) == 0)
        mem_free(memory);
}

static void memory_add(struct tier_memory *memory, int64_t bytes)
{
    __atomic_add_fetch(&memory->bytes, bytes, __ATOMIC_RELAXED);
}

static int64_t memory_used(const struct tier_cache *cache)
{
    return __atomic_load_n(&cache->tiers->memory->bytes, __ATOMIC_RELAXED);
}

static struct chunk_file *chunk_of(struct file *file)
{
    return container_of(file, struct chunk_file, file);
}

static enum err chunk_read(struct file *file, int64_t pos, void *data, size_t size, size_t *got)
{
    const struct chunk_file *chunk = chunk_of(file);
    verify(pos >= 0 && (size_t)pos <= chunk->size);
    *got = min_of(size, chunk->size - (size_t)pos);
    memcpy(data, chunk->data + pos, *got);
    return OK;
}

static bool chunk_peek(struct file *file, int64_t pos, void *data, size_t size)
{
    size_t got;
    return !chunk_read(file, pos, data, size, &got) && got == size;
}

static int64_t chunk_size(struct file *file)
{
    return (int64_t)chunk_of(file)->size;
}

static const uint8_t *chunk_bytes(struct file *file)
{
    return chunk_of(file)->data;
}

static void chunk_close(struct file *file)
{
    struct chunk_file *chunk = chunk_of(file);
    memory_add(chunk->memory, -(int64_t)chunk->size);
    tier_memory_unref(chunk->memory);
    mem_free(chunk);
}

static const struct file_ops chunk_ops = {
    .read = chunk_read, .size = chunk_size, .close = chunk_close, .peek = chunk_peek, .bytes = chunk_bytes};

static struct file *chunk_new(struct tier_memory *memory, size_t size)
{
    struct chunk_file *chunk = mem_alloc(sizeof *chunk + size);
    *chunk = (struct chunk_file){{.ops = &chunk_ops, .refs = 1}, memory, size, false};
    __atomic_add_fetch(&memory->refs, 1, __ATOMIC_RELAXED);
    memory_add(memory, (int64_t)size);
    return &chunk->file;
}

/* ---- items ---- */

void tier_chunk_keep(struct file *file)
{
    if (file && file->ops == &chunk_ops)
        __atomic_store_n(&chunk_of(file)->finished, false, __ATOMIC_RELAXED);
}

void cache_set_finished(struct cached *chunk, bool finished)
{
    __atomic_store_n(&chunk_of(chunk->file)->finished, finished, __ATOMIC_RELAXED);
}

bool cache_is_finished(const struct cached *chunk)
{
    return __atomic_load_n(&chunk_of(chunk->file)->finished, __ATOMIC_RELAXED);
}

void cache_set_demand(struct tier_cache *cache, struct cached *chunk, enum chunk_demand demand)
{
    int change = (demand == DEMAND_SLOW) - (chunk->demand == DEMAND_SLOW);
    chunk->demand = demand;
    if (change)
        shared_add(&cache->tiers->memory->slow_bytes, change * chunk_size(chunk->file));
}

void cache_drop(struct tier_cache *cache, struct cached *item)
{
    cache_set_demand(cache, item, DEMAND_NONE);
    shared_add(&cache->tiers->memory->index_bytes, -item->index_bytes);
    map_remove(&cache->by_key, &item->key, sizeof item->key);
    list_unlink(&item->link);
    tier_index_unref(item->index);
    file_unref(item->file);
    mem_free(item);
}

static struct cached *add(struct tier_cache *cache, uint64_t id, int64_t part)
{
    struct cached *item = mem_alloc(sizeof *item);
    *item = (struct cached){.key = {id, part}, .state = CACHED_LOADING};
    verify(!map_put(&cache->by_key, &item->key, sizeof item->key, item));
    list_push(&cache->items, &item->link);
    return item;
}

struct cached *cache_find(struct tier_cache *cache, uint64_t id, int64_t part)
{
    struct cached_key key = {id, part};
    struct cached *item = map_get(&cache->by_key, &key, sizeof key);
    if (item && item->state == CACHED_READY && part != LIST_PART) {
        item->used_ms = cache_now(cache);
        list_unlink(&item->link);
        list_push(&cache->items, &item->link);
    }
    return item;
}

/* ---- waiting ---- */

void cache_tick_within(struct tier_cache *cache, int64_t ms)
{
    int64_t at_ms = cache_now(cache) + ms;
    if (!timer_is_set(&cache->timer) || cache->timer.at_ms > at_ms)
        timer_set(cache->loop->server->timers, &cache->timer, at_ms);
}

void cache_wait(struct tier_cache *cache, const struct partition *partition)
{
    struct partition_key key = {partition->topic_id, partition->index};
    map_put(&cache->waiting, &key, sizeof key, cache);
    cache_tick_within(cache, cache->blocked ? CACHE_TICK_MS : IDLE_TICK_MS);
}

static void wake_waiting(struct tier_cache *cache)
{
    struct map waiting = cache->waiting;
    struct partition_key key;
    struct str bytes;
    void *value;
    cache->waiting = (struct map){0};
    for (size_t at = 0; map_next_key(&waiting, &at, &bytes, &value);) {
        memcpy(&key, bytes.data, sizeof key);
        struct partition *partition = replicas_peek(cache->tiers->replicas, key.id, key.index);
        if (!partition || partition->loop != cache->loop->number)
            continue;
        list_each_safe(&partition->watches, link) {
            struct partition_watch *watch = container_of(link, struct partition_watch, link);
            if (!watch->follower)
                watch->moved(watch, true);
        }
    }
    map_free(&waiting);
}

static void on_tick(struct timer *timer)
{
    struct tier_cache *cache = container_of(timer, struct tier_cache, timer);
    bool was_blocked = cache->blocked;
    eviction_review(cache);
    pending_advance(cache);
    if (was_blocked) /* A fetch that still waits shows that by asking again. */
        wake_waiting(cache);

    bool is_short = memory_used(cache) > cache->tiers->cache_limit / 2;
    if (!list_empty(&cache->items) || !list_empty(&cache->pending))
        cache_tick_within(cache, is_short ? SHORT_TICK_MS : IDLE_TICK_MS);
}

struct tier_cache *cache_of(struct tiers *tiers, const struct partition *partition)
{
    struct tier_cache *cache = tiers->caches[partition->loop];
    if (cache)
        return cache;
    cache = tiers->caches[partition->loop] = mem_zalloc(sizeof *cache);
    cache->tiers = tiers;
    cache->loop = tiers->loops->at[partition->loop];
    cache->timer.fire = on_tick;
    list_init(&cache->items);
    list_init(&cache->pending);
    return cache;
}

void cache_free(struct tier_cache *cache)
{
    verify(cache->slots.count == 0);
    list_each_safe(&cache->items, link)
        cache_drop(cache, container_of(link, struct cached, link));
    timer_cancel(cache->loop->server->timers, &cache->timer);
    pending_free(cache);
    map_free(&cache->by_key);
    map_free(&cache->waiting);
    mem_free(cache);
}

/* ---- downloads ---- */

static void run_download(struct job *job)
{
    struct download *self = container_of(job, struct download, job);
    const struct tier_index *index;
    if (self->count)
        self->err =
            tier_get_chunks(&self->access, self->index, (size_t)self->first, self->parts, self->count);
    else if (self->first == LIST_PART)
        self->err = tier_get_list(&self->access.walk, &self->segment, &index);
    else
        self->err = self->access.walk.get(&self->access.walk, &self->segment, &index);
}

static void finish_item(struct download *self, struct cached *item)
{
    struct tier_cache *cache = self->cache;
    item->used_ms = cache_now(cache);
    item->state = self->err ? CACHED_FAILED : CACHED_READY;
    if (self->err && self->ahead) { /* Whoever wants it by now tries again. */
        cache_drop(cache, item);
    } else if (self->err) {
        cache_set_demand(cache, item, DEMAND_NONE);
        file_unref(item->file);
        item->file = NULL;
        item->err = self->err;
        cache_tick_within(cache, CACHE_FAILED_MS);
    } else if (!self->count) {
        item->index =
            tier_index_ref(self->access.substitute ? self->access.substitute : self->access.recent[0]);
    }
}

static void on_downloaded(struct job *job)
{
    struct download *self = container_of(job, struct download, job);
    struct tier_cache *cache = self->cache;
    struct server *server = cache->loop->server;
    int64_t bytes = 0;
    tier_slot_return(&cache->slots, self->slot);
    __atomic_sub_fetch(&cache->tiers->downloads, 1, __ATOMIC_RELAXED);
    for (int i = 0; i < (self->count ? self->count : 1); i++) {
        bytes += (int64_t)self->parts[i].iov_len;
        finish_item(self, self->items[i]);
    }
    const struct tier_place *place = &self->access.place;
    struct partition *partition = replicas_peek(cache->tiers->replicas, place->topic_id, place->index);
    remote_count_for(cache->tiers->remote, partition, TIER_FETCH, self->err, bytes);
    bool is_current = partition && partition->loop == cache->loop->number && partition->tier &&
                      partition->tier->work->base.serial == self->serial;
    if (is_current)
        work_suspect(partition->tier->work, &self->access.suspect, self->access.suspect_chunk);
    if (self->err && !self->ahead && server_may_complain(server))
        log_event(server->logger, LOG_WARN, "tier",
                  "cannot read from the remote store; the consumer gets a retriable error", "error=\"%.*s\"",
                  (int)self->access.why.size, self->access.why.size ? (char *)self->access.why.data : "");

    cache_tick_within(cache, IDLE_TICK_MS);
    pending_advance(cache); /* Reads that wait get the free thread first. */
    if (self->with_chunks && !self->err && is_current)
        ahead_after_index(cache, partition, self->access.recent[0]);

    tier_access_free(&self->access);
    tier_index_unref(self->index);
    mem_free(self);
    wake_waiting(cache);
}

int64_t cache_quota(const struct tier_cache *cache)
{
    double per_second = cache->tiers->fetch_rate.per_ms * 1000;
    return per_second < INT32_MAX ? (int64_t)per_second : INT32_MAX;
}

static bool admit_chunks(struct tier_cache *cache, const struct pending_read *pending, int64_t bytes)
{
    struct tiers *tiers = cache->tiers;
    int64_t room = pending ? tiers->cache_limit - 1 : tiers->cache_limit - tiers->cache_limit / 4 - bytes;
    if (shared_rate_wait_ms(&tiers->fetch_rate, cache_now(cache)) > 0)
        return false;
    if (eviction_make_room(cache, room))
        return !pending_has_older(cache, pending);

    int64_t *short_ms = &cache->short_ms[pending ? SHORT_FOR_READ : SHORT_FOR_AHEAD];
    if (!*short_ms)
        *short_ms = pending ? pending->last_ms : cache_now(cache);
    return false;
}

/* eviction.c drops idle indexes down to an eighth of the cache, so those never fill this share for long. */
static bool admit_distant_index(const struct tiers *tiers, const struct remote_segment *segment)
{
    return shared_get(&tiers->memory->index_bytes) + segment->index_size <= tiers->cache_limit / 4;
}

static bool admit(struct tier_cache *cache, const struct download_want *want, int64_t bytes)
{
    struct tiers *tiers = cache->tiers;
    int limit = tiers->download_limit - (want->pending ? 0 : (tiers->download_limit + 3) / 4);
    if (want->is_distant && !admit_distant_index(tiers, want->segment))
        return false;
    if (bytes && !admit_chunks(cache, want->pending, bytes))
        return false;
    if (__atomic_add_fetch(&tiers->downloads, 1, __ATOMIC_RELAXED) > limit) {
        __atomic_sub_fetch(&tiers->downloads, 1, __ATOMIC_RELAXED);
        return false;
    }
    if (bytes)
        shared_set(&tiers->memory->begun_ms, cache_now(cache));
    shared_rate_take(&tiers->fetch_rate, (double)bytes, cache_now(cache));
    return true;
}

bool cache_download(struct tier_cache *cache, const struct download_want *want)
{
    struct tiers *tiers = cache->tiers;
    int64_t bytes = 0;
    int count = 0;
    for (; want->index && (size_t)count < want->count; count++) {
        struct cached_key key = {want->segment->id, want->first + count};
        if (map_get(&cache->by_key, &key, sizeof key))
            break;
        bytes += want->index->chunks.items[key.part].size;
    }
    verify(count <= DOWNLOAD_CHUNKS && (count > 0) == (want->index != NULL));
    verify(implies(want->is_distant || want->with_chunks, !want->pending && !want->index));
    if (!admit(cache, want, bytes)) {
        cache->blocked |= want->pending != NULL;
        return false;
    }
    struct download *self = mem_alloc(sizeof *self);
    struct tier_place place = remote_place(tiers->remote, want->partition->topic_id, want->partition->index);
    *self = (struct download){.job = {.work = run_download, .done = on_downloaded},
                              .cache = cache,
                              .ahead = !want->pending,
                              .with_chunks = want->with_chunks,
                              .serial = want->partition->tier->work->base.serial,
                              .segment = *want->segment,
                              .index = want->index ? tier_index_ref(want->index) : NULL,
                              .first = want->first,
                              .count = count};
    tier_access_init(&self->access, tiers->remote->store, &place, &want->partition->tier->state);
    for (int i = 0; i < count; i++) {
        size_t size = (size_t)want->index->chunks.items[want->first + i].size;
        self->items[i] = add(cache, self->segment.id, want->first + i);
        self->items[i]->file = chunk_new(tiers->memory, size);
        cache_set_demand(cache, self->items[i], self->ahead ? DEMAND_NONE : DEMAND_NEW);
        self->parts[i] = (struct iovec){chunk_of(self->items[i]->file)->data, size};
    }
    if (count == 0) {
        self->items[0] = add(cache, self->segment.id, want->first);
        self->items[0]->index_bytes = self->segment.index_size;
        shared_add(&tiers->memory->index_bytes, self->segment.index_size);
    }
    self->slot = tier_slot_take(&cache->slots, &self->job);
    cache->loop->env->ops->submit(cache->loop->env, &self->job);
    return true;
}
