/* sim_input_test.c - the arguments and variables that the simulator accepts and rejects. */
#include "tests/sim/input.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

struct command {
    const char *variable, *value;
    const char *args[4];
    const char *reason; /* It is a part of the message, or NULL if the command is accepted. */
};

static void expect_all(const struct command *commands, size_t count)
{
    static const char *const inherited[] = {"LOOPS", "JOBS", "FROM", "FEATURES", "MIRRORS", "TIERS"};
    for (size_t i = 0; i < countof(inherited); i++)
        unsetenv(inherited[i]);

    for (size_t i = 0; i < count; i++) {
        const struct command *command = &commands[i];
        struct buf why = {0};
        if (command->variable)
            setenv(command->variable, command->value, 1);

        bool is_accepted = input_check(command->args, &why);
        buf_put_u8(&why, 0);
        const char *text = (const char *)why.data;
        cr_expect_eq(is_accepted, !command->reason, "command %zu: %s", i, text);
        cr_expect(!command->reason || strstr(text, command->reason), "command %zu: %s", i, text);

        if (command->variable)
            unsetenv(command->variable);
        buf_free(&why);
    }
}

Test(sim_input, numbers_are_whole_and_in_range)
{
    static const struct command commands[] = {
        {"LOOPS", "1", {"7"}, NULL},
        {"LOOPS", "4", {"a7", "-v"}, NULL},
        {"LOOPS", "0", {"7"}, "LOOPS must"},
        {"LOOPS", "5", {"7"}, "LOOPS must"},
        {"LOOPS", "16", {"7"}, "LOOPS must be a whole number from 1 to 4, not \"16\""},
        {"JOBS", "two", {"--list", "seeds"}, "JOBS must"},
        {"FROM", "", {"--hunt", "2000", "P1"}, NULL},
        {"FROM", "1798748189006", {"--first", "1"}, NULL},
        {"FROM", "a7", {"--first", "1"}, "FROM must"},
        {"FROM", "18446744073709551617", {"--first", "1"}, "FROM must"},
        {.args = {"--swarm", "10m"}, .reason = "SECONDS must"},
        {.args = {"--first", "-1"}, .reason = "COUNT must"},
        {.args = {"--first", "0"}, .reason = "COUNT must"},
        {.args = {"--hunt"}, .reason = "COUNT must"},
        {.args = {"--scenarios", "all"}, .reason = "COUNT must"},
        {.args = {"--scenarios", "0"}},
        {.args = {"a7x"}, .reason = "a seed must"},
        {.args = {"append:full+:30"}},
        {.args = {NULL}},
    };
    expect_all(commands, countof(commands));
}

Test(sim_input, features_agree_and_take_effect)
{
    static const struct command commands[] = {
        {"FEATURES", "only,tiers,-mirror", {"a7"}, NULL},
        {"FEATURES", "mirror,-promotion", {"--hunt", "1", "L1"}, NULL},
        {"FEATURES", "tiers,-tiers", {"a7"}, "both needs and excludes tiers"},
        {"FEATURES", "-mirror,promotion", {"--swarm", "1"}, "both needs and excludes mirror"},
        {"FEATURES", "tiers,-", {"a7"}, "without a name"},
        {"FEATURES", "", {"7"}, NULL},
        {"FEATURES", "tiers", {"7"}, "no effect on 7"},
        {"FEATURES", "tiers", {"m7"}, "no effect on m7"},
        {"FEATURES", "tiers", {"append:full:30"}, "no effect on append"},
        {"FEATURES", "tiers", {"--scenarios", "1"}, "no effect on scenarios"},
        {"FEATURES", "tiers", {"--hunt", "1", "A2"}, "no effect on this hunt"},
    };
    expect_all(commands, countof(commands));
}

static bool accepts_both(const char *variable, const char *value, const char *features)
{
    static const char *const args[] = {"--first", "1", NULL};
    struct buf why = {0};
    expect_all(NULL, 0);
    setenv(variable, value, 1);
    setenv("FEATURES", features, 1);

    bool is_accepted = input_check(args, &why);
    buf_free(&why);
    return is_accepted;
}

Test(sim_input, variables_agree_with_the_features)
{
    cr_expect(accepts_both("LOOPS", "4", "only,blocked-loop"));
    cr_expect(accepts_both("LOOPS", "1", "backup,-loops"));
    cr_expect_not(accepts_both("LOOPS", "1", "only,blocked-loop"));
    cr_expect_not(accepts_both("LOOPS", "4", "only,-loops"));
    cr_expect_not(accepts_both("MIRRORS", "1", "backup"));
}

Test(sim_input, a_swarm_ignores_no_variable)
{
    static const struct command commands[] = {
        {.args = {"--swarm", "5"}, .variable = "FROM", .value = "1000", .reason = "FROM has no effect"},
        {.args = {"--first", "5"}, .variable = "FROM", .value = "1000"},
        {.args = {"--first", "5"}, .variable = "MIRRORS", .value = "0", .reason = "MIRRORS must be"}};
    expect_all(commands, countof(commands));

    struct buf why = {0};
    setenv("MIRRORS", "1", 1);
    setenv("TIERS", "1", 1);
    cr_expect_not(input_check(commands[1].args, &why));
    buf_free(&why);
}

Test(sim_input, a_list_has_no_variable_that_would_be_ignored)
{
    struct buf why = {0};
    cr_expect(input_check_line("a1 FEATURES=backup  what it found\n", &why));
    cr_expect(input_check_line("7\n", &why));
    cr_expect_not(input_check_line("a1 LOOPS=4 FEATURES=backup\n", &why));
    cr_expect_not(input_check_line("a1 FEATURES=backup SCRIPT=all\n", &why));
    buf_free(&why);
}
