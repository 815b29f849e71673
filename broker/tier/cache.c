/* cache.c - see cache.h. */
#include "broker/tier/cache.h"

#include "broker/net/conn.h"
#include "broker/replica/ownership.h"

enum { TICK_MS = 20, IDLE_TICK_MS = 500, FAILED_MS = 300, UNREAD_MS = 2000, CHUNK_IDLE_MS = 10000 };
enum { INDEX_IDLE_MS = 60000 };

struct tier_cache {
    struct tiers *tiers;
    struct loop *loop;
    struct map by_key;
    struct list items;
    struct map waiting; /* struct partition_key */
    struct timer timer;
    struct tier_slots slots;
    int64_t index_bytes;
    bool blocked; /* A reader could not begin its download. */
};

struct chunk_file {
    struct file file;
    struct tier_memory *memory;
    size_t size;
    uint8_t data[];
};

struct download {
    struct job job;
    struct tier_cache *cache;
    int slot;
    bool ahead;
    struct tier_access access;
    struct remote_segment segment;
    struct tier_index *index;
    size_t first;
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
    *got = size < chunk->size - (size_t)pos ? size : chunk->size - (size_t)pos;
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
    *chunk = (struct chunk_file){{.ops = &chunk_ops, .refs = 1}, memory, size};
    __atomic_add_fetch(&memory->refs, 1, __ATOMIC_RELAXED);
    memory_add(memory, (int64_t)size);
    return &chunk->file;
}

/* ---- items ---- */

static int64_t now_of(const struct tier_cache *cache)
{
    return env_now(cache->loop->env);
}

static void count_index(struct tier_cache *cache, const struct tier_index *index, int sign)
{
    cache->index_bytes += sign * (int64_t)tier_index_segment(index)->index_size;
}

static void drop(struct tier_cache *cache, struct cached *item)
{
    if (item->index)
        count_index(cache, item->index, -1);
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
    if (item && item->state == CACHED_READY) {
        item->used_ms = now_of(cache);
        list_unlink(&item->link);
        list_push(&cache->items, &item->link);
    }
    return item;
}

/* Drops what nobody is likely to read, the least recently used first, until at most `bytes` are held. */
static void make_room(struct tier_cache *cache, int64_t bytes)
{
    int64_t now = now_of(cache);
    for (struct list *link = cache->items.next; link != &cache->items && memory_used(cache) > bytes;) {
        struct cached *item = container_of(link, struct cached, link);
        link = link->next;
        if (item->file && item->state == CACHED_READY && (item->finished || now - item->used_ms > UNREAD_MS))
            drop(cache, item);
    }
}

/* Indexes have a share of their own, so that chunks and they never wait for each other. */
static void drop_idle(struct tier_cache *cache)
{
    int64_t now = now_of(cache),
            index_limit = cache->tiers->cache_limit / 8 / (cache->loop->loops->started + 1);
    list_each_safe(&cache->items, link) {
        struct cached *item = container_of(link, struct cached, link);
        int64_t idle_ms = item->index ? INDEX_IDLE_MS : CHUNK_IDLE_MS;
        if (item->index && cache->index_bytes > index_limit)
            idle_ms = UNREAD_MS;
        if (item->state == CACHED_FAILED)
            idle_ms = FAILED_MS;
        if (item->state != CACHED_LOADING && now - item->used_ms >= idle_ms)
            drop(cache, item);
    }
}

/* ---- waiting ---- */

static void tick_by(struct tier_cache *cache, int64_t ms)
{
    int64_t at_ms = now_of(cache) + ms;
    if (!timer_is_set(&cache->timer) || cache->timer.at_ms > at_ms)
        timer_set(cache->loop->server->timers, &cache->timer, at_ms);
}

void cache_wait(struct tier_cache *cache, const struct partition *partition)
{
    struct partition_key key = {partition->topic_id, partition->index};
    map_put(&cache->waiting, &key, sizeof key, cache);
    tick_by(cache, cache->blocked ? TICK_MS : IDLE_TICK_MS);
}

static void wake_waiting(struct tier_cache *cache)
{
    struct map waiting = cache->waiting;
    struct partition_key key;
    struct str bytes;
    void *value;
    cache->waiting = (struct map){0};
    cache->blocked = false;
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
        partition_wake_control(partition);
    }
    map_free(&waiting);
}

static void on_tick(struct timer *timer)
{
    struct tier_cache *cache = container_of(timer, struct tier_cache, timer);
    bool is_short = memory_used(cache) > cache->tiers->cache_limit / 2;
    drop_idle(cache);
    make_room(cache, cache->tiers->cache_limit / 2); /* Another loop may need it. */
    if (cache->blocked)
        wake_waiting(cache);
    if (!list_empty(&cache->items))
        tick_by(cache, is_short ? 5 * TICK_MS : IDLE_TICK_MS);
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
    return cache;
}

