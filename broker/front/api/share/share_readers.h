/*
 * share_readers.h - a share session's part on the event loop that owns one of its partitions.
 *
 * A share-partition lives with its partition. A reader acquires records there for one member, and watches the
 * log and the other members. If its session is on another loop, it reports the first change after each read
 * by one message, so a fetch wakes only owners that may have records.
 *
 * Reads, acknowledgements and the end of a reader all come from the session's loop, and so keep their order.
 * That loop frees the reader when its end has come back, after any other message about it.
 */
#ifndef BROKER_API_SHARE_SHARE_READERS_H
#define BROKER_API_SHARE_SHARE_READERS_H

#include "broker/coordinators/share/leader.h"
#include "broker/front/api/share/share_api.h"

struct share_slot;

struct share_identity { /* Of a member. It claims the session's loop (share_homes.h), which counts `refs`. */
    struct share_api *home;
    int refs;
    struct str group;
    char member[SHARE_MEMBER_MAX + 1];
};

struct share_reader {
    /* Constant. */
    struct share_api *owner;
    struct share_identity *who;
    struct share_id id;

    /* Only the owner uses these, but the session's loop reads share.held. */
    struct partition_watch log;
    struct share_watch share;
    struct share_leader *leader; /* Valid while `share` is linked. */
    bool reports;                /* The session has not heard of a change since the last read. */

    struct share_slot *slot; /* Only the session's loop uses it. NULL: the reader is ending. */
    bool releases;           /* Its end releases what the member holds. */
    _Atomic bool is_waking;  /* `wake` is on its way. */
    struct job wake, end;
};

struct share_demand {       /* What a fetch still wants. Each read lowers it. */
    bool only_measures;     /* For fetch.min.bytes: nothing is acquired. */
    int64_t lacking_bytes;  /* Of that minimum. */
    int32_t records, bytes; /* That the response has room for. */
    int32_t batch_size;
    bool strict;
    bool has_records;
    bool is_unfinished; /* A loop has used up its time. */
};

struct share_read {
    struct share_reader *reader;
    struct share_taken taken;
    bool had_time;  /* The loop had time left when it came to this partition. */
    bool has_more;  /* Another read may yield something without a report. */
    bool has_moved; /* The partition is no longer on that loop. */
};

static inline bool share_demand_is_open(const struct share_demand *demand)
{
    if (demand->only_measures)
        return demand->lacking_bytes > 0;
    return demand->records > 0 && demand->bytes > 0 && !demand->is_unfinished;
}

/* ---- on the session's loop ---- */

struct share_identity *share_identity_new(struct share_api *home, struct str group, struct str member);
void share_identity_unref(struct share_identity *who);

/* The slot's reader on the loop that owns `partition`. */
struct share_reader *share_reader_of(struct share_slot *slot, const struct partition *partition);
void share_reader_end(struct share_slot *slot, bool releases); /* It may have none. */

/* ---- on the owner ---- */

void share_reader_read(struct share_read *read, struct share_demand *demand);

#endif
