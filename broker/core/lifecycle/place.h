/* place.h - a broker's own part of its place; see policies/places.h. */
#ifndef BROKER_LIFECYCLE_PLACE_H
#define BROKER_LIFECYCLE_PLACE_H

#include "common/env.h"

/* It changes when the machine reboots, and with any kind of copy of the directory. 0: it is not known. */
uint32_t place_crc_of(const struct env *env, struct disk *disk, const char *dir);

#endif
