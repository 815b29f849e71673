/*
 * schemas.h - the schema registry under the seed's faults: Y1 to Y4.
 *
 * Three clients send SchemaRegistry requests to any broker. The checkers believe only what those have sent
 * and were told. A schema is an Avro record without fields, and its `doc` is a number that identifies it.
 *
 * All clients register in the shared subjects, from which nothing is deleted. Each also has a subject of its
 * own that it deletes permanently, so that compaction removes records with the highest id.
 *
 * A third of the calls have a short timeout, and every other broker has no listener. _schemas takes part in
 * compaction, reassignment and bit rot.
 */
#ifndef TESTS_SIM_SCHEMAS_H
#define TESTS_SIM_SCHEMAS_H

#include "tests/sim/client.h"

enum { SHARED_SUBJECTS = 3, OWN_SUBJECT = -1 };

enum schema_op { SCHEMA_REGISTER, SCHEMA_BY_ID, SCHEMA_LATEST, SCHEMA_SOFT_DELETE, SCHEMA_HARD_DELETE };

struct schema_ask {
    enum schema_op op;
    int32_t node;
    int subject;     /* A shared one, or OWN_SUBJECT. */
    int32_t number;  /* Of the schema that is registered or asked for. */
    int32_t id;      /* That is asked for. */
    int32_t version; /* The highest of the subject that any client knew when this was sent. */
    bool is_new;     /* No request has had this schema before. */
    bool is_final;   /* It belongs to a final round. */
};

extern const struct role schema_client_role;

void schema_client_read(struct client *client, int32_t node); /* An id or a latest version. */
void schemas_settings(const struct machine *machine, struct buf *out);
void schemas_watch(const struct machine *machine); /* After each iteration of a node. */
void schemas_free(struct world *world);

/* Fills in what the operation needs. false: no id is known yet that it could ask for. */
bool schemas_prepare(struct world *world, struct schema_ask *ask);
/* false: the call has failed in a way that a client has to expect. */
bool schemas_told(struct world *world, const struct schema_ask *ask,
                  const struct schema_registry_response *response);

struct registry_state;
/* V13: the state has each lasting id that a client was told before `due_ms`, and no id of another schema. */
void schemas_check_restored(struct world *world, const struct registry_state *state, int64_t due_ms);
void schemas_check_next_ids(struct world *world, const struct registry_state *state);

#endif
