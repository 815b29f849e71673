/*
 * id_checks.h - the control loop tells the loops whether schema ids are registered for a topic.
 *
 * A question's ids are looked up one after another in this broker's state of the registry. Only an id that is
 * not found there costs a catch-up, and all questions that are waiting by then share its requests.
 *
 *     READY --all are found, or one is not although the state is current--> answered
 *     READY --a record name is needed--> PARSING --the job has ended--> READY
 *     READY --one is not found--> QUEUED --a catch-up begins--> CATCHING_UP --> READY, or answered
 *
 * THE GENERATION grows when a version may have left the state, and ends the validity of earlier verdicts.
 *
 * OWNER: the control loop's struct produce_api. THREAD: the control loop, unless a function says otherwise.
 */
#ifndef BROKER_API_DATA_ID_CHECKS_H
#define BROKER_API_DATA_ID_CHECKS_H

#include "broker/base/loop/loops.h"
#include "broker/core/cluster/view.h"
#include "broker/front/api/data/batch_ids.h"

struct id_checks;
struct registry;
struct registry_task;

enum id_verdict { ID_REGISTERED, ID_NOT_REGISTERED, ID_NO_REGISTRY, ID_UNDECIDED };

struct id_question {
    /* The asker's. All of it stays unchanged until done() is called. */
    struct str topic;
    uint8_t validation; /* See metadata/validation.h. */
    const struct named_id *ids;
    size_t count;
    void (*done)(struct id_question *question);

    /* The answer. */
    size_t accepted_count;   /* So many of the first ids are registered. */
    enum id_verdict verdict; /* Of the next one, if there is any. */
    uint64_t generation;

    struct job message;
    struct list link;
    struct id_checks *checks;
    int from;
    struct registry_task *catch_up;
    uint64_t current_state; /* The registry_generation() in which its catch-up has succeeded; 0: none has. */
};

struct id_checks *id_checks_new(struct runtime *runtime, struct loop *loop, struct registry *registry);
void id_checks_settle(struct id_checks *checks); /* After each registry_settle(). */
void id_checks_close(struct id_checks *checks);  /* Answers all questions, also those that come later. */
void id_checks_free(struct id_checks *checks);
void id_checks_check(const struct id_checks *checks);

/* For any loop. done() is called on `from` within a bounded time, and never before this returns. */
void id_checks_ask(struct id_checks *checks, struct loop *from, struct id_question *question);
uint64_t id_checks_generation(const struct id_checks *checks); /* For any loop. */

#endif
