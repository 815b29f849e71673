/* kafka_metadata.c - see kafka_metadata.h. */
#include "broker/core/cluster/kafka_metadata.h"

#include "broker/base/metadata/image.h"
#include "common/config_dirs.h"
#include "protocol/record_iter.h"
#include "storage/segment.h"

#include <stdio.h>

enum { PATH_SIZE = SEGMENT_PATH_MAX + 512, STATE_SIZE_MAX = 4096 };

enum author { AUTHOR_UNKNOWN, AUTHOR_KAFKA, AUTHOR_CAIRN };

struct search {
    struct disk *disk;
    char dir[SEGMENT_PATH_MAX + 32];
    char found[PATH_SIZE]; /* A log segment or a snapshot that is Kafka's; empty: none. */
    enum author state;     /* Of quorum-state. */
    bool has_topic_id, has_batches, has_own_records;
};

/*
 * Kafka's values begin with the version of their frame, 0 or 1. No protobuf message does: as a tag, both name
 * field 0. The first data record of a file decides.
 */
static enum author author_of_records(struct file *file)
{
    struct batch_scan scan;
    struct record_batch batch;
    struct record_iter iter;
    struct record record;
    enum err err;
    enum author author = AUTHOR_UNKNOWN;
    scan_init(&scan, file, 0, file->ops->size(file), true);
    do
        err = scan_next(&scan, &batch);
    while (!err && (batch.attributes & BATCH_CONTROL));
    if (!err) {
        if (!record_iter_init(&iter, &batch, BATCH_UNPACKED_MAX) && record_next(&iter, &record) &&
            record.value.size > 0)
            author = record.value.data[0] <= 1 ? AUTHOR_KAFKA : AUTHOR_CAIRN;
        record_iter_free(&iter);
    }
    scan_free(&scan);
    return author;
}

/* Both versions of Kafka's have these fields. Damage does not take all of Cairn's own and leave those. */
static bool is_kafka_state(struct file *file)
{
    char text[STATE_SIZE_MAX + 1];
    size_t size = 0;
    if (file->ops->read(file, 0, text, STATE_SIZE_MAX, &size))
        return false;
    text[size] = '\0';
    return strstr(text, "\"leaderEpoch\"") && strstr(text, "\"data_version\"") &&
           !strstr(text, "\"lostDisk\"") && !strstr(text, "\"voters\"") && !strstr(text, "\"crc\"");
}

static void check_file(void *context, const char *name)
{
    struct search *search = context;
    char path[PATH_SIZE];
    struct file *file;
    bool is_state = strcmp(name, "quorum-state") == 0, is_log = text_ends_with(name, ".log");
    search->has_topic_id |= strcmp(name, "partition.metadata") == 0;
    if (*search->found || strcmp(name, FORMAT_SNAPSHOT) == 0 ||
        !(is_state || is_log || text_ends_with(name, ".checkpoint")) ||
        snprintf(path, sizeof path, "%s/%s", search->dir, name) < 0 ||
        search->disk->ops->open(search->disk, path, FILE_READ_ONLY, &file))
        return;
    enum author records = is_state ? AUTHOR_UNKNOWN : author_of_records(file);
    if (records == AUTHOR_KAFKA)
        memcpy(search->found, path, sizeof path);
    if (is_state)
        search->state = is_kafka_state(file) ? AUTHOR_KAFKA : AUTHOR_CAIRN;
    search->has_own_records |= records == AUTHOR_CAIRN;
    search->has_batches |= is_log && file->ops->size(file) > 0;
    file_unref(file);
}

enum err kafka_metadata_refuse(struct disk *disk, const char *dir, struct buf *why)
{
    struct search search = {.disk = disk};
    if (snprintf(search.dir, sizeof search.dir, "%s/%s-0", dir, METADATA_TOPIC) < 0 ||
        disk->ops->list(disk, search.dir, check_file, &search))
        return OK;
    /* Kafka opens the metadata log before it takes the lock, and fails only when it applies a record. */
    if (!*search.found && search.has_own_records && search.state == AUTHOR_KAFKA) {
        buf_printf(
            why,
            "%s/quorum-state was written by Apache Kafka, which was started on Cairn's metadata. Stop "
            "Kafka and remove that file; a controller votes again once it has heard from all other voters",
            search.dir);
        return ERR_INVALID;
    }
    /* Control records are the same in both. Only Kafka gives the metadata log a partition.metadata. */
    bool only_control = search.has_batches && !search.has_own_records && search.state == AUTHOR_UNKNOWN;
    if (!*search.found && search.state != AUTHOR_KAFKA && !(only_control && search.has_topic_id))
        return OK;
    buf_printf(
        why,
        "%s is cluster metadata of Apache Kafka, which Cairn cannot use. Nothing was changed, so Kafka "
        "can start here again. To take it over, run `cairn import server.properties --to NEW_DIR`; for "
        "a new cluster, set log.dirs and metadata.log.dir to empty directories. If no Kafka cluster needs it "
        "any more, move %s away instead; replicas "
        "of topics that Cairn does not know are then kept as *-stray",
        *search.found ? search.found : search.dir, search.dir);
    return ERR_INVALID;
}

enum err kafka_metadata_refuse_all(struct disk *disk, const struct config *config, struct buf *why)
{
    const char *apart = config_given(config, "metadata.log.dir");
    enum err err = apart ? kafka_metadata_refuse(disk, apart, why) : OK;
    struct str item;
    for (const char *at = config_log_dirs(config); !err && list_next(&at, &item);) {
        char *dir = mem_copy_str(item);
        err = kafka_metadata_refuse(disk, dir, why);
        mem_free(dir);
    }
    return err;
}
