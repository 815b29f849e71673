/* admin_check.c - the invariants of struct admin. */
#include "broker/front/health/node_report.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/call_limits.h"

static void check_survey(const struct survey *survey)
{
    /* A collection of group lag runs exactly while it has requests in flight, and only then is waited for. */
    verify(survey->running == (survey->open > 0));
    verify(implies(!list_empty(&survey->waits), survey->running));
}

void admin_check(const struct admin *admin)
{
    verify(admin->http.owner == admin);
    verify(admin->summary_offset <= admin->view->image->next_offset);
    verify(admin->http.count <= admin->http.conns_max + (admin->full ? 2 * CALLS_MAX : 0));
    http_check(&admin->http);
    check_survey(&admin->own_groups);
    check_survey(&admin->all_groups);
    rest_check(&admin->rest);
    node_report_check(admin->health.report);
}
