/* leaders.c - see leaders.h. */
#include "broker/services/checkpoint/leaders.h"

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