void cache_free(struct tier_cache *cache)
{
    verify(cache->slots.count == 0);
    list_each_safe(&cache->items, link)
        drop(cache, container_of(link, struct cached, link));
    timer_cancel(cache->loop->server->timers, &cache->timer);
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
        self->err = tier_get_chunks(&self->access, self->index, self->first, self->parts, self->count);
    else
        self->err = self->access.walk.get(&self->access.walk, &self->segment, &index);
}

static void finish_item(struct download *self, struct cached *item)
{
    struct tier_cache *cache = self->cache;
    item->used_ms = now_of(cache);
    item->state = self->err ? CACHED_FAILED : CACHED_READY;
    if (self->err && self->ahead) { /* Whoever wants it by now tries again. */
        drop(cache, item);
    } else if (self->err) {
        file_unref(item->file);
        item->file = NULL;
        tick_by(cache, FAILED_MS);
    } else if (!self->count) {
        item->index = tier_index_ref(self->access.recent[0]);
        count_index(cache, item->index, 1);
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
    tiers_count_for(cache->tiers, replicas_peek(cache->tiers->replicas, place->topic_id, place->index),
                    TIER_FETCH, self->err, bytes);
    if (self->err && !self->ahead && server_may_complain(server))
        log_event(server->logger, LOG_WARN, "tier",
                  "cannot read from the remote store; the consumer gets a retriable error", "error=\"%.*s\"",
                  (int)self->access.why.size, self->access.why.size ? (char *)self->access.why.data : "");
    tier_access_free(&self->access);
    tier_index_unref(self->index);
    mem_free(self);
    tick_by(cache, IDLE_TICK_MS);
    wake_waiting(cache);
}

int64_t cache_ahead_bytes(const struct tier_cache *cache)
{
    return cache->tiers->cache_limit / 2;
}

static bool admit(struct tier_cache *cache, const struct download_want *want, int64_t bytes)
{
    struct tiers *tiers = cache->tiers;
    int64_t room = want->ahead ? tiers->cache_limit - tiers->cache_limit / 4 - bytes : tiers->cache_limit - 1;
    int limit = tiers->download_limit - (want->ahead ? (tiers->download_limit + 3) / 4 : 0);
    make_room(cache, room);
    if (bytes && (memory_used(cache) > room || shared_rate_wait_ms(&tiers->fetch_rate, now_of(cache)) > 0))
        return false;
    if (__atomic_add_fetch(&tiers->downloads, 1, __ATOMIC_RELAXED) > limit) {
        __atomic_sub_fetch(&tiers->downloads, 1, __ATOMIC_RELAXED);
        return false;
    }
    shared_rate_take(&tiers->fetch_rate, (double)bytes, now_of(cache));
    return true;
}

bool cache_download(struct tier_cache *cache, const struct download_want *want)
{
    struct tiers *tiers = cache->tiers;
    int64_t bytes = 0;
    int count = 0;
    for (; want->index && (size_t)count < want->count; count++) {
        struct cached_key key = {want->segment->id, (int64_t)want->first + count};
        if (map_get(&cache->by_key, &key, sizeof key))
            break;
        bytes += want->index->chunks.items[key.part].size;
    }
    verify(count <= DOWNLOAD_CHUNKS && (count > 0) == (want->index != NULL));
    if (!admit(cache, want, bytes)) {
        cache->blocked |= !want->ahead;
        return false;
    }
    struct download *self = mem_alloc(sizeof *self);
    struct tier_place place = tiers_place(tiers, want->partition->topic_id, want->partition->index);
    *self = (struct download){.job = {.work = run_download, .done = on_downloaded},
                              .cache = cache,
                              .ahead = want->ahead,
                              .segment = *want->segment,
                              .index = want->index ? tier_index_ref(want->index) : NULL,
                              .first = want->first,
                              .count = count};
    tier_access_init(&self->access, tiers->store, &place, &want->partition->tier->state);
    for (int i = 0; i < count; i++) {
        size_t size = (size_t)want->index->chunks.items[want->first + (size_t)i].size;
        self->items[i] = add(cache, self->segment.id, (int64_t)want->first + i);
        self->items[i]->file = chunk_new(tiers->memory, size);
        self->parts[i] = (struct iovec){chunk_of(self->items[i]->file)->data, size};
    }
    if (count == 0)
        self->items[0] = add(cache, self->segment.id, INDEX_PART);
    self->slot = tier_slot_take(&cache->slots, &self->job);
    cache->loop->env->ops->submit(cache->loop->env, &self->job);
    return true;
}
