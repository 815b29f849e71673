/* common_check.c - the invariants of struct api_common. */
#include "broker/front/api/common/api_common.h"

void api_common_check(const struct api_common *common)
{
    verify((common->txn_questions.count > 0) == (common->txn_question_bytes > 0));
    verify(implies(timer_is_set(&common->first_topics), common->runtime->published));
    /* Only a broker forwards requests, verifies transactions and creates topics for clients. */
    if (!common->runtime->roles.broker) {
        verify(list_empty(&common->retries));
        verify(common->txn_questions.count == 0);
        verify(common->unmade.count == 0);
    }
}
