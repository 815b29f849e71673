/* checkpoint_set.c - see checkpoint_set.h. */
#include "broker/tier/checkpoint_set.h"

#include "storage/tier.h"

enum { LOAD_TRIES = 4 };

struct listed_checkpoint {
    struct checkpoint_name name;
    int64_t size;
};

struct loading {
    struct checkpoint_set *set;
    struct store *store;
    const char *prefix;
    enum checkpoint_choice choice;
    struct buf *why;
    VEC(struct listed_checkpoint) listed;
    bool is_complete; /* None was deleted meanwhile, as a cluster that is running does with its oldest. */
};

void checkpoint_set_free(struct checkpoint_set *set)
{
    for (size_t i = 0; i < set->checkpoints.count; i++) {
        checkpoint_free(&set->checkpoints.items[i].content);
        buf_free(&set->checkpoints.items[i].bytes);
    }
    for (size_t i = 0; i < set->damaged.count; i++)
        mem_free(set->damaged.items[i]);

    vec_free(&set->checkpoints);
    vec_free(&set->writers);
    vec_free(&set->damaged);
    *set = (struct checkpoint_set){0};
}

/* ---- the objects ---- */

static bool note_checkpoint(void *context, const struct store_object *object)
{
    struct loading *self = context;
    struct checkpoint_name name;
    if (checkpoint_key_parse(self->prefix, object->key, &name))
        vec_push(&self->listed, ((struct listed_checkpoint){name, object->size}));
    return true;
}

static enum err load_one(struct loading *self, const struct listed_checkpoint *listed)
{
    struct loaded_checkpoint loaded = {.name = listed->name};
    char key[STORE_KEY_MAX];
    checkpoint_key(self->prefix, &listed->name, key);

    enum err err =
        checkpoint_get(self->store, &(struct store_object){key, listed->size}, &loaded.bytes, self->why);
    if (!err)
        err = checkpoint_decode(loaded.bytes.data, loaded.bytes.size, &loaded.content);
    if (!err && loaded.content.kind == listed->name.kind) {
        vec_push(&self->set->checkpoints, loaded);
        return OK;
    }

    checkpoint_free(&loaded.content);
    buf_free(&loaded.bytes);
    if (err == ERR_UNSUPPORTED)
        buf_printf(self->why, "%s was written by a later version of Cairn; restore with that version", key);
    if (err && !tier_is_loss(err))
        return err;

    self->why->size = 0;
    if (err == ERR_MISSING)
        self->is_complete = false;
    else
        vec_push(&self->set->damaged, mem_copy_str(str_of(key)));
    return OK;
}

static bool is_wanted(const struct loading *self, const struct checkpoint_name *name)
{
    const struct checkpoint_set *set = self->set;
    if (self->choice == LOAD_ALL)
        return true;

    for (size_t i = set->checkpoints.count;
         i-- > 0 && set->checkpoints.items[i].name.broker_id == name->broker_id;)
        if (set->checkpoints.items[i].name.kind == name->kind)
            return false;
    return name->kind == CHECKPOINT_STATE || name->kind == CHECKPOINT_RENEWAL;
}

static enum err load_listed(struct loading *self)
{
    struct checkpoint_set *set = self->set;
    self->listed.count = 0;
    self->is_complete = true;

    enum err err = self->store->ops->list(self->store, self->prefix, "", note_checkpoint, self, self->why);
    for (size_t i = self->listed.count; !err && i-- > 0;) {
        const struct listed_checkpoint *listed = &self->listed.items[i];
        if (!set->writers.count || vec_last(&set->writers) != listed->name.broker_id)
            vec_push(&set->writers, listed->name.broker_id);
        if (is_wanted(self, &listed->name))
            err = load_one(self, listed);
    }
    return err;
}

/* ---- renewals ---- */

static void apply_renewal(struct checkpoint_set *set, const struct tier_checkpoint *renewal)
{
    for (size_t i = 0; i < set->checkpoints.count; i++) {
        struct loaded_checkpoint *loaded = &set->checkpoints.items[i];
        struct checkpoint_stamp *stamp = &loaded->content.stamp;
        if (loaded->name.kind == CHECKPOINT_RENEWAL ||
            renewal->renews[loaded->name.kind] != loaded->name.id ||
            renewal->stamp.confirmed_ms < stamp->confirmed_ms)
            continue;

        stamp->confirmed_ms = renewal->stamp.confirmed_ms;
        stamp->metadata_offset = renewal->stamp.metadata_offset;
    }
}

static bool is_newer(const struct checkpoint_stamp *stamp, const struct checkpoint_stamp *other)
{
    return stamp->metadata_offset != other->metadata_offset ? stamp->metadata_offset > other->metadata_offset
                                                            : stamp->confirmed_ms > other->confirmed_ms;
}

static void find_newest(struct checkpoint_set *set)
{
    /* Metadata and state vouch for schemas as of their own round, so they go before they are renewed. */
    for (size_t i = 0; i < set->checkpoints.count; i++)
        if (set->checkpoints.items[i].name.kind < CHECKPOINT_RENEWAL)
            apply_renewal(set, &set->checkpoints.items[i].content);
    for (size_t i = 0; i < set->checkpoints.count; i++)
        if (set->checkpoints.items[i].name.kind == CHECKPOINT_RENEWAL)
            apply_renewal(set, &set->checkpoints.items[i].content);

    for (size_t i = 0; i < set->checkpoints.count; i++) {
        const struct tier_checkpoint *content = &set->checkpoints.items[i].content;
        if (content->stamp.confirmed_ms > set->newest_ms)
            set->newest_ms = content->stamp.confirmed_ms;
        if (content->image && (!set->metadata || is_newer(&content->stamp, &set->metadata->stamp)))
            set->metadata = content;
    }
}

enum err checkpoint_set_load(struct checkpoint_set *set, struct store *store, const char *prefix,
                             enum checkpoint_choice choice, struct buf *why)
{
    struct loading self = {.set = set, .store = store, .prefix = prefix, .choice = choice, .why = why};
    enum err err = OK;

    for (int i = 0; !err && !self.is_complete && i < LOAD_TRIES; i++) {
        checkpoint_set_free(set);
        err = load_listed(&self);
    }

    find_newest(set);
    vec_free(&self.listed);
    return err;
}
