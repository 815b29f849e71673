/*
 * share.h - which records of a partition are with whom, for one share group (KIP-932).
 *
 *                   a member fetches                 it accepts
 *     AVAILABLE ----------------------> ACQUIRED ----------------> ACKNOWLEDGED
 *         ^                                | |  it rejects, or this was the last delivery
 *         +--------------------------------+ +-------------------> ARCHIVED
 *           it releases, is silent, or leaves
 *
 * In a group with a dead-letter topic, the way from ACQUIRED to ARCHIVED leads through ARCHIVING: see dlq.h.
 *
 * RUNS. Records side by side with the same fate are one run. The runs lie in [start, end): below `start`
 * everything is done with, from `end` on nobody has looked yet. Each change cuts the runs at its borders and
 * then changes whole ones. A record between two runs is done with and told, or it is in `waiting`: it is
 * AVAILABLE, but waits for a back-off or a delay (share_waits.h). So the work of a change grows only with the
 * records in flight.
 *
 * WHAT IS TOLD. A change holds at once. Whoever asked for it is answered when the share coordinator has it
 * (share_tell), and when that can never be, the whole of this is thrown away and read anew. Nothing is
 * undone.
 *
 * PURE. Offsets in, offsets out; the log and the coordinator are others' business.
 */
#ifndef BROKER_SHARE_SHARE_H
#define BROKER_SHARE_SHARE_H

#include "broker/coordinators/share/waiting.h"

#include <stdbool.h>
#include <stdint.h>

/* Kafka's numbers, as they stand in requests and in the log. */
enum share_state {
    SHARE_AVAILABLE = 0,
    SHARE_ACQUIRED = 1,
    SHARE_ACKNOWLEDGED = 2,
    SHARE_ARCHIVING = 3,
    SHARE_ARCHIVED = 4
};
enum share_ack_type { ACK_GAP, ACK_ACCEPT, ACK_RELEASE, ACK_REJECT, ACK_RENEW };

enum { SHARE_MEMBER_MAX = 36 };

/* As the share coordinator keeps them. */
struct share_batch {
    int64_t first, last;
    int8_t state;
    int16_t deliveries;
};
typedef VEC(struct share_batch) share_batches;

struct share_run {
    struct share_batch batch;          /* First. */
    bool untold;                       /* The coordinator knows something older. */
    bool stored;                       /* Of an ARCHIVING one: the coordinator has committed that state. */
    bool rejected;                     /* Of an ARCHIVING one; false: it reached the delivery count limit. */
    bool has_waited;                   /* Of an AVAILABLE one: it has been due since `until_ms`. */
    int64_t until_ms;                  /* Of an acquired one: when it is taken back... */
    char member[SHARE_MEMBER_MAX + 1]; /* ...from this member. */
};

struct share_limits {
    int32_t in_flight;      /* Records between start and end; the last batch may go beyond it. */
    int32_t deliveries;     /* Of one record. */
    int32_t member_records; /* That one member may hold; 0: any number. */
    int64_t lock_ms;
    bool dlq;                /* The group has a dead-letter topic. */
    struct wait_rules waits; /* With either kind of wait, `in_flight` counts only unfinished runs. */
};

struct share {
    int64_t start, end;
    VEC(struct share_run) runs;
    struct share_limits limits; /* The owner's to change at any time. */
    bool untold;                /* There is something to tell. */

    struct waiting waiting;
    struct wait_clock clock;    /* Of the last share_advance(). */
    share_batches untold_waits; /* What has begun to wait since the last share_tell(), in any order. */
    int64_t deleted_waits;      /* Records that share_trim() has dropped after a wait. The owner resets it. */
};

/* Goes on where the coordinator's `batches` say that the last leader was. false: they make no sense. */
bool share_load(struct share *share, int64_t start, const struct share_batch *batches, size_t count);
void share_free(struct share *share);

/* From where to read for the next member; -1: there is nothing to hand out until others are done. */
int64_t share_next(const struct share *share);
/* The first offset from `from` on that a member could get, as far as the runs say. */
int64_t share_next_from(const struct share *share, int64_t from);
/* Whoever reads at `from` has no use for more than this offset and the rest of its batch. */
int64_t share_reach(const struct share *share, int64_t from, int32_t max_records);

/* What stands in the log from share_next() on, in order. What it leaves out does not exist any more. */
struct share_found {
    int64_t first, last;
    bool hidden; /* Never shown to anybody: control records, aborted transactions. */
};
struct share_delayed { /* Records of one batch that are not due by their timestamp. */
    int64_t first, last;
    int64_t timestamp;
};
struct share_want {
    const char *member;
    int64_t from; /* The offset that was read at. */
    int32_t max_records;
    bool strict;        /* Not one more than that; otherwise the last batch is completed. */
    int32_t batch_size; /* Longer ranges are told in pieces of whole batches. */
    int64_t now_ms;
    const struct share_delayed *delayed; /* All that there are in what was found, in order. */
    size_t delayed_count;
    const struct share_found
        *holes; /* Offsets within those batches that have no record, as far as is known. */
    size_t hole_count;
};
/* Appends what the member gets to `got`. Yields the number of records. `want` respects member_records. */
int32_t share_acquire(struct share *share, const struct share_want *want, const struct share_found *found,
                      size_t count, share_batches *got);
int32_t share_held(const struct share *share, const char *member); /* The records that it has acquired. */

struct share_ack {
    int64_t first, last;
    const int8_t *types; /* One for each record, or one for all. */
    int32_t type_count;
};
/*
 * All of them or none. KE_INVALID_RECORD_STATE: the member does not hold a record (any more);
 * KE_INVALID_REQUEST: nobody ever did. What lies below the start is done with and passed over.
 */
int16_t share_acknowledge(struct share *share, const char *member, const struct share_ack *acks,
                          int32_t count, int64_t now_ms);
void share_release(struct share *share, const char *member); /* The member has gone. */
void share_expire(struct share *share, int64_t now_ms);
int64_t share_next_expiry(const struct share *share);    /* INT64_MAX: nobody holds anything. */
void share_trim(struct share *share, int64_t log_start); /* Stops at the first ARCHIVING record. */

bool share_is_archiving(const struct share *share); /* Is any record ARCHIVING? */
void share_stored(struct share *share); /* The coordinator has committed all that share_tell() has yielded. */
/* Copies the first `max` runs that are ARCHIVING and stored. Yields their number. */
size_t share_archiving(const struct share *share, struct share_run *runs, size_t max);
/* The records of such runs become ARCHIVED, up to the offset `last`. */
void share_archive(struct share *share, const struct share_run *runs, size_t count, int64_t last);

/* What the coordinator has to know: appends it to `batches`, which belong to the new start. */
struct share_news {
    int64_t start;
    int32_t done; /* So many records from there on are acknowledged or archived. */
};
struct share_news share_tell(struct share *share, share_batches *batches);

void share_check(const struct share *share);

/*
 * Lays `news` over the sorted, disjoint `batches`, and drops all below `start`. Of two words on a record the
 * later delivery counts, and of one delivery its end: so it does not matter in which order they arrive.
 * Beyond SHARE_EXACT_BATCHES, finished neighbours become one batch with their highest state and count: any
 * number of them may follow a record that waits.
 */
enum { SHARE_EXACT_BATCHES = 1000 };
void share_merge(share_batches *batches, int64_t start, const struct share_batch *news, size_t count);

#endif
