/*
 * leaders.c - what a broker without the encryption key may tell a restore about the metadata.
 *
 * WHY. The last uploads of a shutdown count only if the newest metadata shows that no broker can have gone on
 * (restore/cut_closings.c). A broker that lacks the key writes no metadata. So its last checkpoint has the
 * brokers' epochs and states, and each partition's leader, ISR and eligible replicas. It has no configs,
 * credentials, ACLs, addresses or topic names.
 *
 * PURE.
 */
#include "broker/services/checkpoint/checkpoint.h"

static void take_record(void *context, const struct meta_record *record)
{
    struct image *leaders = context;
    struct meta_record copy = *record;
    char id[UUID_TEXT];

    switch (record->type) {
    case META_CLUSTER:
    case META_PARTITION: break;
    case META_TOPIC: copy.topic.name = str_of(uuid_print(record->topic.id, id)); break;
    case META_BROKER:
        copy.broker = (struct meta_broker){.id = record->broker.id,
                                           .epoch = record->broker.epoch,
                                           .rack = STR_NULL,
                                           .fenced = record->broker.fenced,
                                           .in_shutdown = record->broker.in_shutdown};
        break;
    default: return;
    }
    image_apply(leaders, &copy);
}

struct image *leaders_extract(const struct image *image)
{
    struct image *leaders = image_new();
    image_each_record(image, take_record, leaders);
    return leaders;
}
