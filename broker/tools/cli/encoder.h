/*
 * encoder.h - `cairn produce --value-subject` and `--key-subject`: JSON becomes what a serializer would send.
 *
 * A function that returns false has appended the reason to `error`.
 */
#ifndef BROKER_CLI_ENCODER_H
#define BROKER_CLI_ENCODER_H

#include "broker/tools/cli/args.h"
#include "broker/tools/cli/json_line.h"

struct encoder;

/* NULL: the arguments name no subject. Ends the command if they are wrong, or a subject does not exist. */
struct encoder *encoder_new(const struct args *args);
void encoder_free(struct encoder *encoder); /* It may be NULL. */

/* Replaces the JSON texts in the key and the value. They are valid until the next call. */
NODISCARD bool encoder_run(struct encoder *encoder, struct record_data *record, struct buf *error);

/*
 * json_line_read() and encoder_run() in one. A key or value that has a subject may be any JSON value, or a
 * string that holds its JSON text. What `cairn consume --decode -o json` has decoded takes precedence.
 */
NODISCARD bool encoder_read_line(struct encoder *encoder, struct json_line *line, struct str text,
                                 int64_t now_ms, struct buf *error);

#endif
