/* checkpoint_set.c - see checkpoint_set.h. */
#include "broker/services/checkpoint/checkpoint_set.h"

#include "broker/services/checkpoint/encryption.h"
#include "common/marks.h"
#include "storage/tier.h"

#include <limits.h>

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
    const struct config *config; /* Has the keys; NULL: there are none. */
    struct buf *why;
    VEC(struct listed_checkpoint) listed;
    bool is_complete; /* None of the newest was deleted meanwhile. */

    bool has_metadata; /* The next three are of the newest so far. */
    size_t metadata_at;
    struct checkpoint_stamp metadata_stamp; /* As renewed. */
    struct buf key_problem;                 /* Why it cannot be decrypted, or empty. */
};

void loaded_checkpoint_free(struct loaded_checkpoint *loaded)
{
    checkpoint_free(&loaded->content);
    buf_free(&loaded->bytes);
    *loaded = (struct loaded_checkpoint){0};
}

void checkpoint_set_free(struct checkpoint_set *set)
{
    for (size_t i = 0; i < set->checkpoints.count; i++)
        loaded_checkpoint_free(&set->checkpoints.items[i]);
    for (size_t i = 0; i < set->damaged.count; i++)
        mem_free(set->damaged.items[i]);

    vec_free(&set->checkpoints);
    vec_free(&set->writers);
    vec_free(&set->damaged);
    *set = (struct checkpoint_set){0};
}

/* ---- renewals ---- */

static void renew(struct loaded_checkpoint *loaded, const struct tier_checkpoint *renewal)
{
    struct checkpoint_stamp *stamp = &loaded->content.stamp;
    if (loaded->name.kind == CHECKPOINT_RENEWAL || renewal->renews[loaded->name.kind] != loaded->name.id ||
        renewal->stamp.confirmed_ms < stamp->confirmed_ms)
        return;

    stamp->confirmed_ms = renewal->stamp.confirmed_ms;
    stamp->metadata_offset = renewal->stamp.metadata_offset;
}

static void apply_renewal(struct checkpoint_set *set, const struct tier_checkpoint *renewal)
{
    for (size_t i = 0; i < set->checkpoints.count; i++)
        renew(&set->checkpoints.items[i], renewal);
}

static bool is_newer(const struct checkpoint_stamp *stamp, const struct checkpoint_stamp *other)
{
    return stamp->metadata_offset != other->metadata_offset ? stamp->metadata_offset > other->metadata_offset
                                                            : stamp->confirmed_ms > other->confirmed_ms;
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

/* How many of its kind are loaded from its broker's later rounds. */
static int count_newer(const struct checkpoint_set *set, const struct checkpoint_name *name)
{
    int count = 0;

    for (size_t i = set->checkpoints.count;
         i-- > 0 && set->checkpoints.items[i].name.broker_id == name->broker_id;) {
        const struct checkpoint_name *other = &set->checkpoints.items[i].name;
        count += other->kind == name->kind && other->sequence > name->sequence;
    }
    return count;
}

/* Metadata that no key opens gets only its stamp, and `key_problem` says why. */
static enum err decode(struct loading *self, const char *key, struct loaded_checkpoint *loaded,
                       struct buf *key_problem)
{
    struct buf *bytes = &loaded->bytes;
    loaded->is_encrypted =
        loaded->name.kind == CHECKPOINT_METADATA && encryption_is_applied(&encrypted_checkpoint, bytes);

    if (loaded->is_encrypted &&
        encryption_remove(&encrypted_checkpoint, self->config, key, bytes, key_problem))
        return checkpoint_read_stamp(bytes, &loaded->content.stamp) ? OK : ERR_CORRUPT;
    return checkpoint_decode(bytes->data, bytes->size, &loaded->content);
}

/* Of the checkpoint that was loaded last and the newest metadata so far, only the newer keeps its image. */
static void keep_newer_metadata(struct loading *self, const struct buf *key_problem)
{
    struct loaded_checkpoint *all = self->set->checkpoints.items;
    size_t last = self->set->checkpoints.count - 1;
    struct loaded_checkpoint renewed = all[last];
    struct loaded_checkpoint *older = &all[last];

    /* Its renewals sort after it, so they are loaded. */
    for (size_t i = 0; i < last; i++)
        if (all[i].name.kind == CHECKPOINT_RENEWAL)
            renew(&renewed, &all[i].content);

    if (!self->has_metadata || is_newer(&renewed.content.stamp, &self->metadata_stamp)) {
        older = self->has_metadata ? &all[self->metadata_at] : NULL;
        self->has_metadata = true;
        self->metadata_at = last;
        self->metadata_stamp = renewed.content.stamp;
        self->key_problem.size = 0;
        if (key_problem->size)
            buf_put(&self->key_problem, key_problem->data, key_problem->size);
    }

    buf_free(&all[last].bytes);
    if (older) {
        image_free(older->content.image);
        older->content.image = NULL;
    }
}

static enum err load_one(struct loading *self, const struct listed_checkpoint *listed)
{
    struct loaded_checkpoint loaded = {.name = listed->name};
    struct buf key_problem = {0};
    char key[STORE_KEY_MAX];
    checkpoint_key(self->prefix, &listed->name, key);

    enum err err =
        checkpoint_get(self->store, &(struct store_object){key, listed->size}, &loaded.bytes, self->why);
    if (!err)
        err = decode(self, key, &loaded, &key_problem);
    bool is_intact = !err && loaded.content.kind == listed->name.kind &&
                     (key_problem.size || checkpoint_id_fits(listed->name.id, &loaded.content.stamp));
    if (is_intact)
        vec_push(&self->set->checkpoints, loaded);
    if (is_intact && listed->name.kind == CHECKPOINT_METADATA)
        keep_newer_metadata(self, &key_problem);
    buf_free(&key_problem);
    if (is_intact)
        return OK;

    checkpoint_free(&loaded.content);
    buf_free(&loaded.bytes);
    if (err == ERR_UNSUPPORTED)
        buf_printf(self->why, "%s was written by a later version of Cairn; restore with that version", key);
    if (err && !tier_is_loss(err))
        return err;

    self->why->size = 0;
    mark_if(err == ERR_MISSING, "backup", "a listed checkpoint is missing when it is read");
    mark_if(err != ERR_MISSING, "backup", "a damaged checkpoint is skipped");
    if (err == ERR_MISSING)
        self->is_complete &= count_newer(self->set, &listed->name) > 0;
    else
        vec_push(&self->set->damaged, mem_copy_str(str_of(key)));
    return OK;
}

static bool is_wanted(const struct loading *self, const struct checkpoint_name *name)
{
    /* The older schemas may be those of the metadata's _schemas, if that topic was created again. */
    static const int wanted[][CHECKPOINT_KINDS] = {
        [LOAD_ALL] = {[CHECKPOINT_METADATA] = 1,
                      [CHECKPOINT_STATE] = INT_MAX,
                      [CHECKPOINT_RENEWAL] = INT_MAX,
                      [CHECKPOINT_SCHEMAS] = 2},
        [LOAD_NEWEST_STATES] = {[CHECKPOINT_STATE] = 1, [CHECKPOINT_RENEWAL] = 1},
    };
    return count_newer(self->set, name) < wanted[self->choice][name->kind];
}

static enum err load_listed(struct loading *self)
{
    struct checkpoint_set *set = self->set;
    self->listed.count = 0;
    self->is_complete = true;
    self->has_metadata = false;
    self->key_problem.size = 0;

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

/* ---- the whole set ---- */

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
        if (content->image)
            set->metadata = content;
    }
}

