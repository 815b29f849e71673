/* restore_secrets.h - the dynamic configs that a checkpoint has left out (checkpoint/secrets.h). */
#ifndef BROKER_RESTORE_RESTORE_SECRETS_H
#define BROKER_RESTORE_RESTORE_SECRETS_H

#include "broker/services/restore/plan.h"

void restore_secrets_name(struct restore_draft *draft); /* With the commands that set them again. */
/* Can the nodes connect to each other without them? `dynamic` is this broker's configs in the plan. */
bool restore_secrets_check(struct restore *restore, const struct map *dynamic);

#endif
