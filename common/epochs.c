/* epochs.c - see epochs.h. */
#include "common/epochs.h"

bool epochs_note(struct epochs *epochs, int32_t epoch, int64_t offset)
{
    if (epoch < 0)
        return false;
    if (epochs->list.count && vec_last(&epochs->list).epoch >= epoch)
        return false;
    /* An epoch without records gives way to the one that took its place. */
    while (epochs->list.count && vec_last(&epochs->list).offset >= offset)
        epochs->list.count--;
    vec_push(&epochs->list, ((struct epoch_start){epoch, offset}));
    return true;
}

struct epoch_start epochs_end_of(const struct epochs *epochs, int32_t epoch, int64_t log_end)
{
    const struct epoch_start none = {-1, -1};
    if (epoch < 0 || epochs->list.count == 0 || epoch > vec_last(&epochs->list).epoch)
        return none;
    if (epoch == vec_last(&epochs->list).epoch)
        return (struct epoch_start){epoch, log_end};
    size_t next = 0;
    while (epochs->list.items[next].epoch <= epoch)
        next++;
    return (struct epoch_start){next ? epochs->list.items[next - 1].epoch : epoch,
                                epochs->list.items[next].offset};
}

int32_t epochs_at(const struct epochs *epochs, int64_t offset)
{
    for (size_t i = epochs->list.count; i > 0; i--)
        if (epochs->list.items[i - 1].offset <= offset)
            return epochs->list.items[i - 1].epoch;
    return -1;
}

int32_t epochs_last(const struct epochs *epochs)
{
    return epochs->list.count ? vec_last(&epochs->list).epoch : -1;
}

bool epochs_cut_end(struct epochs *epochs, int64_t end)
{
    size_t before = epochs->list.count;
    while (epochs->list.count && vec_last(&epochs->list).offset >= end)
        epochs->list.count--;
    return epochs->list.count != before;
}

bool epochs_cut_start(struct epochs *epochs, int64_t start)
{
    bool changed = false;
    while (epochs->list.count > 1 && epochs->list.items[1].offset <= start) {
        vec_remove(&epochs->list, 0);
        changed = true;
    }
    return changed;
}

void epochs_free(struct epochs *epochs)
{
    vec_free(&epochs->list);
}

bool epochs_eq(const struct epochs *a, const struct epochs *b)
{
    bool same = a->list.count == b->list.count;
    for (size_t i = 0; same && i < a->list.count; i++)
        same = a->list.items[i].epoch == b->list.items[i].epoch &&
               a->list.items[i].offset == b->list.items[i].offset;
    return same;
}
