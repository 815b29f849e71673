/*
 * lookup.h - the files and variables that settings are made of when a process starts; see common/providers.h.
 */
#ifndef BROKER_SHELL_LOOKUP_H
#define BROKER_SHELL_LOOKUP_H

#include "common/providers.h"

extern const struct provider_world lookup_world;

NODISCARD enum err lookup_draft_file(struct draft *draft, const char *path, struct buf *why);

#endif
