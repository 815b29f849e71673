/* txn_check.c - the invariants of struct txn_api. */
#include "broker/front/api/txn/txn_api.h"

void txn_api_check(const struct txn_api *api)
{
    bool has_ids = api->producer_id < api->producer_id_end;
    verify(api->producer_id >= 0 && api->producer_id <= api->producer_id_end);
    /* A producer waits for an id only while the next block is being requested. */
    verify(implies(!list_empty(&api->id_waits), api->fetching_ids));
    verify(implies(api->fetching_ids, !has_ids));
}
