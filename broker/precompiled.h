/*
 * precompiled.h - the headers that about half of all files read, which build_time.mk has gcc parse only once.
 *
 * No file includes this one, and each still includes what it uses. A change of a header that is listed here
 * compiles all of broker/ again, and no file there can use its names for something else.
 */
#ifndef BROKER_PRECOMPILED_H
#define BROKER_PRECOMPILED_H

#include "common/arena.h"
#include "common/config.h"
#include "common/crypto.h"
#include "common/env.h"
#include "common/logger.h"
#include "common/map.h"
#include "common/timers.h"
#include "common/uuid.h"
#include "common/vec.h"
#include "messages.h"
#include "protocol/kafka_error.h"
#include "protocol/record_batch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#endif
