/* porter_state.h - what a transactional producer of porter.c knows. */
#ifndef TESTS_SIM_PORTER_STATE_H
#define TESTS_SIM_PORTER_STATE_H

#include "tests/sim/group/member.h"
#include "tests/sim/txn/ledger.h"
#include "tests/sim/txn/reign.h"

enum { PLACES_MAX = 24, OUTPUTS_MAX = 8 };
enum step { STEP_INIT, STEP_IDLE, STEP_ADD, STEP_PRODUCE, STEP_ADD_OFFSETS, STEP_OFFSETS, STEP_END };

struct part { /* Of a transaction. */
    struct place from;
    char topic[16];
    int32_t output;
    int32_t turn; /* In which the member had it. */
    int64_t first, next;
    int32_t epoch;
    uint64_t commit;          /* 0: not sent yet. */
    struct written_copy copy; /* Once it is produced. */
};

struct porter {
    struct member *member;
    bool newer;         /* Speaks the second generation. */
    struct claim claim; /* To its id: */
    char id[16];
    bool replaced;         /* Somebody else was the producer when it asked for what it waits for. */
    int64_t committed_end; /* Of the partition that it produces to, when it asked. */
    int64_t produced_us;   /* When it asked. */
    bool may_have_strayed; /* A batch may have gone to another topic of that name. */
    bool goes_on;          /* It wants to be the producer that it is, in a new epoch. */
    int32_t asked_node;
    int64_t producer_id;
    int16_t epoch;
    struct uuid output;             /* The topic that it has written to; zero: none yet... */
    int32_t sequences[OUTPUTS_MAX]; /* ...and how much, by partition. */
    struct peer link;               /* To the coordinator... */
    int32_t coordinator;            /* ...which is this node; 0: it is not known. */
    enum step step;
    struct part parts[PLACES_MAX];
    size_t count, at;        /* The latter is produced next. */
    size_t most;             /* Of them in one transaction: as many as it had time for. */
    struct member_name name; /* As which the member began. */
    bool abort, ending;      /* On purpose; it was asked for the end... */
    bool repeated;           /* ...more than once. */
    bool outdated;           /* It was told so, for a reason that is known, and has yet to abort. */
    bool busy;
    int64_t begun_us;
    struct abandoned_add {          /* The last request to add that got no response. */
        int64_t at_us, producer_id; /* 0, 0: there was none. */
        int16_t epoch;
    } abandoned;
    struct timer timer;
};

/* ---- parts.c ---- */

const char *porter_output_topic(const struct porter *porter);
void parts_put_copy(const struct porter *porter, const struct part *part, struct buf *out);
void parts_note_written(struct porter *porter, int64_t offset); /* Of the part that is produced. */
bool parts_have_lost_input(const struct porter *porter); /* A topic has been deleted since they were read. */
bool parts_are_outdated(const struct porter *porter);
void parts_settle_commits(struct porter *porter, enum outcome outcome);

#endif
