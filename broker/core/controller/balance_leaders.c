/*
 * balance_leaders.c - evens out the preferred leaders, by reordering replicas; see balance.h.
 *
 * A broker can pass a leadership to one with which it shares no partition, by way of others: it gives one to
 * its neighbour, which gives one to the next. The search runs over brokers, not partitions.
 * Which partition changes hands between two of them is chosen from a sample, to even out its topic too.
 */
#include "broker/core/controller/balance_work.h"
#include "common/minmax.h"

enum { SAMPLE_MAX = 32 };

/* A prime above any number of partitions. Steps of it visit each one once, and mix the topics. */
static const int64_t STRIDE = 2654435761;

struct link { /* A partition that one broker has led, with another one among its followers. */
    int32_t index;
    int32_t next; /* In `links`, plus one; 0: none. */
};

struct search {
    struct balance_work *work;
    int32_t *firsts; /* [leader * broker_count + follower]: its first link, plus one. */
    VEC(struct link) links;
    int32_t *by; /* For each broker, the partition by which the search has reached it; -1: it has not. */
    int32_t *queue;
    int32_t *led; /* [topic * broker_count + broker]: how many partitions of it the broker leads. */
};

static int64_t leaders_of(const struct search *search, int32_t home)
{
    return broker_at(search->work, home)->after.leaders;
}

static int32_t *first_of(const struct search *search, int32_t leader, int32_t follower)
{
    return &search->firsts[(size_t)leader * (size_t)search->work->balance->broker_count + (size_t)follower];
}

static int32_t *led_of(const struct search *search, int32_t index, int32_t home)
{
    size_t topic = (size_t)partition_at(search->work, index)->topic;
    return &search->led[topic * (size_t)search->work->balance->broker_count + (size_t)home];
}

static void add_links(struct search *search, int32_t index)
{
    const struct balance_partition *partition = partition_at(search->work, index);
    for (int32_t slot = 1; slot < partition->after.count && !partition->stuck; slot++) {
        int32_t *first = first_of(search, partition->after.ids[0], partition->after.ids[slot]);
        vec_push(&search->links, ((struct link){index, *first}));
        *first = (int32_t)search->links.count;
    }
}

/*
 * Of up to `sample` partitions, the one in whose topic the leader is furthest ahead of the follower; -1:
 * there is none. It drops the links of partitions that have got another leader.
 */
static int32_t shared_partition(const struct search *search, int32_t leader, int32_t follower, int sample)
{
    int32_t best = -1, best_ahead = INT32_MIN;

    for (int32_t *at = first_of(search, leader, follower); *at && sample > 0;) {
        verify(search->links.items != NULL);
        struct link *link = &search->links.items[*at - 1];
        if (partition_at(search->work, link->index)->after.ids[0] != leader) {
            *at = link->next;
            continue;
        }

        int32_t ahead = *led_of(search, link->index, leader) - *led_of(search, link->index, follower);
        if (ahead > best_ahead) {
            best = link->index;
            best_ahead = ahead;
        }
        at = &link->next;
        sample--;
    }
    return best;
}

/* The broker with the fewest leaders that `from` can reach. None has fewer than `fewest`. */
static int32_t find_taker(struct search *search, int32_t from, int64_t fewest)
{
    const struct balance_work *work = search->work;
    int32_t head = 0, tail = 0, best = from;

    for (int32_t i = 0; i < work->balance->broker_count; i++)
        search->by[i] = -1;
    search->queue[tail++] = from;

    while (head < tail && leaders_of(search, best) > fewest) {
        int32_t at = search->queue[head++];
        for (int32_t i = 0; i < work->order_count; i++) {
            int32_t next = work->order[i];
            if (next == from || search->by[next] >= 0)
                continue;

            search->by[next] = shared_partition(search, at, next, 1);
            if (search->by[next] < 0)
                continue;
            search->queue[tail++] = next;
            best = leaders_of(search, next) < leaders_of(search, best) ? next : best;
        }
    }
    return best;
}

/* Returns the former leader. */
static int32_t make_leader(struct search *search, int32_t index, int32_t home)
{
    struct balance_partition *partition = partition_at(search->work, index);
    int32_t *held_at = search->work->held_at[index];
    int32_t slot = slot_of(partition, home), former = partition->after.ids[0], former_at = held_at[0];

    partition->after.ids[0] = home;
    partition->after.ids[slot] = former;
    held_at[0] = held_at[slot];
    held_at[slot] = former_at;

    broker_at(search->work, former)->after.leaders--;
    broker_at(search->work, home)->after.leaders++;
    --*led_of(search, index, former);
    ++*led_of(search, index, home);
    add_links(search, index);
    return former;
}

static bool is_worthwhile(const struct band *band, int64_t has, int64_t lacks)
{
    return has - lacks >= 2 && (has > band->high || lacks < band->low);
}

static bool pass_leader(struct search *search, int32_t from)
{
    const struct balance_work *work = search->work;
    int64_t has = leaders_of(search, from), fewest = has;

    for (int32_t i = 0; i < work->order_count; i++)
        fewest = min_of(leaders_of(search, work->order[i]), fewest);
    if (!is_worthwhile(&work->leaders, has, fewest))
        return false;

    int32_t taker = find_taker(search, from, fewest);
    if (!is_worthwhile(&work->leaders, has, leaders_of(search, taker)))
        return false;

    while (taker != from) {
        int32_t giver = partition_at(work, search->by[taker])->after.ids[0];
        taker = make_leader(search, shared_partition(search, giver, taker, SAMPLE_MAX), taker);
    }
    return true;
}

void balance_even_leaders(struct balance_work *work)
{
    size_t brokers = (size_t)work->balance->broker_count, topics = (size_t)work->balance->topic_count;
    struct search search = {.work = work,
                            .firsts = mem_zalloc((brokers * brokers + 1) * sizeof(int32_t)),
                            .by = mem_alloc((brokers + 1) * sizeof(int32_t)),
                            .queue = mem_alloc((brokers + 1) * sizeof(int32_t)),
                            .led = mem_zalloc((brokers * topics + 1) * sizeof(int32_t))};
    for (int32_t i = work->balance->partition_count - 1; i >= 0; i--) {
        int32_t index = (int32_t)(i * STRIDE % work->balance->partition_count);
        ++*led_of(&search, index, partition_at(work, index)->after.ids[0]);
        add_links(&search, index);
    }

    for (bool has_passed = true; has_passed;) {
        has_passed = false;
        for (int32_t i = 0; i < work->order_count; i++)
            while (pass_leader(&search, work->order[i]))
                has_passed = true;
    }

    vec_free(&search.links);
    mem_free(search.firsts);
    mem_free(search.by);
    mem_free(search.queue);
    mem_free(search.led);
}
