/* samples.c - see samples.h. */
#include "broker/front/health/samples.h"

#include "broker/front/health/health.h"
#include "broker/front/health/metrics_loops.h"
#include "common/minmax.h"

#define LOAD(counter) __atomic_load_n(&(counter), __ATOMIC_RELAXED)

struct topic_traffic traffic_total(const struct traffics *traffics)
{
    struct topic_traffic sum = traffics->gone;
    const struct topic_traffic *topic;
    for (size_t at = 0; map_next(&traffics->topics, &at, &topic);) {
        sum.records_in += LOAD(topic->records_in);
        sum.bytes_in += LOAD(topic->bytes_in);
        sum.bytes_out += LOAD(topic->bytes_out);
        sum.replica_bytes_in += LOAD(topic->replica_bytes_in);
        sum.replica_bytes_out += LOAD(topic->replica_bytes_out);
        sum.produces += LOAD(topic->produces);
    }
    return sum;
}

/* Adds the values that were noted since `earlier` was copied. At most one minute has begun in between. */
static void add_since(struct quantiles *sum, const struct quantiles *later, const struct quantiles *earlier)
{
    bool same_minute = later->next_ms == earlier->next_ms;
    for (unsigned i = 0; i < QUANTILES_BUCKETS; i++) {
        uint32_t continued = same_minute ? later->now[i] : later->before[i];
        uint32_t added = (continued > earlier->now[i] ? continued - earlier->now[i] : 0) +
                         (same_minute ? 0 : later->now[i]);
        sum->now[i] += added;
        sum->count += added;
    }
}

static void sample_latency(struct samples *samples, int64_t now_ms,
                           struct describe_node_response_sample *sample)
{
    struct loops *loops = samples->health->server->loop->loops;
    struct quantiles added = {.next_ms = INT64_MAX};
    while (samples->produce_times.count <= (size_t)loops->started)
        vec_push(&samples->produce_times, (struct quantiles){0});
    for (int number = 0; number <= loops->started; number++) {
        struct quantiles times;
        if (!loop_request_times(loops->at[number], API_PRODUCE, &times))
            continue;
        add_since(&added, &times, &samples->produce_times.items[number]);
        samples->produce_times.items[number] = times;
    }
    if (!added.count)
        return;
    sample->produce_p50_us = (int64_t)quantiles_at(&added, 0.5, now_ms);
    sample->produce_p99_us = (int64_t)quantiles_at(&added, 0.99, now_ms);
}

/* An interval is at least half as long as it should be, so no two end at the same multiple. */
static void schedule(struct samples *samples)
{
    struct runtime *runtime = samples->health->runtime;
    int64_t left_ms = SAMPLE_MS - env_wall(runtime->env) % SAMPLE_MS;
    samples->taken_ms = env_now(runtime->env);
    timer_set(&runtime->timers, &samples->timer,
              samples->taken_ms + (left_ms <= SAMPLE_MS / 2 ? left_ms + SAMPLE_MS : left_ms));
}

static void on_interval_end(struct timer *timer)
{
    struct samples *samples = container_of(timer, struct samples, timer);
    struct env *env = samples->health->runtime->env;
    struct topic_traffic total = traffic_total(&samples->health->replicas->traffics);
    struct describe_node_response_sample *sample = &samples->list[samples->count++ % SAMPLES_KEPT];
    int64_t now_ms = env_now(env), duration_ms = now_ms - samples->taken_ms;
    bool has_produce = total.produces != samples->traffic.produces;
    *sample = (struct describe_node_response_sample){
        .at_ms = (env_wall(env) + SAMPLE_MS / 2) / SAMPLE_MS * SAMPLE_MS,
        .duration_ms = duration_ms < INT32_MAX ? (int32_t)duration_ms : INT32_MAX,
        .records_in = (int64_t)(total.records_in - samples->traffic.records_in),
        .bytes_in = (int64_t)(total.bytes_in - samples->traffic.bytes_in),
        .bytes_out = (int64_t)(total.bytes_out - samples->traffic.bytes_out),
        .produce_p50_us = -1,
        .produce_p99_us = -1};
    if (has_produce || samples->had_produce)
        sample_latency(samples, now_ms, sample);
    samples->traffic = total;
    samples->had_produce = has_produce;
    schedule(samples);
}

struct samples *samples_start(struct health *health)
{
    struct samples *samples = mem_zalloc(sizeof *samples);
    samples->health = health;
    samples->timer.fire = on_interval_end;
    schedule(samples);
    return samples;
}

void samples_free(struct samples *samples)
{
    if (!samples)
        return;
    timer_cancel(&samples->health->runtime->timers, &samples->timer);
    vec_free(&samples->produce_times);
    mem_free(samples);
}

void samples_describe(const struct samples *samples, struct arena *arena,
                      struct describe_node_response *response)
{
    uint64_t kept = min_of(samples->count, SAMPLES_KEPT);
    wire_array(arena, &response->samples, describe_node_response_sample, (int32_t)kept);
    for (uint64_t i = 0; i < kept; i++)
        response->samples.items[i] = samples->list[(samples->count - kept + i) % SAMPLES_KEPT];
}
