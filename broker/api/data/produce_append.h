/* produce_append.h - a batch is appended and waits for its replicas, and the request is answered; see
 * producing.h. */
#ifndef BROKER_API_DATA_PRODUCE_APPEND_H
#define BROKER_API_DATA_PRODUCE_APPEND_H

#include "broker/api/data/producing.h"

struct partition *produced_partition(const struct produced *produced); /* NULL: it is not here any more. */
/* These two are for any shard. The first says whether the second would come too early. */
bool produced_needs_guard(const struct produced *produced, const struct partition *partition);
int16_t produced_write(const struct produced *produced, struct partition *partition,
                       struct append_result *appended);
void produced_conclude(struct produced *produced, struct partition *partition, int16_t error,
                       const struct append_result *appended); /* What the node has to do after that. */
void produced_append(struct produced *produced, struct partition *partition); /* Writes and concludes. */
void produced_guard(struct produced *produced,
                    struct partition *partition); /* Appends once the coordinator agrees. */
void produced_refuse(struct produce_api *api, const struct produced *produced, int16_t error);
/* Something of it waits no more, or all has been handed in. It may be answered, and gone, afterwards. */
void producing_go_on(struct producing *producing);

#endif
