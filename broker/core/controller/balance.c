/* balance.c - see balance.h. */
#include "broker/core/controller/balance_work.h"
#include "common/minmax.h"

#include <stdlib.h>

/* A search ends after so many of a broker's replicas, unless it has found none that can move. */
enum { CANDIDATES_MAX = 64 };
enum { PREFETCH_DISTANCE = 8 };
/* Writes go on between the measurements of two directories. */
enum { SAME_DISK_BYTES = 16 << 20 };

/* ---- one replica ---- */

static int32_t *spread_at(const struct balance_work *work, int32_t index, int32_t home)
{
    size_t topic = (size_t)partition_at(work, index)->topic;
    return &work->spread[topic * (size_t)work->balance->broker_count + (size_t)home];
}

/* Adds a replica to what its broker carries, or takes it away with -1. */
static void count_replica(struct balance_work *work, int32_t index, int32_t slot, int sign)
{
    const struct balance_partition *partition = partition_at(work, index);
    int32_t home = partition->after.ids[slot];
    struct balance_broker *broker = broker_at(work, home);
    broker->after.replicas += sign;
    broker->after.bytes += sign * partition->size;
    broker->after.leaders += slot == 0 ? sign : 0;
    if (!ids_has(&partition->before, home))
        broker->room -= sign * partition->size;
    *spread_at(work, index, home) += sign;
    if (sign > 0) {
        work->held_at[index][slot] = (int32_t)work->homes[home].held.count;
        vec_push(&work->homes[home].held, index);
        return;
    }
    int32_t at = work->held_at[index][slot], last = vec_last(&work->homes[home].held);
    work->homes[home].held.items[at] = last;
    work->held_at[last][slot_of(partition_at(work, last), home)] = at;
    work->homes[home].held.count--;
}

void balance_put(struct balance_work *work, int32_t index, int32_t slot, int32_t home)
{
    struct id_list *homes = &partition_at(work, index)->after;
    verify(slot <= homes->count);
    verify(!ids_has(homes, home));

    if (slot == homes->count)
        ids_add(homes, home);
    else
        count_replica(work, index, slot, -1);
    homes->ids[slot] = home;
    count_replica(work, index, slot, 1);
}

void balance_drop(struct balance_work *work, int32_t index, int32_t slot)
{
    struct id_list *homes = &partition_at(work, index)->after;
    verify(slot < homes->count);
    verify(homes->count > 1);

    for (int32_t i = slot; i < homes->count; i++)
        count_replica(work, index, i, -1);
    ids_remove(homes, homes->ids[slot]);
    for (int32_t i = slot; i < homes->count; i++)
        count_replica(work, index, i, 1);
}

static void move(struct balance_work *work, int32_t index, int32_t from, int32_t to)
{
    balance_put(work, index, slot_of(partition_at(work, index), from), to);
}

/* How many other replicas stand in the rack of `home`. */
static int32_t crowd(const struct balance_work *work, int32_t index, int32_t slot, int32_t home)
{
    const struct id_list *homes = &partition_at(work, index)->after;
    int32_t count = 0;
    for (int32_t i = 0; i < homes->count; i++)
        count += i != slot && work->homes[homes->ids[i]].rack == work->homes[home].rack;
    return count;
}

int32_t balance_crowd(const struct balance_work *work, int32_t index, int32_t slot)
{
    return crowd(work, index, slot, partition_at(work, index)->after.ids[slot]);
}

static int64_t bytes_of(const struct balance_work *work, int32_t home)
{
    return broker_at(work, home)->after.bytes - work->homes[home].bias;
}

static int64_t replicas_of(const struct balance_work *work, int32_t home)
{
    return broker_at(work, home)->after.replicas;
}

static bool has_room(const struct balance_work *work, int32_t index, int32_t home)
{
    const struct balance_partition *partition = partition_at(work, index);
    const struct balance_broker *broker = broker_at(work, home);
    bool fits = broker->room >= partition->size && (!broker->size_max || broker->size_max >= partition->size);
    return broker->role == BALANCE_TAKES && !ids_has(&partition->after, home) &&
           (ids_has(&partition->before, home) || fits);
}

