/* tier_removed.c - see tier_removed.h. */
#include "storage/tier_removed.h"

#include "common/minmax.h"

static bool is_complete(const struct surveyed_segment *listed)
{
    return listed->has_log && listed->has_index;
}

/* Goes back from removed->start to a gap or a lost object. Returns the number of the last segment passed. */
static size_t pass_complete(const struct tier_survey *survey, size_t count, struct tier_removed *removed)
{
    size_t number = count;

    for (; number > 0 && survey->segments.items[number - 1].segment.end == removed->start; number--) {
        const struct surveyed_segment *earlier = &survey->segments.items[number - 1];
        if (!is_complete(earlier)) {
            removed->cause = *earlier;
            break;
        }

        removed->start = earlier->segment.base;
        removed->is_whole = earlier->segment.sequence == 1;
    }
    return number;
}

/* Continues pass_complete() from each earlier segment that is complete, and notes what lies between. */
static size_t pass_gaps(const struct tier_survey *survey, size_t first, struct tier_removed *removed)
{
    for (size_t number = first; number > 0;) {
        const struct surveyed_segment *earlier = &survey->segments.items[number - 1];
        if (!is_complete(earlier)) {
            number--;
            continue;
        }

        const struct tier_loss gap = {LOSS_MIDDLE, earlier->segment.end, removed->start, removed->cause};
        vec_push(&removed->gaps, gap);

        removed->start = gap.from;
        removed->cause = (struct surveyed_segment){0};
        number = first = pass_complete(survey, number, removed);
    }
    return first;
}

static void add_runs(const struct surveyed_segment *segments, size_t count, tier_runs *runs)
{
    for (size_t i = 0; i < count; i++) {
        const struct remote_segment *segment = &segments[i].segment;
        if (!is_complete(&segments[i]))
            continue;

        if (i == 0 || segments[i - 1].ends_list || vec_last(runs).head.end != segment->base)
            vec_push(runs, ((struct tier_state){.start = segment->base,
                                                .first_sequence = segment->sequence,
                                                .first_base = segment->base,
                                                .first_bytes_before = segment->bytes_before}));
        vec_last(runs).head = *segment;
    }
}

enum err tier_find_removed(struct tier_access *access, struct tier_removed *removed, tier_runs *runs)
{
    const struct tier_state state = access->state;
    struct tier_survey survey = {.generations = removed->generations,
                                 .generation_count = removed->generation_count,
                                 .passes_removed = true,
                                 .passes_gaps = removed->passes_gaps};
    verify(removed->from < state.first_base);

    access->state = (struct tier_state){.start = removed->from, .first_sequence = 1, .head = state.head};
    enum err err = tier_survey(access, &survey);
    access->state = state;

    size_t count = err ? 0 : survey.segments.count;
    while (count > 0 && survey.segments.items[count - 1].segment.base >= state.first_base)
        count--;

    removed->start = state.first_base;
    removed->is_whole = state.first_sequence == 1;
    size_t first = pass_complete(&survey, count, removed);
    if (removed->passes_gaps)
        first = pass_gaps(&survey, first, removed);
    if (first < count)
        add_runs(&survey.segments.items[first], count - first, runs);

    removed->start = max_of(removed->start, removed->from);
    vec_free(&survey.segments);
    return err;
}
