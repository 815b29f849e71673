/* checkpoint_writer.c - see checkpoint_writer.h. */
#include "broker/services/checkpoint/checkpoint_writer.h"

#include "broker/services/checkpoint/encryption.h"
#include "broker/services/registry/snapshot.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"

#include <stdio.h>

/* What has not changed is written again after so many rounds, so that a damaged object is replaced. */
enum { ROUNDS_RENEWED = 64 };

/* The newest of each kind. A restore needs group offsets from before its cut, so some older states stay too.
 */
static const int kept[CHECKPOINT_KINDS] = {3, 12, 2, 2};
enum { ROUNDS_THINNED = 256 };

/*
 * A slow copy of the store needs the objects of a round from before its start, so they stay for the delay
 * after they were replaced. If the delay is longer than ROUNDS_DELAYED rounds, so many of them stay, evenly
 * spaced. A restart begins the delay again, so DELAYED_MAX limits the objects of each kind.
 */
enum { ROUNDS_DELAYED = 64, ROUNDS_IN_INTERVAL = 4, DELAYED_MAX = 512, HELD_MAX = 64 };

struct listing {
    struct checkpoint_writer *writer;
    struct checkpoint_name state; /* The newest. */
    int64_t state_size;
};

static bool note_object(void *context, const struct store_object *object)
{
    struct listing *listing = context;
    struct checkpoint_writer *writer = listing->writer;
    struct checkpoint_name name;
    if (!checkpoint_key_parse(writer->prefix, object->key, &name))
        return true;
    vec_push(&writer->names, name);
    writer->sequence = max_of(name.sequence, writer->sequence);
    if (name.kind == CHECKPOINT_STATE) {
        listing->state = name;
        listing->state_size = object->size;
    }
    return true;
}

static enum err list_objects(struct listing *listing)
{
    struct checkpoint_writer *writer = listing->writer;
    char prefix[STORE_KEY_MAX + sizeof "2147483647/"];
    snprintf(prefix, sizeof prefix, "%s%d/", writer->prefix, writer->broker_id);
    writer->names.count = 0;
    enum err err = writer->store->ops->list(writer->store, prefix, "", note_object, listing, &writer->why);
    writer->listed = !err;
    return err;
}

enum err checkpoint_writer_open(struct checkpoint_writer *writer)
{
    struct listing listing = {.writer = writer};
    char key[STORE_KEY_MAX];
    writer->why.size = 0;
    enum err err = list_objects(&listing);
    writer->changes.inherited_sequence = writer->sequence;
    if (err || !listing.state_size)
        return err;
    checkpoint_key(writer->prefix, &listing.state, key);
    err = checkpoint_get(writer->store, &(struct store_object){key, listing.state_size}, &writer->last_state,
                         &writer->why);

    struct checkpoint_stamp stamp;
    if (!err && checkpoint_read_stamp(&writer->last_state, &stamp) &&
        !checkpoint_id_fits(listing.state.id, &stamp))
        writer->last_state.size = 0;
    mark_if(err == ERR_MISSING || err == ERR_CORRUPT, "backup",
            "a broker's last checkpoint is missing or damaged");
    return err == ERR_MISSING || err == ERR_CORRUPT ? OK : err;
}

static bool may_renew(const struct checkpoint_writer *writer, enum checkpoint_kind kind)
{
    return writer->last[kind].id && writer->sequence - writer->last[kind].sequence < ROUNDS_RENEWED;
}

bool checkpoint_writer_wants_image(const struct checkpoint_writer *writer, int64_t metadata_offset)
{
    return !may_renew(writer, CHECKPOINT_METADATA) || writer->last_metadata_offset != metadata_offset;
}

bool checkpoint_writer_keeps_former_key(const struct checkpoint_writer *writer)
{
    return writer->encrypted_count < kept[CHECKPOINT_METADATA];
}

bool checkpoint_writer_wants_schemas(const struct checkpoint_writer *writer, struct schemas_revision revision)
{
    return !may_renew(writer, CHECKPOINT_SCHEMAS) ||
           writer->last_schemas_revision.generation != revision.generation ||
           writer->last_schemas_revision.next_offset != revision.next_offset;
}

static enum err put_object(struct checkpoint_writer *writer, const struct checkpoint_round *round,
                           enum checkpoint_kind kind, struct buf *bytes)
{
    const struct checkpoint_name name = {kind, writer->broker_id, writer->sequence, round->id};
    char key[STORE_KEY_MAX];
    checkpoint_key(writer->prefix, &name, key);

