/* call_batch.c - when a call may change the state, and the records by which it does. See call_parts.h. */
#include "broker/services/registry/call_parts.h"
#include "broker/services/registry/state_ids.h"

/* What a record with a schema leaves free for those that go with it, which have at most a subject's size. */
enum { BATCH_RESERVE = 10000 };

void call_free_batch(struct call_batch *batch)
{
    vec_free(&batch->records);
    arena_free(&batch->arena);
    *batch = (struct call_batch){0};
}

static bool add_record(struct call_batch *batch, struct registry_record record)
{
    size_t size = text_size(record.key) + text_size(record.value);
    if (batch->has_change &&
        (batch->records.count == REGISTRY_BATCH_RECORDS_MAX || batch->size + size > REGISTRY_BATCH_SIZE_MAX))
        return false;

    record.key = arena_str(&batch->arena, record.key);
    record.value = arena_str(&batch->arena, record.value);
    vec_push(&batch->records, record);
    batch->size += size;
    batch->has_change = true;
    return true;
}

static bool add_spelling(void *batch, struct str key)
{
    return add_record(batch, (struct registry_record){key, STR_NULL});
}

bool call_add_entry(struct registry_call *call, const struct entry *entry)
{
    struct buf key = {0}, value = {0};
    entry_put_key(&key, &entry->key);
    entry_put_value(&value, entry);

    bool fits = add_record(&call->batch, (struct registry_record){buf_text(&key), buf_text(&value)});
    buf_free(&key);
    buf_free(&value);
    return fits;
}

bool call_add_tombstone(struct registry_call *call, struct entry_key key)
{
    if (!state_has(call->state, &key))
        return true;

    struct call_batch *batch = &call->batch;
    struct buf text = {0};
    size_t before = batch->records.count;
    entry_put_key(&text, &key);
    if (!spellings_each(&call->state->spellings, buf_text(&text), add_spelling, batch))
        batch->leaves_spellings |= batch->records.count > before;

    buf_free(&text);
    return batch->records.count > before;
}

static bool add_highest_id(struct registry_call *call, const struct stored_context *context)
{
    return call_add_entry(call, &(struct entry){.key = {ENTRY_HIGHEST_ID, {context->name, STR("")}, 0},
                                                .id = context->highest_id,
                                                .promoted_epoch = context->promoted_epoch,
                                                .fork = context->fork});
}

void call_keep_highest_id(struct registry_call *call)
{
    const struct stored_context *context = state_context(call->state, call->subject.context);
    verify(!call->batch.records.count);
    if (context && context->recorded_id < context->highest_id)
        add_highest_id(call, context);
    call->batch.has_change = false;
}

/*
 * Writes a version again, after tombstones for all spellings of its key. They are one batch, so the version
 * is never missing. false: no version needs it.
 */
static bool rewrite_overwritten(struct registry_call *call)
{
    const struct registry_version *version = NULL;
    size_t at = 0;
    if (!map_next(&call->state->overwritten, &at, (void *)&version))
        return false;

    struct entry entry = state_entry_of(version);
    call_add_tombstone(call, entry.key);
    if (call->batch.records.count == REGISTRY_BATCH_RECORDS_MAX)
        call->batch.records.count--;

    call->batch.has_change = false;
    call_add_entry(call, &entry);
    return true;
}

/* false: not all tombstones fitted into the batch. */
static bool remove_contested(struct registry_call *call)
{
    const struct registry_version *version = NULL;
    for (size_t at = 0; map_next(&call->state->contested, &at, (void *)&version);)
        if (!call_add_tombstone(call, state_entry_of(version).key))
            return false;
    return true;
}

/* false: there is none. */
static bool copy_skipped(struct registry_call *call)
{
    struct registry_record copy;
    for (size_t at = 0;
         skipped_next_copy(&call->state->skipped, &at, &copy) && add_record(&call->batch, copy);)
        continue;
    return call->batch.records.count > 0;
}

/* Another registry's records may depend on ones that compaction removes. These make the state last. */
static void add_repairs(struct registry_call *call)
{
    if (copy_skipped(call))
        return;

    /* A record of the highest id would make contested versions valid, so they go first. */
    if (!remove_contested(call) || (!call->batch.records.count && rewrite_overwritten(call)))
        return;

    for (const struct stored_context *context = state_context_after(call->state, STR_NULL); context;
         context = state_context_after(call->state, context->name)) {
        bool is_kept =
            context->recorded_id == context->highest_id || map_get_int(&context->ids, context->highest_id);
        if ((!is_kept || context->retired.count) && !add_highest_id(call, context))
            return;
    }
    spellings_each_stale(&call->state->spellings, add_spelling, &call->batch);
}

