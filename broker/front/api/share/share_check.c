/* share_check.c - the invariants of struct share_api. */
#include "broker/front/api/share/share_sessions.h"

void share_api_check(const struct share_api *api)
{
    const struct sharing *sharing = api->sharing;
    const struct share_session *session;
    verify(sharing->looks > 0 || timer_is_set(&sharing->rest));
    const struct share_leader *leader;
    dlq_check(&sharing->leaders);
    for (size_t at = 0; map_next(&sharing->leaders.by_key, &at, (void *)&leader);)
        leader_waits_check(leader);
    for (size_t at = 0; map_next(&sharing->sessions, &at, (void *)&session);) {
        verify(session->epoch > 0);
        /* A session whose connection has closed is queued to end. */
        verify(session->conn != 0 || session->orphan.next != NULL);
        verify(!session->fetch || session->fetch->session == session);
        verify(!session->fetch || session->fetch->pass.reads.count ||
               timer_is_set(&session->fetch->request->timer));
        verify(session->who->home == api);
    }
}
