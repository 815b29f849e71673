/*
 * mirror_source_config.h - the settings that `cairn mirror create` and `alter` send.
 *
 * WHY. A mirror's settings must not make a broker read its files or environment. So the command reads a
 * client's properties file, with its config providers and stores, and sends literal values and PEM text.
 */
#ifndef BROKER_CLI_MIRROR_SOURCE_CONFIG_H
#define BROKER_CLI_MIRROR_SOURCE_CONFIG_H

#include "common/arena.h"
#include "common/vec.h"
#include "messages.h"

struct mirror_changes { /* All zero at first. */
    struct arena arena;
    VEC(struct alter_mirror_request_config) list; /* One for each name. */
};

/* It copies both. A null value removes the setting. */
void mirror_changes_set(struct mirror_changes *changes, struct str name, struct str value);
struct str mirror_changes_get(const struct mirror_changes *changes, const char *name); /* Null: none. */
void mirror_changes_free(struct mirror_changes *changes);

/* The file replaces all security settings: those that it lacks are removed. An error ends the command. */
void mirror_read_source_config(const char *path, struct mirror_changes *changes);

#endif
