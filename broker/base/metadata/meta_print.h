/* meta_print.h - a record of proto/metadata.proto as JSON, by its descriptors. For meta_codec.c alone. */
#ifndef BROKER_METADATA_META_PRINT_H
#define BROKER_METADATA_META_PRINT_H

#include "common/buf.h"

#include <protobuf-c/protobuf-c.h>

void meta_print_message(const ProtobufCMessage *message, struct buf *out);

#endif
