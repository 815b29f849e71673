/* split_share_state.h - split.h for the requests to share coordinators, whose ids are nested in topics. */
#ifndef BROKER_API_SPLIT_SHARE_STATE_H
#define BROKER_API_SPLIT_SHARE_STATE_H

#include "broker/coordinators/share/letter.h"

/* The loop of its only partition; NO_COORDINATOR also if it has several. */
int share_state_loop(const struct coordinators *coordinators, const struct share_question *body);
bool share_state_split(struct request *request); /* See request_split(). */

#endif
