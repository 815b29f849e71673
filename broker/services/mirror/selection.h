/* selection.h - the topics and groups that a mirror's settings ask for. PURE. */
#ifndef BROKER_MIRROR_SELECTION_H
#define BROKER_MIRROR_SELECTION_H

#include "broker/base/metadata/image.h"
#include "common/pattern.h"

struct selection {
    struct pattern *include, *exclude, *groups; /* NULL: it matches nothing. */
    /* Every name that begins with a selected one is certainly selected too. */
    bool open_ended_topics, open_ended_groups;
    bool all_groups;
};

/* `selection` is all zero, or has been set before. */
void selection_set(struct selection *selection, const struct config_set *mirror);
void selection_free(struct selection *selection);

bool selection_has_topic(const struct selection *selection, struct str name);
bool selection_has_group(const struct selection *selection, struct str id);

#endif
