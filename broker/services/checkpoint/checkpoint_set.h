/*
 * checkpoint_set.h - the checkpoints that the store has of one generation; see checkpoint.h.
 *
 * THREAD: loading blocks on the store, so it runs in a job or in a command.
 */
#ifndef BROKER_CHECKPOINT_CHECKPOINT_SET_H
#define BROKER_CHECKPOINT_CHECKPOINT_SET_H

#include "broker/services/checkpoint/checkpoint.h"

struct config;

struct loaded_checkpoint {
    struct checkpoint_name name;
    struct buf bytes;
    bool is_encrypted;
    struct tier_checkpoint content; /* Its stamp has been advanced by the renewals. */
};

void loaded_checkpoint_free(struct loaded_checkpoint *loaded); /* It leaves an empty one. */

struct checkpoint_set {
    VEC(struct loaded_checkpoint) checkpoints; /* The intact ones, broker by broker, newest first. */
    const struct tier_checkpoint *metadata;    /* The newest, which alone has its image; NULL: none. */
    bool is_encrypted;                         /* That one was. */
    bool lacks_key;                            /* That one cannot be decrypted, so `metadata` is NULL. */
    VEC(int32_t) writers;                      /* Brokers that have written any object there. */
    int64_t newest_ms;
    VEC(char *) damaged; /* Keys. */
};

enum checkpoint_choice {
    LOAD_ALL,          /* All states, and each broker's newest metadata and schemas. */
    LOAD_NEWEST_STATES /* Each broker's newest state and renewal, and no metadata. */
};

/* Replaces the content of `set`. `prefix` is that of checkpoint_prefix(). Free the set in any case. */
NODISCARD enum err checkpoint_set_load(struct checkpoint_set *set, struct store *store, const char *prefix,
                                       enum checkpoint_choice choice, struct buf *why);
/* LOAD_ALL with the keys of a node's config. ERR_INVALID: see `lacks_key`; `why` says what to do. */
NODISCARD enum err checkpoint_set_decrypt(struct checkpoint_set *set, struct store *store, const char *prefix,
                                          const struct config *config, struct buf *why);
void checkpoint_set_free(struct checkpoint_set *set);

struct metadata_visitor {
    /* Returns whether it wants more. It may move the checkpoint away, and leave an empty one. */
    bool (*take)(void *context, struct tier_checkpoint *metadata);
    void *context;
};

/* Visits each broker's metadata checkpoints, newest first. It skips those that are damaged or no key opens.
 */
NODISCARD enum err checkpoint_each_metadata(struct store *store, const char *prefix,
                                            const struct config *config, struct metadata_visitor visitor,
                                            struct buf *why);

struct schemas_visitor {
    /* It may move the checkpoint away, and leave an empty one. */
    void (*take)(void *context, struct loaded_checkpoint *schemas);
    void *context;
};

/* Visits all checkpoints of the schema registry, except those that are damaged. */
NODISCARD enum err checkpoint_each_schemas(struct store *store, const char *prefix,
                                           struct schemas_visitor visitor, struct buf *why);

#endif
