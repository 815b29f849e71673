/* admin.h - what the admin client of admin.c knows. */
#ifndef TESTS_SIM_ADMIN_H
#define TESTS_SIM_ADMIN_H

#include "tests/sim/client.h"

enum operation {
    OP_CREATE,
    OP_DELETE,
    OP_GROW,
    OP_CONFIGURE,
    OP_MOVE,
    OP_ELECT,
    OP_TRIM,
    OP_UNDELETE, /* Under a name that no other client uses. */
    OP_UNDO,     /* Under its own name. */
    OP_COUNT
};

struct subject { /* A topic by its name, as it should be. */
    const char *name;
    bool exists;
    int32_t partitions;
    struct uuid id;     /* Of the topic that is to be deleted; zero: not known. */
    bool haunted;       /* A try that seemed lost may still come. */
    struct uuid former; /* The deleted topic that may get this name again; zero: there is none. */
};

struct admin {
    struct client client; /* First. */
    struct subject topics[TOPICS_MAX];
    struct subject dead_letters; /* It only deletes that topic. */
    enum operation operation;    /* Under way... */
    struct subject *subject;     /* ...on this one; NULL: none is. */
    int32_t wanted;              /* Partitions. */
    int64_t offset;              /* Of DeleteRecords; for OP_UNDO, the end of the metadata before it. */
    int32_t asked;               /* The node... */
    int64_t asked_ms;            /* ...and when. */
    bool is_final;               /* This OP_DELETE is not to be undone, as when a try may still come. */
    bool is_refused;             /* OP_UNDO was. */
    struct timer next;
    struct group_admin *groups;
};

/* ---- admin_undo.c ---- */

void undo_note_deletion(struct admin *admin); /* DeleteTopics is about to be sent. */
void undo_give_up(struct admin *admin, struct subject *subject);
bool undo_choose(struct admin *admin); /* true: it has begun OP_UNDO. */
/* NULL: there is nothing to send now. It may have ended the operation, or replaced it. */
void *undo_request(struct admin *admin, struct arena *arena);
void undo_note_response(struct admin *admin,
                        const struct alter_deleted_topic_response *response); /* Or NULL. */

#endif
