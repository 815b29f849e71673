/*
 * decoder.h - `cairn consume --decode`: keys and values as JSON, by the schemas that they name.
 *
 * What names no schema stays as it is. So does what cannot be decoded, and the reason is reported.
 */
#ifndef BROKER_CLI_DECODER_H
#define BROKER_CLI_DECODER_H

#include "broker/tools/cli/args.h"
#include "common/buf.h"
#include "protocol/record_iter.h"

struct decoder;

struct decoder_output {
    bool (*flush)(void *context); /* Called before the registry is asked, which may end the command. */
    void *context;
    bool shows_key, shows_value; /* What is not shown is decoded only for --contains, and gets no warning. */
};

struct decoder *decoder_new(const struct args *args, struct decoder_output output);
void decoder_free(struct decoder *decoder); /* It may be NULL. Reports failures that were not shown. */

/* Returns the record with its key and value decoded. It is valid until the next call. */
struct record decoder_run(struct decoder *decoder, const char *topic, const struct record *record);

/* These two are about the last record. */
void decoder_warn(struct decoder *decoder, const char *topic, int32_t partition, int64_t offset);
void decoder_extend_line(const struct decoder *decoder, struct buf *out); /* After json_line_put(). */

#endif
