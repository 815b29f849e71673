/*
 * member.h - a consumer in a group: it reads what it is given, and goes on where the group has committed.
 *
 * What the protocols have in common is in member.c, the rest in classic_member.c, consumer_member.c and
 * streams_member.c.
 * Now and then a member leaves, dies, or stands still for longer than its group has patience.
 */
#ifndef TESTS_SIM_MEMBER_H
#define TESTS_SIM_MEMBER_H

#include "broker/coordinators/group/tasks.h"
#include "tests/sim/api/feed.h"
#include "tests/sim/group/shares.h"

enum { MEMBER_RETRY_MS = 100, MEMBER_ID_TEXT = 80, INSTANCE_TEXT = 16 };

struct member;

struct porter;

struct holding {      /* A partition. */
    struct lane lane; /* First. */
    bool owned, asking;
    int32_t turn;      /* Tells this time that the member has it from all others. */
    int64_t committed; /* Up to there, by this member or before. */
};

struct member_protocol {
    void (*speak)(struct member *member); /* Sends the request that is due: to join, to stay or to leave. */
};

struct member {
    struct client client; /* First. */
    struct feed feed;
    const struct member_protocol *protocol;
    int group;
    char id[MEMBER_ID_TEXT], instance[INSTANCE_TEXT]; /* The latter "": it is not static. */
    int32_t epoch;                                    /* Generation, or member epoch; 0: not in the group. */
    struct partition_set assigned;                    /* Of them it reads those that its metadata know. */
    int32_t turns;
    struct peer link;     /* To the coordinator... */
    int32_t coordinator;  /* ...which is this node; 0: it is not known. */
    bool looking, asking; /* For it; it has been asked something. */
    int64_t asked_us;
    bool leaving, told;    /* Told: the coordinator knows what it has. */
    struct task_set tasks; /* Of a thread of a Streams application, which has its partitions by them. */
    /* Of a classic one: */
    struct buf given; /* Its assignment, by name: some of it may not be in its metadata yet... */
    int64_t given_us; /* ...and a topic that has been deleted since then is not the one that is meant. */
    bool leads;       /* It shared out... */
    struct partition_set shared; /* ...all these. */
    bool by_name;                /* Names topics, as older clients do. */
    struct timer speak, commit, life;
    struct porter *porter; /* NULL: it commits its offsets itself. */
};

struct member_name member_name(const struct member *member);
struct holding *member_holding(const struct member *member, size_t i);
void member_starts_over(struct member *member); /* From where the group has committed. */

int member_group(const struct machine *machine); /* Of one that has the role of a member. */

/* ---- porter.c: copies what the member reads, exactly once ---- */

struct porter *porter_new(struct member *member);
void porter_free(struct porter *porter);
void porter_work(struct porter *porter); /* Begins a transaction if there is something to copy. */

extern const struct member_protocol classic_protocol, consumer_protocol, streams_protocol;

/* ---- for the protocols ---- */

bool member_reads(const struct member *member,
                  const struct known *known); /* Does it subscribe to its topic? */
struct str *member_topics(const struct member *member, struct arena *arena, int32_t *count);
struct str member_instance(const struct member *member); /* Null: not static. */
void member_name_itself(struct member *member);          /* Unless it has done so. */
void member_speak(struct member *member, int64_t in_ms);
/* Asks the coordinator; `on_reply` gets the member, and begins with member_answered(). */
void member_ask(struct member *member, const struct call *call, const void *request);
/* false: the answer says nothing, and the member will ask again or is gone. */
bool member_answered(struct member *member, enum err err, int16_t error);
void member_heard(struct member *member);                          /* It is in, and counted on. */
void member_has(struct member *member, struct partition_set *set); /* Takes over the set. */
void member_falls_out(struct member *member, int32_t epoch);       /* It has nothing any more. */
void member_ends(struct member *member);                           /* The process. */

#endif
