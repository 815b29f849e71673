/* tier_epochs.c - where a leader epoch ends in the remote segments. THREAD: as in tier.h. */
#include "storage/tier.h"

#include "common/minmax.h"

/* Bisects for the first segment with a later epoch. *before is the last epoch before it, if there is one. */
static enum err find_later_segment(struct tier_walk *walk, int32_t epoch, struct remote_segment *later,
                                   int32_t *before)
{
    const struct tier_state *state = walk->state;
    int64_t low = max_of(state->start, state->first_base);
    *later = state->head;

    while (low < later->base) {
        struct remote_segment middle;
        enum err err = tier_find_offset(walk, low + (later->base - low) / 2, &middle);
        if (err)
            return err;

        if (middle.last_epoch > epoch) {
            *later = middle;
        } else {
            low = middle.end;
            *before = middle.last_epoch >= 0 ? middle.last_epoch : epoch;
        }
    }
    return OK;
}

enum err tier_find_epoch_end(struct tier_walk *walk, int32_t epoch, struct epoch_start *end)
{
    struct remote_segment later;
    const struct tier_index *index = NULL;
    int32_t before = epoch;
    verify(epoch < walk->state->head.last_epoch);

    enum err err = find_later_segment(walk, epoch, &later, &before);
    if (!err)
        err = tier_walk_list(walk, &later, &index);
    if (err)
        return err;

    *end = epochs_end_of(&index->epochs, epoch, later.end);
    if (end->epoch < 0)
        *end = (struct epoch_start){epoch, later.end};
    else if (end->offset <= later.base)
        *end = (struct epoch_start){before, later.base};

    if (end->offset < walk->state->start)
        end->offset = walk->state->start;
    return OK;
}
