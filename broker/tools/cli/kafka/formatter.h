/*
 * formatter.h - how `kafka-console-consumer` prints a record: print.key=true and the like.
 */
#ifndef BROKER_CLI_KAFKA_FORMATTER_H
#define BROKER_CLI_KAFKA_FORMATTER_H

#include "broker/tools/cli/kafka/opts.h"
#include "broker/tools/client/reader.h"

/* clang-format off */
#define FORMATTER_FLAGS                                                                                        \
    {"formatter", "CLASS",                                                                                     \
     "(Default, NoOp, Offsets, GroupMetadata, ShareGroup, TransactionLog)MessageFormatter, with its package"}, \
    {"formatter-property", "NAME=VALUE",                                                                       \
     "print.(timestamp, key, value, partition, offset, headers), (key, line, headers).separator, "             \
     "null.literal, (key, value, headers).deserializer"},                                                      \
    {"formatter-config", "FILE", "The same from a properties file"},                                           \
    {"property", "NAME=VALUE", "The old name of --formatter-property"}
/* clang-format on */

struct formatter;

struct formatter *formatter_new(const struct opts *opts);
/* false: its bytes are not what the deserializer reads; `out` is as it was. */
bool formatter_put(const struct formatter *formatter, const struct reading *from, const struct record *record,
                   struct buf *out);
void formatter_free(struct formatter *formatter);

#endif