/* Would anything but the load get worse? */
static bool may_move(const struct balance_work *work, int32_t index, int32_t from, int32_t to)
{
    const struct balance_partition *partition = partition_at(work, index);
    if (partition->stuck || !has_room(work, index, to) ||
        *spread_at(work, index, to) > *spread_at(work, index, from))
        return false;
    int32_t slot = slot_of(partition, from);
    return crowd(work, index, slot, to) <= crowd(work, index, slot, from);
}

/* ---- what has to move ---- */

static double share(int64_t part, int64_t whole)
{
    return whole > 0 ? (double)part / (double)whole : 0;
}

/* The broker with the least load whose rack holds at most so many other replicas; -1: there is none. */
static int32_t find_home(const struct balance_work *work, int32_t index, int32_t slot, int32_t crowd_max,
                         const struct id_list *avoided)
{
    int32_t best = -1;
    double best_load = 0;
    for (int32_t i = 0; i < work->order_count; i++) {
        int32_t home = work->order[i];
        int32_t others = crowd(work, index, slot, home);
        if (others > crowd_max || !has_room(work, index, home) || (avoided && ids_has(avoided, home)))
            continue;
        double sum = share(replicas_of(work, home), work->replicas.high) +
                     share(bytes_of(work, home), work->bytes.high) +
                     share(*spread_at(work, index, home), partition_at(work, index)->after.count);
        if (best >= 0 && others == crowd_max && sum >= best_load)
            continue;
        best = home;
        best_load = sum;
        crowd_max = others;
    }
    return best;
}

int32_t balance_find_home(const struct balance_work *work, int32_t index, int32_t slot,
                          const struct id_list *avoided)
{
    return find_home(work, index, slot, REPLICAS_MAX, avoided);
}

/* How many other replicas the rack may have to which this one goes; -1: it stays. */
static int32_t crowd_allowed(const struct balance_work *work, int32_t index, int32_t slot)
{
    const struct balance_partition *partition = partition_at(work, index);
    enum balance_role role = broker_at(work, partition->after.ids[slot])->role;
    if (partition->stuck || role == BALANCE_KEEPS)
        return -1;
    if (role == BALANCE_LEAVES)
        return REPLICAS_MAX;
    return work->balance->scope == BALANCE_ALL ? balance_crowd(work, index, slot) - 1 : -1;
}

static void settle(struct balance_work *work, int32_t index)
{
    for (int32_t slot = partition_at(work, index)->after.count - 1; slot >= 0; slot--) {
        int32_t crowd_max = crowd_allowed(work, index, slot);
        int32_t better = crowd_max < 0 ? -1 : find_home(work, index, slot, crowd_max, NULL);
        if (better >= 0)
            balance_put(work, index, slot, better);
    }
}

static bool is_unsettled(const struct balance_work *work, int32_t index)
{
    for (int32_t slot = 0; slot < partition_at(work, index)->after.count; slot++)
        if (crowd_allowed(work, index, slot) >= 0)
            return true;
    return false;
}

struct sized {
    int64_t size;
    int32_t index;
};

static int largest_first(const void *a, const void *b)
{
    const struct sized *first = a, *second = b;
    return first->size != second->size ? (first->size < second->size) - (first->size > second->size)
                                       : first->index - second->index;
}

/* The largest go first, since small ones fill the gaps that they leave. */
void balance_settle(struct balance_work *work)
{
    struct sized *order = mem_alloc(((size_t)work->balance->partition_count + 1) * sizeof *order);
    size_t count = 0;
    for (int32_t i = 0; i < work->balance->partition_count; i++)
        if (is_unsettled(work, i))
            order[count++] = (struct sized){partition_at(work, i)->size, i};
    qsort(order, count, sizeof *order, largest_first);
    for (size_t i = 0; i < count; i++)
        settle(work, order[i].index);
    mem_free(order);
}

/* ---- what may move ---- */

/* The next of a broker's replicas for a search that has seen so many; -1: the search ends. */
static int32_t next_candidate(const struct balance_work *work, int32_t from, size_t seen, bool has_found)
{
    struct home *home = &work->homes[from];
    if (seen >= home->held.count || (has_found && seen >= CANDIDATES_MAX))
        return -1;
    home->cursor = home->cursor < home->held.count ? home->cursor : 0;

    /* The partitions of a large cluster do not fit the processor's cache. */
    if (home->cursor + PREFETCH_DISTANCE < home->held.count) {
        const struct balance_partition *ahead =
            partition_at(work, home->held.items[home->cursor + PREFETCH_DISTANCE]);
        __builtin_prefetch(ahead);
        __builtin_prefetch(&ahead->after);
    }
    return home->held.items[home->cursor++];
}

