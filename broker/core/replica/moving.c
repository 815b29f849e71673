/* moving.c - see moving.h. */
#include "broker/core/replica/moving.h"

#include "broker/base/metadata/balancing.h"
#include "broker/core/replica/replicas.h"
#include "common/minmax.h"

/* Unused time is saved up for so long, which lets the fetches grow on a link with a long round trip. */
enum { SAVED_MS = 200, FETCH_BYTES_MIN = 32 * 1024, LARGE_FETCH_BYTES = 4 * FETCH_BYTES_MIN };
/* A pause is cut into pieces, since the rate may rise meanwhile. */
enum { PAUSE_MS_MAX = 1000, MS_PER_S = 1000, US_PER_MS = 1000 };
enum { DELETION_MS = 10000 };      /* What the deletion of a replica's files may take. */
enum { FIRST_DELETION_MS = 2000 }; /* A disk that is still full by then has used what they have freed. */

/* ---- the throttle ---- */

bool move_is_filling(const struct meta_partition *state, int32_t broker_id)
{
    return state->move_reason != MOVE_MANUAL && ids_has(&state->adding, broker_id) &&
           !ids_has(&state->isr, broker_id);
}

static void set_moves_in(struct partition *partition, bool moves_in)
{
    if (moves_in == partition->moves_in)
        return;

    __atomic_add_fetch(&partition->replicas->moves_in.count, moves_in ? 1 : -1, __ATOMIC_RELAXED);
    partition->moves_in = moves_in;
}

void moving_take_state(struct partition *partition)
{
    const struct meta_partition *state = &partition->state;
    set_moves_in(partition, state->leader >= 0 && move_is_filling(state, partition->replicas->node_id));
}

void moving_leave(struct partition *partition)
{
    set_moves_in(partition, false);
}

static bool is_throttled(const struct partition *partition)
{
    return partition->moves_in && partition->replicas->moves_in.bytes_per_second > 0;
}

static double bytes_per_ms(const struct partition *partition)
{
    const struct moves_in *moves = &partition->replicas->moves_in;
    int32_t count = __atomic_load_n(&moves->count, __ATOMIC_RELAXED);
    verify(count > 0);
    return (double)moves->bytes_per_second / MS_PER_S / count;
}

static double saved_ms(const struct move_pace *pace, int64_t now_ms)
{
    double saved = pace->paid_ms > 0 ? (double)now_ms - pace->paid_ms : 0;
    return min_of(saved, SAVED_MS);
}

int32_t move_pace_fetch_bytes(const struct move_pace *pace, const struct partition *partition, int32_t most,
                              int64_t now_ms)
{
    if (!is_throttled(partition))
        return most;

    double bytes = saved_ms(pace, now_ms) * bytes_per_ms(partition);
    bytes = max_of(bytes, FETCH_BYTES_MIN);
    return bytes < most ? (int32_t)bytes : most;
}

/*
 * Replicas that began together would fetch together for good. The wait for a turn is saved up, so it costs
 * none of the rate. Two loops may take the same turn, which only lets two fetches coincide.
 */
static double take_turn_ms(struct moves_in *moves, double paid_ms, int64_t bytes)
{
    double last_ms = (double)__atomic_load_n(&moves->turn_us, __ATOMIC_RELAXED) / US_PER_MS;
    double wait_ms = last_ms + (double)bytes * MS_PER_S / (double)moves->bytes_per_second - paid_ms;
    wait_ms = wait_ms > 0 && wait_ms < SAVED_MS ? wait_ms : 0;

    __atomic_store_n(&moves->turn_us, (int64_t)((paid_ms + wait_ms) * US_PER_MS), __ATOMIC_RELAXED);
    return wait_ms;
}

void move_pace_count(struct move_pace *pace, const struct partition *partition, int64_t bytes, int64_t now_ms)
{
    if (!is_throttled(partition))
        return;

    pace->bytes_per_ms = bytes_per_ms(partition);
    pace->paid_ms = (double)now_ms - saved_ms(pace, now_ms) + (double)bytes / pace->bytes_per_ms;
    pace->turn_ms =
        bytes < LARGE_FETCH_BYTES ? 0 : take_turn_ms(&partition->replicas->moves_in, pace->paid_ms, bytes);
}

