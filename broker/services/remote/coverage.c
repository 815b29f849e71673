/* coverage.c - see coverage.h. */
#include "broker/services/remote/coverage.h"

#include "common/check.h"

enum { SAMPLES_MAX = 48 };

void coverage_sample(struct coverage *coverage, struct end_sample sample)
{
    size_t count = coverage->samples.count;
    if (count == SAMPLES_MAX || (count && vec_last(&coverage->samples).end_offset >= sample.end_offset))
        coverage->samples.count--;
    vec_push(&coverage->samples, sample);
}

void coverage_advance(struct coverage *coverage, struct coverage_proof proof)
{
    while (coverage->samples.count && coverage->samples.items[0].end_offset <= proof.stable_end) {
        coverage->covered_ms = coverage->samples.items[0].wall_ms;
        vec_remove(&coverage->samples, 0);
    }

    if (coverage->covered_ms > proof.asked_ms)
        coverage->covered_ms = proof.asked_ms;
}

void coverage_check(const struct coverage *coverage)
{
    verify(coverage->samples.count <= SAMPLES_MAX);
    verify(coverage->covered_ms >= 0);
}
