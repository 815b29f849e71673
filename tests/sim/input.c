/* input.c - see input.h. */
#include "tests/sim/input.h"

#include "common/config.h"
#include "tests/sim/features.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The highest bits of a seed hold its kind. */
#define SEED_NUMBER_MAX UINT64_C(999999999999999999)

struct range {
    const char *name;
    uint64_t min, max;
};

static const struct range variables[] = {{"LOOPS", 1, 4},
                                         {"JOBS", 1, INT32_MAX},
                                         {"FROM", 0, SEED_NUMBER_MAX},
                                         {"MIRRORS", 1, 1},
                                         {"TIERS", 1, 1}};

static const struct {
    const char *name;
    struct range argument;
} options[] = {
    {"--swarm", {"SECONDS", 1, INT32_MAX}},
    {"--first", {"COUNT", 1, INT32_MAX}},
    {"--hunt", {"COUNT", 1, INT32_MAX}},
    {"--scenarios", {"COUNT", 0, INT32_MAX}},
};

static bool check_number(struct str text, struct range range, struct buf *why)
{
    uint64_t number = 0;
    int32_t size = 0;
    while (size < text.size && isdigit((unsigned char)text.data[size]) && number <= range.max)
        number = number * 10 + (uint64_t)(text.data[size++] - '0');

    if (size > 0 && size == text.size && number >= range.min && number <= range.max)
        return true;

    buf_printf(why, "%s must be a whole number from %llu to %llu, not \"%.*s\"", range.name,
               (unsigned long long)range.min, (unsigned long long)range.max, STR_ARG(text));
    return false;
}

/* The set includes the feature that this one is a part of. */
static uint64_t set_of(struct str feature)
{
    char name[100];
    snprintf(name, sizeof name, "%.*s", STR_ARG(feature));
    return features_named(name);
}

static bool check_features(const char *features, struct buf *why)
{
    uint64_t forced = 0;
    struct str item;
    for (const char *at = features; list_next(&at, &item);)
        if (item.data[0] != '-' && !str_is(item, "only"))
            forced |= set_of(item);

    for (const char *at = features; list_next(&at, &item);) {
        if (item.data[0] != '-')
            continue;

        struct str name = {item.data + 1, item.size - 1};
        if (name.size == 0) {
            buf_printf(why, "FEATURES=%s has a - without a name", features);
            return false;
        }
        if ((set_of(name) & ~forced) == 0) {
            buf_printf(why, "FEATURES=%s both needs and excludes %.*s", features, STR_ARG(name));
            return false;
        }
    }
    return true;
}

static bool check_no_features(struct str what, const char *features, struct buf *why)
{
    if (!features || !*features)
        return true;

    buf_printf(why, "FEATURES=%s has no effect on %.*s; it applies only to seeds like a7", features,
               STR_ARG(what));
    return false;
}

bool input_check_trial(struct str name, const char *features, struct buf *why)
{
    bool has_letter = name.size > 1 && isalpha((unsigned char)name.data[0]);
    struct str number = {name.data + has_letter, name.size - has_letter};
    bool is_seed = number.size > 0 && !isalpha((unsigned char)number.data[0]);
    if (is_seed && !check_number(number, (struct range){"a seed", 0, SEED_NUMBER_MAX}, why))
        return false;

    if (is_seed && name.data[0] == 'a')
        return check_features(features, why);
    return check_no_features(name, features, why);
}

static bool check_option(const char *const *args, const char *features, struct buf *why)
{
    for (size_t i = 0; i < countof(options); i++)
        if (strcmp(args[0], options[i].name) == 0 &&
            !check_number(str_of(args[1] ? args[1] : ""), options[i].argument, why))
            return false;

    const char *from = getenv("FROM");
    if (strcmp(args[0], "--swarm") == 0 && from && *from) {
        buf_printf(why, "FROM has no effect beside SECONDS, which draws new seeds; give a COUNT instead");
        return false;
    }

    if (strcmp(args[0], "--scenarios") == 0)
        return check_no_features(str_of("scenarios"), features, why);

    /* The hunt for S5 runs scenarios, and that for A2 runs bare numbers. */
    const char *hunted = strcmp(args[0], "--hunt") == 0 ? args[2] : NULL;
    if (hunted && (strcmp(hunted, "S5") == 0 || strcmp(hunted, "A2") == 0))
        return check_no_features(str_of("this hunt"), features, why);
    return check_features(features, why);
}

static bool is_set(const char *variable)
{
    const char *text = getenv(variable);
    return text && *text;
}

/* One of two variables that contradict each other would be ignored. */
static bool check_agreement(const char *features, struct buf *why)
{
    if (features && (is_set("MIRRORS") || is_set("TIERS"))) {
        buf_printf(why, "MIRRORS and TIERS have no effect beside FEATURES; add mirror or tiers to that");
        return false;
    }

    if (is_set("MIRRORS") && is_set("TIERS")) {
        buf_printf(why, "MIRRORS and TIERS exclude each other; use FEATURES=mirror,tiers for both");
        return false;
    }

    const char *loops = getenv("LOOPS");
    if (!loops || !*loops)
        return true;

    bool has_one_loop = strcmp(loops, "1") == 0;
    struct str item;
    for (const char *at = features; at && list_next(&at, &item);) {
        bool needs_loops = str_is(item, "loops") || str_is(item, "blocked-loop");
        if (has_one_loop ? needs_loops : str_is(item, "-loops")) {
            buf_printf(why, "LOOPS=%s contradicts %.*s in FEATURES", loops, STR_ARG(item));
            return false;
        }
    }
    return true;
}

bool input_check_line(const char *line, struct buf *why)
{
    const char *rest = line + strcspn(line, " \t\n");
    rest += strspn(rest, " \t");
    if (strncmp(rest, "FEATURES=", strlen("FEATURES=")) == 0)
        rest += strcspn(rest, " \t\n");

    if (!strstr(rest, "FEATURES=") && !strstr(rest, "LOOPS=") && !strstr(rest, "SCRIPT="))
        return true;

    buf_printf(why, "a list can have only FEATURES, directly after the seed: %.*s", (int)strcspn(line, "\n"),
               line);
    return false;
}

bool input_check(const char *const *args, struct buf *why)
{
    for (size_t i = 0; i < countof(variables); i++) {
        const char *text = getenv(variables[i].name);
        if (text && *text && !check_number(str_of(text), variables[i], why))
            return false;
    }

    if (!check_agreement(getenv("FEATURES"), why))
        return false;
    if (!args[0])
        return true;
    if (strncmp(args[0], "--", 2) == 0)
        return check_option(args, getenv("FEATURES"), why);
    return input_check_trial(str_of(args[0]), getenv("FEATURES"), why);
}
