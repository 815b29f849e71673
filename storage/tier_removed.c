/* tier_removed.c - see tier_removed.h. */
#include "storage/tier_removed.h"

#include "common/minmax.h"

/* Goes back from removed->start to a gap or a lost object. Returns the number of the last segment passed. */
static size_t pass_complete(const struct tier_survey *survey, size_t count, struct tier_removed *removed)
{
    size_t number = count;

    for (; number > 0 && survey->segments.items[number - 1].segment.end == removed->start; number--) {
        const struct surveyed_segment *earlier = &survey->segments.items[number - 1];
        if (!earlier->has_log || !earlier->has_index) {
            removed->cause = *earlier;
            break;
        }

        removed->start = earlier->segment.base;
        removed->is_whole = earlier->segment.sequence == 1;
    }
    return number;
}

static void add_runs(const struct surveyed_segment *segments, size_t count, tier_runs *runs)
{
    for (size_t i = 0; i < count; i++) {
        const struct remote_segment *segment = &segments[i].segment;
        if (i == 0 || segments[i - 1].ends_list)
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
                                 .passes_removed = true};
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
    if (first < count)
        add_runs(&survey.segments.items[first], count - first, runs);

    removed->start = max_of(removed->start, removed->from);
    vec_free(&survey.segments);
    return err;
}
