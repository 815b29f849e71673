/*
 * produce_validation.h - a batch for a topic with schema validation waits until its ids are known to be
 * registered; see producing.h.
 *
 * The review collects the batch's different ids (batch_ids.h). Each loop remembers which ids it has seen
 * accepted for which topic, and asks the control loop about the others (id_checks.h), while the connection is
 * held. So nothing is built before a record needs it, and no loop is paused.
 *
 *     COLLECTING --all ids are remembered, or the batch is invalid anyway--> DECIDED
 *     COLLECTING --> ASKING --the control loop's verdict--> DECIDED
 *
 * A refusal goes into the review's report, so the log still recognizes a repeated batch first. A loop never
 * remembers a refusal, and forgets all ids when the registry has lost a version.
 *
 * OWNER: struct produce_api. THREAD: the connection's loop.
 */
#ifndef BROKER_API_DATA_PRODUCE_VALIDATION_H
#define BROKER_API_DATA_PRODUCE_VALIDATION_H

#include "broker/front/api/data/producing.h"

/* After review_begin(), for a partition with validation. */
void validating_begin(struct produced *produced, const struct partition *partition);
/* After the review. false: the batch is rejected, or waits and comes to produced_resume(). */
bool validating_decide(struct produced *produced);
void validating_end(struct validating *validating); /* It may be NULL. */

void validator_free(struct validator *validator); /* It may be NULL. */
void validator_check(const struct validator *validator);

#endif
