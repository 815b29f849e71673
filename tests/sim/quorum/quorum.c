/*
 * quorum.c - see quorum.h.
 *
 *   R11 one voter is added or removed at a time; a leader that was removed stays only until that is
 *       committed
 */
#include "tests/sim/quorum/quorum.h"

#include "tests/sim/excuses.h"

#include <stdio.h>
#include <stdlib.h>

void quorum_truth_init(struct world *world)
{
    world->truth->quorum = mem_zalloc(sizeof *world->truth->quorum);
}

static void free_all(struct map *map)
{
    void *value;
    for (size_t at = 0; map_next(map, &at, &value);)
        mem_free(value);
    map_free(map);
}

void quorum_truth_free(struct world *world)
{
    struct quorum_truth *truth = world->truth->quorum;
    free_all(&truth->oaths);
    free_all(&truth->written);
    free_all(&truth->sums);
    map_free(&truth->grants);
    vec_free(&truth->leaders);
    if (truth->replayed)
        image_free(truth->replayed);
    mem_free(truth);
}

void quorum_truth_restart(struct world *world, const struct machine *machine)
{
    world->truth->quorum->last[machine->number] = (struct last_turn){0};
}

/* ---- the platters ---- */

/* What follows `name` in a small text; NULL: it is not there. */
static const char *find_field(const struct buf *bytes, const char *name)
{
    size_t size = strlen(name);
    for (size_t at = 0; bytes && at + size <= bytes->size; at++)
        if (bytes->data[at] == (uint8_t)name[0] && memcmp(bytes->data + at, name, size) == 0)
            return (const char *)bytes->data + at + size;
    return NULL;
}

/* A voter whose disk was replaced has promised with the one that lies on the shelf. */
static const struct sim_disk *disk_of(const struct sight *sight, struct seat voter)
{
    const struct machine *machine = &sight->world->machines[voter.id];
    char path[SEGMENT_PATH_MAX], id[UUID_TEXT];
    if (!machine->other_disk.root || uuid_is_zero(voter.directory))
        return &machine->disk;
    snprintf(path, sizeof path, "%s/meta.properties", sight->quorum->log_dirs->metadata_dir->path);
    return find_field(sim_disk_peek(&machine->disk, path), uuid_print(voter.directory, id))
               ? &machine->disk
               : &machine->other_disk;
}

const struct inode *quorum_platter(const struct sight *sight, struct seat voter)
{
    const struct inode *dir = disk_of(sight, voter)->root;
    for (const char *path = sight->quorum->dir; dir && *path;) { /* All nodes call it the same. */
        path += strspn(path, "/");
        struct str name = {path, (int32_t)strcspn(path, "/")};
        dir = map_get_str(&dir->platter_names, name);
        path += name.size;
    }
    return dir;
}

int64_t quorum_platter_says(const struct inode *dir, const char *field)
{
    const struct inode *file = dir ? map_get_str(&dir->platter_names, STR("quorum-state")) : NULL;
    const char *at = file ? find_field(&file->platter, field) : NULL;
    bool whole = at && file->platter.data[file->platter.size - 1] == '}';
    return whole ? strtoll(at + strlen("\":"), NULL, 10) : -1;
}

/* ---- R11: who votes ---- */

void quorum_seats(const struct raft *raft, struct seats *seats)
{
    verify(raft->voters.count <= MACHINES_MAX);
    seats->count = raft->voters.count;
    for (size_t i = 0; i < seats->count; i++)
        seats->list[i] = (struct seat){raft->voters.items[i].id, raft->voters.items[i].directory};
}

static bool has_seat(const struct seats *seats, struct seat voter)
{
    for (size_t i = 0; i < seats->count; i++) {
        struct uuid directory = seats->list[i].directory;
        if (seats->list[i].id == voter.id &&
            (uuid_is_zero(directory) || uuid_is_zero(voter.directory) || uuid_eq(directory, voter.directory)))
            return true;
    }
    return false;
}

/* Majorities of two sets share a voter if only one has come or gone. Another disk is another voter. */
void quorum_check_step(const struct sight *sight, const struct seats *before, const struct seats *now)
{
    size_t changes = 0;
    for (size_t i = 0; i < before->count; i++)
        changes += !has_seat(now, before->list[i]);
    for (size_t i = 0; i < now->count; i++)
        changes += !has_seat(before, now->list[i]);
    if (changes > 1)
        world_fail(sight->world, "R11", "%s lets %zu voters come or go in one step", sight->machine->host,
                   changes);
}

