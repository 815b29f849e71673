/*
 * stale_note.h - the text of NOTE_STALE: a mirrored partition may have keys that its source has deleted.
 *
 *     FIRST-LAST END [BROKER_EPOCH...]
 *
 * The leader writes it without broker epochs. A replica that has removed those keys (mirror/recopy.c) sends
 * it with its own, which the controller adds. A restart voids that entry, as the log may have been replaced.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_STALE_NOTE_H
#define BROKER_METADATA_STALE_NOTE_H

#include "broker/base/metadata/mirrors.h"

struct stale_note {
    int64_t first, last; /* The offsets that were here when the leader wrote it. */
    int64_t end;         /* Tombstones below this offset may be missed; 0: there is no note. */
    int64_t done[REPLICAS_MAX];
    int32_t done_count;
};

struct stale_note stale_note_parse(struct str text); /* All zero if the text is no such note. */
struct stale_note stale_note_of(const struct image *image, const char *topic, int32_t index);
struct str stale_note_print(const struct stale_note *note, struct arena *arena);
bool stale_note_is_done(const struct stale_note *note, const struct image *image, int32_t broker_id);

#endif
