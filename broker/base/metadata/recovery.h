/*
 * recovery.h - the metadata with which `cairn quorum recover` begins a new quorum.
 *
 * The old quorum may have gone on after the last record that the survivor has, and clients and brokers may
 * remember that. So offsets, epochs and producer ids continue after a gap. The last recovery is a config of
 * RESOURCE_CONTROLLER, which earlier releases keep and ignore. safety/recovered.h acts on it. PURE.
 */
#ifndef BROKER_METADATA_RECOVERY_H
#define BROKER_METADATA_RECOVERY_H

#include "broker/base/metadata/image.h"

/*
 * In a replica's directory: its tier_state by the metadata that --join has set aside. That may list remote
 * segments that the recovered metadata lacks, and whose local copies are deleted.
 */
#define RECOVERY_TIER_FILE "former-tier-state"

struct recovery {        /* All zero: there has been none. */
    int64_t ms;          /* When it was made. Of two recoveries the later one counts. */
    int64_t previous_ms; /* The recovery that the survivor's metadata already had. */
    int64_t kept_offset; /* The end of the survivor's log, and the epoch of its last record. */
    int32_t kept_epoch;
    int64_t offset; /* Of the snapshot that begins the new log. No leader ever has its epoch. */
    int32_t epoch;
    int32_t survivor_id, voter_id; /* They differ if the survivor is no controller. */
};

enum { RECOVERY_EPOCH_GAP = 1000000 }; /* Between the epochs of the old quorum and of the new one. */

struct recovery image_recovery(const struct image *image);

struct recovery_request {
    int64_t now_ms;
    int32_t survivor_id, voter_id;
    int32_t quorum_epoch; /* The highest that the survivor has seen. */
    const int32_t
        *lost_ids; /* The other voters. Their brokers are fenced, and no partition waits for them. */
    size_t lost_count;
};

/* Whether a replica on a broker that is not lost had all committed records. */
bool recovery_keeps(const struct recovery_request *request, const struct meta_partition *partition);
/* Returns the new image, which the caller frees. NULL: the gaps do not fit any more. */
struct image *recovery_make_image(const struct image *old, const struct recovery_request *request);

#endif
