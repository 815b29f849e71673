/* share_merge.c - the batches that a share coordinator keeps; see share_merge() in share.h. */
#include "broker/coordinators/share/share_parts.h"

void share_push(share_batches *batches, struct share_batch batch, int64_t first, int64_t last)
{
    struct share_batch *before = batches->count ? &vec_last(batches) : NULL;
    if (first > last)
        return;
    batch.first = first;
    batch.last = last;
    if (before && before->last + 1 == first && before->state == batch.state &&
        before->deliveries == batch.deliveries)
        before->last = last;
    else
        vec_push(batches, batch);
}

static bool is_later(const struct share_batch *a, const struct share_batch *b)
{
    return a->deliveries != b->deliveries ? a->deliveries > b->deliveries : a->state > b->state;
}

/* Where what is left of `batches` from `at` and `from` on begins; INT64_MAX: nothing is. */
static int64_t first_left(const share_batches *batches, size_t at, int64_t from)
{
    return at == batches->count              ? INT64_MAX
           : batches->items[at].first > from ? batches->items[at].first
                                             : from;
}

/* Both are sorted and disjoint. From border to border. */
static void lay_over(share_batches *batches, const share_batches *news)
{
    share_batches merged = {0};
    int64_t from = INT64_MIN;
    for (size_t o = 0, n = 0; o < batches->count || n < news->count;) {
        int64_t old_first = first_left(batches, o, from), new_first = first_left(news, n, from);
        int64_t first = old_first < new_first ? old_first : new_first;
        const struct share_batch *old = old_first == first ? &batches->items[o] : NULL;
        const struct share_batch *new = new_first == first ? &news->items[n] : NULL;
        int64_t old_last = old ? old->last : old_first - 1, new_last = new ? new->last : new_first - 1;
        int64_t last = old_last < new_last ? old_last : new_last;
        share_push(&merged, !old || (new &&is_later(new, old)) ? *new : *old, first, last);
        o += old && old_last == last;
        n += new &&new_last == last;
        from = last + 1;
    }
    vec_free(batches);
    *batches = merged;
}

/* By halves, so that neither their number nor their order costs much. */
static void sort_out(const struct share_batch *news, size_t count, share_batches *sorted)
{
    if (count == 1 && news->last < INT64_MAX)
        share_push(sorted, *news, news->first, news->last);
    if (count < 2)
        return;
    share_batches rest = {0};
    sort_out(news, count / 2, sorted);
    sort_out(news + count / 2, count - count / 2, &rest);
    lay_over(sorted, &rest);
    vec_free(&rest);
}

/* The first batch that ends at `offset` or later, or their number. */
static size_t batch_at(const share_batches *batches, int64_t offset)
{
    size_t low = 0, high = batches->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (batches->items[middle].last < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* No earlier word on any of the records is later than the joined batch, so none can replace it. */
static void join_finished(share_batches *batches)
{
    size_t kept = 0;
    for (size_t i = 0; i < batches->count; i++) {
        struct share_batch next = batches->items[i], *before = &batches->items[kept ? kept - 1 : 0];
        if (!kept || before->last + 1 != next.first || !share_is_finished(before) ||
            !share_is_finished(&next)) {
            batches->items[kept++] = next;
            continue;
        }

        before->last = next.last;
        if (next.state > before->state)
            before->state = next.state;
        if (next.deliveries > before->deliveries)
            before->deliveries = next.deliveries;
    }
    batches->count = kept;
}

/* Replaces the batches [begin, end) by `part`. */
static void splice(share_batches *batches, size_t begin, size_t end, const share_batches *part)
{
    size_t rest = batches->count - end, count = begin + part->count + rest;
    batches->items = mem_grow(batches->items, &batches->cap, count + 1, sizeof *batches->items);
    if (begin + part->count != end)
        memmove(batches->items + begin + part->count, batches->items + end, rest * sizeof *batches->items);
    if (part->count)
        memcpy(batches->items + begin, part->items, part->count * sizeof *batches->items);
    batches->count = count;
}

/* Only the batches that `news` overlap or touch are looked at. */
static void lay_over_part(share_batches *batches, const share_batches *news, bool joins)
{
    size_t begin = batch_at(batches, news->items[0].first), end = batch_at(batches, vec_last(news).last + 1);
    share_batches part = {0};
    begin -= begin > 0;
    end += end < batches->count;
    for (size_t i = begin; i < end; i++)
        vec_push(&part, batches->items[i]);

    lay_over(&part, news);
    if (joins)
        join_finished(&part);
    splice(batches, begin, end, &part);
    vec_free(&part);
}

void share_merge(share_batches *batches, int64_t start, const struct share_batch *news, size_t count)
{
    enum { FEW = 16 }; /* So many moves of all batches cost less than one pass over them. */
    share_batches sorted = {0};
    sort_out(news, count, &sorted);

    bool is_large = batches->count + sorted.count > SHARE_EXACT_BATCHES;
    size_t step = is_large && sorted.count <= FEW ? 1 : sorted.count;
    for (size_t i = 0; i < sorted.count; i += step)
        lay_over_part(batches, &(share_batches){sorted.items + i, step, step}, is_large);
    vec_free(&sorted);

    size_t gone = batch_at(batches, start);
    if (gone)
        splice(batches, 0, gone, &(share_batches){0});
    if (batches->count && batches->items[0].first < start)
        batches->items[0].first = start;
}
