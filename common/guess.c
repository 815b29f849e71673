/* guess.c - "did you mean" for a name that nothing has; see config.h. */
#include "common/config.h"
#include "common/minmax.h"

#include <string.h>

enum { NAME_SIZE_MAX = 128 };

/* The distance, or some number of at least `limit` as soon as it cannot be below that. */
static size_t distance_below(const char *a, const char *b, size_t limit)
{
    size_t rows[3][NAME_SIZE_MAX], height = strlen(a), width = strlen(b);
    if (height >= NAME_SIZE_MAX || width >= NAME_SIZE_MAX)
        return SIZE_MAX;
    for (size_t j = 0; j <= width; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= height; i++) {
        size_t *row = rows[i % 3];
        const size_t *above = rows[(i + 2) % 3], *two_above = rows[(i + 1) % 3];
        size_t lowest = row[0] = i;
        for (size_t j = 1; j <= width; j++) {
            row[j] = min_of(above[j - 1] + (a[i - 1] != b[j - 1]), min_of(above[j], row[j - 1]) + 1);
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = min_of(row[j], two_above[j - 2] + 1);
            lowest = min_of(lowest, row[j]);
        }
        if (lowest >= limit)
            return lowest;
    }
    return rows[height % 3][width];
}

size_t edit_distance(const char *a, const char *b)
{
    return distance_below(a, b, SIZE_MAX);
}

void guess_try(struct guess *guess, const char *name, const char *candidate)
{
    size_t length = strlen(name), other = strlen(candidate), most = length / 2 + 1;
    size_t limit = guess->best ? guess->away : most < 6 ? most : 6;
    if (length >= other + limit || other >= length + limit) /* A long name would be dear to compare. */
        return;
    size_t away = distance_below(name, candidate, limit);
    if (away < limit)
        *guess = (struct guess){.best = candidate, .away = away};
}

static size_t hint_distance_max(const char *name)
{
    return strlen(name) / 4 + 1;
}

void guess_try_option(struct guess *guess, const char *name, const struct option *candidate)
{
    const char *before = guess->best;
    size_t size = strlen(name), other = strlen(candidate->name);
    if ((size > other ? size - other : other - size) > hint_distance_max(name))
        return;
    guess_try(guess, name, candidate->name);
    if (guess->best != before)
        guess->dead_end = option_is_inert(candidate) || candidate->refused;
}

const char *guess_hint(const struct guess *guess, const char *name)
{
    return !guess->dead_end && guess->away <= hint_distance_max(name) ? guess->best : NULL;
}
