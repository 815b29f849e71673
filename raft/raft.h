/*
 * raft.h - who leads the metadata quorum, and which of its records are safe.
 *
 * WHY. One node at a time may decide for the cluster. A majority elects it, and what a majority holds
 * on disk survives any minority. This is Raft as KRaft speaks it: followers fetch, nobody pushes.
 *
 *                     election timer            majority would vote       majority voted
 *     UNATTACHED ----------------> PROSPECTIVE ----------------> CANDIDATE ----------> LEADER
 *        ^  ^ leader heard  |           | no majority                | timer             | majority
 *        |  +---------------v           v                            v                   v silent
 *        +------------- FOLLOWER <--- (leader heard in any state) UNATTACHED         UNATTACHED
 *
 *     FORMING is the state of an empty directory, see formation.c; a node that is no voter moves
 *     between UNATTACHED and FOLLOWER only.
 *
 * PURE. Time and messages come in; what to send stands in `outbox`, what to write down first in
 * `save`. The caller writes before it sends or answers (R2).
 *
 * SPEC: KIP-595, KIP-996 (pre-vote), KIP-853 (directory ids); thesis of D. Ongaro, chapter 3 and 9.6.
 * OWNER: struct quorum. INVARIANTS: raft_check().
 */
#ifndef RAFT_RAFT_H
#define RAFT_RAFT_H

#include "common/epochs.h"
#include "common/prng.h"
#include "common/uuid.h"
#include "common/vec.h"

enum raft_role {
    RAFT_FORMING,
    RAFT_UNATTACHED,
    RAFT_FOLLOWER,
    RAFT_PROSPECTIVE,
    RAFT_CANDIDATE,
    RAFT_LEADER,
};

struct raft_voter {
    int32_t id;
    struct uuid directory; /* Zero: not known, any will do. */
    /* Of a leader's voters and observers: */
    bool begun;           /* It knows of this leader. */
    int64_t end_offset;   /* One past the last record that it has on disk; -1: not known. */
    int64_t fetched_ms;   /* Its last fetch. */
    int64_t caught_up_ms; /* When it last had all. */
    /* Of a candidate's voters: */
    bool granted, refused;
    /* While forming: heard, and as empty as this node. */
    bool ready;
    /* While this node has lost its vote: it has told its epoch. */
    bool recalled;
};

enum raft_message_type { RAFT_VOTE, RAFT_BEGIN, RAFT_END };

struct raft_message {
    enum raft_message_type type;
    int32_t to;
    struct uuid to_directory;
    bool pre_vote;
    int32_t epoch;
    int32_t last_epoch;  /* Of the sender's log. */
    int64_t last_offset; /* Its end. */
};

/* What must survive a crash: a second vote in one epoch could elect a second leader. */
struct raft_durable {
    int32_t epoch;
    int32_t leader_id; /* -1: not known. */
    int32_t voted_id;  /* -1: nobody. */
    struct uuid voted_directory;
    bool lost_disk;    /* The quorum knows this voter by another directory. */
    bool lost_records; /* It lacks some that it may have confirmed, see raft_on_caught_up(). */
    bool lost_vote;    /* It does not know which epochs it has seen, or how it voted: see recall.c. */
};

/* The log as it stands now, owned by the caller. */
struct raft_log {
    const struct epochs *epochs;
    const int64_t *start_offset, *end_offset;
    const int32_t *start_epoch; /* Of the record before the start, which only the snapshot remembers. */
};

struct raft_config {
    int32_t node_id;
    struct uuid directory;
    int32_t election_ms; /* controller.quorum.election.timeout.ms */
    int32_t backoff_ms;  /* controller.quorum.election.backoff.max.ms */
    int32_t fetch_ms;    /* controller.quorum.fetch.timeout.ms */
    uint64_t seed;
    bool consent; /* The operator wants a new cluster here: a majority may found it, see formation.c. */
    struct raft_log log;
};

/* See hang.c. */
struct raft_hang {
    int32_t leader_id, epoch; /* The leader that this node suspects of hanging... */
    int64_t until_ms;         /* ...until then. */
    int64_t delay_ms;         /* The longest recent delay... */
    int64_t delayed_ms;       /* ...and when it was seen. */
};