    bool encrypts = kind == CHECKPOINT_METADATA && round->encryption_key;
    if (encrypts)
        encryption_apply(&encrypted_checkpoint, round->encryption_key, key, bytes);
    enum err err = checkpoint_put(writer->store, key, bytes, &writer->why);
    mark_if(err && kind == CHECKPOINT_METADATA, "backup", "a write of a metadata checkpoint fails");
    mark_if(err && kind == CHECKPOINT_STATE, "backup", "a write of a state checkpoint fails");
    mark_if(err && kind == CHECKPOINT_RENEWAL, "backup", "a write of a checkpoint renewal fails");
    mark_if(err && kind == CHECKPOINT_SCHEMAS, "backup,schemas", "a write of a schemas checkpoint fails");
    if (err)
        return err;

    writer->encrypted_count += encrypts && checkpoint_writer_keeps_former_key(writer);
    vec_push(&writer->names, name);
    if (kind != CHECKPOINT_RENEWAL)
        writer->last[kind] = name;
    return OK;
}

static enum err put_encoded(struct checkpoint_writer *writer, const struct checkpoint_round *round,
                            const struct tier_checkpoint *checkpoint)
{
    struct buf bytes = {0};
    checkpoint_encode(checkpoint, &bytes);
    enum err err = put_object(writer, round, checkpoint->kind, &bytes);
    buf_free(&bytes);
    return err;
}

/* Puts that failed may have left newer ones than that which the renewals name. */
static bool is_current(const struct checkpoint_writer *writer, const struct checkpoint_name *name)
{
    return name->kind != CHECKPOINT_RENEWAL && writer->last[name->kind].id == name->id;
}

/* Is it the oldest state among those whose age, in rounds, has as many binary digits? */
static bool is_milestone(const struct checkpoint_writer *writer, size_t number)
{
    const struct checkpoint_name *names = writer->names.items;
    uint64_t age = (uint64_t)(writer->sequence - names[number].sequence) | 1;
    if (names[number].kind != CHECKPOINT_STATE || age >= ROUNDS_THINNED)
        return false;
    while (number-- > 0)
        if (names[number].kind == CHECKPOINT_STATE)
            return __builtin_clzll((uint64_t)(writer->sequence - names[number].sequence) | 1) !=
                   __builtin_clzll(age);
    return true;
}

static void pass_rounds(struct round_history *history, int64_t until_ms)
{
    while (history->marks.count && history->marks.items[0].ms <= until_ms) {
        history->passed_sequence = history->marks.items[0].sequence;
        vec_remove(&history->marks, 0);
    }
}

/* Before the round's objects are written. */
static void advance_histories(struct checkpoint_writer *writer, const struct checkpoint_round *round)
{
    struct round_history *delayed = &writer->delayed;
    struct round_history *unexamined = &writer->unexamined;

    if (!delayed->marks.count ||
        round->now_ms - vec_last(&delayed->marks).ms >= round->delay_ms / ROUNDS_DELAYED)
        vec_push(&delayed->marks, ((struct round_mark){writer->sequence, round->now_ms}));
    pass_rounds(delayed, round->now_ms - round->delay_ms);

    if (round->point_ms != writer->proof.cut_ms)
        writer->proof = (struct point_proof){round->point_ms, unexamined->passed_sequence, writer->sequence};

    if (unexamined->marks.count == DELAYED_MAX)
        vec_remove(&unexamined->marks, 0);
    vec_push(&unexamined->marks, ((struct round_mark){writer->sequence, round->stamp.written_ms}));
    pass_rounds(unexamined, round->examined_ms);
}

/* After the round has got its sequence. */
static void note_deletion(struct checkpoint_writer *writer, const struct checkpoint_round *round)
{
    if (round->fresh_epoch == writer->last_fresh_epoch)
        return;

    if (writer->deletions.count == ROUNDS_DELAYED)
        vec_remove(&writer->deletions, 0);
    vec_push(&writer->deletions, writer->sequence);
}

/* Held objects can be restored only by the checkpoints that list them. After the round has got its sequence.
 */
static void note_holds(struct checkpoint_writer *writer, const struct checkpoint_round *round)
{
    if (!round->has_holds)
        writer->held_sequence = 0;
    else if (!writer->held_sequence)
        writer->held_sequence = writer->sequence;
}

/* `cairn backup read` finds a deleted topic by the last objects that have it. */
static bool precedes_deletion(const struct checkpoint_writer *writer, int64_t sequence, int64_t successor)
{
    for (size_t i = 0; i < writer->deletions.count; i++)
        if (sequence < writer->deletions.items[i] && writer->deletions.items[i] <= successor)
            return true;
    return false;
}

