/*
 * fetcher_throttle.c - follower.replication.throttled.rate, for all fetchers of a broker together.
 *
 * WHY. If each fetcher paid when its response came, all would ask at once, and the broker would be ahead of
 * the rate by a response for each event loop and leader. So a fetcher reserves what it may get before it
 * asks, and returns what it did not get.
 *
 * Fetchers reserve in the order in which they began to wait, and a turn lasts for as many requests as it
 * takes to serve each partition once. One that misses its turn by TURN_MS is passed.
 *
 * A reservation that causes a debt blocks the other fetchers. Such a request waits only briefly at the
 * leader, and if it brings nothing, its fetcher lets the others go first.
 */
#include "broker/core/replica/throttle.h"
#include "broker/core/replication/fetcher.h"
#include "common/minmax.h"

/* A fetcher that waits looks again after PAUSE_MS, since the rate may change and bytes may be returned. */
enum { PAUSE_MS = 100, BLOCKING_WAIT_MS = 20 };
enum { TURN_MS = 2 * PAUSE_MS, TURN_RETRY_MS = 20, QUEUED_MAX_MS = 1000 };

static struct shared_rate *rate_of(const struct fetcher *fetcher)
{
    return &fetcher->replication->replicas->copying[COPY_IN];
}

static int64_t now_of(const struct fetcher *fetcher)
{
    return env_now(fetcher->replication->runtime->env);
}

static bool is_held(const struct fetched *fetched)
{
    return throttle_holds(fetched->partition, COPY_IN, fetched->fetcher->replication->runtime->id);
}

struct demand {
    int64_t bytes;    /* That one response may bring. */
    int64_t requests; /* Until each partition has been served. */
};

static struct demand demand_of(const struct fetcher *fetcher, int64_t now)
{
    const struct config *config = fetcher->replication->runtime->config;
    int64_t count = 0;
    list_each(&fetcher->due, link) {
        const struct fetched *fetched = container_of(link, struct fetched, link);
        count += fetched->partition->log && fetched->pause_until_ms <= now && is_held(fetched);
    }
    if (!count)
        return (struct demand){0};

    int64_t total = count * config_int(config, "replica.fetch.max.bytes");
    int64_t bytes = config_int(config, "replica.fetch.response.max.bytes");
    bytes = min_of(bytes, total);
    bytes = min_of(bytes, THROTTLE_DEBT_BYTES);
    bytes = bytes > 0 ? bytes : 1;
    return (struct demand){bytes, min_of(total / bytes, count)};
}

static bool is_queued(int64_t tried_ms, int64_t now)
{
    return tried_ms && now - tried_ms < QUEUED_MAX_MS;
}

static void publish_first_in_queue(struct replication *replication, int64_t now)
{
    const struct fetcher *fetcher, *first = NULL;
    for (size_t at = 0; map_next(&replication->fetchers, &at, &fetcher);)
        if (is_queued(fetcher->tried_ms, now) && (!first || fetcher->queued_ms < first->queued_ms))
            first = fetcher;

    __atomic_store_n(&replication->queued_ms, first ? first->queued_ms : 0, __ATOMIC_RELAXED);
    __atomic_store_n(&replication->tried_ms, first ? first->tried_ms : 0, __ATOMIC_RELAXED);
}

static bool has_turn(const struct fetcher *fetcher, int64_t now)
{
    const struct loops *loops = fetcher->replication->loop->loops;
    if (shared_rate_wait_ms(rate_of(fetcher), now - TURN_MS) == 0)
        return true;

    for (int number = 0; number <= loops->started; number++) {
        const struct replication *other = loops->at[number]->replication;
        if (is_queued(__atomic_load_n(&other->tried_ms, __ATOMIC_RELAXED), now) &&
            __atomic_load_n(&other->queued_ms, __ATOMIC_RELAXED) < fetcher->queued_ms)
            return false;
    }
    return true;
}

static bool take_in_turn(struct fetcher *fetcher, struct demand demand, int64_t now)
{
    if (!fetcher->tried_ms) {
        fetcher->queued_ms = now;
        fetcher->turn_count = 0;
    }

    bool taken = has_turn(fetcher, now) && shared_rate_try_take(rate_of(fetcher), (double)demand.bytes, now);
    fetcher->turn_count += taken;
    fetcher->tried_ms = taken && fetcher->turn_count >= demand.requests ? 0 : now;
    publish_first_in_queue(fetcher->replication, now);
    return taken;
}

void fetcher_reserve(struct fetcher *fetcher, struct fetch_request *request)
{
    struct reservation *reservation = fetcher_reservation(fetcher, fetcher->asked + 1);
    int64_t now = now_of(fetcher);
    struct demand demand = demand_of(fetcher, now);
    verify(reservation->bytes == 0);
    if (!demand.bytes || now < fetcher->yields_until_ms || !take_in_turn(fetcher, demand, now))
        return;

    *reservation =
        (struct reservation){.bytes = demand.bytes, .blocks = shared_rate_wait_ms(rate_of(fetcher), now) > 0};
    if (reservation->blocks && request->max_wait_ms > BLOCKING_WAIT_MS)
        request->max_wait_ms = BLOCKING_WAIT_MS;
}

int64_t fetched_throttle_ms(const struct fetched *fetched, bool needs_reservation)
{
    struct fetcher *fetcher = fetched->fetcher;
    if (!is_held(fetched) || fetcher_reservation(fetcher, fetcher->asked + 1)->bytes)
        return 0;

    int64_t now = now_of(fetcher), wait_ms = shared_rate_wait_ms(rate_of(fetcher), now);
    if (now < fetcher->yields_until_ms)
        return fetcher->yields_until_ms - now;
    if (wait_ms == 0 && needs_reservation) /* It is another fetcher's turn. */
        return TURN_RETRY_MS;
    return min_of(wait_ms, PAUSE_MS);
}

void fetched_count(struct fetched *fetched, int64_t bytes)
{
    struct reservation *reservation = &fetched->fetcher->settling;
    if (reservation->bytes && is_held(fetched))
        reservation->received += bytes;
    else
        partition_copied(fetched->partition, COPY_IN, bytes);
}

void fetcher_release(struct fetcher *fetcher, struct reservation *reservation)
{
    int64_t now = now_of(fetcher);
    verify(reservation->bytes > 0);
    shared_rate_take(rate_of(fetcher), (double)(reservation->received - reservation->bytes), now);
    if (reservation->blocks && !reservation->received)
        fetcher->yields_until_ms = now + PAUSE_MS;
    *reservation = (struct reservation){0};
}
