/* produce_append.h - a batch is appended and waits for its replicas, and the request is answered; see
 * producing.h. */
#ifndef BROKER_API_DATA_PRODUCE_APPEND_H
#define BROKER_API_DATA_PRODUCE_APPEND_H

#include "broker/front/api/data/producing.h"

/* ---- for the loop that owns the partition ---- */

struct partition *produced_partition(const struct produced *produced); /* NULL: it is not here any more. */
/* The first batch of a transaction is appended once the coordinator agrees. */
void produced_verify_and_append(struct produced *produced, struct partition *partition);
void produced_refuse(struct produce_api *api, const struct produced *produced, int16_t error);
bool produced_time_out(
    struct produced *produced); /* false: it waited neither for a coordinator nor replicas. */

/* ---- for the connection's loop ---- */

void produced_hand_in(struct produced *produced, struct partition *partition); /* To its owner. */
void produced_reject(struct produced *produced, int16_t error);                /* produced_refuse(), there. */
void produced_explain(struct arena *arena, const struct append_result *appended,
                      struct produce_response_partition *result);
void produced_greet(struct produce_api *api, struct conn *conn, int64_t newcomer);
/* Something of it waits no more, or all has been handed in. It may be answered, and gone, afterwards. */
void producing_go_on(struct producing *producing);

#endif
