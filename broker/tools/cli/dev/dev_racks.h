/*
 * dev_racks.h - `cairn dev --racks`: the nodes are dealt out to the racks a, b, c and so on, in turn.
 *
 * Every node is a voter, so each rack has one. Only the nodes' files record the racks.
 */
#ifndef BROKER_CLI_DEV_RACKS_H
#define BROKER_CLI_DEV_RACKS_H

#include <stdbool.h>

char dev_rack_of(int id, int racks);
int dev_racks_in(const char *dir); /* Over how many racks its nodes were dealt out; 0: none. */
/* Whether the file of an existing node has the rack that it would be dealt. false: stderr says why. */
bool dev_rack_is_as_asked(const char *dir, int id, int racks);

#endif
