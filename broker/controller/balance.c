/* balance.c - see balance.h. */
#include "broker/controller/balance.h"

#include "common/vec.h"

#include <stdlib.h>

struct home { /* What the plan notes of a broker. */
    VEC(int32_t) held;
    int32_t rack; /* The first broker that stands in it. */
};

struct band { /* What brokers may carry without anybody caring. */
    int64_t low, high;
};

struct work {
    struct balance *balance;
    struct home *homes;
    int32_t *spread; /* [topic * broker_count + broker]: how many replicas of it are there. */
    int32_t *order;  /* Brokers that take, in any order. */
    int32_t order_count;
    struct band replicas, bytes, leaders;
};

/* ---- one replica ---- */

static struct balance_broker *broker_at(const struct work *work, int32_t home)
{
    return &work->balance->brokers[home];
}

static struct balance_partition *partition_at(const struct work *work, int32_t index)
{
    return &work->balance->partitions[index];
}

static int32_t *spread_at(const struct work *work, int32_t index, int32_t home)
{
    size_t topic = (size_t)partition_at(work, index)->topic;
    return &work->spread[topic * (size_t)work->balance->broker_count + (size_t)home];
}

static int32_t slot_of(const struct balance_partition *partition, int32_t home)
{
    int32_t slot = 0;
    while (partition->after.ids[slot] != home)
        slot++;
    return slot;
}

/* Adds a replica to what its broker carries, or takes it away with -1. */
static void count_replica(struct work *work, int32_t index, int32_t slot, int sign)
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
        vec_push(&work->homes[home].held, index);
        return;
    }
    size_t at = 0;
    while (work->homes[home].held.items[at] != index)
        at++;
    vec_remove(&work->homes[home].held, at);
}

static void move(struct work *work, int32_t index, int32_t from, int32_t to)
{
    struct balance_partition *partition = partition_at(work, index);
    int32_t slot = slot_of(partition, from);
    count_replica(work, index, slot, -1);
    partition->after.ids[slot] = to;
    count_replica(work, index, slot, 1);
}

/* How many other replicas stand in the rack of `home`. */
static int32_t crowd(const struct work *work, int32_t index, int32_t slot, int32_t home)
{
    const struct id_list *homes = &partition_at(work, index)->after;
    int32_t count = 0;
    for (int32_t i = 0; i < homes->count; i++)
        count += i != slot && work->homes[homes->ids[i]].rack == work->homes[home].rack;
    return count;
}

static bool has_room(const struct work *work, int32_t index, int32_t home)
{
    const struct balance_partition *partition = partition_at(work, index);
    const struct balance_broker *broker = broker_at(work, home);
    return broker->role == BALANCE_TAKES && !ids_has(&partition->after, home) &&
           (ids_has(&partition->before, home) || broker->room >= partition->size);
}

/* Would anything but the load get worse? */
static bool may_move(const struct work *work, int32_t index, int32_t from, int32_t to)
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
static int32_t find_home(const struct work *work, int32_t index, int32_t slot, int32_t crowd_max)
{
    int32_t best = -1;
    double best_load = 0;
    for (int32_t i = 0; i < work->order_count; i++) {
        int32_t home = work->order[i];
        const struct balance_load *load = &broker_at(work, home)->after;
        int32_t others = crowd(work, index, slot, home);
        if (others > crowd_max || !has_room(work, index, home))
            continue;
        double sum = share(load->replicas, work->replicas.high) + share(load->bytes, work->bytes.high) +
                     share(*spread_at(work, index, home), partition_at(work, index)->after.count);
        if (best >= 0 && others == crowd_max && sum >= best_load)
            continue;
        best = home;
        best_load = sum;
        crowd_max = others;
    }
    return best;
}

