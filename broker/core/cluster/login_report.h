/* login_report.h - what this node reports of its listeners' login configs; see metadata/client_auth.h. */
#ifndef BROKER_CLUSTER_LOGIN_REPORT_H
#define BROKER_CLUSTER_LOGIN_REPORT_H

#include "broker/base/metadata/client_auth.h"
#include "broker/core/cluster/view.h"
#include "common/arena.h"

/* `only_early`: of the listeners that open before a broker is admitted. NULL: there is nothing to report. */
const char *login_report(const struct cluster_view *view, bool only_early, struct arena *arena);
/* The first line that this node's file lacks, by what `image` has of the nodes. */
struct client_auth_gap login_report_find_gap(const struct cluster_view *view, const struct image *image,
                                             bool only_early, struct arena *arena);

#endif
