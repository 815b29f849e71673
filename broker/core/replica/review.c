/* review.c - a batch looked at record by record, and packed anew where the topic wants that; see partition.h.
 */
#include "broker/core/replica/partition.h"
#include "broker/core/replica/replicas.h"

enum { PACKING_COST = 16 }; /* That many times as long as unpacking takes it at worst. */

/*
 * After a step of all clocks, the agreed time lags until the quorum has compared them. A producer takes a
 * rejection for final, so what fits the broker's own clock passes too.
 */
static int64_t max_timestamp_of(const struct partition *partition, const struct record_batch *batch,
                                int64_t wall_ms)
{
    int64_t ahead_ms = partition->after_max_ms;
    if (ahead_ms < INT64_MAX - wall_ms && batch->max_timestamp > wall_ms + ahead_ms) {
        int64_t own_ms = env_wall(partition->replicas->env);
        wall_ms = own_ms > wall_ms ? own_ms : wall_ms;
    }
    return ahead_ms < INT64_MAX - wall_ms ? wall_ms + ahead_ms : INT64_MAX;
}

void review_begin(struct review *review, const struct partition *partition, const struct record_batch *batch,
                  int64_t wall_ms)
{
    struct record_rules *rules = &review->rules;
    review->batch = batch;
    review->codec = partition->codec;
    review->codec_level = partition->codec_level;
    review->size_max = partition->max_message_bytes;
    review->validation = 0;
    review->repacked = (struct buf){0};
    *rules = (struct record_rules){.keys_required = partition->keys_required,
                                   .min_timestamp = INT64_MIN,
                                   .max_timestamp = INT64_MAX,
                                   .record_max = partition->record_max};
    if (partition->append_time)
        return;
    if (partition->before_max_ms < wall_ms)
        rules->min_timestamp = wall_ms - partition->before_max_ms;
    rules->max_timestamp = max_timestamp_of(partition, batch, wall_ms);
}

static void refuse(struct review *review, int16_t error, const char *reason)
{
    review->report.error = error;
    review->report.reason = reason;
}

/* compression.type of the topic: the same records in another coat (KAFKA rule 16). */
static void repack(struct review *review)
{
    const struct record_batch *batch = review->batch;
    struct record_iter iter;
    /* Without a coat they are as large as they are: no need to unpack them once more. */
    bool fits =
        review->codec != CODEC_NONE || review->report.unpacked + BATCH_HEADER <= (size_t)review->size_max;
    enum err err = fits ? record_iter_init(&iter, batch, BATCH_UNPACKED_MAX) : OK;
    if (fits && !err)
        batch_rewrite(batch,
                      &(struct batch_change){
                          .attributes = (int16_t)((batch->attributes & ~BATCH_CODEC) | review->codec),
                          .codec_level = review->codec_level,
                          .base_timestamp = batch->base_timestamp,
                          .max_timestamp = batch->max_timestamp,
                          .count = batch->count,
                          .records = iter.in.at,
                          .size = cursor_left(&iter.in)},
                      &review->repacked);
    if (fits)
        record_iter_free(&iter);
    if (err)
        refuse(review, KE_CORRUPT_MESSAGE, "cannot decompress the record batch");
    else if (!fits || review->repacked.size > (size_t)review->size_max)
        refuse(review, KE_MESSAGE_TOO_LARGE, "the recompressed batch is larger than max.message.bytes");
}

static size_t plain_size(const struct review *review)
{
    return review->report.unpacked ? review->report.unpacked : (size_t)review->batch->size;
}

size_t review_cost(const struct review *review)
{
    return plain_size(review) * (review->repacked.size ? PACKING_COST : 1);
}

bool review_work(struct review *review, size_t most)
{
    const struct record_batch *batch = review->batch;
    bool all = most >= BATCH_UNPACKED_MAX;
    records_check(batch, &review->rules, most, &review->report);
    if (review->report.too_many && !all)
        return false;
    if (review->report.error || review->codec < 0 || review->codec == (int)batch_codec(batch))
        return true;
    if (plain_size(review) > most / PACKING_COST && !all)
        return false;
    repack(review);
    return true;
}

void review_end(struct review *review)
{
    buf_free(&review->repacked);
}
