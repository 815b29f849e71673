/* rack_table.c - see rack_table.h. */
#include "broker/tools/cli/rack_table.h"

#include "broker/tools/cli/table.h"

void rack_table_print(const struct args *args, const struct racks *racks, bool has_all_topics)
{
    struct table table = table_of(
        args, "rack brokers voters leaders replicas would_be_offline would_be_under_min_isr quorum_survives");

    for (size_t i = 0; i < racks->all.count; i++) {
        const struct rack *rack = racks->all.items[i];
        enum quorum_fate fate = racks_quorum_without(racks, rack);
        bool has_cost = has_all_topics && !str_empty(rack->name);

        table_text(&table, rack->name);
        table_ids(&table, rack->brokers.items, (int32_t)rack->brokers.count);
        table_ids(&table, rack->voters.items, (int32_t)rack->voters.count);
        table_int_if(&table, has_all_topics, rack->leaders);
        table_int_if(&table, has_all_topics, rack->replicas);
        table_int_if(&table, has_cost, rack->offline);
        table_int_if(&table, has_cost, rack->under_min_isr);
        if (fate == QUORUM_FATE_UNKNOWN)
            table_text(&table, STR_NULL);
        else
            table_bool(&table, fate == QUORUM_FATE_SURVIVES);
    }
    table_print(&table);
}