/* `successor` is the sequence of the next object of its kind. */
static bool is_delayed(const struct checkpoint_writer *writer, const struct checkpoint_round *round,
                       const struct checkpoint_name *name, int64_t successor)
{
    int64_t intervals = (round->delay_ms - 1) / (round->stamp.interval_ms > 0 ? round->stamp.interval_ms : 1);
    int64_t spacing = intervals * ROUNDS_IN_INTERVAL / ROUNDS_DELAYED + 1;
    int64_t next_kept_round = (name->sequence + spacing - 1) / spacing * spacing;

    return successor > writer->delayed.passed_sequence &&
           (spacing == 1 || next_kept_round < successor ||
            precedes_deletion(writer, name->sequence, successor) ||
            checkpoint_changes_need(&writer->changes, name, successor));
}

/*
 * The proof of a restore point is in the states and renewals from which it was found. Later ones lack a
 * partition that was deleted or has left this broker. Those since the last examination may prove the next
 * point.
 */
static bool may_prove_point(const struct checkpoint_writer *writer, const struct checkpoint_name *name,
                            int64_t successor)
{
    const struct point_proof *proof = &writer->proof;
    bool proves_point =
        proof->cut_ms && successor > proof->first_sequence && name->sequence <= proof->last_sequence;

    return (name->kind == CHECKPOINT_STATE || name->kind == CHECKPOINT_RENEWAL) &&
           (proves_point || successor > writer->unexamined.passed_sequence);
}

/* A renewal would hide since when the state has lacked a topic that was created and deleted in between. */
static bool may_renew_state(const struct checkpoint_writer *writer, const struct checkpoint_round *round)
{
    return may_renew(writer, CHECKPOINT_STATE) && round->fresh_epoch == writer->last_fresh_epoch &&
           checkpoint_same_content(&round->state, &writer->last_state);
}

struct hold_scan {                     /* It goes through the objects from the newest to the oldest. */
    uint64_t id;                       /* Of the last object. */
    int64_t written_ms;                /* Of that object, or later: an id has only the time's low bits. */
    int64_t before_move_ms;            /* Of the newest object from before the move; 0: none was seen. */
    int before_move[CHECKPOINT_KINDS]; /* Objects from before the move. */
    int held[CHECKPOINT_KINDS];
};

/* Frequent reboots make holds follow one another. So what only an earlier hold has kept is not held again. */
static bool scan_is_held(struct hold_scan *scan, const struct checkpoint_writer *writer,
                         const struct checkpoint_round *round, const struct checkpoint_name *name)
{
    if (name->id % 2 == 0) { /* See checkpoint_make_id(). */
        scan->written_ms -= (uint32_t)(scan->id - name->id) / 2;
        scan->id = name->id;
    }
    if (name->sequence >= writer->held_sequence)
        return false;

    if (scan->written_ms <= round->moved_ms) {
        if (!scan->before_move_ms)
            scan->before_move_ms = scan->written_ms;

        bool was_kept = scan->before_move[name->kind]++ < kept[name->kind];
        bool was_recent = scan->before_move_ms - scan->written_ms - round->hold_ms <= round->delay_ms;
        if (!was_kept && !was_recent)
            return false;
    }
    return scan->held[name->kind]++ < HELD_MAX;
}

static enum err prune(struct checkpoint_writer *writer, const struct checkpoint_round *round)
{
    VEC(char *) keys = {0};
    int newer[CHECKPOINT_KINDS] = {0};
    int delayed[CHECKPOINT_KINDS] = {0};
    struct hold_scan scan = {.id = round->id, .written_ms = round->stamp.written_ms};
    int64_t successors[CHECKPOINT_KINDS] = {0};

    for (size_t i = writer->names.count; i-- > 0 && keys.count < STORE_REMOVE_MAX;) {
        const struct checkpoint_name *name = &writer->names.items[i];
        int64_t successor = successors[name->kind];
        bool is_wanted =
            is_delayed(writer, round, name, successor) || may_prove_point(writer, name, successor);
        bool is_needed = is_wanted && delayed[name->kind]++ < DELAYED_MAX;
        bool is_held = scan_is_held(&scan, writer, round, name);
        successors[name->kind] = name->sequence;
        if (newer[has_bug(BUG_CHECKPOINTS_MIXED) ? 0 : name->kind]++ < kept[name->kind] || is_needed ||
            is_held || is_current(writer, name) || is_milestone(writer, i))
            continue;
        vec_push(&keys, mem_alloc(STORE_KEY_MAX));
        checkpoint_key(writer->prefix, name, vec_last(&keys));
        vec_remove(&writer->names, i);
    }
    enum err err = keys.count ? writer->store->ops->remove(writer->store, (const char *const *)keys.items,
                                                           keys.count, &writer->why)
                              : OK;
    mark_if(err, "backup", "the deletion of old checkpoints fails");
    vec_free_with_items(&keys);
    return err;
}

