/*
 * proto_options.h - options and defaults, between their text and their encoding in a descriptor.
 *
 * An option is known if it is a field of its message in descriptor.proto or a declared extension of it, and
 * its value fits. As on Confluent, any other option is kept in the text, and left out of the descriptor.
 *
 * Known options are normalized by encoding and decoding them, so a text and its descriptor agree. PURE.
 */
#ifndef BROKER_SCHEMA_PROTO_OPTIONS_H
#define BROKER_SCHEMA_PROTO_OPTIONS_H

#include "broker/base/schema/proto_model.h"

/* Start with only `schema` set. */
struct proto_codec {
    const struct proto_schema *schema;
    struct proto_schema *standard; /* descriptor.proto, which is parsed when it is first needed. */
};

void proto_codec_deinit(struct proto_codec *codec);

/* Appends the known options as the contents of a FileOptions, or whichever message is theirs. */
void proto_options_encode(struct proto_codec *codec, const struct proto_options *options, struct buf *out);

/* Fills the values from `encoded`. Unknown fields are dropped. */
void proto_options_decode(struct proto_codec *codec, struct proto_build *build,
                          struct proto_options *options);

/* The values are in `arena`, and not sorted. */
struct proto_values proto_options_normalize(struct proto_codec *codec, const struct proto_options *options,
                                            struct arena *arena);

/* The field's default as protoc prints it. NULL: it has none, or none that is valid. */
struct proto_value *proto_normal_default(const struct proto_field *field, struct arena *arena);

#endif
