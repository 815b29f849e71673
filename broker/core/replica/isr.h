/*
 * isr.h - which replicas a leader may trust with the data, and so what is committed.
 *
 * WHY. acks=all promises that a record outlives any one broker. The leader keeps the promise with one
 * rule: nothing is committed until every replica that the controller could elect holds it.
 *
 * MAXIMAL ISR. A follower that was proposed counts from the moment of the proposal, since the controller
 * may take it in at any time; one that is to leave counts until the controller has said so (P4).
 *
 * JOINING. Under steady writes a follower that is slower than the members would never hold all that is
 * committed. So the watermark waits for one that has caught up, as Kafka's does, until it is proposed.
 * Unlike Kafka's only for one whose rounds take 2 s at most, and for 4 s: those who write wait with it.
 *
 * SLOW DISKS. A replica whose every sync takes seconds never lags for long, yet all writes wait for it. So a
 * DISK_SLOW replica leaves, the leader too, if min.insync.replicas members are DISK_FAST. It stays out while
 * that many members are not DISK_SLOW. Without that many fast ones, a follower that is not DISK_FAST stays
 * for as long as it makes progress, however far it lags. Each replica judges its own disk: see sync_times.h.
 *
 * PURE. INVARIANTS (isr_check): the watermark never falls and is never beyond a member's end.
 * OWNER: struct partition. SPEC: KIP-497, KIP-841, KIP-903, KIP-966.
 */
#ifndef BROKER_REPLICA_ISR_H
#define BROKER_REPLICA_ISR_H

#include "broker/base/metadata/meta_record.h"

/* Fetch requests carry these numbers. */
enum disk_speed { DISK_FAST = 0, DISK_UNCERTAIN = 1, DISK_SLOW = 2 };

struct follower {
    int32_t id;
    bool member;          /* In the ISR as the controller has it. */
    bool proposed;        /* In a proposal that is under way. */
    bool awaited;         /* No member, but about to be one: see JOINING. */
    int8_t disk_speed;    /* As of its last fetch. */
    int64_t end_offset;   /* One past the last record that it is known to hold; -1: not heard yet. */
    int64_t start_offset; /* Where its log begins, as it said last; -1: not heard yet. */
    int64_t caught_up_ms; /* When it last held all that the leader held. */
    int64_t gained_ms;    /* When it last told a new offset while it was no member. */
    int64_t advanced_ms;  /* When end_offset last grew; 0: it never has. */
    int64_t fetched_ms;   /* Its last fetch, and... */
    int64_t leader_end;   /* ...how much the leader had by then. */
    int64_t broker_epoch; /* Of the life that fetched. */
    int64_t given_offset; /* From where on it was given records last, and... */
    int32_t given_again;  /* ...how often it has asked for them again. */
};

struct isr {
    int32_t self;
    int32_t min;        /* min_isr_of() this partition. It may exceed the replicas. */
    int32_t min_config; /* min_isr_config() of its topic. */
    int32_t count;
    struct follower followers[REPLICAS_MAX]; /* All replicas but the leader. */
    int64_t high_watermark;
    int64_t epoch_start; /* The leader's first offset. */
    bool outsiders;      /* The controller might let replicas lead that are not in sync (KIP-966). */
    int8_t disk_speed;   /* The leader's own. */
    bool proposing;
    bool awaits;        /* Somebody may be awaited: isr_let_go() is due before isr_advance(). */
    bool unsure;        /* An earlier proposal may still be accepted. */
    uint32_t proposals; /* So far. An answer counts for the one that it is about. */
};

/* A new leader, or a new set of replicas or members under the same one. */
void isr_set(struct isr *isr, const struct meta_partition *state, int32_t self, bool new_epoch,
             int64_t now_ms);

struct isr_fetch {
    int32_t id;
    int64_t offset;       /* Proves that it holds all below. */
    int64_t start_offset; /* Of its log. */
    int64_t broker_epoch; /* -1: not told, and so it counts for nothing. */
    int64_t leader_end;
    int64_t now_ms;
    bool full; /* It could take no more: only its start counts. */
    int8_t disk_speed;
};
void isr_on_fetch(struct isr *isr, const struct isr_fetch *fetch);
/* It has told under this leader, and in this life, what it holds. */
bool isr_counts_on(const struct isr *isr, int32_t id, int64_t broker_epoch);
/* A follower gets the records from `offset` on. true, once: too often for them to be good. */
bool isr_on_given(struct isr *isr, int32_t id, int64_t offset);
/* The log grows from `old_end` on. In an idle partition followers wait in silence: those who had all were in
 * sync up to now. */
void isr_on_append(struct isr *isr, int64_t old_end, int64_t now_ms);

int32_t isr_size(const struct isr *isr); /* Members, the leader included. */
/*
 * Are they enough for something to be committed? Neither are they while outsiders may lead, or those would
 * lack it: the controller need not go by the same min.insync.replicas, which can stand in each node's own
 * file.
 */
bool isr_suffices(const struct isr *isr);
/* true: the watermark has moved. `leader_end`: what the leader may count on of its own log. */
bool isr_advance(struct isr *isr, int64_t leader_end);

struct isr_proposal {
    struct id_list members; /* The leader first. */
    int64_t epochs[REPLICAS_MAX];
};
struct isr_moment {
    int64_t now_ms, lag_ms;
    int64_t leader_end, broker_epoch;
    const struct id_list *able; /* Brokers that the controller would take in. */
};
/* For SLOW DISKS. Must a member with this disk leave, and must another replica with it stay out? */
bool isr_drops_disk(const struct isr *isr, int8_t disk_speed, const struct isr_moment *moment);
bool isr_bars_disk(const struct isr *isr, int8_t disk_speed);
/* Nobody is awaited whom the controller would not take, or whose time is over. */
void isr_let_go(struct isr *isr, const struct isr_moment *moment);
/*
 * true: the ISR should change, or the controller should say once more how it is, as somebody counts only
 * since he was proposed. Marks it as proposed; one of the three below ends that.
 */
bool isr_propose(struct isr *isr, const struct isr_moment *moment, struct isr_proposal *proposal);
/* The controller has not changed anything. That says nothing of an earlier proposal, which may come later. */
void isr_refused(struct isr *isr);
/* It may have, or may yet: whoever was proposed counts until there is news of this partition. */
void isr_uncertain(struct isr *isr);
void isr_check(const struct isr *isr);

#endif