enum fit { FIT_ENOUGH, FIT_PART, FIT_TURNS };

struct choice {
    int32_t index; /* -1: none. */
    enum fit fit;
    int32_t ahead; /* How many more replicas of its topic the taker has than the giver. */
    int64_t gap;
};

static bool is_better(const struct choice *a, const struct choice *b)
{
    if (b->index < 0 || a->fit != b->fit)
        return b->index < 0 || a->fit < b->fit;
    return a->ahead != b->ahead ? a->ahead < b->ahead : a->gap < b->gap;
}

/*
 * The replica that fits best between two brokers: the smallest that brings both within the band. Where it
 * takes several, all topics give their share, or `large` ones go first. One that turns the tables is taken
 * only when the difference gets much smaller.
 */
static int32_t pick_by_size(const struct balance_work *work, int32_t from, int32_t to, bool large,
                            int64_t size_min)
{
    const struct band *band = &work->bytes;
    int64_t has = bytes_of(work, from), lacks = bytes_of(work, to);
    int64_t limit = min_of(has - band->low, band->high - lacks);
    int64_t wanted = min_of(limit, max_of(has - band->high, band->low - lacks));
    struct choice best = {.index = -1};
    int32_t index;
    for (size_t i = 0; limit > 0 && (index = next_candidate(work, from, i, best.index >= 0)) >= 0; i++) {
        int64_t size = partition_at(work, index)->size;
        struct choice choice = {index,
                                size > limit     ? FIT_TURNS
                                : size >= wanted ? FIT_ENOUGH
                                                 : FIT_PART,
                                0, size >= wanted ? size : -size};
        if (choice.fit == FIT_PART && !large)
            choice.ahead = *spread_at(work, index, to) - *spread_at(work, index, from);
        if (size >= size_min && is_better(&choice, &best) && may_move(work, index, from, to) &&
            (size <= limit || has - lacks - size >= (band->high - band->low) / 2))
            best = choice;
    }
    return best.index;
}

/* The replica of at most this size that costs least to move. One that moves anyway costs nothing more. */
static int32_t pick_by_cost(const struct balance_work *work, int32_t from, int32_t to, int64_t size_max)
{
    int64_t best_cost = INT64_MAX;
    int32_t best = -1, best_spread = 0, index;
    for (size_t i = 0; (index = next_candidate(work, from, i, best >= 0)) >= 0; i++) {
        const struct balance_partition *partition = partition_at(work, index);
        int64_t cost =
            partition->size * (ids_has(&partition->before, from) - ids_has(&partition->before, to));
        int32_t spread = *spread_at(work, index, to) - *spread_at(work, index, from);
        if (partition->size > size_max || cost > best_cost || (cost == best_cost && spread >= best_spread) ||
            !may_move(work, index, from, to))
            continue;
        best = index;
        best_cost = cost;
        best_spread = spread;
    }
    return best;
}

/* How much can go from one to the other before they are further apart than they were, or than they may be? */
static int64_t leeway(const struct band *band, int64_t from, int64_t to)
{
    return min_of(max_of(band->high, from) - to, from - min_of(band->low, to));
}

/* -1: none can move. */
static int64_t smallest_movable(const struct balance_work *work, int32_t from, int32_t to)
{
    int64_t smallest = -1;
    for (size_t i = 0; i < work->homes[from].held.count; i++) {
        int32_t index = work->homes[from].held.items[i];
        int64_t size = partition_at(work, index)->size;
        if ((smallest < 0 || size < smallest) && may_move(work, index, from, to))
            smallest = size;
    }
    return smallest;
}

/* It fails only if no two replicas can be exchanged, whichever candidates a search happens to see. */
static bool exchange_replicas(struct balance_work *work, int32_t from, int32_t to)
{
    int32_t large = pick_by_size(work, from, to, true, 1);
    if (large < 0)
        return false;

    int32_t small = pick_by_cost(work, to, from, partition_at(work, large)->size / 2);
    if (small < 0) {
        int64_t smallest = smallest_movable(work, to, from);
        large = smallest < 0 ? -1 : pick_by_size(work, from, to, true, 2 * smallest);
        if (large < 0)
            return false;
        small = pick_by_cost(work, to, from, partition_at(work, large)->size / 2);
    }

    move(work, large, from, to);
    move(work, small, to, from);
    return true;
}

