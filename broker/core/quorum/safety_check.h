/*
 * safety_check.h - how the quorum calls the checks of safety/, of which it names none.
 *
 * A check is a row of functions, any of which may be NULL. The quorum calls those of all rows, in the order
 * of the array `quorum->checks`.
 *
 * THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_SAFETY_CHECK_H
#define BROKER_QUORUM_SAFETY_CHECK_H

#include "messages.h"

struct conn;
struct quorum;
struct quorum_peer;
struct record_batch;
struct request;

/* PREPARE is before the log is read, and OPEN once Raft knows the voters. */
enum safety_step { SAFETY_PREPARE, SAFETY_OPEN, SAFETY_STEPS };

/* When a check sees a request. SCREEN is before its cluster id is compared, and ADMIT after that. */
enum safety_stage {
    SAFETY_SCREEN_FETCH,
    SAFETY_ADMIT_FETCH,
    SAFETY_COUNT_FETCH,  /* The fetch was admitted, and cannot be rejected any more. */
    SAFETY_PARKED_FETCH, /* It has waited for records; see quorum_answer_all(). */
    SAFETY_SCREEN_SEEK,
    SAFETY_SCREEN_VOTE, /* The request names exactly one partition. */
    SAFETY_ADMIT_VOTE,
    SAFETY_SCREEN_BEGIN, /* So does this one. */
    SAFETY_ADMIT_BEGIN,
    SAFETY_ADMIT_END,
    SAFETY_STAGES
};

/*
 * A verdict on a request is KE_NONE, the error that rejects it, or one of these. Of the SCREEN stages only a
 * fetch's takes an error.
 */
enum {
    SAFETY_ANSWERED = -2, /* SCREEN: the check has responded. */
    SAFETY_NO_VOTE = -3,  /* ADMIT_VOTE: the response has no error, and Raft does not see the request. */
};

struct safety_fetch {             /* One that this node is about to send. */
    const struct quorum_peer *to; /* NULL: the recipient is none of the quorum's peers. */
    struct fetch_request *request;
    struct arena *arena;
};

/* What the checks say of this controller. */
struct safety_status {
    bool is_blocked; /* It has no metadata, and forms no quorum because its cluster exists. */
    const char *blocked_problem, *blocked_advice; /* Why that is so, for /readyz and for the log. */
    bool has_conflict;       /* It is a quorum of one, and another cluster takes it for one of its own. */
    bool config_is_outdated; /* The quorum has other voters, and the config names none of them. */
};

/* What a check's findings are about. `cairn doctor` lists each subject in another place. */
enum safety_subject { SAFETY_IDENTITY, SAFETY_TIME };

struct safety_report {
    struct arena *arena;
    struct describe_node_response *response;
    void (*add_finding)(struct arena *arena, struct describe_node_response *response, struct str text,
                        struct str meaning, struct str cure);
    void (*add_note)(struct arena *arena, struct describe_node_response *response, struct str text);
};

struct safety_check {
    const char *marker; /* Its file in the metadata directory that stays when a corrupt log is set aside. */

    /* An error stops the start, as `why` says. */
    enum err (*start[SAFETY_STEPS])(struct quorum *quorum, struct buf *why);
    void (*close)(struct quorum *quorum); /* Also if it was not opened. */

    int16_t (*on_request[SAFETY_STAGES])(struct quorum *quorum, struct request *request);
    void (*describe_response)(const struct quorum *quorum, struct fetch_response *response,
                              struct arena *arena);
    void (*on_conn_closed)(struct quorum *quorum, const struct conn *conn);

    /* The request has one entry in `callers`, for the rows to fill in. */
    void (*describe_fetch)(const struct quorum *quorum, const struct safety_fetch *fetch);
    /* The response to a fetch for records, even if another leader was asked meanwhile. */
    void (*on_any_response)(struct quorum *quorum, struct quorum_peer *from,
                            const struct fetch_response *response);
    /* The response to the latest such fetch, or to quorum_introduce(). */
    void (*on_response)(struct quorum *quorum, const struct fetch_response *response);
    void (*on_seek_response)(struct quorum *quorum, const struct fetch_response *response);
    /* The leader has served a fetch that was sent at `asked_ms`. No response: this process begins to lead. */
    void (*on_accepted)(struct quorum *quorum, const struct fetch_response *response, int64_t asked_ms);

    /* The voters of a control batch were noted. `offset` is -1 for a batch of a snapshot. */
    void (*on_voters)(struct quorum *quorum, int64_t offset, const struct record_batch *batch);
    void (*on_applied)(struct quorum *quorum, const struct record_batch *batch);
    void (*after_applying)(struct quorum *quorum);      /* After each look for committed records. */
    void (*on_controller_start)(struct quorum *quorum); /* Before its first decision. */
    void (*on_controller_tick)(struct quorum *quorum);
    void (*settle)(struct quorum *quorum); /* In each turn, before the flush. It may append metadata. */
    void (*end_turn)(struct quorum *quorum);

    void (*status)(const struct quorum *quorum, struct safety_status *status);
    void (*findings)(struct quorum *quorum, const struct safety_report *report);
    enum safety_subject subject;
    void (*invariants)(const struct quorum *quorum);
};

#define safety_each(quorum, check) \
    for (const struct safety_check *const *(check) = (quorum)->checks; *(check); (check)++)
#define SAFETY_FIRST(first, ...) first

/* safety_call(on_applied, quorum, batch) calls that function of each row that has one. */
#define safety_call(hook, ...)                              \
    do {                                                    \
        safety_each(SAFETY_FIRST(__VA_ARGS__, 0), check_) { \
            if ((*check_)->hook)                            \
                (*check_)->hook(__VA_ARGS__);               \
        }                                                   \
    } while (0)

/* These two stop at the first row that objects. */
NODISCARD enum err safety_start(struct quorum *quorum, enum safety_step step, struct buf *why);
int16_t safety_verdict(struct quorum *quorum, enum safety_stage stage, struct request *request);

bool safety_is_marker(const struct quorum *quorum, const char *name);
struct safety_status safety_status(const struct quorum *quorum);
void safety_findings(struct quorum *quorum, enum safety_subject subject, const struct safety_report *report);

#endif
