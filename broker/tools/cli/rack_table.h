/* rack_table.h - the output of `cairn cluster racks`. */
#ifndef BROKER_CLI_RACK_TABLE_H
#define BROKER_CLI_RACK_TABLE_H

#include "broker/front/diagnosis/racks.h"
#include "broker/tools/cli/args.h"

/* Unless all topics were examined, no count of partitions is shown. */
void rack_table_print(const struct args *args, const struct racks *racks, bool has_all_topics);

#endif