static bool even_bytes(struct balance_work *work, int32_t from, int32_t to)
{
    if (leeway(&work->replicas, replicas_of(work, from), replicas_of(work, to)) < 1)
        return exchange_replicas(work, from, to);

    int32_t index = pick_by_size(work, from, to, false, 1);
    if (index >= 0)
        move(work, index, from, to);
    return index >= 0;
}

static bool even_replicas(struct balance_work *work, int32_t from, int32_t to)
{
    const struct balance_load *giver = &broker_at(work, from)->after, *taker = &broker_at(work, to)->after;
    int32_t index =
        giver->replicas - taker->replicas < 2
            ? -1
            : pick_by_cost(work, from, to, leeway(&work->bytes, bytes_of(work, from), bytes_of(work, to)));
    if (index >= 0)
        move(work, index, from, to);
    return index >= 0;
}

struct goal {
    int64_t (*load)(const struct balance_work *work, int32_t home);
    const struct band *band;
    bool (*even)(struct balance_work *work, int32_t from,
                 int32_t to); /* Makes them more alike; false: cannot. */
};

/* Each time the sum of the squares of all loads gets smaller: so it ends. */
static bool step(struct balance_work *work, const struct goal *goal)
{
    for (int32_t i = 1; i < work->order_count; i++) /* The heaviest first. */
        for (int32_t j = i; j > 0 && goal->load(work, work->order[j]) > goal->load(work, work->order[j - 1]);
             j--) {
            int32_t home = work->order[j];
            work->order[j] = work->order[j - 1];
            work->order[j - 1] = home;
        }
    for (int32_t i = 0; i < work->order_count; i++)
        for (int32_t j = work->order_count - 1; j > i; j--) {
            int32_t from = work->order[i], to = work->order[j];
            if (goal->load(work, from) <= goal->band->high && goal->load(work, to) >= goal->band->low)
                break;
            bool *exhausted =
                &work->exhausted[(size_t)from * (size_t)work->balance->broker_count + (size_t)to];
            if (!*exhausted && goal->even(work, from, to))
                return true;
            *exhausted = true;
        }
    return false;
}

/* Two brokers that had nothing to exchange are tried again only in the next call. */
static bool pursue(struct balance_work *work, const struct goal *goal)
{
    size_t brokers = (size_t)work->balance->broker_count;
    bool has_moved = false;

    memset(work->exhausted, 0, brokers * brokers * sizeof *work->exhausted);
    while (step(work, goal))
        has_moved = true;
    return has_moved;
}

void balance_even_load(struct balance_work *work)
{
    const struct goal bytes = {bytes_of, &work->bytes, even_bytes};
    const struct goal replicas = {replicas_of, &work->replicas, even_replicas};
    while (pursue(work, &bytes) || pursue(work, &replicas))
        continue; /* Neither undoes the other: what lies outside of the bands only gets less. */
}

/* ---- the plan ---- */

/* Around what each broker would carry if all carried the same. */
static struct band band_of(int64_t total, int32_t brokers, int32_t percent, int64_t slack)
{
    int64_t mean = total / brokers, up = total % brokers ? 1 : 0;
    slack = max_of(slack, total / brokers * percent / 100);
    return (struct band){mean - slack, max_of(mean + up, mean + slack)};
}

static void set_biases(struct balance_work *work)
{
    double capacity = 0;
    for (int32_t i = 0; i < work->order_count; i++) {
        if (broker_at(work, work->order[i])->capacity <= 0)
            return;
        capacity += (double)broker_at(work, work->order[i])->capacity;
    }

    for (int32_t i = 0; i < work->order_count; i++) {
        double part = (double)broker_at(work, work->order[i])->capacity / capacity;
        work->homes[work->order[i]].bias =
            (int64_t)((part - 1.0 / work->order_count) * (double)work->total.bytes);
    }
}