struct raft {
    struct raft_config config;
    struct prng prng;
    enum raft_role role;
    struct raft_durable durable;
    VEC(struct raft_voter) voters;
    VEC(struct raft_voter) observers; /* That fetch from this leader. */
    int64_t high_watermark;           /* -1: not known yet. */
    int64_t flushed_offset;           /* This node's own log is on disk up to here. */
    int64_t committed_end;            /* It was committed up to here, if this node's own log has gone back. */
    int64_t epoch_start;              /* Of a leader: the offset of its first record. */
    int64_t deadline_ms;              /* When raft_tick() has something to do. */
    int64_t heard_ms; /* When the leader itself was last heard; INT64_MIN: never, or it is lost. */
    /* A leader that this node has lost: others who have not noticed must not talk it into following again. */
    int32_t gone_id, gone_epoch;
    int64_t gone_until_ms;
    /* The leader that this node has lost because he said nothing any more, since when; -1: none. */
    int32_t silent_id;
    int64_t silent_ms;
    struct raft_hang hang;
    int64_t disk_ms; /* How long this node's disk has taken lately: see raft_on_saved(). */
    int32_t failed_elections;
    int32_t yielded_epoch; /* The last one in which it has let another ask first. */
    int64_t forming_ms;    /* Since when this node is looking for the others. */
    int64_t recall_ms;     /* When to ask the others for their epochs again. */
    /* The last set of voters is without this node, and may not be committed: the one before may need it yet.
     */
    bool leaving;
    bool formation_held; /* See raft_hold_formation(). */
    bool save;           /* `durable` or the voters' directories have changed. */
    bool slept;          /* This follower did nothing for a while, and has not heard its leader since. */
    VEC(struct raft_message) outbox;
};

/* `durable` is NULL for a directory that has never been part of a quorum, or does not know of it. */
void raft_init(struct raft *raft, const struct raft_config *config, const struct raft_durable *durable,
               const struct raft_voter *voters, size_t voter_count, int64_t now_ms);
void raft_free(struct raft *raft);
void raft_check(const struct raft *raft);

bool raft_is_voter(const struct raft *raft);        /* With this directory, and all that it has confirmed. */
bool raft_lacks_committed(const struct raft *raft); /* Its log ends before `committed_end`. */
struct raft_voter *raft_voter_of(struct raft *raft, int32_t id);
int32_t raft_known_leader(const struct raft *raft); /* For others: -1 when it was lost. */
const char *raft_role_name(enum raft_role role);

/* While it is held, this node is no candidate in the first election. It still votes for others. */
void raft_hold_formation(struct raft *raft, bool held, int64_t now_ms);

void raft_tick(struct raft *raft, int64_t now_ms);
/* Another set of voters has come into the log, or the last one was cut off: it counts at once (thesis 4.1).
 */
void raft_set_voters(struct raft *raft, const struct raft_voter *voters, size_t count, int64_t now_ms);

struct raft_vote {
    int32_t id; /* Of the candidate. */
    struct uuid directory;
    struct uuid to_directory; /* How the candidate knows this node. */
    bool pre_vote;
    int32_t epoch;
    int32_t last_epoch;
    int64_t last_offset;
};

enum raft_verdict {
    RAFT_OK,
    RAFT_FENCED,        /* The sender's epoch is over. */
    RAFT_UNKNOWN_EPOCH, /* This node has not heard of the sender's epoch. */
    RAFT_NOT_LEADER,
    RAFT_NOT_VOTER, /* The sender, or this node as the sender knows it, has no vote. */
};

/* true: the vote is given. */
enum raft_verdict raft_on_vote(struct raft *raft, int64_t now_ms, const struct raft_vote *vote,
                               bool *granted);
void raft_on_vote_reply(struct raft *raft, int64_t now_ms, int32_t from, int32_t epoch, bool granted,
                        bool pre_vote);

/* A leader made itself known by BeginQuorumEpoch. */
enum raft_verdict raft_on_begin(struct raft *raft, int64_t now_ms, int32_t leader_id, int32_t epoch,
                                struct uuid to_directory);
void raft_on_begin_reply(struct raft *raft, int32_t from, int32_t epoch);
/* It takes its leave. `rank`: this node's place among those that should follow it; 0: the first. */
enum raft_verdict raft_on_end(struct raft *raft, int64_t now_ms, int32_t leader_id, int32_t epoch,
                              int32_t rank);
/* Its process is gone, since a new connection was refused; or it says itself that it leads no more. */
void raft_on_leader_gone(struct raft *raft, int64_t now_ms, int32_t leader_id);
/* Any reply tells the sender's epoch and whom it takes for the leader (-1: nobody). */
void raft_on_epoch(struct raft *raft, int64_t now_ms, int32_t epoch, int32_t leader_id);

