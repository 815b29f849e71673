/* store.c - see store.h. */
#include "tests/sim/tier/store.h"

#include "broker/node/node_remote.h"
#include "broker/services/table/tables.h"
#include "common/crc32c.h"
#include "tests/sim/aimed/aimed.h"
#include "tests/sim/broker.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/tier.h"

enum { CALL_US = 20000, SLOW_US = 15000000, OUTAGE_US = 12000000 };

struct object {
    char *key;
    struct buf bytes;
    int64_t put_us;
    int machine; /* That has put it, or removes it. */
};

struct store_change { /* A put or a remove. */
    struct object object;
    bool removes;
    int64_t at_us;
};

struct store_client {
    struct store store; /* First. */
    struct sim_store *owner;
    struct machine *machine; /* NULL: a checker. */
    int64_t down_until_us;
    bool fails_last_upload;
};

struct sim_store {
    struct world *world;
    struct prng prng;
    const struct store_faults *faults; /* In the plan, where a script may change them. */
    struct store_client clients[MACHINES_MAX + 1];
    VEC(struct object) objects; /* By key. */
    VEC(struct store_change) late;
    VEC(struct store_change) checkpoints; /* Each put of one, without its bytes, by the time of the call. */
    struct timer tick;
    int64_t spent_us;
    bool dead;
    enum store_view view;
    int64_t hidden_since_us;
    const char *hidden_key;
};

static int64_t draw(struct sim_store *self, int64_t limit)
{
    return (int64_t)prng_below(&self->prng, (uint64_t)limit);
}

static bool strikes(struct sim_store *self, int percent)
{
    return !self->world->mended && draw(self, 100) < percent;
}

/* ---- objects ---- */

