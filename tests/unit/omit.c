/*
 * omit.c - skips the tests that the variable OMIT names: OMIT=" suite/test suite/other ".
 * The variable ONLY has the same form, and skips all others.
 *
 * WHY. tests/run.sh leaves out some of the slow tests when it runs a slice. Criterion's --filter can say the
 * same with !(a|b), but takes minutes to match a pattern of sixty names.
 */
#include <criterion/criterion.h>
#include <criterion/hooks.h>
#include <criterion/internal/ordered-set.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void omit_from(struct criterion_suite_set *suite, const char *omitted, const char *only)
{
    FOREACH_SET(struct criterion_test * test, suite->tests)
    {
        char name[256];
        snprintf(name, sizeof name, " %s/%s ", test->category, test->name);
        if ((omitted && strstr(omitted, name)) || (only && !strstr(only, name)))
            test->data->disabled = true;
    }
}

ReportHook(PRE_ALL)(struct criterion_test_set *all)
{
    const char *omitted = getenv("OMIT"), *only = getenv("ONLY");
    FOREACH_SET(struct criterion_suite_set * suite, all->suites)
    {
        if (suite->tests)
            omit_from(suite, omitted, only);
    }
}
