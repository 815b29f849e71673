/*
 * bootstrap.c - what `kafka-storage format` left for the first controller of a new cluster.
 *
 * The file bootstrap.checkpoint says that an operator wants a cluster here, and with which levels of its
 * features it should begin (--release-version, --feature) and which users (--add-scram). It is a snapshot in
 * Kafka's form. From 4.4 on, Kafka's own tool puts the same records into the snapshot of offset 0 instead.
 */
#include "broker/core/quorum/bootstrap.h"

#include "broker/core/cluster/dirs.h"
#include "broker/core/cluster/kafka_metadata.h"
#include "broker/core/quorum/quorum.h"
#include "protocol/record_iter.h"

#include <stdio.h>

_Static_assert(SASL_SCRAM_256 == 1 && SASL_SCRAM_512 == 2, "the file has these numbers");

static bool has_data_records(const struct buf *bytes)
{
    struct record_batch batch = {0};
    for (size_t at = 0; at < bytes->size && !batch_view(bytes->data + at, bytes->size - at, &batch);
         at += (size_t)batch.size)
        if (!(batch.attributes & BATCH_CONTROL))
            return true;
    return false;
}

static bool read_file(const struct quorum *quorum, struct buf *bytes)
{
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/bootstrap.checkpoint", quorum->log_dirs->metadata_dir->path);
    if (!plog_read_file(quorum->runtime->env->disk, path, bytes))
        return true;

    bytes->size = 0;
    snprintf(path, sizeof path, "%s/" FORMAT_SNAPSHOT, quorum->dir);
    return !plog_read_file(quorum->runtime->env->disk, path, bytes) && has_data_records(bytes);
}

bool bootstrap_wanted(const struct quorum *quorum)
{
    struct buf bytes = {0};
    bool there = read_file(quorum, &bytes);
    buf_free(&bytes);
    return there;
}

/* Empty also when it is null or cut off. */
static struct str read_sized(struct cursor *in)
{
    uint64_t size = cursor_uvarint(in);
    const uint8_t *data = size > 1 && size <= INT16_MAX ? cursor_take(in, (size_t)size - 1) : NULL;
    return data ? (struct str){(const char *)data, (int32_t)size - 1} : STR("");
}

