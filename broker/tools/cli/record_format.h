/* record_format.h - --format and --partition, for the commands that print records. */
#ifndef BROKER_CLI_RECORD_FORMAT_H
#define BROKER_CLI_RECORD_FORMAT_H

#include "broker/tools/cli/args.h"
#include "protocol/record_iter.h"

struct record_format {
    const char *text; /* Of --format. It is valid. */
    bool json;        /* -o json replaces it. */
    bool terminal;    /* The standard output is one. */
};

struct record_origin {
    const char *topic;
    int32_t partition;
};

struct record_format record_format_of(const struct args *args); /* Ends the process if they are invalid. */
void record_format_put(struct buf *out, const struct record_format *format, struct record_origin from,
                       const struct record *record);

bool arg_wants_partition(const struct args *args, int32_t partition);

/* ---- escapes.c ---- */

/* Appends the byte for the escape that begins with the backslash `at`, and returns what follows it. */
const char *escapes_put_one(struct buf *out, const char *at);
void escapes_put(struct buf *out, const char *text);

#endif
