/*
 * omit.c - skips the tests that the variable OMIT names: OMIT=" suite/test suite/other ".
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

static void omit_from(struct criterion_suite_set *suite, const char *names)
{
    FOREACH_SET(struct criterion_test * test, suite->tests)
    {
        char name[256];
        snprintf(name, sizeof name, " %s/%s ", test->category, test->name);
        if (strstr(names, name))
            test->data->disabled = true;
    }
}

ReportHook(PRE_ALL)(struct criterion_test_set *all)
{
    const char *names = getenv("OMIT");
    FOREACH_SET(struct criterion_suite_set * suite, all->suites)
    {
        if (names && suite->tests)
            omit_from(suite, names);
    }
}
