/* controller_tls.c - see controller_tls.h. */
#include "broker/core/cluster/controller_tls.h"

#include "broker/base/metadata/client_auth.h"
#include "broker/core/cluster/login_report.h"
#include "broker/core/cluster/replay.h"

static bool find_gap(const struct cluster_view *view, const struct image *image, bool only_early,
                     struct buf *why)
{
    struct arena arena = {0};
    struct client_auth_gap gap = login_report_find_gap(view, image, only_early, &arena);

    if (gap.requiring_id >= 0)
        buf_printf(
            why,
            "the listener %.*s has no %.*s, and node %d was started with it, so it would let more "
            "clients in. Add the line, or state its default if that is intended (none, if it has no default)",
            STR_ARG(gap.listener), STR_ARG(gap.config), gap.requiring_id);
    arena_free(&arena);
    return gap.requiring_id >= 0;
}

static bool has_unset_listener(const struct cluster_view *view)
{
    struct arena arena = {0};
    const char *report = login_report(view, true, &arena);
    bool has_one = report && (strstr(report, "=,") || text_ends_with(report, "="));

    arena_free(&arena);
    return has_one;
}

/* Other nodes may have dropped a line since the end of this log, so only the current metadata refuses it. */
static bool is_unchanged(const struct cluster_view *view, const struct image *image)
{
    struct arena arena = {0};
    int32_t id = view->runtime->id;
    bool is_same = str_is(str_of(client_auth_reported(image, id)), login_report(view, false, &arena));

    arena_free(&arena);
    return is_same && !client_auth_is_refused(image, id);
}

enum err controller_tls_check_log(const struct cluster_view *view, struct plog *log, struct buf *why)
{
    if (!has_unset_listener(view))
        return OK;

    struct image *image = image_clone(view->image);
    replay_whole_log(image, log);
    bool has_gap = !is_unchanged(view, image) && find_gap(view, image, true, why);
    image_free(image);
    return has_gap ? ERR_INVALID : OK;
}

static void fail_on_gap(const struct cluster_view *view, bool only_early)
{
    struct buf why = {0};
    if (view->runtime->failed || !find_gap(view, view->image, only_early, &why))
        return;

    log_event(&view->runtime->logger, LOG_ERROR, "broker", "shutting down because of this node's config",
              "reason=\"%.*s\"", (int)why.size, (char *)why.data);
    view->runtime->failed = true;
    buf_free(&why);
}

void controller_tls_check_image(const struct cluster_view *view)
{
    if (has_unset_listener(view))
        fail_on_gap(view, true);
    controller_tls_check_refusal(view);
}

void controller_tls_check_refusal(const struct cluster_view *view)
{
    if (view->acl_rules.known && client_auth_is_refused(view->image, view->runtime->id))
        fail_on_gap(view, false);
}
