/* releases.c - see releases.h. */
#include "broker/tools/cli/kafka/releases.h"

#include "common/buf.h"

#include <stdlib.h>

/* Levels of metadata.version, from the first. */
static const char *const versions[] = {"3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0",
                                       "3.6-IV1", "3.6-IV2", "3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3",
                                       "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2",
                                       "4.0-IV3", "4.1-IV0", "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0",
                                       "4.4-IV0", "4.4-IV1", "4.4-IV2", "4.5-IV0"};

_Static_assert(countof(versions) == RELEASE_LATEST - RELEASE_FIRST + 1, "each has a name");

const struct release_feature release_features[] = {{"kraft.version", 1, 21, 0},
                                                   {"transaction.version", 2, 24, 0},
                                                   {"group.version", 1, 22, 0},
                                                   {"eligible.leader.replicas.version", 1, 26, 0},
                                                   {"share.version", 2, 31, 28},
                                                   {"streams.version", 1, 29, 0},
                                                   {0}};

const struct release_feature *release_feature(struct str name)
{
    for (const struct release_feature *feature = release_features; feature->name; feature++)
        if (str_is(name, feature->name))
            return feature;
    return NULL;
}

int16_t release_default(const struct release_feature *feature, int metadata)
{
    if (metadata >= feature->since)
        return feature->level;
    return feature->first_since && metadata >= feature->first_since;
}

const char *release_name(int level)
{
    return level >= RELEASE_FIRST && level <= RELEASE_LATEST ? versions[level - RELEASE_FIRST] : NULL;
}

int release_level(const struct opts *opts, const char *name, bool unstable)
{
    int last = unstable ? RELEASE_LATEST : RELEASE_STABLE, found = -1;
    struct buf known = {0};
    for (int level = RELEASE_FIRST; level <= last; level++) {
        const char *version = release_name(level);
        if (strcmp(version, name) == 0 ||
            (strlen(name) == 3 && strncmp(version, name, 3) == 0 && version[3] == '-'))
            found = level;
        buf_printf(&known, "%s%s", known.size ? ", " : "", version);
    }
    if (found < 0)
        opts_fail(opts, "Unknown metadata.version '%s'. Supported metadata.version are: %.*s", name,
                  (int)known.size, (char *)known.data);
    buf_free(&known);
    return found;
}

struct feature_level feature_level_read(const struct opts *opts, const char *text)
{
    const char *equals = strchr(text, '=');
    char *end = "x";
    long level = equals ? strtol(equals + 1, &end, 10) : 0;
    if (!equals)
        opts_fail(opts, "Can't parse feature=level string %s: equals sign not found.", text);
    if (*end || end == equals + 1 || level < INT16_MIN || level > INT16_MAX)
        opts_fail(opts, "Can't parse feature=level string %s: unable to parse %s as a short.", text,
                  equals + 1);
    return (struct feature_level){{text, (int32_t)(equals - text)}, (int16_t)level};
}

void release_print(const struct opts *opts)
{
    const char *release = opts_text(opts, "release-version");
    release = release ? release : release_name(RELEASE_STABLE);
    int level = release_level(opts, release, true);
    printf("metadata.version=%d (%s)\n", level, release);
    for (const struct release_feature *feature = release_features; feature->name; feature++)
        printf("%s=%d\n", feature->name, release_default(feature, level));
}

bool release_print_needs(const struct opts *opts, struct feature_level asked)
{
    const struct release_feature *feature = release_feature(asked.name);
    if (str_is(asked.name, "metadata.version")) {
        if (!release_name(asked.level))
            opts_fail(opts, "Unknown metadata.version %d", asked.level);
        printf("metadata.version=%d (%s) has no dependencies.\n", asked.level, release_name(asked.level));
        return true;
    }
    if (!feature)
        opts_fail(opts, "Unknown feature: %.*s", STR_ARG(asked.name));
    if (asked.level < 0 || asked.level > feature->level)
        return false;
    if (str_is(asked.name, "eligible.leader.replicas.version") && asked.level)
        printf("%s=%d requires:\n    metadata.version=%d (%s)\n", feature->name, asked.level, ELR_NEEDS,
               release_name(ELR_NEEDS));
    else
        printf("%s=%d has no dependencies.\n", feature->name, asked.level);
    return true;
}