struct raft_fetch {
    int32_t id;
    struct uuid directory;
    int32_t epoch; /* -1: it does not know. */
    int64_t offset;
    int32_t last_epoch;
};

struct raft_fetch_answer {
    enum raft_verdict verdict;
    bool diverged; /* Cut the log back to `common` and ask again. */
    struct epoch_start common;
    bool snapshot; /* What it needs is in the snapshot alone. */
};

void raft_on_fetch(struct raft *raft, int64_t now_ms, const struct raft_fetch *fetch,
                   struct raft_fetch_answer *answer);
/* The leader answered this follower's fetch; its high watermark came along. */
void raft_on_fetched(struct raft *raft, int64_t now_ms, int32_t leader_id, int64_t high_watermark);
/*
 * At `at_ms` it was not the leader's fault that he was not heard: his answer was still arriving, or this
 * follower could not ask yet. He does not count as heard by it: a kernel goes on sending for a process that
 * has ended.
 */
void raft_excuse_leader(struct raft *raft, int64_t at_ms);
/*
 * To write down what is `durable` took so long. The others' disks may be no faster, and they write before
 * they answer: without more time for that nobody would ever be elected.
 */
void raft_on_saved(struct raft *raft, int64_t took_ms);
/*
 * The leader answered that it has no records which this node lacks. One whose log was damaged has no vote
 * until then: others count on what it has confirmed, and it could help somebody to power who has never heard
 * of that. A leader of the epoch in which it lost them, or of a later one, has all of them that may be
 * committed.
 */
void raft_on_caught_up(struct raft *raft);
/* In each turn. true: this node had lost its vote, and has it again from now on. */
bool raft_recall(struct raft *raft, int64_t now_ms);
/* A voter has answered this process, and raft_on_epoch() has been told its epoch. */
void raft_on_recalled(struct raft *raft, int32_t from);
/* This node's log is on disk up to `offset`. */
void raft_on_flushed(struct raft *raft, int64_t offset);

/* Steps down in good order: the one with the most records should follow. */
void raft_resign(struct raft *raft, int64_t now_ms);

int64_t raft_last_offset(const struct raft *raft); /* The end of its log. */
int32_t raft_last_epoch(const struct raft *raft);  /* Of the record before that; 0: there never was one. */

/* ---- hang.c ---- */

enum { RAFT_PROBE_INTERVAL_MS = 80 };
/* A response, a probe or a timer of this node was `delay_ms` late. */
void raft_note_delay(struct raft *raft, int64_t now_ms, int64_t delay_ms);
/* The time between two probes of the leader: RAFT_PROBE_INTERVAL_MS, or more after recent delays. */
int64_t raft_probe_interval_ms(const struct raft *raft, int64_t now_ms);
/* This follower's leader is reachable, and has not responded since `since_ms`. */
void raft_on_leader_hung(struct raft *raft, int64_t now_ms, int64_t since_ms);
void raft_on_response(struct raft *raft, int32_t from); /* Any message from that node: it does not hang. */
bool raft_suspects(const struct raft *raft, int64_t now_ms, int32_t epoch, int32_t id);

/* ---- inside raft/ ---- */

bool raft_has_forgotten(const struct raft *raft); /* What it has promised: it votes for nobody. */
void raft_become(struct raft *raft, enum raft_role role, int32_t epoch, int32_t leader_id, int64_t now_ms);
void raft_campaign(struct raft *raft, int64_t now_ms, bool pre_vote);
void raft_send(struct raft *raft, const struct raft_voter *to, enum raft_message_type type, bool pre_vote);
void raft_count_in(struct raft *raft, struct uuid directory);
void raft_forming_heard(struct raft *raft, int64_t now_ms, const struct raft_vote *vote);
void raft_forming_tick(struct raft *raft, int64_t now_ms);
void raft_lead_tick(struct raft *raft, int64_t now_ms);

/* It should have looked long ago: so it was halted itself, or had no processor. */
static inline bool raft_is_late(const struct raft *raft, int64_t now_ms)
{
    return now_ms - raft->deadline_ms > raft->config.fetch_ms / 4;
}

static inline size_t raft_majority(const struct raft *raft)
{
    return raft->voters.count / 2 + 1;
}

#endif