int64_t move_pace_wait_ms(struct move_pace *pace, const struct partition *partition, int64_t now_ms)
{
    double debt_ms = pace->paid_ms - (double)now_ms;
    if (!is_throttled(partition))
        return 0;

    /* The debt is in bytes, and the replica's share of the rate may have changed. */
    if (debt_ms > 0) {
        debt_ms *= pace->bytes_per_ms / bytes_per_ms(partition);
        pace->bytes_per_ms = bytes_per_ms(partition);
        pace->paid_ms = (double)now_ms + debt_ms;
    }

    double wait_ms = debt_ms + pace->turn_ms;
    if (wait_ms <= 0)
        return 0;
    return wait_ms < PAUSE_MS_MAX ? (int64_t)wait_ms + 1 : PAUSE_MS_MAX;
}

/* The index has the positions of batches. The first batch stays whole even if the index is wrong. */
void moving_trim_slice(struct plog *log, int64_t offset, struct plog_slice *slice)
{
    struct segment *segment = log->segments.items[plog_segment_at(log, offset)];
    int64_t end = slice->pos + slice->size, first_pos;
    int32_t first_size;
    if (slice->size >= slice->backlog || segment->base != slice->base ||
        plog_locate(log, segment, offset, &first_pos, &first_size) || first_size >= slice->size)
        return;

    size_t low = 0, high = segment->indexed ? segment->index.count : 0;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (segment->index.items[middle].pos <= end)
            low = middle + 1;
        else
            high = middle;
    }

    int64_t size = low ? segment->index.items[low - 1].pos - slice->pos : 0;
    if (size >= first_size && size < slice->size)
        slice->size = (int32_t)size;
}

/* ---- disks ---- */

struct log_dir *moving_choose_dir(const struct replicas *replicas)
{
    double load_max = balancer_settings_of(replicas->settings).disk_load_max;
    struct log_dir *best = NULL;
    int64_t best_room = 0;

    for (size_t i = 0; i < replicas->dirs.count; i++) {
        struct log_dir *dir = replicas->dirs.items[i];
        int64_t total, usable;
        if (dir->failed || dir->cordoned || dir->full ||
            dir->disk->ops->space(dir->disk, dir->path, &total, &usable))
            continue;

        int64_t room = disk_room_below(total, usable, load_max);
        if (!best || room > best_room ||
            (room == best_room && dir->partition_count < best->partition_count)) {
            best = dir;
            best_room = room;
        }
    }
    return best;
}

static void forget_deleted(struct replicas *replicas)
{
    int64_t now_ms = env_now(replicas->env);
    size_t deleted = 0;

    while (deleted < replicas->freed.count && replicas->freed.items[deleted].gone_ms <= now_ms)
        deleted++;
    if (!deleted)
        return;
    replicas->freed.count -= deleted;
    memmove(replicas->freed.items, replicas->freed.items + deleted,
            replicas->freed.count * sizeof *replicas->freed.items);
}

static void add_freed(struct freed_replica *sum, const struct freed_replica *freed)
{
    sum->bytes += freed->bytes;
    sum->replica_count += freed->replica_count;
    sum->segment_count += freed->segment_count;
}

/* Removals on one disk within a second share an entry, which bounds the list. */
void moving_note_freed(struct replicas *replicas, const struct log_dir *dir, const struct plog *log)
{
    int64_t delay_ms = broker_setting_int(replicas->settings, "log.segment.delete.delay.ms");
    int64_t gone_ms = env_now(replicas->env) + min_of(delay_ms, FOR_EVER_MS) + DELETION_MS;
    struct freed_replica freed = {.dir = dir,
                                  .bytes = plog_size(log),
                                  .gone_ms = gone_ms,
                                  .replica_count = 1,
                                  .segment_count = (int64_t)log->segments.count};
    forget_deleted(replicas);

    for (size_t i = replicas->freed.count; i-- > 0 && replicas->freed.items[i].gone_ms > gone_ms - MS_PER_S;)
        if (replicas->freed.items[i].dir == dir) {
            add_freed(&replicas->freed.items[i], &freed);
            return;
        }
    vec_push(&replicas->freed, freed);
}

struct freed_replica moving_freeing(struct replicas *replicas, const struct log_dir *dir)
{
    int64_t now_ms = env_now(replicas->env) + (dir->full ? DELETION_MS - FIRST_DELETION_MS : 0);
    struct freed_replica sum = {.dir = dir};
    forget_deleted(replicas);

    for (size_t i = 0; i < replicas->freed.count; i++)
        if (replicas->freed.items[i].dir == dir && replicas->freed.items[i].gone_ms > now_ms)
            add_freed(&sum, &replicas->freed.items[i]);
    return sum;
}
