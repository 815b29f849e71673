/* loading.h - a request waits for a coordinator that is still loading; see loading.c. */
#ifndef BROKER_API_COMMON_LOADING_H
#define BROKER_API_COMMON_LOADING_H

#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/front/api/common/api_common.h"

/* true: this key's coordinator still reads its log; `handle` is called when it has, or before long. */
bool loads_first(struct api_common *common, struct request *request, enum coordinator_type type,
                 struct str key, void (*handle)(struct request *request));

#endif