static void settle(struct work *work, int32_t index)
{
    const struct balance_partition *partition = partition_at(work, index);
    for (int32_t slot = partition->after.count - 1; slot >= 0 && !partition->stuck; slot--) {
        int32_t home = partition->after.ids[slot];
        enum balance_role role = broker_at(work, home)->role;
        int32_t others = crowd(work, index, slot, home);
        int32_t better = role == BALANCE_LEAVES            ? find_home(work, index, slot, REPLICAS_MAX)
                         : role == BALANCE_TAKES && others ? find_home(work, index, slot, others - 1)
                                                           : -1;
        if (better >= 0)
            move(work, index, home, better);
    }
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
static void settle_all(struct work *work)
{
    struct sized *order = mem_alloc(((size_t)work->balance->partition_count + 1) * sizeof *order);
    for (int32_t i = 0; i < work->balance->partition_count; i++)
        order[i] = (struct sized){partition_at(work, i)->size, i};
    qsort(order, (size_t)work->balance->partition_count, sizeof *order, largest_first);
    for (int32_t i = 0; i < work->balance->partition_count; i++)
        settle(work, order[i].index);
    mem_free(order);
}

/* ---- what may move ---- */

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t most(int64_t a, int64_t b)
{
    return a > b ? a : b;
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
static int32_t pick_by_size(const struct work *work, int32_t from, int32_t to, bool large)
{
    const struct band *band = &work->bytes;
    int64_t has = broker_at(work, from)->after.bytes, lacks = broker_at(work, to)->after.bytes;
    int64_t limit = least(has - band->low, band->high - lacks);
    int64_t wanted = least(limit, most(has - band->high, band->low - lacks));
    struct choice best = {.index = -1};
    for (size_t i = 0; limit > 0 && i < work->homes[from].held.count; i++) {
        int32_t index = work->homes[from].held.items[i];
        int64_t size = partition_at(work, index)->size;
        struct choice choice = {index,
                                size > limit     ? FIT_TURNS
                                : size >= wanted ? FIT_ENOUGH
                                                 : FIT_PART,
                                0, size >= wanted ? size : -size};
        if (choice.fit == FIT_PART && !large)
            choice.ahead = *spread_at(work, index, to) - *spread_at(work, index, from);
        if (size && is_better(&choice, &best) && may_move(work, index, from, to) &&
            (size <= limit || has - lacks - size >= (band->high - band->low) / 2))
            best = choice;
    }
    return best.index;
}

/* The replica of at most this size that costs least to move. One that moves anyway costs nothing more. */
static int32_t pick_by_cost(const struct work *work, int32_t from, int32_t to, int64_t size_max)
{
    int64_t best_cost = INT64_MAX;
    int32_t best = -1, best_spread = 0;
    for (size_t i = 0; i < work->homes[from].held.count; i++) {
        int32_t index = work->homes[from].held.items[i];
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
    return least(most(band->high, from) - to, from - least(band->low, to));
}

static bool even_bytes(struct work *work, int32_t from, int32_t to)
{
    const struct balance_load *giver = &broker_at(work, from)->after, *taker = &broker_at(work, to)->after;
    bool exchange = leeway(&work->replicas, giver->replicas, taker->replicas) < 1;
    int32_t large = pick_by_size(work, from, to, exchange), small = -1;
    if (large < 0)
        return false;
    if (exchange) {
        small = pick_by_cost(work, to, from, partition_at(work, large)->size / 2);
        if (small < 0)
            return false;
    }
    move(work, large, from, to);
    if (small >= 0)
        move(work, small, to, from);
    return true;
}

static bool even_replicas(struct work *work, int32_t from, int32_t to)
{
    const struct balance_load *giver = &broker_at(work, from)->after, *taker = &broker_at(work, to)->after;
    int32_t index = giver->replicas - taker->replicas < 2
                        ? -1
                        : pick_by_cost(work, from, to, leeway(&work->bytes, giver->bytes, taker->bytes));
    if (index >= 0)
        move(work, index, from, to);
    return index >= 0;
}

struct goal {
    size_t load; /* Where it stands in struct balance_load. */
    const struct band *band;
    bool (*even)(struct work *work, int32_t from, int32_t to); /* Makes them more alike; false: cannot. */
};

static int64_t load_of(const struct work *work, const struct goal *goal, int32_t home)
{
    return *(const int64_t *)(const void *)((const char *)&broker_at(work, home)->after + goal->load);
}

/* Each time the sum of the squares of all loads gets smaller: so it ends. */
static bool step(struct work *work, const struct goal *goal)
{
    for (int32_t i = 1; i < work->order_count; i++) /* The heaviest first. */
        for (int32_t j = i;
             j > 0 && load_of(work, goal, work->order[j]) > load_of(work, goal, work->order[j - 1]); j--) {
            int32_t home = work->order[j];
            work->order[j] = work->order[j - 1];
            work->order[j - 1] = home;
        }
    for (int32_t i = 0; i < work->order_count; i++)
        for (int32_t j = work->order_count - 1; j > i; j--) {
            int32_t from = work->order[i], to = work->order[j];
            if (load_of(work, goal, from) <= goal->band->high && load_of(work, goal, to) >= goal->band->low)
                break;
            if (goal->even(work, from, to))
                return true;
        }
    return false;
}

/* ---- leads ---- */

/*
 * Looks for the broker that leads least among those that a lead can be handed to, be it by way of others:
 * `from` gives one up to its neighbour, which gives one up to the next.
 */
static bool hand_lead(struct work *work, int32_t from, int32_t *by, int32_t *queue)
{
    int32_t head = 0, tail = 0, best = from;
    for (int32_t i = 0; i < work->balance->broker_count; i++)
        by[i] = -1;
    queue[tail++] = from;
    while (head < tail) {
        int32_t at = queue[head++];
        best = broker_at(work, at)->after.leaders < broker_at(work, best)->after.leaders ? at : best;
        for (size_t i = 0; i < work->homes[at].held.count; i++) {
            int32_t index = work->homes[at].held.items[i];
            const struct balance_partition *partition = partition_at(work, index);
            for (int32_t r = 1;
                 partition->after.ids[0] == at && !partition->stuck && r < partition->after.count; r++) {
                int32_t next = partition->after.ids[r];
                if (next == from || by[next] >= 0 || broker_at(work, next)->role != BALANCE_TAKES)
                    continue;
                by[next] = index;
                queue[tail++] = next;
            }
        }
    }
    int64_t has = broker_at(work, from)->after.leaders, lacks = broker_at(work, best)->after.leaders;
    if (has - lacks < 2 || (has <= work->leaders.high && lacks >= work->leaders.low))
        return false;
    broker_at(work, from)->after.leaders--;
    broker_at(work, best)->after.leaders++;
    while (best != from) {
        struct id_list *homes = &partition_at(work, by[best])->after;
        int32_t slot = slot_of(partition_at(work, by[best]), best), leader = homes->ids[0];
        homes->ids[0] = best;
        homes->ids[slot] = leader;
        best = leader;
    }
    return true;
}

static void even_leads(struct work *work)
{
    size_t size = ((size_t)work->balance->broker_count + 1) * sizeof(int32_t);
    int32_t *by = mem_alloc(size), *queue = mem_alloc(size);
    bool any = true;
    while (any) {
        any = false;
        for (int32_t i = 0; i < work->order_count; i++)
            while (hand_lead(work, work->order[i], by, queue))
                any = true;
    }
    mem_free(by);
    mem_free(queue);
}

/* ---- the plan ---- */

/* Around what each broker would carry if all carried the same. */
static struct band band_of(int64_t total, int32_t brokers, int64_t slack)
{
    int64_t mean = total / brokers, up = total % brokers ? 1 : 0;
    slack = most(slack, total / brokers * BALANCE_PERCENT / 100);
    return (struct band){mean - slack, most(mean + up, mean + slack)};
}

static void set_bands(struct work *work)
{
    struct balance_load total = {0};
    for (int32_t i = 0; i < work->balance->broker_count; i++) {
        const struct balance_broker *broker = broker_at(work, i);
        total.replicas += broker->role == BALANCE_KEEPS ? 0 : broker->after.replicas;
        total.leaders += broker->role == BALANCE_KEEPS ? 0 : broker->after.leaders;
        total.bytes += broker->role == BALANCE_KEEPS ? 0 : broker->after.bytes;
    }
    work->replicas = band_of(total.replicas, work->order_count, 0);
    work->leaders = band_of(total.leaders, work->order_count, 0);
    work->bytes = band_of(total.bytes, work->order_count, BALANCE_BYTES);
}

static void begin(struct work *work, struct balance *balance)
{
    size_t brokers = (size_t)balance->broker_count;
    *work =
        (struct work){.balance = balance,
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
}

int64_t balance_disk_room(int64_t total_bytes, int64_t usable_bytes)
{
    if (total_bytes <= 0 || usable_bytes < 0)
        return 0;
    return usable_bytes - (total_bytes - total_bytes / 100 * BALANCE_DISK_PERCENT);
}

void balance_plan(struct balance *balance)
{
    struct work work;
    begin(&work, balance);
    const struct goal bytes = {offsetof(struct balance_load, bytes), &work.bytes, even_bytes};
    const struct goal replicas = {offsetof(struct balance_load, replicas), &work.replicas, even_replicas};
    if (work.order_count) {
        set_bands(&work);
        settle_all(&work);
        while (step(&work, &bytes) || step(&work, &replicas))
            continue; /* Neither undoes the other: what lies outside of the bands only gets less. */
        even_leads(&work);
    }
    for (int32_t i = 0; i < balance->broker_count; i++)
        vec_free(&work.homes[i].held);
    mem_free(work.homes);
    mem_free(work.order);
    mem_free(work.spread);
}
