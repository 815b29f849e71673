/* marks.c - see marks.h. */
#include "tests/sim/marks.h"

#include "common/check.h"
#include "common/marks.h"
#include "tests/sim/features.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { RARE_ONE_IN = 100 };

extern struct code_mark *first_mark[] __asm__("__start_code_marks");
extern struct code_mark *end_of_marks[] __asm__("__stop_code_marks");

static size_t mark_count(void)
{
    size_t count = ((uintptr_t)end_of_marks - (uintptr_t)first_mark) / sizeof(void *);
    verify(count <= MARKS_MAX);
    return count;
}

void marks_take(struct seed_marks *out, uint64_t features)
{
    out->features = features;
    for (size_t i = 0; i < mark_count(); i++)
        out->is_reached[i] = first_mark[i]->is_reached;
}

void mark_counts_add(struct mark_counts *counts, const struct seed_marks *seed)
{
    for (size_t i = 0; i < mark_count(); i++) {
        if (features_named(first_mark[i]->features) & ~seed->features)
            continue;

        counts->eligible[i]++;
        counts->reached[i] += seed->is_reached[i];
    }
}

static int by_place(const void *a, const void *b)
{
    const struct code_mark *one = first_mark[*(const size_t *)a];
    const struct code_mark *other = first_mark[*(const size_t *)b];
    int order = strcmp(one->file, other->file);
    return order ? order : one->line - other->line;
}

static void print_excuses(const struct mark_counts *counts, const size_t *order, size_t count)
{
    printf("Seeds that passed and left something out\n");
    for (size_t i = 0; i < count; i++) {
        const struct code_mark *mark = first_mark[order[i]];
        if (mark->is_excuse)
            printf("%6d  %s (%s:%d)\n", counts->reached[order[i]], mark->text, mark->file, mark->line);
    }
}

static void print_marks(const struct mark_counts *counts, const size_t *order, size_t count)
{
    int all = 0, unreached = 0, rare = 0;

    for (size_t i = 0; i < count; i++) {
        const struct code_mark *mark = first_mark[order[i]];
        int reached = counts->reached[order[i]], eligible = counts->eligible[order[i]];
        if (mark->is_excuse)
            continue;

        if (all++ == 0)
            printf("Seeds that passed and reached each mark, of those with its features\n");
        printf("%6d of %-6d %s (%s:%d)\n", reached, eligible, mark->text, mark->file, mark->line);
        unreached += reached == 0;
        rare += reached > 0 && reached * RARE_ONE_IN < eligible;
    }

    if (all)
        printf("%d marks: %d unreached, and %d more in fewer than 1 of %d seeds\n", all, unreached, rare,
               RARE_ONE_IN);
}

void mark_counts_print(const struct mark_counts *counts)
{
    size_t order[MARKS_MAX], count = mark_count();
    for (size_t i = 0; i < count; i++)
        order[i] = i;
    qsort(order, count, sizeof order[0], by_place);

    print_excuses(counts, order, count);
    print_marks(counts, order, count);
}
