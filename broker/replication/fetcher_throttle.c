/*
 * fetcher_throttle.c - follower.replication.throttled.rate, for all fetchers of a broker together.
 *
 * WHY. If each fetcher paid when its response came, all would ask at once, and the broker would be ahead of
 * the rate by a response for each event loop and leader. So a fetcher reserves what it may get before it
 * asks, and returns what it did not get.
 *
 * A reservation that causes a debt blocks the other fetchers. Such a request waits only briefly at the
 * leader, and if it brings nothing, its fetcher lets the others go first.
 */
#include "broker/replica/throttle.h"
#include "broker/replication/fetcher.h"

/* A fetcher that waits looks again after PAUSE_MS, since the rate may change and bytes may be returned. */
enum { PAUSE_MS = 100, BLOCKING_WAIT_MS = 20 };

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

static int64_t bytes_wanted(const struct fetcher *fetcher, int64_t now)
{
    const struct config *config = fetcher->replication->runtime->config;
    int64_t count = 0;
    list_each(&fetcher->due, link) {
        const struct fetched *fetched = container_of(link, struct fetched, link);
        count += fetched->partition->log && fetched->pause_until_ms <= now && is_held(fetched);
    }
    if (!count)
        return 0;

    int64_t bytes = count * config_int(config, "replica.fetch.max.bytes");
    int64_t response_max = config_int(config, "replica.fetch.response.max.bytes");
    bytes = bytes < response_max ? bytes : response_max;
    bytes = bytes < THROTTLE_DEBT_BYTES ? bytes : THROTTLE_DEBT_BYTES;
    return bytes > 0 ? bytes : 1;
}

void fetcher_reserve(struct fetcher *fetcher, struct fetch_request *request)
{
    struct reservation *reservation = fetcher_reservation(fetcher, fetcher->asked + 1);
    int64_t now = now_of(fetcher), bytes = bytes_wanted(fetcher, now);
    verify(reservation->bytes == 0);
    if (!bytes || now < fetcher->yields_until_ms ||
        !shared_rate_try_take(rate_of(fetcher), (double)bytes, now))
        return;

    *reservation =
        (struct reservation){.bytes = bytes, .blocks = shared_rate_wait_ms(rate_of(fetcher), now) > 0};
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
    if (wait_ms == 0 && needs_reservation) /* The debt has ended since fetcher_reserve(). */
        return 1;
    return wait_ms < PAUSE_MS ? wait_ms : PAUSE_MS;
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