static void set_bands(struct balance_work *work)
{
    struct balance_load total = {0};
    for (int32_t i = 0; i < work->balance->broker_count; i++) {
        const struct balance_broker *broker = broker_at(work, i);
        total.replicas += broker->role == BALANCE_KEEPS ? 0 : broker->after.replicas;
        total.leaders += broker->role == BALANCE_KEEPS ? 0 : broker->after.leaders;
        total.bytes += broker->role == BALANCE_KEEPS ? 0 : broker->after.bytes;
    }
    work->total = total;
    work->replicas = band_of(total.replicas, work->order_count, work->tolerance.percent, 0);
    work->leaders = band_of(total.leaders, work->order_count, work->tolerance.percent, 0);
    work->bytes = band_of(total.bytes, work->order_count, work->tolerance.percent, work->tolerance.bytes);
    set_biases(work);
}

static bool is_outside(struct band band, int64_t load)
{
    return load < band.low || load > band.high;
}

bool balance_was_off(const struct balance_work *work, int32_t home, int32_t percent)
{
    const struct balance_load *load = &broker_at(work, home)->before, *total = &work->total;
    int32_t count = work->order_count;
    verify(broker_at(work, home)->role == BALANCE_TAKES);

    return is_outside(band_of(total->replicas, count, percent, 0), load->replicas) ||
           is_outside(band_of(total->leaders, count, percent, 0), load->leaders) ||
           is_outside(band_of(total->bytes, count, percent, work->tolerance.bytes),
                      load->bytes - work->homes[home].bias);
}

struct balance_work *balance_begin(struct balance *balance, struct balance_tolerance tolerance)
{
    size_t brokers = (size_t)balance->broker_count;
    struct balance_work *work = mem_alloc(sizeof *work);
    *work = (struct balance_work){
        .balance = balance,
        .tolerance = tolerance,
        .held_at = mem_alloc(((size_t)balance->partition_count + 1) * sizeof *work->held_at),
        .exhausted = mem_alloc((brokers * brokers + 1) * sizeof *work->exhausted),
        .homes = mem_zalloc((brokers + 1) * sizeof *work->homes),
        .order = mem_zalloc((brokers + 1) * sizeof *work->order),
        .spread = mem_zalloc((brokers * (size_t)balance->topic_count + 1) * sizeof(int32_t))};
    for (int32_t i = 0; i < balance->broker_count; i++) {
        struct balance_broker *broker = &balance->brokers[i];
        broker->after = (struct balance_load){0};
        if (broker->role == BALANCE_TAKES)
            work->order[work->order_count++] = i;
        while (work->homes[i].rack < i &&
               (broker->rack.size < 0 || !str_eq(balance->brokers[work->homes[i].rack].rack, broker->rack)))
            work->homes[i].rack++;
    }
    for (int32_t i = 0; i < balance->partition_count; i++) {
        balance->partitions[i].after = balance->partitions[i].before;
        for (int32_t slot = 0; slot < balance->partitions[i].before.count; slot++)
            count_replica(work, i, slot, 1);
    }
    for (int32_t i = 0; i < balance->broker_count; i++)
        balance->brokers[i].before = balance->brokers[i].after;
    if (work->order_count)
        set_bands(work);
    return work;
}

void balance_end(struct balance_work *work)
{
    for (int32_t i = 0; i < work->balance->broker_count; i++)
        vec_free(&work->homes[i].held);
    mem_free(work->homes);
    mem_free(work->order);
    mem_free(work->spread);
    mem_free(work->held_at);
    mem_free(work->exhausted);
    mem_free(work);
}

bool balance_is_same_disk(int64_t total_a, int64_t usable_a, int64_t total_b, int64_t usable_b)
{
    return total_a == total_b && llabs(usable_a - usable_b) < SAME_DISK_BYTES;
}

int64_t balance_disk_room(int64_t total_bytes, int64_t usable_bytes)
{
    if (total_bytes <= 0 || usable_bytes < 0)
        return 0;
    return usable_bytes - (total_bytes - total_bytes / 100 * BALANCE_DISK_PERCENT);
}

void balance_plan(struct balance *balance)
{
    struct balance_work *work =
        balance_begin(balance, (struct balance_tolerance){BALANCE_PERCENT, BALANCE_BYTES});
    balance_settle(work);
    if (balance->scope == BALANCE_ALL) {
        balance_even_load(work);
        balance_even_leaders(work);
    }
    balance_end(work);
}
