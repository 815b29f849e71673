/* doctor_mirrors.h - what `cairn doctor` finds in the mirrors of a cluster. */
#ifndef BROKER_CLI_DOCTOR_MIRRORS_H
#define BROKER_CLI_DOCTOR_MIRRORS_H

#include "broker/cli/table.h"
#include "broker/client/client.h"

/* Adds rows of finding, meaning and cure. None if the cluster has no mirrors, or does not show them. */
void doctor_check_mirrors(struct client *client, struct table *findings);

#endif