static enum err put_state(struct checkpoint_writer *writer, struct checkpoint_round *round)
{
    enum err err = put_object(writer, round, CHECKPOINT_STATE, &round->state);
    if (err)
        return err;
    buf_free(&writer->last_state);
    writer->last_state = round->state;
    writer->last_fresh_epoch = round->fresh_epoch;
    round->state = (struct buf){0};
    return OK;
}

static void put_schema_record(void *context, const struct registry_record *record)
{
    checkpoint_put_schema_record(context, record->key, record->value);
}

static enum err put_schemas(struct checkpoint_writer *writer, const struct checkpoint_round *round)
{
    struct tier_checkpoint checkpoint = {
        .kind = CHECKPOINT_SCHEMAS, .stamp = round->stamp, .schemas_topic = round->schemas_topic};
    struct buf records = {0};

    registry_snapshot_export(round->schemas, put_schema_record, &records);
    checkpoint.schemas = cursor_of(records.data, records.size);
    enum err err = put_encoded(writer, round, &checkpoint);
    buf_free(&records);

    if (err)
        return err;

    const struct schemas_revision last = writer->last_schemas_revision;
    if (last.generation != round->schemas_revision.generation ||
        last.next_offset != round->schemas_revision.next_offset)
        checkpoint_changes_add(&writer->changes, writer->sequence);
    writer->last_schemas_revision = round->schemas_revision;
    return OK;
}

enum err checkpoint_writer_write(struct checkpoint_writer *writer, struct checkpoint_round *round)
{
    struct tier_checkpoint renewal = {.kind = CHECKPOINT_RENEWAL, .stamp = round->stamp};
    verify(round->id != 0);
    verify(implies(round->image, round->has_metadata));
    if (round->has_metadata && !round->image)
        renewal.renews[CHECKPOINT_METADATA] = writer->last[CHECKPOINT_METADATA].id;
    if (may_renew_state(writer, round))
        renewal.renews[CHECKPOINT_STATE] = writer->last[CHECKPOINT_STATE].id;
    if (!round->schemas)
        renewal.renews[CHECKPOINT_SCHEMAS] = round->schemas_id;
    writer->why.size = 0;
    enum err err = writer->listed ? OK : list_objects(&(struct listing){.writer = writer});
    advance_histories(writer, round);
    writer->sequence++;
    note_deletion(writer, round);
    note_holds(writer, round);
    if (!err && round->schemas) /* First, so that no other object of the round is without them. */
        err = put_schemas(writer, round);
    if (!err && round->image) {
        err = put_encoded(writer, round,
                          &(struct tier_checkpoint){.kind = CHECKPOINT_METADATA,
                                                    .stamp = round->stamp,
                                                    .image = round->image,
                                                    .omits_secrets = true,
                                                    .is_encrypted = round->encryption_key != NULL,
                                                    .renews[CHECKPOINT_SCHEMAS] = round->schemas_id});
        writer->last_metadata_offset = err ? -1 : round->stamp.metadata_offset;
        if (!err)
            checkpoint_changes_compare(&writer->changes, writer->sequence, round->image);
    }
    if (!err && !renewal.renews[CHECKPOINT_STATE])
        err = put_state(writer, round);
    if (!err && (renewal.renews[CHECKPOINT_METADATA] || renewal.renews[CHECKPOINT_STATE] ||
                 renewal.renews[CHECKPOINT_SCHEMAS]))
        err = put_encoded(writer, round, &renewal);
    round->is_written = !err;
    if (!err && round->prunes)
        err = prune(writer, round);
    writer->listed = !err; /* A request that failed may have taken effect. */
    return err;
}

void checkpoint_writer_free(struct checkpoint_writer *writer)
{
    vec_free(&writer->names);
    vec_free(&writer->deletions);
    vec_free(&writer->changes.sequences);
    vec_free(&writer->delayed.marks);
    vec_free(&writer->unexamined.marks);
    buf_free(&writer->last_state);
    buf_free(&writer->why);
}
