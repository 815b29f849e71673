/* disk_cache.c - see disk_cache.h. */
#include "tests/sim/disk_cache.h"

#include "tests/sim/world.h"

enum { SECTOR = 512 };

static void put_bytes(struct buf *into, int64_t pos, const void *data, size_t size)
{
    size_t end = (size_t)pos + size;
    if (size == 0)
        return;
    if (end > into->size) {
        if ((size_t)pos > into->size)
            buf_put_zero(into, (size_t)pos - into->size);
        buf_reserve(into, end - into->size);
        into->size = end;
    }
    memcpy(into->data + pos, data, size);
}

static void set_size(struct buf *of, size_t size)
{
    if (size > of->size)
        buf_put_zero(of, size - of->size);
    of->size = size;
}

void inode_write(struct inode *inode, int64_t pos, const void *data, size_t size)
{
    if (size == 0)
        return;
    put_bytes(&inode->cache, pos, data, size);
    vec_push(&inode->changes, ((struct change){.pos = pos, .size = size, .data_at = inode->changed.size}));
    buf_put(&inode->changed, data, size);
}

void inode_truncate(struct inode *inode, int64_t size)
{
    set_size(&inode->cache, (size_t)size);
    vec_push(&inode->changes, ((struct change){.truncate = true, .pos = size}));
}

void names_change(struct map *names, struct str from, struct str to, struct inode *inode)
{
    if (from.size >= 0)
        map_remove_str(names, from);
    if (to.size >= 0)
        map_put_str(names, to, inode);
}

/* ---- syncs ---- */

static void apply(struct inode *inode, const struct change *change, size_t from, size_t size)
{
    if (change->truncate)
        set_size(&inode->platter, (size_t)change->pos);
    else
        put_bytes(&inode->platter, change->pos + (int64_t)from, inode->changed.data + change->data_at + from,
                  size);
}

/* What became shorter is known to the file system's journal, which does not forget. */
void inode_fail_sync(struct inode *inode)
{
    size_t kept = 0;
    for (size_t i = 0; i < inode->changes.count; i++)
        if (inode->changes.items[i].truncate)
            inode->changes.items[kept++] = inode->changes.items[i];
    inode->changes.count = kept;
}

void inode_sync(struct inode *inode)
{
    for (size_t i = 0; i < inode->changes.count; i++)
        apply(inode, &inode->changes.items[i], 0, inode->changes.items[i].size);
    inode->changes.count = inode->changed.size = 0;
}

void inode_settle_names(struct inode *dir, size_t count)
{
    for (size_t i = 0; i < dir->renamings.count; i++) {
        struct renaming *renaming = &dir->renamings.items[i];
        if (i < count)
            names_change(&dir->platter_names, str_of(renaming->from), str_of(renaming->to), renaming->inode);
        mem_free(renaming->from);
        mem_free(renaming->to);
    }
    dir->renamings.count = 0;
}

void inode_sync_all(struct inode *inode)
{
    struct inode *child;
    inode_sync(inode);
    inode_settle_names(inode, SIZE_MAX);

    for (size_t at = 0; map_next(&inode->names, &at, &child);)
        inode_sync_all(child);
}

void inode_fail_sync_all(struct inode *inode, struct world *world)
{
    struct inode *child;
    if (inode->changes.count && world_draw(world, 2)) {
        inode_fail_sync(inode);
        inode->has_error = true;
    }

    for (size_t at = 0; map_next(&inode->names, &at, &child);)
        inode_fail_sync_all(child, world);
}

void sim_disk_mend(struct sim_disk *disk)
{
    for (struct inode *inode = disk->all; inode; inode = inode->next) {
        if (!inode->has_error)
            continue;

        inode->has_error = false;
        inode->changes.count = inode->changed.size = inode->platter.size = 0;
        buf_put(&inode->platter, inode->cache.data, inode->cache.size);
    }
}

/* ---- the end of the cache ---- */

enum survival { NOTHING, EVERYTHING, A_RUN, ANY_SECTORS, SURVIVAL_COUNT };

static void keep_sectors(struct inode *inode, const struct change *change, struct prng *prng)
{
    for (size_t at = 0; at < change->size;) {
        size_t part = SECTOR - (size_t)(change->pos + (int64_t)at) % SECTOR;
        part = part < change->size - at ? part : change->size - at;
        if (prng_below(prng, 2))
            apply(inode, change, at, part);
        at += part;
    }
}

/*
 * A file may have grown before the disk got what belongs there, and then anything may stand there. If that is
 * only the beginning of a batch nobody can tell: Kafka's checksum leaves out its offset and its epoch.
 */
static void spoil(struct inode *inode, size_t old_size, struct prng *prng)
{
    enum { TELLING = 32 };
    if (inode->platter.size <= old_size)
        return;
    size_t from = old_size + (size_t)prng_below(prng, inode->platter.size - old_size) / SECTOR * SECTOR;
    size_t end = (from / SECTOR + 1) * SECTOR;
    end = end < inode->platter.size ? end : inode->platter.size;
    for (size_t at = from; from + TELLING <= end && at < end; at++)
        inode->platter.data[at] = (uint8_t)prng_next(prng);
}

static void lose_file(struct inode *inode, struct prng *prng, bool garbage)
{
    enum survival how = inode->changes.count ? (enum survival)prng_below(prng, SURVIVAL_COUNT) : NOTHING;
    size_t count = inode->changes.count, old_size = inode->platter.size;
    size_t kept = how == NOTHING ? 0 : how == EVERYTHING ? count : (size_t)prng_below(prng, count + 1);
    for (size_t i = 0; i < kept; i++) {
        const struct change *change = &inode->changes.items[i];
        if (how == ANY_SECTORS && !change->truncate)
            keep_sectors(inode, change, prng);
        else if (how == A_RUN && i + 1 == kept && !change->truncate)
            apply(inode, change, 0, (size_t)prng_below(prng, change->size + 1));
        else
            apply(inode, change, 0, change->size);
    }
    inode->has_error = false;
    if (garbage)
        spoil(inode, old_size, prng);
    inode->changes.count = inode->changed.size = inode->cache.size = 0;
    buf_put(&inode->cache, inode->platter.data, inode->platter.size);
}

static void lose_names(struct inode *dir, struct prng *prng)
{
    inode_settle_names(dir, (size_t)prng_below(prng, dir->renamings.count + 1));
    map_free(&dir->names);
    struct str name;
    struct inode *inode;
    for (size_t at = 0; map_next_key(&dir->platter_names, &at, &name, &inode);)
        map_put_str(&dir->names, name, inode);
}

void sim_disk_power_off(struct sim_disk *disk, struct prng *prng, bool garbage)
{
    disk->reboots++;
    disk->last_dir = NULL;
    for (struct inode *inode = disk->all; inode; inode = inode->next)
        if (inode->is_dir)
            lose_names(inode, prng);
        else
            lose_file(inode, prng, garbage);
}

void sim_disk_write_back(struct sim_disk *disk)
{
    for (struct inode *inode = disk->all; inode; inode = inode->next)
        if (inode->is_dir)
            inode_settle_names(inode, SIZE_MAX);
        else
            inode_sync(inode);
}