static int64_t set_offset(const struct quorum *quorum)
{
    return quorum->voter_sets.count ? vec_last(&quorum->voter_sets).offset : -1;
}

static void note_names(const struct sight *sight)
{
    for (size_t i = 0; i < sight->quorum->voter_sets.count; i++) {
        const struct voter_set *set = &sight->quorum->voter_sets.items[i];
        for (size_t v = 0; v < set->count; v++)
            quorum_votes_oath(sight->truth, set->voters[v].id, set->voters[v].directory)->named = true;
    }
}

static bool has_new_set(const struct sight *sight)
{
    const struct last_turn *last = sight->last;
    return !last->seen || last->set_offset != set_offset(sight->quorum) ||
           last->log_cuts != sight->quorum->log->cuts ||
           last->snapshot.offset != sight->quorum->snapshot.offset;
}

static void watch_sets(const struct sight *sight)
{
    const struct quorum *quorum = sight->quorum;
    const struct raft *raft = sight->raft;
    const struct history *history = &sight->world->truth->metadata;
    struct last_turn *last = sight->last;
    const char *host = sight->machine->host;
    bool leads = raft->role == RAFT_LEADER;
    if (has_new_set(sight) || (leads && last->role != RAFT_LEADER)) {
        struct seats before = last->seats;
        quorum_seats(raft, &last->seats);
        if (leads && last->role == RAFT_LEADER)
            quorum_check_step(sight, &before, &last->seats);
    }
    /* Voters come and go one at a time, so all sets but the last one are committed, or that of the file. */
    size_t sets = quorum->voter_sets.count;
    int64_t before = sets > 1 ? quorum->voter_sets.items[sets - 2].offset : 0;
    if (before > 0 && before >= history->end &&
        !excused(history->unseen, "R11: a leader may have committed unseen voter sets"))
        world_fail(sight->world, "R11", "%s has two sets of voters that are not committed", host);
    /* ...and of those that it knows to be committed only the last one still counts. */
    if (sets > 1 && quorum->view->image->next_offset >= raft->high_watermark &&
        quorum->voter_sets.items[1].offset < raft->high_watermark)
        world_fail(sight->world, "R11", "%s remembers %zu sets of voters", host, sets);
    /* The commit may have been the last thing in a turn. */
    bool overdue = leads && set_offset(quorum) < raft->high_watermark &&
                   !has_seat(&last->seats, (struct seat){sight->machine->number, raft->config.directory});
    if (overdue && last->overdue)
        world_fail(sight->world, "R11", "%s goes on leading a quorum that has voted it out", host);
    last->overdue = overdue;
}

/* ---- the turn ---- */

static struct sight sight_of(struct world *world, const struct machine *machine, const struct quorum *quorum)
{
    struct quorum_truth *truth = world->truth->quorum;
    return (struct sight){world, truth, machine, quorum, &quorum->raft, &truth->last[machine->number]};
}

void quorum_watch_before(struct world *world, const struct machine *machine, const struct quorum *quorum)
{
    struct sight sight = sight_of(world, machine, quorum);
    if (has_new_set(&sight)) {
        note_names(&sight);
        sight.last->awake_ms = process_now_ms(machine->process);
    }
    quorum_votes_watch(&sight);
    quorum_log_watch(&sight);
}

void quorum_watch_after(struct world *world, const struct machine *machine, const struct quorum *quorum)
{
    struct sight sight = sight_of(world, machine, quorum);
    const struct raft *raft = &quorum->raft;
    struct last_turn *last = sight.last;
    watch_sets(&sight);
    quorum_votes_time_writes(&sight);
    quorum_image_watch(&sight);
    last->seen = true;
    last->role = raft->role;
    last->durable = raft->durable;
    last->unsaved = raft->save;
    last->watermark = raft->high_watermark;
    last->deadline_ms = raft->deadline_ms;
    last->gone_until_ms = raft->gone_until_ms;
    last->set_offset = set_offset(quorum);
    last->log_end = quorum->log->end_offset;
    last->log_cuts = quorum->log->cuts;
    last->snapshot = quorum->snapshot;
    last->decides = quorum->controller != NULL;
}
