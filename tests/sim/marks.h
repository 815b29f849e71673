/* marks.h - how many seeds reached each mark of common/marks.h and each exception of excuses.h. */
#ifndef TESTS_SIM_MARKS_H
#define TESTS_SIM_MARKS_H

#include <stdbool.h>
#include <stdint.h>

enum { MARKS_MAX = 2048 };

struct seed_marks {
    uint64_t features; /* Of its plan. */
    bool is_reached[MARKS_MAX];
};

struct mark_counts {
    int eligible[MARKS_MAX]; /* Seeds that had the mark's features. */
    int reached[MARKS_MAX];  /* Of those. */
};

void marks_take(struct seed_marks *out, uint64_t features); /* In the process of one seed, at its end. */

void mark_counts_add(struct mark_counts *counts, const struct seed_marks *seed);
void mark_counts_print(const struct mark_counts *counts);

#endif
