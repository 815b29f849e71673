/*
 * checkpoint_text.h - an offset for each partition, as Kafka writes it, and so that a wrong digit is noticed.
 *
 * WHY. Kafka's checkpoints have no checksum, and much hangs on each number. A start that is too late is
 * copied to all replicas, and acknowledged records are gone. A watermark that is too high shows what is not
 * committed; a recovery point, takes a good log for damaged; the cleaner's, lets a tombstone go before the
 * value that it deletes. Nor is it harmless to forget them: deleted records would be back. So the lines have
 * a checksum, and stand there twice:
 *
 *     0                         the version
 *     5                         how many lines follow
 *     orders 0 30               topic, partition, offset
 *     orders 1 0
 *     #crc32c 23 -1234567890    of so many bytes in front of this line; with all bits flipped
 *     #orders 0 30              once more, unless the offset is 0
 *     #crc32c 13 -987654321
 *
 * To Kafka those are offsets of topics that it does not have, since no name has a '#'. It passes over them
 * and leaves them out when it writes the file (but see log_dir.c for the cleaner's). So a checksum is not
 * older than its lines, as one in a file of its own could be after a crash, or after Kafka had the directory.
 * A file without any is believed.
 *
 * A name does not say which topic an entry is of, and an operator may move a log next to the entries of an
 * earlier topic with its name. So each log start offset has a second line, `@orders 0 N`, where N is derived
 * from the topic's id. That speaks for all four files, since a name leaves them before it is used again.
 */
#ifndef STORAGE_CHECKPOINT_TEXT_H
#define STORAGE_CHECKPOINT_TEXT_H

#include "common/buf.h"
#include "common/map.h"
#include "common/uuid.h"

struct checkpoint_entry {
    const char *topic;
    int32_t partition;
    int64_t offset;
    struct uuid topic_id; /* Zero: it is not recorded. */
};

enum checkpoint_health {
    CHECKPOINT_GOOD,   /* For all that can be told. */
    CHECKPOINT_MENDED, /* The lines are damaged, and their copy was read. */
    CHECKPOINT_LOST,   /* Both are: nothing was read. */
    CHECKPOINT_CUT,    /* It has no checksum, and not as many lines as it says. The whole ones were read. */
};

void checkpoint_text_put(const struct checkpoint_entry *entries, size_t count, struct buf *text);
/* Adds "NAME-N" -> offset plus one. Any `size` bytes will do, with a zero behind them. */
enum checkpoint_health checkpoint_text_read(const char *text, size_t size, struct map *offsets);

/* The key among those offsets of the topic id that is recorded for the log "NAME-N". */
struct checkpoint_key {
    char text[304];
};
struct checkpoint_key checkpoint_id_key(const char *name);

/* Do the log start offsets record another topic id for that log? */
bool checkpoint_is_of_other_topic(const struct map *starts, const char *name, struct uuid topic_id);

#endif
