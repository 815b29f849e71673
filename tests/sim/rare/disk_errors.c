/*
 * disk_errors.c - single disk operations fail in a running cluster; see rare.h.
 *
 * Nearly all operations are appends and reads, so an error at a random one would seldom meet a truncation or
 * the end of a move. An operation's kind is therefore what it does, the name of its file without numbers, and
 * the same of the operation before it. The n-th of a kind fails with a chance that falls as 1/n.
 *
 * It fails with an I/O error, or for lack of space or of descriptors, alone or with the next few. No such
 * error loses data, as syncs are left to FAULT_SYNC. A node may exit after an I/O error, so there is none
 * while faults.h lets no process die. A node that has given up a log directory is soon restarted.
 */
#include "common/crc32c.h"
#include "tests/sim/broker.h"
#include "tests/sim/faults.h"
#include "tests/sim/rare/rare.h"

enum { FIRST_ONE_IN = 6, BURST_MAX = 4, REST_US = 1000000, REPAIR_US = 3000000 };

static uint32_t operation_of(const char *what, const char *path)
{
    const char *name = strrchr(path, '/');
    const char *suffix = strrchr(path, '.');
    bool is_in_move = strstr(path, "-future"), is_metadata = strstr(path, METADATA_TOPIC);
    uint32_t sum = crc32c(2U * is_in_move + is_metadata, what, strlen(what));

    /* A directory that is moved, deleted or set aside has a random id between its last dot and dash. */
    if (suffix && name && suffix > name)
        name = strchr(suffix, '-') ? strrchr(suffix, '-') : suffix;
    for (; name && *name; name++)
        if (*name < '0' || *name > '9')
            sum = crc32c(sum, name, 1);
    return sum;
}

/* Returns how often this kind has run, including this time. */
static uint64_t count_operation(struct rare *self, int machine, uint32_t operation)
{
    int64_t kind = (int64_t)((uint64_t)self->last_operation[machine] << 32 | operation);
    uintptr_t count = (uintptr_t)map_get_int(&self->operations, kind) + 1;

    self->last_operation[machine] = operation;
    map_put_int(&self->operations, kind, (void *)count);
    return count;
}

/* As faults_may_kill(), which cannot look at a node in the middle of its turn. */
static bool may_exit(const struct world *world)
{
    for (int i = 1; i <= world->plan.nodes; i++)
        if (world->machines[i].power_fuse)
            return false;
    return !world->fragile && world->truth->rot.machine == 0;
}

static void begin_burst(struct rare *self, int machine, int needs)
{
    struct world *world = self->world;
    do
        self->burst_kind = (enum flaw_kind)(FLAW_DEVICE + rare_draw(world, FLAW_KINDS - FLAW_DEVICE));
    while (!(needs >> self->burst_kind & 1));

    self->failing = machine;
    self->errors_left = rare_draw(world, 2) ? 1 : 1 + (int)rare_draw(world, BURST_MAX);
    self->next_error_us = world->now_us + 1 + (int64_t)rare_draw(world, REST_US);
}

static enum flaw_kind choose(struct flaw *flaw, const char *what, const char *path, int needs)
{
    static const char *const causes[FLAW_KINDS] = {"", "an I/O error", "no space", "no descriptor"};
    struct machine *machine = container_of(flaw, struct machine, flaw);
    struct world *world = machine->world;
    const struct process *process = machine->process;
    bool is_by_checker = process->current_loop == ENV_NO_LOOP && !process->is_working;
    bool is_sync = strcmp(what, "sync") == 0 || strcmp(what, "sync_all") == 0;
    if (world->mended || process->dead || is_by_checker || is_sync)
        return FLAW_NONE;

    struct rare *self = world->rare;
    uint64_t count = count_operation(self, machine->number, operation_of(what, path));
    if (world->now_us >= self->next_error_us) {
        if (rare_draw(world, FIRST_ONE_IN * count))
            return FLAW_NONE;
        begin_burst(self, machine->number, needs);
    }

    enum flaw_kind kind = self->burst_kind;
    if (self->failing != machine->number || !self->errors_left || !(needs >> kind & 1) || !may_exit(world))
        return FLAW_NONE;

    self->errors_left--;
    machine->process->disk_errors |= 1U << kind;
    world_say(world, "--- %s fails to %s %s: %s", machine->host, what, path, causes[kind]);
    rare_exercise(world, WITH_DISK_ERRORS);
    return kind;
}

static bool had_io_error(const struct machine *machine)
{
    return machine->process->disk_errors >> FLAW_DEVICE & 1;
}

bool disk_errors_explain_exit(const struct machine *machine, bool runs)
{
    return runs ? had_io_error(machine) : machine->process->disk_errors != 0;
}

static bool has_failed_dir(const struct node *node)
{
    for (size_t i = 0; i < node->log_dirs.dirs.count; i++)
        if (node->log_dirs.dirs.items[i]->failed)
            return true;
    return false;
}

static void on_repair(struct timer *timer)
{
    struct world *world = container_of(timer, struct rare, repair)->world;

    for (int i = 1; i <= world->plan.nodes; i++) {
        struct machine *machine = &world->machines[i];
        const struct node *node = broker_node(machine);
        if (node && had_io_error(machine) && has_failed_dir(node)) {
            world_say(world, "--- %s is restarted for its failed log directory", machine->host);
            process_kill(machine);
        }
    }
    timer_set(&world->events, timer, world->now_us + 1 + (int64_t)rare_draw(world, REPAIR_US));
}

void disk_errors_begin(struct rare *self)
{
    struct world *world = self->world;
    if (!plan_has(&world->plan, WITH_DISK_ERRORS))
        return;

    /* Only a process that starts with a flaw can meet one later. */
    for (int i = 1; i <= world->plan.nodes; i++) {
        struct flaw *flaw = &world->machines[i].flaw;
        flaw->choose = choose;
        if (!flaw->kind)
            flaw->kind = FLAW_SCARCE;
    }

    self->repair.fire = on_repair;
    timer_set(&world->events, &self->repair, REPAIR_US);
}
