/* log_ends.c - see log_ends.h. */
#include "broker/replica/log_ends.h"

#include "broker/replica/replicas.h"
#include "common/bugs.h"
#include "common/kept_memory.h"

enum { TABLE_VERSION = 1, GROWTH_SIZE = 4096 };

struct log_end {
    struct partition_key key; /* A zero topic id: the entry is free. */
    int32_t epoch;            /* Of the last record; -1: there is none. */
    int64_t offset;           /* INT64_MAX: the log is unverified. */
};

struct table {
    int64_t version;
    int64_t stamp; /* The highest that a process with this table has begun to write. */
    int64_t unused[2];
    struct log_end entries[];
};

_Static_assert(sizeof(struct table) == sizeof(struct log_end), "the header takes the place of one entry");
_Static_assert(GROWTH_SIZE % sizeof(struct log_end) == 0, "a table grows by whole entries");

struct log_ends {
    const struct log_dir *dir;
    struct kept_memory memory;
    struct map inherited; /* struct partition_key -> an entry of an earlier process that no log has yet. */
    VEC(struct log_end *) free;
};

static struct table *table_of(const struct log_ends *ends)
{
    return ends->memory.data;
}

/* Sorts the entries from this byte on into inherited and free ones. The first free one is used first. */
static void index_entries(struct log_ends *ends, size_t from_pos)
{
    struct log_end *entries = ends->memory.data;
    size_t first = from_pos > 0 ? from_pos / sizeof *entries : 1;

    for (size_t i = ends->memory.size / sizeof *entries; i-- > first;) {
        if (uuid_is_zero(entries[i].key.id))
            vec_push(&ends->free, &entries[i]);
        else
            map_put(&ends->inherited, &entries[i].key, sizeof entries[i].key, &entries[i]);
    }
}

static void open_table(const struct replicas *replicas, struct log_ends *ends)
{
    struct env *env = replicas->env;
    if (!env->kept)
        return;

    if (!env->kept->grow(env, ends->dir->id, GROWTH_SIZE, &ends->memory)) {
        log_event(replicas->logger, LOG_WARN, "replica",
                  "cannot keep the end offsets of a log directory in /dev/shm, so a crash of all replicas "
                  "will need `cairn cluster confirm-recovery`. Check that it is writable and not full",
                  "dir=%s", ends->dir->path);
        return;
    }

    struct table *table = table_of(ends);
    if (table->version != TABLE_VERSION || table->stamp < ends->dir->stamp.stamp) {
        memset(ends->memory.data, 0, ends->memory.size);
        table->stamp = ends->dir->stamp.stamp;
        table->version = TABLE_VERSION;
    }
    index_entries(ends, 0);
}

static struct log_ends *ends_of(struct replicas *replicas, const struct log_dir *dir)
{
    for (size_t i = 0; i < replicas->log_ends.count; i++)
        if (replicas->log_ends.items[i]->dir == dir)
            return replicas->log_ends.items[i];

    struct log_ends *ends = mem_zalloc(sizeof *ends);
    ends->dir = dir;
    open_table(replicas, ends);
    vec_push(&replicas->log_ends, ends);
    return ends;
}

static struct log_end *add_entry(struct env *env, struct log_ends *ends, struct partition_key key)
{
    size_t size = ends->memory.size;
    if (ends->free.count == 0 && size > 0 &&
        env->kept->grow(env, ends->dir->id, size + GROWTH_SIZE, &ends->memory))
        index_entries(ends, size);
    if (ends->free.count == 0)
        return NULL;

    /* The process may be killed between any two stores, so the key comes last. */
    struct log_end *entry = ends->free.items[--ends->free.count];
    entry->offset = INT64_MAX;
    __atomic_signal_fence(__ATOMIC_RELEASE);
    entry->key = key;
    return entry;
}

static void find_entry(struct partition *partition)
{
    struct log_ends *ends = ends_of(partition->replicas, partition->dir);
    struct partition_key key = {partition->topic_id, partition->index};

    partition->end.entry = map_get(&ends->inherited, &key, sizeof key);
    if (partition->end.entry)
        map_remove(&ends->inherited, &key, sizeof key);
    else
        partition->end.entry = add_entry(partition->replicas->env, ends, key);
}

