/*
 * restore_tables.c - a restored cluster begins new Iceberg tables; see plan.h.
 *
 * It may give the offsets of lost records to others, and the original may still be writing the old tables.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/restored_brokers.h"
#include "broker/base/metadata/table_claim.h"
#include "broker/base/metadata/tables.h"
#include "broker/services/restore/plan.h"
#include "common/bugs.h"

static void set_record(struct image *image, const struct table_record *table)
{
    char key[UUID_TEXT], text[TABLE_RECORD_TEXT];
    restore_image_set(image, RESOURCE_TABLE, "", uuid_print(table->id, key), table_record_print(table, text));
}

static void begin_table(struct restore_draft *draft, const struct topic *topic)
{
    char topic_id[UUID_TEXT];
    struct table_record table = {.id =
                                     restored_id(draft->plan.generation, -1, uuid_print(topic->id, topic_id)),
                                 .topic_id = topic->id,
                                 .role = TABLE_CURRENT};

    text_join(table.first_name, sizeof table.first_name, topic_public_name(draft->image, topic), "");
    set_record(draft->image, &table);
    findings_differ(
        &draft->findings,
        "topic %s begins a new Iceberg table; the old one stays until it is dropped; see `cairn table list`",
        table.first_name);
}

void restore_tables_renew(const struct restore *restore, struct restore_draft *draft)
{
    const struct topic *topic;
    struct table_record table;
    if (has_bug(BUG_TABLE_OUTLIVES_RESTORE))
        return;

    restore_image_set(draft->image, RESOURCE_TABLE, TABLE_CLAIM_NAME, TABLE_CLAIM_NAME, NULL);
    for (size_t at = 0; image_next_table(draft->source->set.metadata->image, &at, &table);) {
        table_inherit(&table);
        set_record(draft->image, &table);
    }

    for (size_t at = 0; !restore->options.drill && map_next(&draft->image->topics, &at, (void *)&topic);)
        if (topic_wants_table(draft->image, str_of(topic->name)))
            begin_table(draft, topic);
}
