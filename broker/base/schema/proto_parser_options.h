/*
 * proto_parser_options.h - the options in a .proto file. They are read by their syntax alone, so they need
 * not be declared. PURE.
 */
#ifndef BROKER_SCHEMA_PROTO_PARSER_OPTIONS_H
#define BROKER_SCHEMA_PROTO_PARSER_OPTIONS_H

#include "broker/base/schema/proto_lexer.h"

/* Both add to `*options`, which they create if it is NULL. */

/* What follows the word `option`, including the semicolon. */
void proto_parse_option(struct proto_lexer *lexer, enum proto_place place, const struct proto_message *scope,
                        struct proto_options **options);

/* Options in brackets, if there are any. */
void proto_parse_bracketed(struct proto_lexer *lexer, enum proto_place place,
                           const struct proto_message *scope, struct proto_options **options);

/* The same for a field. `default` and `json_name` look like options, but become members of the field. */
void proto_parse_field_options(struct proto_lexer *lexer, struct proto_field *field);

/* Whether the standard option `name` is there and has the word as its value. `options` may be NULL. */
bool proto_option_is(const struct proto_options *options, const char *name, const char *word);

#endif
