/* excuses.h - counts the seeds in which a check or a fault is left out for a known cause. */
#ifndef TESTS_SIM_EXCUSES_H
#define TESTS_SIM_EXCUSES_H

#include "common/marks.h"

/*
 * Returns the condition, and counts the seed if it holds. The text begins with the invariant: "P9: ...". Test
 * it last, so that it counts only where the check would otherwise fail.
 */
#define excused(condition, text) CODE_MARK(condition, "", text, true)

#define excuses_note(text) ((void)excused(true, text))

#endif
