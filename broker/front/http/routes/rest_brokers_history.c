/* rest_brokers_history.c - the samples of several brokers as one series; see rest_cluster.h and samples.h. */
#include "broker/front/health/samples.h"
#include "broker/front/http/routes/rest_cluster.h"
#include "common/minmax.h"

#include <stdlib.h>

double sample_rate(const struct describe_node_response_sample *sample, int64_t amount)
{
    return sample->duration_ms > 0 ? (double)amount * 1000 / sample->duration_ms : 0;
}

static int by_time(const void *a, const void *b)
{
    const struct describe_node_response_sample *one = a, *other = b;
    return compare_ints(one->at_ms, other->at_ms);
}

/* Quantiles cannot be added: those of the slowest broker stand for all. */
static void put_interval(struct rest_call *call, const struct describe_node_response_sample *samples,
                         size_t count)
{
    double records_in = 0, bytes_in = 0, bytes_out = 0;
    int64_t p50_us = -1, p99_us = -1;
    for (const struct describe_node_response_sample *sample = samples; sample < samples + count; sample++) {
        records_in += sample_rate(sample, sample->records_in);
        bytes_in += sample_rate(sample, sample->bytes_in);
        bytes_out += sample_rate(sample, sample->bytes_out);
        p50_us = max_of(sample->produce_p50_us, p50_us);
        p99_us = max_of(sample->produce_p99_us, p99_us);
    }
    json_out_object(&call->out, NULL);
    json_out_int(&call->out, "atMs", samples->at_ms);
    json_out_int(&call->out, "brokers", (int64_t)count);
    json_out_real(&call->out, "recordsInPerSec", records_in);
    json_out_real(&call->out, "bytesInPerSec", bytes_in);
    json_out_real(&call->out, "bytesOutPerSec", bytes_out);
    rest_put_thousands(call, "produceP50Ms", p50_us);
    rest_put_thousands(call, "produceP99Ms", p99_us);
    json_out_end(&call->out);
}

void rest_put_history(struct rest_call *call, struct rest_answers nodes)
{
    VEC(struct describe_node_response_sample) all = {0};
    int64_t complete_ms =
        INT64_MAX; /* A later interval has not ended on all brokers, and would show a drop. */
    for (size_t n = 0; n < nodes.count; n++) {
        const struct describe_node_response *node = described_node(nodes.items[n]);
        if (!node || node->samples.count <= 0)
            continue;
        for (int32_t i = 0; i < node->samples.count; i++)
            vec_push(&all, node->samples.items[i]);
        complete_ms = min_of(vec_last(&all).at_ms, complete_ms);
    }
    if (all.count)
        qsort(all.items, all.count, sizeof *all.items, by_time);
    json_out_array(&call->out, "history");
    for (size_t begin = 0, end = 0; begin < all.count && all.items[begin].at_ms <= complete_ms; begin = end) {
        while (end < all.count && all.items[end].at_ms == all.items[begin].at_ms)
            end++;
        put_interval(call, &all.items[begin], end - begin);
    }
    json_out_end(&call->out);
    vec_free(&all);
}
