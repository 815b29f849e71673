/*
 * checks.c - the order in which the quorum calls the checks.
 *
 * It decides which of two objections counts, and the order of the findings. A recovery comes first, because
 * it tells an outdated node so with the errors of two other checks.
 */
#include "broker/core/safety/safety.h"

const struct safety_check *const SAFETY_CHECKS[] = {&RECOVERED_CHECK,      &COMMITTED_BATCH_CHECK,
                                                    &ID_CLAIM_CHECK,       &ID_HOLDERS_CHECK,
                                                    &SECOND_CLUSTER_CHECK, &OTHER_RESTORE_CHECK,
                                                    &FOUNDING_CHECK,       &MOVED_METADATA_CHECK,
                                                    &CLOCKS_CHECK,         NULL};