/* The first one whose key is not before this one. */
static size_t object_at(const struct sim_store *self, const char *key)
{
    size_t low = 0, high = self->objects.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (strcmp(self->objects.items[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static const struct object *find_object(const struct sim_store *self, const char *key)
{
    size_t at = object_at(self, key);
    bool found = at < self->objects.count && strcmp(self->objects.items[at].key, key) == 0;
    return found ? &self->objects.items[at] : NULL;
}

static const struct buf *peek(const struct sim_store *self, const char *key)
{
    const struct object *object = find_object(self, key);
    return object ? &object->bytes : NULL;
}

const struct buf *store_peek(const struct world *world, const char *key)
{
    return peek(world->store, key);
}

const struct buf *table_store_peek(const struct world *world, const char *key)
{
    return peek(world->table_store, key);
}

int table_store_author(const struct world *world, const char *key)
{
    const struct object *object = find_object(world->table_store, key);
    return object ? object->machine : 0;
}

const char *table_store_key_after(const struct world *world, const char *key)
{
    const struct sim_store *self = world->table_store;
    size_t at = object_at(self, key) + (find_object(self, key) != NULL);
    return at < self->objects.count ? self->objects.items[at].key : NULL;
}

static bool is_for_tables(const struct sim_store *self)
{
    return self == self->world->table_store;
}

bool store_had_successor(const struct world *world, const char *key, const char *after, int64_t at_us)
{
    const struct sim_store *self = world->store;
    size_t folder_size = (size_t)(strrchr(key, '/') + 1 - key);

    for (size_t i = self->checkpoints.count; i-- > 0;) {
        const char *other = self->checkpoints.items[i].object.key;
        if (self->checkpoints.items[i].at_us <= at_us && strncmp(other, key, folder_size) == 0 &&
            strcmp(other, after) > 0 && strcmp(other, key) != 0 && text_ends_with(other, strrchr(key, '.')))
            return true;
    }
    return false;
}

static void object_free(struct object *object)
{
    mem_free(object->key);
    buf_free(&object->bytes);
}

static void apply(struct sim_store *self, struct store_change change)
{
    size_t at = object_at(self, change.object.key);
    world_say(self->world, "the store %s %s for n%d", change.removes ? "removes" : "puts", change.object.key,
              change.object.machine);
    if (is_for_tables(self))
        table_on_object(self->world, change.object.key, change.removes ? NULL : &change.object.bytes,
                        change.object.machine);
    if (peek(self, change.object.key)) {
        if (!is_for_tables(self))
            tier_on_object_lost(self->world, change.object.key, change.object.machine, change.removes);
        object_free(&self->objects.items[at]);
        vec_remove(&self->objects, at);
    }
    if (change.removes) {
        object_free(&change.object);
        return;
    }
    vec_push(&self->objects, change.object);
    memmove(self->objects.items + at + 1, self->objects.items + at,
            (self->objects.count - 1 - at) * sizeof change.object);
    self->objects.items[at] = change.object;
}

void table_store_add_empty(struct world *world, const char *key)
{
    apply(world->table_store,
          (struct store_change){.object = {.key = mem_copy_str(str_of(key)), .put_us = world->now_us}});
}

/* `err`: how its call ends. */
static void submit_change(struct store_client *client, enum err err, const char *key, const struct buf *bytes)
{
    struct sim_store *self = client->owner;
    int64_t fate = err ? draw(self, 4) : 0;
    if (fate > 1 || (err && self->dead))
        return;
    /* A process that died in the middle of a turn may take a commit for durable that is not. */
    if (is_for_tables(self) && client->machine->blown)
        return;

    struct store_change change = {
        {mem_copy_text(key, strlen(key)), {0}, self->world->now_us, client->machine->number}, !bytes, 0};
    if (bytes && strstr(key, "/checkpoints/"))
        vec_push(&self->checkpoints, ((struct store_change){.object.key = mem_copy_str(str_of(key)),
                                                            .at_us = self->world->now_us}));
    if (!bytes && !is_for_tables(self))
        tier_check_delayed(self->world, key, client->machine);
    if (bytes) {
        buf_put(&change.object.bytes, bytes->data, bytes->size);
        interruptions_on_call(self->world, client->machine->number, 0,
                              is_for_tables(self) ? STEP_TABLE_PUT : STEP_STORE_PUT);
    }
    change.at_us = self->world->now_us + draw(self, SLOW_US);
    if (fate == 0)
        apply(self, change);
    else
        vec_push(&self->late, change);
}

/* ---- calls ---- */

static struct store_client *client_of(struct store *store)
{
    return container_of(store, struct store_client, store);
}

/* `least`: the first view in which this call of a node finds nothing. */
static bool is_hidden(const struct store_client *client, const struct object *object, enum store_view least)
{
    const struct sim_store *self = client->owner;
    if (client->machine && self->view >= least)
        return true;
    if (client->machine && self->view == STORE_LACKS_CLAIMS && strstr(object->key, "/claims/"))
        return true;
    if (self->hidden_key && strcmp(object->key, self->hidden_key) == 0)
        return true;
    return self->hidden_since_us && object->put_us >= self->hidden_since_us &&
           (text_ends_with(object->key, ".log") || text_ends_with(object->key, ".index"));
}

/* An error of the store is aimed at one call of a broker that makes its last uploads. */
static bool strikes_last_upload(struct store_client *client)
{
    const struct node *node = client->fails_last_upload ? broker_node(client->machine) : NULL;
    if (!node || list_empty(&node->remote->backups.closing.running))
        return false;

    client->fails_last_upload = false;
    return true;
}

static enum err begin_call(struct store_client *client, struct buf *why)
{
    static const enum err errors[] = {ERR_IO, ERR_TIMEOUT, ERR_CLOSED, ERR_SCARCE};
    struct sim_store *self = client->owner;
    const struct store_faults *faults = self->faults;
    if (!client->machine)
        return OK;
    bool down = self->dead || (!self->world->mended && client->down_until_us > self->world->now_us);
    bool slow = down ? draw(self, 2) : strikes(self, faults->slow_percent);
    self->spent_us += draw(self, slow ? SLOW_US : faults->call_us);
    if (!down && !client->machine->process->dead && !strikes(self, faults->error_percent) &&
        !strikes_last_upload(client))
        return OK;
    buf_printf(why, "%s does not answer", client->store.url);
    return errors[draw(self, countof(errors))];
}

static enum err put(struct store *store, const char *key, const struct store_body *body, struct buf *why)
{
    struct buf bytes = {0};
    enum err err = OK;
    buf_reserve(&bytes, (size_t)body->size);
    if (body->data)
        buf_put(&bytes, body->data, (size_t)body->size);
    else
        err = body->file->ops->read(body->file, body->pos, bytes.data, (size_t)body->size, &bytes.size);
    if (!err && ((int64_t)bytes.size != body->size || crc32c(0, bytes.data, bytes.size) != body->crc))
        err = ERR_CORRUPT;
    if (!err) {
        err = begin_call(client_of(store), why);
        submit_change(client_of(store), err, key, &bytes);
    }
    buf_free(&bytes);
    return err;
}

static enum err get(struct store *store, const char *key, int64_t pos, const struct iovec *parts, int count,
                    struct buf *why)
{
    struct store_client *client = client_of(store);
    struct sim_store *self = client->owner;
    const struct buf *bytes = peek(self, key);
    enum err err = begin_call(client, why);
    if (err || !bytes || is_hidden(client, &self->objects.items[object_at(self, key)], STORE_ONLY_LISTS))
        return err ? err : ERR_MISSING;
    bool wrong = client->machine && strikes(self, self->faults->wrong_percent);
    bool swapped = wrong && draw(self, 2);
    if (swapped)
        bytes = &self->objects.items[draw(self, (int64_t)self->objects.count)].bytes;
    for (int i = 0; i < count; pos += (int64_t)parts[i++].iov_len) {
        if ((size_t)pos + parts[i].iov_len > bytes->size)
            return ERR_RANGE;
        memcpy(parts[i].iov_base, bytes->data + pos, parts[i].iov_len);
    }
    if (wrong && !swapped) {
        const struct iovec *part = &parts[draw(self, count)];
        int64_t bit = draw(self, 8 * (int64_t)part->iov_len);
        ((uint8_t *)part->iov_base)[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    return OK;
}

static enum err list(struct store *store, const char *prefix, const char *after,
                     bool (*each)(void *context, const struct store_object *object), void *context,
                     struct buf *why)
{
    struct sim_store *self = client_of(store)->owner;
    enum err err = begin_call(client_of(store), why);
    int64_t left = err ? draw(self, 20) : INT64_MAX;
    for (size_t at = object_at(self, prefix); at < self->objects.count && left > 0; at++) {
        const struct object *object = &self->objects.items[at];
        if (strncmp(object->key, prefix, strlen(prefix)) != 0)
            break;
        if (strcmp(object->key, after) <= 0 || is_hidden(client_of(store), object, STORE_LOOKS_EMPTY))
            continue;
        left--;
        if (!each(context, &(struct store_object){object->key, (int64_t)object->bytes.size}))
            break;
    }
    return err;
}

static enum err remove_keys(struct store *store, const char *const *keys, size_t count, struct buf *why)
{
    enum err err = begin_call(client_of(store), why);
    verify(count <= STORE_REMOVE_MAX);
    for (size_t i = 0; i < count; i++)
        submit_change(client_of(store), err, keys[i], NULL);
    return err;
}

/* ---- time ---- */

/* The lanes of a component's jobs are addresses within it. */
static struct sim_store *store_of_job(const struct process *process, const struct job *job)
{
    const struct node *node = broker_node(process->machine);
    if (node && (uintptr_t)job->lane - (uintptr_t)node->remote < sizeof *node->remote)
        return process->world->store;
    if (node && (uintptr_t)job->lane - (uintptr_t)node->tables < sizeof *node->tables)
        return process->world->table_store;
    return NULL;
}

int64_t store_wait_us(const struct process *process, const struct job *job)
{
    struct sim_store *self = store_of_job(process, job);
    return self && strikes(self, self->faults->slow_percent) ? draw(self, SLOW_US) : 0;
}

static int64_t take_spent_us(struct sim_store *self)
{
    int64_t spent_us = self ? self->spent_us : 0;
    if (spent_us)
        self->spent_us = 0;
    return spent_us < 2 * SLOW_US ? spent_us : 2 * SLOW_US;
}

int64_t store_spent_us(const struct world *world)
{
    return take_spent_us(world->store) + take_spent_us(world->table_store);
}

static void on_tick(struct timer *timer)
{
    struct sim_store *self = container_of(timer, struct sim_store, tick);
    struct world *world = self->world;
    for (size_t i = self->late.count; i-- > 0;) {
        struct store_change change = self->late.items[i];
        if (change.at_us > world->now_us)
            continue;
        vec_remove(&self->late, i);
        apply(self, change);
    }
    if (strikes(self, self->faults->outage_percent)) {
        int64_t one = draw(self, world->plan.nodes + 1), until_us = world->now_us + draw(self, OUTAGE_US);
        world_say(world, "--- the store is down for n%lld (0: all) until %.3f", (long long)one,
                  (double)until_us / 1e6);
        for (int i = 1; i <= world->plan.nodes; i++)
            if (!one || i == one)
                self->clients[i].down_until_us = until_us;
    }
    timer_set(&world->events, timer, world->now_us + 1 + draw(self, 20 * CALL_US));
}

void store_set_dead(struct world *world, bool dead)
{
    world_say(world, "--- the store is %s", dead ? "down for all" : "back");
    world->store->dead = dead;
}

void store_fail_last_upload(const struct machine *machine)
{
    machine->world->store->clients[machine->number].fails_last_upload = true;
}

void store_set_view(struct world *world, enum store_view view)
{
    world_say(world, "--- the store %s its objects", view ? "hides" : "shows");
    world->store->view = view;
}

bool store_lacks_claims(const struct world *world)
{
    return world->store->view == STORE_LACKS_CLAIMS;
}

void store_hide_segments(struct world *world, int64_t since_us)
{
    world->store->hidden_since_us = since_us;
}

void store_hide_object(struct world *world, const char *key)
{
    world->store->hidden_key = key;
}

bool store_is_settled(const struct world *world)
{
    return world->store->late.count == 0;
}

void store_settle(struct world *world)
{
    struct sim_store *self = world->store;
    for (size_t i = 0; i < self->late.count; i++)
        apply(self, self->late.items[i]);
    self->late.count = 0;
}

/* ---- life ---- */

static struct sim_store *store_new(struct world *world, uint64_t seed, const struct store_faults *faults)
{
    static const struct store_ops ops = {.put = put, .get = get, .list = list, .remove = remove_keys};
    if (!seed)
        return NULL;

    struct sim_store *self = mem_zalloc(sizeof *self);
    self->world = world;
    self->prng.state = seed;
    self->faults = faults;
    for (int i = 0; i <= world->plan.nodes; i++)
        self->clients[i] =
            (struct store_client){{&ops, "sim://"}, self, i ? &world->machines[i] : NULL, 0, false};
    self->tick.fire = on_tick;
    timer_set(&world->events, &self->tick, 1);
    return self;
}

static void store_free(struct sim_store *self)
{
    if (!self)
        return;
    for (size_t i = 0; i < self->objects.count; i++)
        object_free(&self->objects.items[i]);
    for (size_t i = 0; i < self->late.count; i++)
        object_free(&self->late.items[i].object);
    for (size_t i = 0; i < self->checkpoints.count; i++)
        object_free(&self->checkpoints.items[i].object);
    vec_free(&self->objects);
    vec_free(&self->checkpoints);
    vec_free(&self->late);
    mem_free(self);
}

void store_begin(struct world *world)
{
    world->store = store_new(world, world->plan.tier.seed, &world->plan.tier.faults);
}

void store_end(struct world *world)
{
    store_free(world->store);
}

void table_store_begin(struct world *world)
{
    world->table_store = store_new(world, world->plan.tables.seed, &world->plan.tables.faults);
}

void table_store_end(struct world *world)
{
    store_free(world->table_store);
}

static struct store *store_for(struct sim_store *self, const struct machine *machine)
{
    return self && machine->number <= self->world->plan.nodes ? &self->clients[machine->number].store : NULL;
}

struct store *store_direct(const struct world *world)
{
    return &world->store->clients[0].store;
}

struct store *table_store_of(const struct machine *machine)
{
    return store_for(machine->world->table_store, machine);
}

struct store *store_of(const struct machine *machine)
{
    return store_for(machine->world->store, machine);
}
