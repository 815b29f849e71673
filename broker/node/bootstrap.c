/*
 * bootstrap.c - what `kafka-storage format` left for the first controller of a new cluster.
 *
 * The file bootstrap.checkpoint says that an operator wants a cluster here, and with which levels of its
 * features it should begin (--release-version, --feature). It is a snapshot in Kafka's form.
 */
#include "broker/node/node.h"
#include "protocol/record_iter.h"

#include <stdio.h>

enum { FRAME_VERSION = 1, FEATURE_LEVEL = 12 };

static bool read_file(const struct node *node, struct buf *bytes)
{
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/bootstrap.checkpoint", node->metadata_dir->path);
    return !plog_read_file(node->env->disk, path, bytes);
}

bool bootstrap_wanted(const struct node *node)
{
    struct buf bytes = {0};
    bool there = read_file(node, &bytes);
    buf_free(&bytes);
    return there;
}

/* A FeatureLevelRecord: its kind, its version, name and level. Others are of no interest. */
static void take_record(const struct node *node, const struct record *record, int16_t *levels)
{
    struct cursor in = cursor_of(record->value.data, record->value.size > 0 ? (size_t)record->value.size : 0);
    if (cursor_uvarint(&in) != FRAME_VERSION || cursor_uvarint(&in) != FEATURE_LEVEL)
        return;
    cursor_uvarint(&in);
    uint64_t size = cursor_uvarint(&in);
    const uint8_t *text = size > 1 && size <= INT16_MAX ? cursor_take(&in, (size_t)size - 1) : NULL;
    int16_t level = (int16_t)cursor_u16(&in);
    if (!text || in.bad)
        return;
    struct str name = {(const char *)text, (int32_t)size - 1};
    const struct feature_range *range = feature_range(name);
    if (!range || level < range->min || level > range->max) {
        log_event(&node->logger, LOG_WARN, "controller", "bootstrap.checkpoint asks for what is not there",
                  "feature=%.*s feature_level=%d", STR_ARG(name), level);
        return;
    }
    levels[range - features] = level;
}

bool bootstrap_levels(const struct node *node, int16_t levels[FEATURES_MAX])
{
    struct buf bytes = {0};
    struct record_batch batch;
    bool there = read_file(node, &bytes);
    for (size_t i = 0; i < feature_count; i++) /* What is not named stays off. */
        levels[i] =
            features[i].min > 0 || str_is(STR("kraft.version"), features[i].name) ? features[i].initial : 0;
    for (size_t at = 0; there && at < bytes.size && !batch_view(bytes.data + at, bytes.size - at, &batch);
         at += (size_t)batch.size) {
        struct record_iter iter;
        struct record record;
        if ((batch.attributes & BATCH_CONTROL) || !batch_crc_ok(&batch))
            continue;
        enum err err = record_iter_init(&iter, &batch, BATCH_UNPACKED_MAX);
        while (!err && record_next(&iter, &record))
            take_record(node, &record, levels);
        record_iter_free(&iter);
    }
    buf_free(&bytes);
    return there;
}
