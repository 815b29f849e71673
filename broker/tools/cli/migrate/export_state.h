/*
 * export_state.h - the metadata of a stopped Cairn node, read without changing a file.
 *
 * The high watermark is not on disk, so the state includes every whole batch of the log. That is what the
 * quorum would commit if this node won the next election.
 */
#ifndef BROKER_CLI_MIGRATE_EXPORT_STATE_H
#define BROKER_CLI_MIGRATE_EXPORT_STATE_H

#include "broker/base/metadata/image.h"
#include "broker/base/net/listeners.h"
#include "messages.h"

struct export_voter {
    struct quorum_server place;
    struct uuid directory; /* Zero: not known. */
};

struct export_state {
    struct image *image;             /* Its next_offset and epoch are those of the end of the log. */
    VEC(struct export_voter) voters; /* The last set in the log. */
    int32_t quorum_epoch;            /* Of its quorum-state file. */
    bool is_partial;                 /* The node lost its log, and had not fetched all of it again. */
};

/* `dir` is __cluster_metadata-0. On an error `why` names the file. Free the state in either case. */
NODISCARD enum err export_state_read(struct disk *disk, const char *dir, struct export_state *state,
                                     struct buf *why);
/* Applies a whole snapshot to a state that has an empty image. */
NODISCARD enum err export_state_load(struct export_state *state, const uint8_t *data, size_t size);
/* Each with one endpoint, which is named `listener`. */
struct voters_record *export_state_voters(const struct export_state *state, const char *listener,
                                          struct arena *arena);
const struct export_voter *export_state_voter(const struct export_state *state, int32_t id); /* NULL: none. */
void export_state_free(struct export_state *state);

#endif
