/*
 * providers.h - values of settings that stand elsewhere: ${PROVIDER:KEY} and ${PROVIDER:PATH:KEY}.
 *
 * WHY. A server.properties that is handed around should hold no passwords. `config.providers` may stand
 * behind what refers to it, or in another layer, so all layers are gathered in a draft and settled at once.
 *
 * What was looked up is never part of an error here, and is not searched for references again. Kafka leaves
 * a reference that leads nowhere as it is, which makes its text the password; here that is an error.
 *
 * PURE. The world comes in by `struct provider_world`, which only the shell has. A node cannot look anything
 * up, so no client can make it do that. SPEC: KIP-297, KIP-421, KIP-632, KIP-887, KIP-993.
 */
#ifndef COMMON_PROVIDERS_H
#define COMMON_PROVIDERS_H

#include "common/arena.h"
#include "common/config.h"
#include "common/vec.h"

struct provider_world { /* NULL, false: it is not to be had; a `why` gets the reason. */
    const char *(*variable)(const char *name);
    const char *(*real_path)(const char *path, struct arena *arena, struct buf *why); /* No links or dots. */
    bool (*read)(const char *path, struct buf *text, struct buf *why);
};

struct draft_line {
    struct str name, value;
    struct str file, variable; /* Where it was written; both empty: on the command line. */
    int32_t number;            /* Of the line in `file`. */
};

struct draft { /* Settings as they were written; the later wins. All zero at first. */
    struct arena arena;
    VEC(struct draft_line) lines;
};

void draft_add(struct draft *draft, struct draft_line line);
void draft_add_file(struct draft *draft, const char *path, struct str text);
const struct draft_line *draft_last(const struct draft *draft, struct str name); /* NULL: there is none. */
void draft_free(struct draft *draft);

/* Looks up what the draft refers to, and sets it all. On an error `why` says what is wrong and where. */
NODISCARD enum err providers_settle(const struct draft *draft, const struct provider_world *world,
                                    struct config *config, struct buf *why);
/* Only looks up, for a client: lines get their values in place; null where an overridden one had a reference.
 */
NODISCARD enum err providers_expand(struct draft *draft, const struct provider_world *world, struct buf *why);
/* Does `value` refer to one of `names`, a list like config.providers? */
bool providers_are_meant(const char *names, struct str value);
#define PROVIDERS_TOO_LATE "${...} is resolved only at startup; give the literal value"

#endif
