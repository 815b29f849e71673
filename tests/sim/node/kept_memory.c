/* kept_memory.c - see kept_memory.h. */
#include "tests/sim/node/kept_memory.h"

#include "tests/sim/world.h"

enum { REGION_SIZE = 16384 };

struct kept_region {
    struct kept_region *next;
    struct uuid name; /* Zero: it was removed. */
    uint32_t boots;   /* Of the machine, when it was made. */
    size_t size;
    _Alignas(int64_t) uint8_t data[REGION_SIZE];
};

static struct machine *machine_of(struct env *env)
{
    return container_of(env, struct process, env)->machine;
}

static struct kept_region *find(const struct machine *machine, struct uuid name)
{
    for (struct kept_region *region = machine->kept; region; region = region->next)
        if (uuid_eq(region->name, name) && region->boots == machine->boots)
            return region;
    return NULL;
}

static bool grow(struct env *env, struct uuid name, size_t size, struct kept_memory *memory)
{
    struct machine *machine = machine_of(env);
    struct kept_region *region = find(machine, name);
    if (size > REGION_SIZE)
        return false;

    if (!region) {
        region = mem_zalloc(sizeof *region);
        region->next = machine->kept;
        region->name = name;
        region->boots = machine->boots;
        machine->kept = region;
    }

    if (size > region->size)
        region->size = size;
    *memory = (struct kept_memory){region->data, region->size};
    return true;
}

static void remove_region(struct env *env, struct uuid name)
{
    struct kept_region *region = find(machine_of(env), name);
    if (region)
        region->name = UUID_ZERO;
}

const struct kept_memory_ops sim_kept_memory_ops = {grow, remove_region};

void sim_kept_memory_free(struct machine *machine)
{
    while (machine->kept) {
        struct kept_region *region = machine->kept;
        machine->kept = region->next;
        mem_free(region);
    }
}
