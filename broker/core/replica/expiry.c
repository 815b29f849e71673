/*
 * expiry.c - how long partitions remember producers that are silent.
 *
 * WHY A BOUND. Kafka remembers each for a day, and a producer id costs a client nothing: one that takes a new
 * one for each batch would fill the memory, and the snapshots that are written whenever a segment is full. So
 * when the node knows too many it halves the time, again and again, until they are few enough. That goes on
 * down to a time in which whoever still repeats a batch has done so.
 *
 * Within that time nobody is forgotten. So when there are too many, clients who bring new ids have to pause,
 * and all of them together bring a few hundred in a second.
 *
 * Who was forgotten may go on with any sequence, as with Kafka after a day: see overtakes() in append.c.
 */
#include "broker/core/replica/replicas.h"

enum {
    NEWCOMER_MS = 2,        /* For each... */
    PAUSE_MS_MAX = 1000,    /* ...but no client is silent for longer. */
    PRODUCERS_MAX = 200000, /* Some 100 MB. */
    SILENCE_MS_MIN =
        15 * 60 * 1000,   /* Clients give up a batch after two minutes, if nobody told them else. */
    ROUND_MS = 64 * 1000, /* All partitions had their turn. */
};

void expiry_measure(struct replicas *replicas, size_t producers, int64_t now)
{
    __atomic_store_n(&replicas->producers, producers, __ATOMIC_RELAXED);
    if (producers <= PRODUCERS_MAX / 2)
        replicas->silence_ms = 0;
    if (producers <= PRODUCERS_MAX || now < replicas->silence_since_ms + ROUND_MS || !replicas->settled)
        return;
    int64_t longest = broker_setting_int(replicas->settings, "producer.id.expiration.ms");
    if (!replicas->silence_ms)
        log_event(replicas->logger, LOG_WARN, "replica",
                  "too many producer ids on this broker; idle ones will expire sooner than "
                  "producer.id.expiration.ms",
                  "producers=%zu", producers);
    int64_t half_ms = (replicas->silence_ms ? replicas->silence_ms : longest) / 2;
    replicas->silence_ms = half_ms > SILENCE_MS_MIN ? half_ms : SILENCE_MS_MIN;
    replicas->silence_since_ms = now;
}

int64_t expiry_pause_ms(struct replicas *replicas, int64_t now)
{
    if (__atomic_add_fetch(&replicas->producers, 1, __ATOMIC_RELAXED) <= PRODUCERS_MAX)
        return 0;
    int64_t before = __atomic_load_n(&replicas->newcomer_ms, __ATOMIC_RELAXED), pause;
    do
        pause = (before > now ? before - now : 0) + NEWCOMER_MS;
    while (!__atomic_compare_exchange_n(&replicas->newcomer_ms, &before, now + pause, true, __ATOMIC_RELAXED,
                                        __ATOMIC_RELAXED));
    return pause < PAUSE_MS_MAX ? pause : PAUSE_MS_MAX;
}

void expiry_hurry(struct partition *partition, int64_t now)
{
    const struct replicas *replicas = partition->replicas;
    struct producers *producers = &partition->log->producers;
    int64_t silence_ms = replicas->silence_ms;
    if (!silence_ms)
        return;
    producers_expire(producers, replicas_wall(replicas) - silence_ms, now - silence_ms);
}
