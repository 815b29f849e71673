/*
 * props.h - settings that Kafka's commands take as properties: a file, and NAME=VALUE on the command line.
 */
#ifndef BROKER_CLI_KAFKA_PROPS_H
#define BROKER_CLI_KAFKA_PROPS_H

#include "broker/tools/cli/kafka/opts.h"
#include "common/arena.h"

struct prop {
    const char *name, *value;
};

struct props {
    VEC(struct prop) items; /* The later counts. */
    struct arena *arena;    /* Holds the texts. */
};

/* From the file that the flag `file` names, then from each flag `single`. NULL: there is no such flag. */
void props_read(struct props *props, const struct opts *opts, const char *file, const char *single,
                struct arena *arena);
void props_read_file(struct props *props, const struct opts *opts, const char *path, struct arena *arena);
const char *props_get(const struct props *props, const char *name, const char *otherwise);
bool props_is_true(const struct props *props, const char *name, bool otherwise);
/*
 * For those of a client, before it opens. Says which have no effect here: all but `served`, names with spaces
 * between them, and those of secure.h. Does props_expand() for the others.
 */
void props_check(struct props *props, const struct opts *opts, const char *served);
/* Looks up what `served` and those of secure.h refer to by config.providers. */
void props_expand(struct props *props, const char *served);
void props_free(struct props *props);

#endif
