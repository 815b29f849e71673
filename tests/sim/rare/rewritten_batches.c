/*
 * rewritten_batches.c - the plan's topics have a compression.type, LogAppendTime or both; see rare.h.
 *
 * The leader then stores other bytes than the producer has sent. The checkers of producers recognise a batch
 * by a checksum of what no leader may change.
 *
 *   P1  a committed batch has its topic's codec and timestamp type, and the append time that was acknowledged
 */
#include "common/crc32c.h"
#include "protocol/record_iter.h"
#include "tests/sim/client.h"
#include "tests/sim/rare/rare.h"

enum { PRODUCER_AT = 43 }; /* The header ends with the producer, the sequence and the record count. */

static const char *const codec_names[] = {[CODEC_NONE] = "uncompressed",
                                          [CODEC_GZIP] = "gzip",
                                          [CODEC_SNAPPY] = "snappy",
                                          [CODEC_LZ4] = "lz4",
                                          [CODEC_ZSTD] = "zstd"};

static bool is_on(const struct world *world)
{
    return plan_has(&world->plan, WITH_REWRITTEN_BATCHES);
}

void rewritten_begin(struct rare *self)
{
    if (!is_on(self->world))
        return;

    /* A share group's delay counts from the append time, which a broker's wrong clock puts past the run. */
    const struct plan *plan = &self->world->plan;
    bool may_postpone =
        plan->waits.has_delay && (plan_has(plan, WITH_WRONG_CLOCK) || plan->faults[FAULT_CLOCK]);
    self->has_append_time = rare_draw(self->world, 2) && !may_postpone;
    bool keeps_codec = self->has_append_time && rare_draw(self->world, 2);
    self->codec = keeps_codec ? -1 : (int)rare_draw(self->world, countof(codec_names));
}

void rewritten_add_configs(const struct world *world, struct arena *arena,
                           struct create_topics_request_topic *topic)
{
    if (!is_on(world))
        return;

    struct create_topics_request_config *configs =
        arena_zalloc(arena, ((size_t)topic->configs.count + 2) * sizeof *configs);
    memcpy(configs, topic->configs.items, (size_t)topic->configs.count * sizeof *configs);
    topic->configs.items = configs;

    if (world->rare->codec >= 0)
        configs[topic->configs.count++] = (struct create_topics_request_config){
            STR("compression.type"), str_of(codec_names[world->rare->codec])};
    if (world->rare->has_append_time)
        configs[topic->configs.count++] =
            (struct create_topics_request_config){STR("message.timestamp.type"), STR("LogAppendTime")};
}

uint32_t rewritten_sent_crc(const struct world *world, const struct record_batch *batch)
{
    struct record_iter iter;
    if (!is_on(world))
        return batch->crc;

    int kind = batch->attributes & ~(BATCH_CODEC | BATCH_APPEND_TIME);
    uint32_t crc = crc32c((uint32_t)kind, &batch->base_timestamp, sizeof batch->base_timestamp);
    crc = crc32c(crc, batch->data + PRODUCER_AT, BATCH_HEADER - PRODUCER_AT);

    if (!record_iter_init(&iter, batch, BATCH_UNPACKED_MAX))
        crc = crc32c(crc, iter.in.at, cursor_left(&iter.in));
    record_iter_free(&iter);
    return crc;
}

void rewritten_check(struct world *world, const struct history *history, const struct record_batch *batch)
{
    if (!is_on(world) || !plan_has_topic(history->topic) || (batch->attributes & BATCH_CONTROL))
        return;

    const struct rare *self = world->rare;
    bool has_codec = self->codec < 0 || (int)batch_codec(batch) == self->codec;
    bool has_append_time = batch->attributes & BATCH_APPEND_TIME;
    if (!has_codec || has_append_time != self->has_append_time)
        world_fail(world, "P1", "%s: the batch at %lld has the attributes %#x, against its topic's configs",
                   history->name, (long long)batch->base_offset, (unsigned)batch->attributes);

    rare_exercise(world, WITH_REWRITTEN_BATCHES);
}

void rewritten_check_time(const struct world *world, struct place place,
                          const struct produce_response_partition *response)
{
    const struct committed *known = is_on(world) ? truth_batch(world, place, response->base_offset) : NULL;
    if (!known)
        return;

    int64_t time_ms = world->rare->has_append_time ? known->max_timestamp : -1;
    if (response->log_append_time_ms != time_ms)
        world_fail(world, "P1", "%s: a producer is told the append time %lld at offset %lld, and not %lld",
                   truth_name(world, place), (long long)response->log_append_time_ms,
                   (long long)response->base_offset, (long long)time_ms);
}
