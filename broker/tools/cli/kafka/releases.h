/*
 * releases.h - which features there are, and the levels they have in each of Kafka's releases.
 */
#ifndef BROKER_CLI_KAFKA_RELEASES_H
#define BROKER_CLI_KAFKA_RELEASES_H

#include "broker/tools/cli/kafka/opts.h"

struct release_feature {
    const char *name;
    int16_t level;   /* The highest one... */
    int since;       /* ...which clusters have that begin with this metadata.version. */
    int first_since; /* The same for level 1, if that came in an earlier release; otherwise 0. */
};

/* All but metadata.version. The last one has no name. */
extern const struct release_feature release_features[];
const struct release_feature *release_feature(struct str name); /* NULL: there is none. */
int16_t release_default(const struct release_feature *feature, int metadata);

enum { RELEASE_FIRST = 7, RELEASE_STABLE = 33, RELEASE_LATEST }; /* Levels of metadata.version. */
const char *release_name(int level);                             /* "4.0-IV1"; NULL: there is none. */
/* "4.0-IV1", or "4.0" for the last one of that release. Ends the command when there is none. */
int release_level(const struct opts *opts, const char *name, bool unstable);

struct feature_level {
    struct str name;
    int16_t level;
};

struct feature_level feature_level_read(const struct opts *opts, const char *text); /* "NAME=LEVEL" */

/* The actions `version-mapping` and `feature-dependencies`. */
void release_print(const struct opts *opts);
bool release_print_needs(const struct opts *opts, struct feature_level feature); /* false: no such level. */
enum { ELR_NEEDS = 23 }; /* The only dependency that there is: metadata.version of that feature. */

#endif
