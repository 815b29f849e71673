/*
 * restore_missing.c - what the store lacks, in words; see plan.h.
 *
 * These are differences that begin with RESTORE_MISSING, so the plan takes them to every node's report.
 */
#include "broker/base/metadata/encryption.h"
#include "broker/services/restore/plan.h"

static void note_loss(struct findings *findings, const struct restored_partition *partition,
                      const struct tier_loss *loss)
{
    const char *topic = partition->topic;
    int32_t index = partition->place.index;
    long long from = loss->from, to = loss->to;
    char key[STORE_KEY_MAX] = "an object";
    if (loss->cause.segment.sequence)
        tier_key(&partition->place, &loss->cause.segment, loss->cause.has_log ? ".index" : ".log", key);

    switch (loss->kind) {
    case LOSS_OLDEST:
        if (loss->cause.segment.sequence && tier_age_ms(&loss->cause.segment) < partition->expired_ms)
            findings_differ(findings,
                            "%s-%d begins at offset %lld instead of %lld: older segments have expired", topic,
                            index, to, from);
        else
            findings_differ(findings,
                            RESTORE_MISSING
                            "%s-%d begins at offset %lld instead of %lld: %s was deleted or is damaged",
                            topic, index, to, from, key);
        break;
    case LOSS_MIDDLE:
        findings_differ(findings,
                        RESTORE_MISSING
                        "%s-%d lacks offsets %lld to %lld, which consumers skip: %s is absent or damaged. "
                        "A transaction that reaches into them is aborted or incomplete in this partition",
                        topic, index, from, to - 1, key);
        break;
    case LOSS_NEWEST:
        findings_differ(
            findings,
            RESTORE_MISSING
            "%s-%d lacks its newest offsets %lld to %lld, which new records will get: %s is absent or "
            "damaged. A transaction from before the cut that reaches into them is incomplete",
            topic, index, from, to - 1, key);
        break;
    case LOSS_INDEX:
        findings_differ(findings,
                        RESTORE_MISSING
                        "%s is absent or damaged. Offsets %lld to %lld of %s-%d are restored without it",
                        key, from, to - 1, topic, index);
        break;
    }
}

void restore_missing_segments(struct findings *findings, const struct restored_partition *partition,
                              const struct tier_cut *cut)
{
    long long bytes = 0;
    for (size_t i = 0; i < cut->losses.count; i++)
        note_loss(findings, partition, &cut->losses.items[i]);
    for (size_t i = 0; i < cut->later.count; i++)
        bytes += tier_size(&cut->later.items[i]);

    if (bytes)
        findings_differ(findings,
                        "each replica of %s-%d downloads the %lld bytes that follow a missing object. If "
                        "they do not fit, "
                        "--after-gaps begins the partition after that object instead",
                        partition->topic, partition->place.index, bytes);
    if (cut->survey.unreachable)
        findings_differ(findings,
                        RESTORE_MISSING "no checkpoint or index leads to %lld segments of %s-%d after offset "
                                        "%lld, so they are not restored",
                        (long long)cut->survey.unreachable, partition->topic, partition->place.index,
                        (long long)cut->end);
}

static bool has_checkpoint(const struct restore_source *source, enum checkpoint_kind kind, uint64_t id)
{
    for (size_t i = 0; i < source->set.checkpoints.count; i++)
        if (source->set.checkpoints.items[i].name.kind == kind &&
            source->set.checkpoints.items[i].name.id == id)
            return true;
    return false;
}

/* Every round writes its state or renews it, and a renewal names what it renews. */
static void check_round(struct findings *findings, const struct restore_source *source,
                        const struct loaded_checkpoint *loaded)
{
    const struct checkpoint_name *name = &loaded->name;
    const uint64_t *renews = loaded->content.renews;
    uint64_t state_id = renews[CHECKPOINT_STATE] ? renews[CHECKPOINT_STATE] : name->id;
    if (name->kind != CHECKPOINT_RENEWAL)
        return;

    if (!has_checkpoint(source, CHECKPOINT_STATE, state_id))
        findings_differ(findings,
                        RESTORE_MISSING
                        "the newest state checkpoint of broker %d, so group offsets and the cut may be older",
                        name->broker_id);
    if (renews[CHECKPOINT_METADATA] &&
        loaded->content.stamp.metadata_offset > source->set.metadata->stamp.metadata_offset)
        findings_differ(
            findings,
            RESTORE_MISSING
            "the newest metadata checkpoint of broker %d, so topics, configs and ACLs may be older",
            name->broker_id);
}

