/* publishing.c - see publishing.h. */
#include "broker/core/lifecycle/publishing.h"

#include "broker/base/metadata/large.h"
#include "broker/base/metadata/levels.h"
#include "broker/core/cluster/limits.h"
#include "broker/core/cluster/stored_configs.h"
#include "broker/core/controller/policies/login_rules.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/whole_image.h"

/* Below the level of the cluster's rules, only the controller knows whether they are about to begin. */
static bool may_publish(const struct registration *registration)
{
    const struct image *image = registration->view->image;
    bool is_admitted = image_checks_nodes(image) ? login_rules_admit(image, registration->runtime->id)
                                                 : registration->is_caught_up;
    return is_admitted && image->next_offset > registration->replicas->broker_epoch;
}

static void publish(struct registration *registration)
{
    replicas_pause_all(registration->replicas);
    registration->runtime->published = true;
    stored_configs_log_all(registration->view);
    replicas_set_rates(registration->replicas);
    registration->replicas->loops->wanted = loops_wanted(registration->view);
    limits_apply(registration->view, registration->server);

    replicas_update_all(registration->replicas, registration->assigned);
    registration->assigned = NULL;
    retention_wait_review_groups(registration->replicas);
    replicas_drop_strays(registration->replicas);
}

bool publishing_step(struct registration *registration)
{
    const struct image *image = registration->view->image;
    if (registration->runtime->published || !may_publish(registration))
        return false;

    if (image_is_large(image) && !registration->has_listed) {
        registration->has_listed = true;
        registration->assigned = assigned_list(image, registration->runtime->id);
    } else {
        publish(registration);
    }
    return image_is_large(image);
}

void lifecycle_drop_assigned(struct registration *registration)
{
    assigned_free(registration->assigned);
    registration->assigned = NULL;
}
