/*
 * restore_gaps.c - a result that lacks records or metadata fails, unless the user accepts it; see restore.h.
 *
 * The check comes before the first write. Otherwise the next run of --once would find data, and succeed.
 */
#include "broker/tools/cli/restore/restore.h"

bool restore_gaps_check(struct restore_command *restore)
{
    const finding_list *notes = &restore->core.plan.metadata.findings.differences;

    for (size_t i = 0; !restore->core.options.allow_incomplete && i < notes->count; i++)
        restore->core.is_incomplete |= restore_gap_of(notes->items[i]) != NULL;
    return !restore->core.is_incomplete;
}

/* ---- --skip-object ---- */

struct skipping_store {
    struct store store; /* First. */
    struct store *inner;
    const struct args *args;
};

struct listing {
    const struct skipping_store *self;
    bool (*each)(void *context, const struct store_object *object);
    void *context;
};

static bool is_skipped(const struct skipping_store *self, const char *key)
{
    const char *skipped;
    for (int at = 0; (skipped = arg_next(self->args, "--skip-object", &at));)
        if (strcmp(skipped, key) == 0)
            return true;
    return false;
}

static enum err get_object(struct store *store, const char *key, int64_t pos, const struct iovec *parts,
                           int count, struct buf *why)
{
    const struct skipping_store *self = container_of(store, struct skipping_store, store);
    if (!is_skipped(self, key))
        return self->inner->ops->get(self->inner, key, pos, parts, count, why);

    buf_printf(why, "%s is named by --skip-object", key);
    return ERR_MISSING;
}

static bool pass_object(void *context, const struct store_object *object)
{
    const struct listing *listing = context;
    return is_skipped(listing->self, object->key) || listing->each(listing->context, object);
}

static enum err list_objects(struct store *store, const char *prefix, const char *after,
                             bool (*each)(void *context, const struct store_object *object), void *context,
                             struct buf *why)
{
    const struct skipping_store *self = container_of(store, struct skipping_store, store);
    return self->inner->ops->list(self->inner, prefix, after, pass_object,
                                  &(struct listing){self, each, context}, why);
}

struct store *restore_gaps_skip_objects(struct restore_command *restore, struct store *store)
{
    static const struct store_ops ops = {.get = get_object, .list = list_objects};
    struct skipping_store *self = arena_alloc(&restore->node.arena, sizeof *self);

    *self = (struct skipping_store){{&ops, store->url}, store, restore->node.args};
    return &self->store;
}