/* The broker that writes the metadata does so before the state of the same round. */
static void check_metadata(struct findings *findings, const struct restore_source *source,
                           const struct loaded_checkpoint *loaded)
{
    const struct tier_checkpoint *metadata = source->set.metadata;
    bool is_later = loaded->name.kind == CHECKPOINT_STATE &&
                    loaded->content.stamp.metadata_offset > metadata->stamp.metadata_offset;
    char time[TIME_TEXT];

    if (is_later && loaded->name.broker_id == image_checkpoint_broker(metadata->image) &&
        !has_checkpoint(source, CHECKPOINT_RENEWAL, loaded->name.id))
        findings_differ(findings,
                        CUT_INCOMPLETE "the newest metadata checkpoint of broker %d is absent, so topics, "
                                       "configs, users and ACLs are those of %s",
                        loaded->name.broker_id, restore_time_print(metadata->stamp.written_ms, time));
}

/* The loss of a running cluster can interrupt any round. A shutdown promises that nothing is left out. */
static void check_state(struct findings *findings, const struct restore_source *source,
                        const struct loaded_checkpoint *loaded)
{
    const struct checkpoint_name *name = &loaded->name;
    if (has_checkpoint(source, CHECKPOINT_STATE, name->id) ||
        has_checkpoint(source, CHECKPOINT_RENEWAL, name->id))
        return;

    bool was_stopping = image_checkpoint_broker(source->set.metadata->image) < 0;
    findings_differ(
        findings,
        "%sthe last checkpoint of broker %d is missing its state, or was interrupted, so the cut and "
        "group offsets are those of the one before",
        was_stopping ? CUT_INCOMPLETE : "", name->broker_id);
}

static void check_topics(struct findings *findings, const struct image *image,
                         const struct tier_checkpoint *state)
{
    char id[UUID_TEXT];
    for (size_t i = 0; i < state->topics.count; i++) {
        const struct checkpoint_topic *listed = &state->topics.items[i];
        const struct topic *topic = image_topic_by_id(image, listed->id);
        int32_t count = topic && image_is_uploaded(image, topic) ? topic->partition_count : 0;
        if (count < listed->partition_count)
            findings_differ(findings,
                            RESTORE_MISSING "no metadata checkpoint has partitions %d to %d of the "
                                            "topic %s%s, so their records are not restored",
                            count, listed->partition_count - 1, topic ? "" : "with id ",
                            topic ? topic->name : uuid_print(listed->id, id));
    }
}

void restore_missing_checkpoints(struct findings *findings, const struct restore_source *source)
{
    const struct tier_checkpoint *newest = source->set.metadata;
    struct checkpoint_name last_round = {.broker_id = -1};
    char time[TIME_TEXT];

    /* They were loaded broker by broker, newest first. */
    for (size_t i = 0; i < source->set.checkpoints.count; i++) {
        const struct loaded_checkpoint *loaded = &source->set.checkpoints.items[i];
        if (loaded->name.broker_id != last_round.broker_id)
            last_round = loaded->name;
        if (loaded->name.sequence == last_round.sequence) {
            check_round(findings, source, loaded);
            check_metadata(findings, source, loaded);
            check_state(findings, source, loaded);
        }
        if (loaded->name.kind == CHECKPOINT_STATE &&
            loaded->content.stamp.metadata_offset > newest->stamp.metadata_offset)
            newest = &loaded->content;
    }

    check_topics(findings, source->set.metadata->image, newest);

    /* With a backup the metadata changes in every round, and brokers do not write at the same time. */
    const struct checkpoint_stamp *stamp = &source->set.metadata->stamp;
    bool is_usual = image_backup_since_ms(source->set.metadata->image) &&
                    newest->stamp.confirmed_ms - stamp->confirmed_ms <= stamp->interval_ms / 2;
    if (newest != source->set.metadata && !is_usual)
        findings_differ(
            findings,
            "the metadata, with its users and ACLs, is that of %s; later changes are missing from the store",
            restore_time_print(source->set.metadata->stamp.written_ms, time));
}
