/*
 * resources.h - what becomes of the Config records of each resource type. resources.c has one row for each.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_RESOURCES_H
#define BROKER_METADATA_RESOURCES_H

#include "broker/base/metadata/image.h"

/* Which values checkpoints and the audit log leave out. SOME: each config's definition decides. */
enum resource_secrecy { SECRECY_NONE, SECRECY_SOME, SECRECY_ALL };

/* What `cairn export` makes of them. It warns of a mirror, and refuses a type that it does not know. */
enum export_as { EXPORT_REFUSED, EXPORT_NOTHING, EXPORT_WARNING, EXPORT_CONFIG, EXPORT_QUOTA, EXPORT_SCRAM };

/* What happens when cairn.version is to fall below the type's level. */
enum resource_downgrade {
    DOWNGRADE_KEEPS,   /* The records stay. Their feature may still refuse: see controller/features.c. */
    DOWNGRADE_DROPS,   /* An older release would not update them, so they would be wrong after an upgrade. */
    DOWNGRADE_REFUSED, /* Any one record holds the level. */
};

struct resource_key {
    const struct image *image; /* The restored one. Only `restore_drops` gets it. */
    struct str name, key;
};

struct resource_row {
    int32_t type;
    const char *name;        /* Without "RESOURCE_". NULL: this release does not know the type. */
    int32_t level;           /* The cairn.version that it needs: see levels.h. */
    bool is_keyed_by_topic;  /* Its records are renamed and deleted with the topic of their name. */
    bool is_set_by_requests; /* It is a user's config, quota or credential, and not a feature's state. */
    enum resource_secrecy secrecy;
    bool (*restore_drops)(struct resource_key config); /* It describes the lost nodes or their log. */
    bool (*stays_newest)(struct resource_key config);  /* `restore --at` does not take it back. */
    enum export_as export;
    enum resource_downgrade downgrade;
};

extern const struct resource_row resource_rows[];
extern const size_t resource_row_count;

struct resource_row resource_row(int32_t type);
const char *resource_noun(int32_t type);                     /* For messages, of a type with EXPORT_CONFIG. */
int32_t image_level_of_resources(const struct image *image); /* The highest with DOWNGRADE_REFUSED, or 0. */

#endif
