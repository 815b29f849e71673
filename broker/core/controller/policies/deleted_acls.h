/*
 * deleted_acls.h - a deleted topic stays as protected as it was; see metadata/deleted_acls.h.
 *
 * Listing, undeleting and erasing it need the rights of the time of its deletion beside today's. When it is
 * undeleted, it gets the ACLs that keep out whoever could not read it (acl/compare.h).
 *
 * PURE.
 */
#ifndef BROKER_CONTROLLER_POLICIES_DELETED_ACLS_H
#define BROKER_CONTROLLER_POLICIES_DELETED_ACLS_H

#include "broker/base/metadata/deleted_acls.h"
#include "broker/core/controller/controller.h"

/* Of all that is stored. The ACLs of topics that are deleted beyond it are unknown. */
enum { DELETED_ACLS_BYTES_MAX = 8 * 1024 * 1024 };

/* For a topic that has its time of deletion, and still its name. */
void controller_record_acls(struct controller *controller, struct str name);

/* Removes the sets that no deleted topic names. */
void controller_sweep_acls(struct controller *controller);

static inline bool controller_has_recorded_acls(const struct controller *controller)
{
    return image_config_set(controller->image, RESOURCE_DELETED_TOPIC, DELETED_ACL_SETS) != NULL;
}

/* For the client of the request in hand. It ends with deleted_acls_reader_free(). */
struct deleted_acls_reader controller_former_rights(const struct controller *controller);

/* Fills `plan` with the changes that an undelete under `name` needs. false: they do not fit into a batch. */
bool controller_plan_acls(const struct controller *controller, const struct topic *topic, struct str name,
                          struct acl_comparison *plan);
/* Yields a sentence on what has changed, or null if nothing has. */
struct str controller_change_acls(struct controller *controller, const struct acl_comparison *plan,
                                  struct arena *arena);

#endif
