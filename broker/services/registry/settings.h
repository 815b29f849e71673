/* settings.h - the config and the mode of a subject or a context, as values and as JSON. PURE. */
#ifndef BROKER_REGISTRY_SETTINGS_H
#define BROKER_REGISTRY_SETTINGS_H

#include "broker/base/schema/json_doc.h"

enum setting {
    SETTING_ALIAS,
    SETTING_ALIAS_FOR_DEKS,
    SETTING_NORMALIZE,
    SETTING_VALIDATE_FIELDS,
    SETTING_VALIDATE_NEW_SCHEMAS,
    SETTING_VALIDATE_RULES,
    SETTING_LEVEL,
    SETTING_POLICY,
    SETTING_GROUP,
    SETTING_DEFAULT_METADATA,
    SETTING_OVERRIDE_METADATA,
    SETTING_DEFAULT_RULES,
    SETTING_OVERRIDE_RULES,
    SETTING_COUNT,
};

/* A value is null if it is not set. A boolean is "true" or "false", and a part of a contract is JSON. */
struct settings {
    struct str values[SETTING_COUNT];
};

struct settings settings_empty(void);

const char *settings_name(enum setting setting); /* In a record. */

/* `value` may be NULL. Returns what is wrong with it, or NULL. */
const char *settings_read(enum setting setting, const struct doc *value, struct arena *arena,
                          struct str *text);

/* Appends the members to an open object. A PUT names the level "compatibility". */
void settings_put(struct buf *out, const struct settings *settings, const char *level_name);

struct compatibility_level {
    const char *name;
    bool is_backward, is_forward, is_transitive;
};

const struct compatibility_level *settings_level(struct str name); /* In any case. NULL: there is none. */

enum subject_mode {
    SUBJECT_MODE_UNSET,
    SUBJECT_READWRITE,
    SUBJECT_READONLY,
    SUBJECT_READONLY_OVERRIDE,
    SUBJECT_IMPORT,
};

const char *settings_mode_name(enum subject_mode mode);
enum subject_mode settings_mode(struct str name); /* In any case. SUBJECT_MODE_UNSET: there is none. */

#endif