/* A copy from before a truncation can be long enough, but has other records. */
static bool reaches(const struct plog *log, const struct log_end *entry)
{
    if (!entry || log->end_offset < entry->offset)
        return false;
    return entry->offset <= log->start_offset || epochs_at(&log->epochs, entry->offset - 1) == entry->epoch;
}

static void store_end(struct log_end *entry, const struct plog *log)
{
    __atomic_store_n(&entry->offset, log->end_offset, __ATOMIC_RELEASE);
    __atomic_store_n(&entry->epoch, epochs_at(&log->epochs, log->end_offset - 1), __ATOMIC_RELEASE);
}

static void set_verified(struct partition *partition, bool is_verified)
{
    struct log_end *entry = partition->end.entry;
    partition->end.is_verified = is_verified;
    partition->end.lost_end = !is_verified && entry && entry->offset < INT64_MAX ? entry->offset : 0;

    if (entry && is_verified)
        store_end(entry, partition->log);
    else if (entry)
        entry->offset = INT64_MAX;
}

void log_ends_on_open(struct partition *partition)
{
    verify(partition->log);
    if (!partition->end.entry)
        find_entry(partition);

    bool was_saved = partition->dir->clean && partition->replicas->broker_epoch < 0;
    set_verified(partition, was_saved || reaches(partition->log, partition->end.entry) ||
                                has_bug(BUG_CRASHED_LOG_VERIFIED));
    log_ends_on_state(partition);
}

/* Metadata from before this process has registered may still show the last process in the ISR. */
void log_ends_on_state(struct partition *partition)
{
    const struct replicas *replicas = partition->replicas;
    const struct meta_partition *state = &partition->state;
    if (partition->end.is_verified || !partition->log || state->leader < 0)
        return;

    bool is_current =
        replicas->broker_epoch >= 0 && replicas->settings->image->next_offset > replicas->broker_epoch;
    if (is_current && ids_has(&state->isr, replicas->node_id))
        set_verified(partition, true);
}

void log_ends_update(struct partition *partition)
{
    struct log_end *entry = partition->end.entry;
    if (entry && partition->end.is_verified && entry->offset != partition->log->end_offset)
        store_end(entry, partition->log);
}

void log_ends_forget(struct partition *partition)
{
    struct log_end *entry = partition->end.entry;
    if (!entry)
        return;

    entry->offset = INT64_MAX;
    __atomic_signal_fence(__ATOMIC_RELEASE);
    entry->key = (struct partition_key){0};
    vec_push(&ends_of(partition->replicas, partition->dir)->free, entry);
    partition->end.entry = NULL;
}

void log_ends_on_move(struct partition *partition)
{
    verify(!partition->end.entry);
    find_entry(partition);
    set_verified(partition, partition->end.is_verified);
}

void log_ends_on_stamp(struct replicas *replicas, const struct log_dir *dir, int64_t stamp)
{
    struct table *table = table_of(ends_of(replicas, dir));
    if (table && stamp > table->stamp)
        table->stamp = stamp;
}

/* Beside a leader, an unverified log is out of the ISR, and nothing rests on it until it has caught up. */
bool log_ends_forbid_clean_mark(const struct partition *partition)
{
    const struct meta_partition *state = &partition->state;
    if (!partition->log || partition->end.is_verified)
        return false;
    return state->replicas.count == 0 || ids_has(&state->last_eligible, partition->replicas->node_id);
}

void log_ends_discard(struct replicas *replicas, const struct log_dir *dir)
{
    struct table *table = table_of(ends_of(replicas, dir));
    if (!table)
        return;

    table->version = 0;
    replicas->env->kept->remove(replicas->env, dir->id);
}

void log_ends_free(struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->log_ends.count; i++) {
        struct log_ends *ends = replicas->log_ends.items[i];
        map_free(&ends->inherited);
        vec_free(&ends->free);
        mem_free(ends);
    }
    vec_free(&replicas->log_ends);
}
