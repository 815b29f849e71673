/* gap_probe.c - see gap_probe.h. */
#include "broker/services/mirror/gap_probe.h"

#include "common/minmax.h"

enum { BACK_GROWTH = 8 };

bool gap_probe_is_due(const struct gap_probe *probe, int64_t offset)
{
    return probe->state == PROBE_CONTROL_DUE && probe->gap == offset;
}

int64_t gap_probe_offset(const struct gap_probe *probe, int64_t offset)
{
    return gap_probe_is_due(probe, offset) ? offset - probe->back : offset;
}

/* Compaction may have removed the batch that was asked for too. At the log's start it begins again. */
static void look_further_back(struct gap_probe *probe)
{
    int64_t most = probe->gap - probe->start;
    if (probe->back >= most)
        probe->back = 1;
    else
        probe->back = probe->back < most / BACK_GROWTH ? probe->back * BACK_GROWTH : most;
}

void gap_probe_take_control(struct gap_probe *probe, const struct fetch_response_partition *answer)
{
    verify(probe->state == PROBE_CONTROL_DUE);
    struct bytes rest = {answer->records.data, max_of(answer->records.size, 0)};
    struct record_batch batch;
    int64_t asked = probe->gap - probe->back, next = asked;
    while (source_next_batch(&rest, INT64_MAX, &batch))
        next = max_of(batch_next_offset(&batch), next);

    if (next > asked && next <= probe->gap && rest.size == 0) {
        probe->state = PROBE_CONTROL_SERVED;
        probe->back = probe->gap - next + 1;
        return;
    }

    probe->state = PROBE_IDLE;
    probe->pairs.count = 0;
    if (next == asked)
        look_further_back(probe);
    else /* More follows, so the last batch is a later one. */
        probe->back = next < probe->gap ? probe->gap - next : 1;
}

bool gap_probe_take_empty(struct gap_probe *probe, int64_t offset,
                          const struct fetch_response_partition *answer, int64_t now_ms)
{
    int64_t start = max_of(answer->log_start_offset, 0);
    if (probe->gap != offset || probe->start != start || probe->back == 0)
        *probe = (struct gap_probe){.gap = offset, .start = start, .back = 1};

    bool is_pair = probe->state == PROBE_CONTROL_SERVED;
    probe->state = start < offset ? PROBE_CONTROL_DUE : PROBE_IDLE;
    return is_pair && empty_responses_add(&probe->pairs, answer->high_watermark, now_ms);
}
