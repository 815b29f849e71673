/*
 * quorum_voters.c - a node's voters are those that its log names (R14); see quorum.h.
 *
 * The other checkers count majorities among those. Only where the log names none do they take the node's.
 */
#include "protocol/record_iter.h"
#include "tests/sim/quorum/quorum.h"

static bool decode_seats(const struct record *record, struct seats *seats)
{
    if (record->key.size != 4 || get_be16(record->key.data + 2) != CONTROL_VOTERS)
        return false;

    struct arena arena = {0};
    struct cursor in = cursor_of(record->value.data, (size_t)record->value.size);
    void *decoded;
    enum err err = wire_decode(&voters_record_message, 0, &in, &arena, &decoded);
    verify(!err);

    const struct voters_record *voters = decoded;
    verify(voters->voters.count <= MACHINES_MAX);
    seats->count = (size_t)voters->voters.count;
    for (size_t i = 0; i < seats->count; i++)
        seats->list[i] =
            (struct seat){voters->voters.items[i].voter_id, voters->voters.items[i].voter_directory_id};

    arena_free(&arena);
    return true;
}

bool quorum_voters_read(const struct written *written, struct seats *seats)
{
    struct record_batch batch;
    if (batch_view(written->data, (size_t)written->size, &batch) || !(batch.attributes & BATCH_CONTROL))
        return false;

    struct record_iter iter;
    struct record record;
    bool found = false;
    enum err err = record_iter_init(&iter, &batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record))
        found |= decode_seats(&record, seats);

    record_iter_free(&iter);
    return found;
}

/* A leader learns a directory id that the record lacks from that voter's fetch. */
static bool is_same_voter(struct seat logged, struct seat used)
{
    return logged.id == used.id &&
           (uuid_is_zero(logged.directory) || uuid_eq(logged.directory, used.directory));
}

void quorum_voters_check(const struct sight *sight)
{
    const struct written *newest = sight->last->newest;
    struct seats logged, used;
    if (!newest || !newest->voters || !quorum_voters_read(newest->voters, &logged))
        return;

    quorum_seats(sight->raft, &used);
    size_t same = 0;
    for (size_t i = 0; i < logged.count; i++)
        for (size_t k = 0; k < used.count; k++)
            same += is_same_voter(logged.list[i], used.list[k]);

    if (same != logged.count || same != used.count)
        world_fail(sight->world, "R14", "%s has %zu voters, and %zu of them are among the %zu at offset %lld",
                   sight->machine->host, used.count, same, logged.count, (long long)newest->voters->base);
}

void quorum_voters_of(const struct sight *sight, struct seats *seats)
{
    const struct written *newest = sight->last->newest;
    if (!newest || !newest->voters || !quorum_voters_read(newest->voters, seats))
        quorum_seats(sight->raft, seats);
}

void quorum_voters_check_change(const struct sight *sight, const struct written *before,
                                const struct written *next)
{
    struct seats old, new;
    if (quorum_voters_read(before, &old) && quorum_voters_read(next, &new))
        quorum_check_step(sight, &old, &new);
}
