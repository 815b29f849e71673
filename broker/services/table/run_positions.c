/* run_positions.c - how far a run has read each partition; see run.h. */
#include "broker/services/table/run.h"

#include "broker/base/metadata/table_positions.h"
#include "common/minmax.h"

/* A partition that the topic had before the first commit begins at its log start offset, and a later one at
 * 0. */
void run_positions_begin(struct table_run *run, int32_t partition_count)
{
    struct table_state *state = &run->commit.state;
    const struct table_state last = *state;
    int32_t count = max_of(partition_count, last.positions.count);

    wire_array(&run->commit.arena, &state->positions, table_state_position, count);
    run->sources = mem_alloc((size_t)count * sizeof *run->sources);
    for (int32_t i = 0; i < count; i++) {
        struct table_state_position *position = &state->positions.items[i];
        if (i < last.positions.count)
            *position = last.positions.items[i];
        else if (run->loaded)
            position->offset = 0;
        run->sources[i] =
            (struct run_source){.need = position->offset < 0 ? NEEDS_START : NEEDS_RECORDS, .end_offset = -1};
    }
}

bool run_positions_are_news(const struct table_run *run)
{
    const struct image *image = run->tables->view->image;
    const struct table_state *next = &run->commit.state;
    const struct table_state *last = run->loaded ? run->loaded->state : NULL;
    if (!last || next->gap_count != last->gap_count || next->mode != last->mode ||
        next->time_ms < last->time_ms || run->copy.decoding.next_columns)
        return true;

    for (int32_t i = 0; i < next->positions.count; i++) {
        int64_t offset = next->positions.items[i].offset;
        bool has_moved = offset != (i < last->positions.count ? last->positions.items[i].offset : 0);

        /* After an upgrade, the metadata lacks the positions of the last commit. */
        if (has_moved || (image_has_table_positions(image) &&
                          offset != image_table_position(image, run->access.record.id, i)))
            return true;
    }
    return false;
}

int64_t *run_positions_list(const struct table_state *state, struct arena *arena)
{
    int64_t *offsets = arena_alloc(arena, (size_t)state->positions.count * sizeof *offsets);

    for (int32_t i = 0; i < state->positions.count; i++)
        offsets[i] = state->positions.items[i].offset;
    return offsets;
}
