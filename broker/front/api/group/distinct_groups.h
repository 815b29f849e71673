/* distinct_groups.h - DeleteGroups has one result for each group, however often the request names it. */
#ifndef BROKER_API_GROUP_DISTINCT_GROUPS_H
#define BROKER_API_GROUP_DISTINCT_GROUPS_H

#include "messages.h"

/* Keeps the first of equal names, in their order. A request needs this before it is split among loops. */
void distinct_groups_keep(struct delete_groups_request *body);

#endif