static void read_user(const struct quorum *quorum, struct cursor *in, void *controller)
{
    struct str name = read_sized(in);
    uint8_t mechanism = cursor_u8(in);
    struct str salt = read_sized(in), stored = read_sized(in), server = read_sized(in);
    struct scram_credential credential = {.salt_size = (size_t)salt.size, .rounds = (int32_t)cursor_u32(in)};
    enum digest digest = sasl_digest(mechanism);
    struct buf text = {0};
    bool named = name.size && name.size <= SCRAM_USER_MAX && !str_has_nul(name);
    bool salted = salt.size && salt.size <= SCRAM_SALT_MAX && credential.rounds >= SCRAM_ROUNDS_MIN &&
                  credential.rounds <= SCRAM_ROUNDS_MAX;
    bool keyed = (mechanism == SASL_SCRAM_256 || mechanism == SASL_SCRAM_512) &&
                 (size_t)stored.size == digest_size(digest) && server.size == stored.size;
    if (in->bad || !named || !salted || !keyed || controller_is_full(controller)) {
        log_event(&quorum->runtime->logger, LOG_WARN, "controller",
                  "cannot add a SCRAM user from bootstrap.checkpoint; create it with kafka-configs",
                  "user=\"%.*s\"", STR_ARG(name));
        return;
    }
    memcpy(credential.salt, salt.data, credential.salt_size);
    memcpy(credential.stored_key, stored.data, (size_t)stored.size);
    memcpy(credential.server_key, server.data, (size_t)server.size);
    scram_print(digest, &credential, &text);
    controller_set_config(controller, RESOURCE_SCRAM, name, str_of(sasl_names[mechanism]),
                          (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

static void read_level(const struct quorum *quorum, struct cursor *in, void *context)
{
    int16_t *levels = context;
    struct str name = read_sized(in);
    int16_t level = (int16_t)cursor_u16(in);
    if (!name.size || in->bad)
        return;
    const struct feature_range *range = feature_range(name);
    if (!range || level < range->min || level > range->max) {
        log_event(&quorum->runtime->logger, LOG_WARN, "controller",
                  "ignoring an unsupported feature or feature level in bootstrap.checkpoint",
                  "feature=%.*s feature_level=%d", STR_ARG(name), level);
        return;
    }
    levels[range - features] = level;
}

/* Gives the fields of each record of this kind to `each`. false: there is no file. */
static bool read_records(const struct quorum *quorum, enum bootstrap_kind kind,
                         void (*each)(const struct quorum *quorum, struct cursor *in, void *context),
                         void *context)
{
    struct buf bytes = {0};
    struct record_batch batch;
    bool there = read_file(quorum, &bytes);
    for (size_t at = 0; there && at < bytes.size && !batch_view(bytes.data + at, bytes.size - at, &batch);
         at += (size_t)batch.size) {
        struct record_iter iter;
        struct record record;
        if ((batch.attributes & BATCH_CONTROL) || !batch_crc_ok(&batch))
            continue;
        enum err err = record_iter_init(&iter, &batch, BATCH_UNPACKED_MAX);
        while (!err && record_next(&iter, &record)) {
            struct cursor in =
                cursor_of(record.value.data, record.value.size > 0 ? (size_t)record.value.size : 0);
            if (cursor_uvarint(&in) != BOOTSTRAP_FRAME_VERSION || cursor_uvarint(&in) != kind)
                continue;
            cursor_uvarint(&in);
            each(quorum, &in, context);
        }
        record_iter_free(&iter);
    }
    buf_free(&bytes);
    return there;
}

bool bootstrap_levels(const struct quorum *quorum, int16_t levels[FEATURES_MAX])
{
    for (size_t i = 0; i < feature_count; i++) /* What is not named stays off. */
        levels[i] =
            features[i].min > 0 || str_is(STR("kraft.version"), features[i].name) ? features[i].initial : 0;
    return read_records(quorum, BOOTSTRAP_LEVEL, read_level, levels);
}

/* Is it whole batches with correct checksums? *other: the type of a record that is not applied; or 0. */
static bool is_intact(const struct buf *bytes, uint64_t *other)
{
    struct record_batch batch;
    for (size_t at = 0; at < bytes->size; at += (size_t)batch.size) {
        struct record_iter iter;
        struct record record;
        if (batch_view(bytes->data + at, bytes->size - at, &batch) || !batch_crc_ok(&batch))
            return false;
        enum err err = record_iter_init(&iter, &batch, BATCH_UNPACKED_MAX);
        while (!err && !(batch.attributes & BATCH_CONTROL) && record_next(&iter, &record)) {
            struct cursor in =
                cursor_of(record.value.data, record.value.size > 0 ? (size_t)record.value.size : 0);
            cursor_uvarint(&in);
            uint64_t kind = cursor_uvarint(&in);
            *other = kind == BOOTSTRAP_USER || kind == BOOTSTRAP_LEVEL ? *other : kind;
        }
        record_iter_free(&iter);
    }
    return true;
}

static void report_unapplied(const struct quorum *quorum)
{
    struct buf bytes = {0};
    uint64_t other = 0;
    if (read_file(quorum, &bytes) && !is_intact(&bytes, &other))
        log_event(&quorum->runtime->logger, LOG_ERROR, "controller",
                  "bootstrap.checkpoint is corrupt, so the new cluster may lack its SCRAM users and feature "
                  "levels. Check them with kafka-configs and kafka-features, or format the directory again",
                  "dir=%s", quorum->log_dirs->metadata_dir->path);
    if (other)
        log_event(&quorum->runtime->logger, LOG_WARN, "controller",
                  "bootstrap.checkpoint has records other than SCRAM users and feature levels, which are not "
                  "applied. Make those changes through the admin API",
                  "dir=%s record_type=%llu", quorum->log_dirs->metadata_dir->path, (unsigned long long)other);
    buf_free(&bytes);
}

void bootstrap_users(struct quorum *quorum)
{
    verify(quorum->controller != NULL);
    report_unapplied(quorum);
    read_records(quorum, BOOTSTRAP_USER, read_user, quorum->controller);
}
