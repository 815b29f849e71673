/*
 * registry_driver.h - runs calls of the schema registry against a state and a log in memory, as a node would.
 *
 * So that JSON stays readable in C, ' stands for " and ` for \" in all texts that the functions with a
 * format take, and in `text`.
 */
#ifndef TESTS_UNIT_REGISTRY_DRIVER_H
#define TESTS_UNIT_REGISTRY_DRIVER_H

#include "broker/services/registry/call.h"
#include "common/arena.h"

struct registry_driver {
    struct registry_state *state;
    struct arena arena;
    VEC(struct registry_record) log; /* The index is the offset. */

    bool (*allows)(const struct registry_right *right); /* NULL: everything. */
    const char *why_read_only;

    /* Of the last call. */
    int status;
    struct buf body;
    const char *text;
    const char *change;
    int steps[REGISTRY_APPEND_PART + 1];
    int audited; /* Denials that are not filters. */
};

void driver_init(struct registry_driver *driver);
void driver_free(struct registry_driver *driver);

bool driver_append(struct registry_driver *driver, struct registry_record record); /* false: unreadable. */
bool driver_write(struct registry_driver *driver, const char *key,
                  const char *value); /* NULL: a tombstone. */

struct str driver_format(struct registry_driver *driver, const char *format, ...) PRINTF(2, 3);

/* A call in single steps. `line` is like "GET /subjects?deleted=true". */
struct driver_call {
    struct registry_call *call;
    struct registry_moment moment;
    bool forwards; /* At REGISTRY_DECIDE, a new call that may do everything takes over. */
};

struct driver_call driver_begin(struct registry_driver *driver, struct str line, struct str body);
enum registry_step driver_step(struct registry_driver *driver,
                               struct driver_call *call);                    /* It does it too. */
int driver_finish(struct registry_driver *driver, struct driver_call *call); /* The status. */

/* A whole call. The body follows the target after a space. It returns the error_code, or else the status. */
int driver_run(struct registry_driver *driver, const char *format, ...) PRINTF(2, 3);

/* The records of the state, each on a line. The caller frees it. */
struct buf driver_export(const struct registry_state *state);

/* Verifies that the state is the same after compacting the log below `end`, and after an export. */
void driver_check_compaction(const struct registry_driver *driver, size_t end);
void driver_check_export(const struct registry_driver *driver);

#endif