bool call_may_change(struct registry_call *call)
{
    if (call->moment->why_read_only)
        return call_fail(call, CALL_NOT_PERMITTED, "%s", call->moment->why_read_only);
    if (!call->moment->may_decide) {
        call->next = REGISTRY_DECIDE;
        return false;
    }

    struct registry_record copy;
    for (size_t at = 0; skipped_next_copy(&call->state->skipped, &at, &copy);)
        if (copy.value.size <= 0)
            return call_fail(
                call, CALL_NOT_PERMITTED,
                "A record of _schemas gives an id a second schema, and is too large to be kept in a "
                "copy. The broker's log names it. Save it, unset schema.registry.managed, write a "
                "tombstone for its key, and set that config again.");

    add_repairs(call);
    if (call->batch.records.count)
        call->next = REGISTRY_APPEND_PART;
    return !call->batch.records.count;
}

bool call_may_take_id(struct registry_call *call)
{
    const struct stored_context *context = state_context(call->state, call->subject.context);
    const struct id_gap *gap = &call->moment->gap;
    bool is_promoted = gap->promoted_epoch && !(context && context->promoted_epoch == gap->promoted_epoch);
    bool is_forked = gap->fork && !(context && context->fork == gap->fork);

    if (!is_promoted && !is_forked)
        return true;
    if (!call_may_change(call))
        return false;

    int32_t last_id = registry_state_last_id(call->state, call->subject.context);
    call_add_entry(call, &(struct entry){.key = {ENTRY_HIGHEST_ID, {call->subject.context, STR("")}, 0},
                                         .id = id_gap_end(gap, last_id),
                                         .promoted_epoch = gap->promoted_epoch,
                                         .fork = gap->fork});
    call->next = REGISTRY_APPEND_PART;
    return false;
}

bool call_check_writable(struct registry_call *call)
{
    enum subject_mode mode = state_mode_in_scope(call->state, call->subject);
    if (mode != SUBJECT_READONLY && mode != SUBJECT_READONLY_OVERRIDE)
        return true;

    if (!call->subject.context.size && !call->subject.name.size)
        return call_fail(call, CALL_NOT_PERMITTED, "The registry is in read-only mode");
    return call_fail(call, CALL_NOT_PERMITTED, "Subject " SUBJECT_FORMAT " is in read-only mode",
                     SUBJECT_ARG(call->subject));
}

int64_t registry_bytes_max(void)
{
    return CALL_STATE_BYTES_MAX;
}

bool call_check_room(struct registry_call *call)
{
    if (registry_state_counts(call->state).bytes < CALL_STATE_BYTES_MAX)
        return true;

    return call_fail(call, CALL_TOO_LARGE,
                     "The registry has reached its limit of %d MiB of memory. Delete subjects or versions "
                     "permanently to make room.",
                     CALL_STATE_BYTES_MAX / (1024 * 1024));
}

bool call_check_size(struct registry_call *call, const struct entry *entry)
{
    struct buf text = {0};
    entry_put_key(&text, &entry->key);
    entry_put_value(&text, entry);
    size_t size = text.size;
    buf_free(&text);

    return size <= REGISTRY_BATCH_SIZE_MAX - BATCH_RESERVE ||
           call_fail(call, CALL_TOO_LARGE,
                     "Schema is too large: its record in " REGISTRY_TOPIC
                     " would have %zu bytes, and the limit is %d. Split it by references.",
                     size, REGISTRY_BATCH_SIZE_MAX - BATCH_RESERVE);
}

/* The change is done, and the tombstones that did not fit are written as repairs. */
static void finish_change(struct registry_call *call)
{
    call_may_change(call);
}

void call_append(struct registry_call *call)
{
    if (call->batch.leaves_spellings) {
        call->handler = finish_change;
        call->next = REGISTRY_APPEND_PART;
    } else if (call->batch.records.count) {
        call->next = REGISTRY_APPEND;
    }
}

void call_append_part(struct registry_call *call)
{
    call->is_continued = true;
    call->next = REGISTRY_APPEND_PART;
}
