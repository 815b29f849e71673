/* data_check.c - the invariants of Produce, Fetch and Metadata. */
#include "broker/front/api/data/fetch_read.h"
#include "broker/front/api/data/fetch_sessions.h"
#include "broker/front/api/data/id_checks.h"
#include "broker/front/api/data/metadata_api.h"
#include "broker/front/api/data/produce_validation.h"
#include "broker/front/api/data/producing.h"

void produce_api_check(const struct produce_api *api)
{
    verify(api->reviewing >= 0 && api->reviewing <= REVIEWERS_MAX);
    /* A batch waits for a background thread only while others are busy, whose end starts it. */
    verify(implies(!list_empty(&api->reviews), api->reviewing > 0));
    list_each(&api->reviews, link) {
        const struct producing *producing = container_of(link, struct reviewing, link)->produced->producing;
        verify(producing->reviews > 0);
        verify(producing->waiting >= producing->reviews + producing->copied);
    }
    verify(api->refusals.all.count <= REFUSALS);
    validator_check(api->validator);
    if (api->id_checks)
        id_checks_check(api->id_checks);
}

void fetch_api_check(const struct fetch_api *api)
{
    const struct fetch_sessions *sessions = api->sessions;
    size_t slot_count = 0, cached_count = 0, shared_count = 0;
    list_each(&sessions->all, link) {
        const struct fetch_session *session = container_of(link, struct fetch_session, link);
        /* A session that is not cached ends with its request, and a request that waits has a timeout. */
        verify(session->id != 0 || session->request != NULL);
        verify(!session->request || session->gathering || timer_is_set(&session->request->timer));
        list_each(&session->ready, ready)
            verify(implies(container_of(ready, struct slot, ready)->gathered,
                           session->gathering && session->request));
        verify(session->is_woken == (session->woken.next != NULL));
        slot_count += session->slots.count;
        cached_count += session->id != 0;
        shared_count += session->shared_count != NULL;
    }
    verify(slot_count == sessions->slot_count);
    verify(cached_count == sessions->by_id.count);
    verify(cached_count == (size_t)sessions->cached);
    verify(slot_count == sessions->counted_slots);
    verify(sessions->totals->cached >= (int64_t)(cached_count - shared_count));
    verify(list_empty(&api->findings) != timer_is_set(&api->finding_turn));
    idle_watches_check(api);
    record_searches_check(api);
}

void metadata_api_check(const struct metadata_api *api)
{
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&api->view->image->brokers, &at, (void *)&broker);)
        verify(broker->info.fenced || !map_get_int(&api->fenced_since, broker->info.id));
}
