/* clock_record.h - the keys of RESOURCE_CLOCKS; see quorum/clocks.h. */
#ifndef BROKER_METADATA_CLOCK_RECORD_H
#define BROKER_METADATA_CLOCK_RECORD_H

#include "broker/metadata/image.h"

#define CLOCKS_KEY_RECORDED "agreed.ms" /* The time with which clocks are compared after a restart. */

#endif
