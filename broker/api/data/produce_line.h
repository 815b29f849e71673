/* produce_line.h - batches that wait for the append workers; see producing.h. */
#ifndef BROKER_API_DATA_PRODUCE_LINE_H
#define BROKER_API_DATA_PRODUCE_LINE_H

#include "broker/api/data/producing.h"

void line_init(struct produce_api *api);
bool line_is_for(const struct request *request);
void line_join(struct produced *produced);
void line_call_back(struct producing *producing); /* Those `behind` it. */
void line_keep_short(struct produce_api *api);

#endif