static enum err load(struct loading *self)
{
    struct checkpoint_set *set = self->set;
    enum err err = OK;

    for (int i = 0; !err && !self->is_complete && i < LOAD_TRIES; i++) {
        checkpoint_set_free(set);
        err = load_listed(self);
    }
    find_newest(set);

    set->is_encrypted = self->has_metadata && set->checkpoints.items[self->metadata_at].is_encrypted;
    set->lacks_key = !err && self->key_problem.size > 0;
    if (set->lacks_key) {
        buf_put(self->why, self->key_problem.data, self->key_problem.size);
        err = ERR_INVALID;
    }

    buf_free(&self->key_problem);
    vec_free(&self->listed);
    return err;
}

enum err checkpoint_set_load(struct checkpoint_set *set, struct store *store, const char *prefix,
                             enum checkpoint_choice choice, struct buf *why)
{
    return load(
        &(struct loading){.set = set, .store = store, .prefix = prefix, .choice = choice, .why = why});
}

enum err checkpoint_set_decrypt(struct checkpoint_set *set, struct store *store, const char *prefix,
                                const struct config *config, struct buf *why)
{
    return load(&(struct loading){
        .set = set, .store = store, .prefix = prefix, .choice = LOAD_ALL, .config = config, .why = why});
}

/* ---- earlier metadata ---- */

enum err checkpoint_each_metadata(struct store *store, const char *prefix, const struct config *config,
                                  struct metadata_visitor visitor, struct buf *why)
{
    struct checkpoint_set one = {0};
    struct loading self = {.set = &one, .store = store, .prefix = prefix, .config = config, .why = why};
    bool wants_more = true;

    enum err err = store->ops->list(store, prefix, "", note_checkpoint, &self, why);
    for (size_t i = self.listed.count; !err && wants_more && i-- > 0;) {
        if (self.listed.items[i].name.kind != CHECKPOINT_METADATA)
            continue;

        self.has_metadata = false;
        err = load_one(&self, &self.listed.items[i]);
        if (one.checkpoints.count && one.checkpoints.items[0].content.image)
            wants_more = visitor.take(visitor.context, &one.checkpoints.items[0].content);
        checkpoint_set_free(&one);
    }

    buf_free(&self.key_problem);
    vec_free(&self.listed);
    return err;
}

enum err checkpoint_each_schemas(struct store *store, const char *prefix, struct schemas_visitor visitor,
                                 struct buf *why)
{
    struct checkpoint_set one = {0};
    struct loading self = {.set = &one, .store = store, .prefix = prefix, .why = why};

    enum err err = store->ops->list(store, prefix, "", note_checkpoint, &self, why);
    for (size_t i = 0; !err && i < self.listed.count; i++) {
        if (self.listed.items[i].name.kind != CHECKPOINT_SCHEMAS)
            continue;

        err = load_one(&self, &self.listed.items[i]);
        if (one.checkpoints.count)
            visitor.take(visitor.context, &one.checkpoints.items[0]);
        checkpoint_set_free(&one);
    }

    vec_free(&self.listed);
    return err;
}
