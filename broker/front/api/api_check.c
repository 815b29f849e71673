/* api_check.c - the invariants of the families of handlers; see api.h. */
#include "broker/front/api/apis.h"

void api_check(const struct apis *all)
{
    const struct api_families *families = &all->common.families;
    verify(all->common.server->owner == &all->common);
    api_common_check(&all->common);
    produce_api_check(families->produce);
    fetch_api_check(families->fetch);
    metadata_api_check(families->metadata);
    txn_api_check(families->txn);
    share_api_check(families->share);
    /* These have no state of their own. */
    verify(families->group == &all->group);
    verify(families->controller == &all->controller);
    verify(families->admin == &all->admin);
    verify(families->security == &all->security);
}

void api_check_loop(const struct apis *all)
{
    verify(all->common.server->owner == &all->common);
    verify((all->common.txn_questions.count > 0) == (all->common.txn_question_bytes > 0));
    produce_api_check(&all->produce);
    fetch_api_check(&all->fetch);
    share_api_check(&all->share);
}
