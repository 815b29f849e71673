/*
 * rebalance_disks.c - how much a broker's disks can take, and which of them gets a replica; see rebalance.h.
 *
 * A broker puts a new replica into the directory with the fewest, because it does not know the size to come.
 * So the command names the directory wherever a broker has several disks.
 */
#include "broker/tools/cli/rebalance.h"
#include "common/minmax.h"

void rebalance_add_dir(struct carrier *carrier, const struct describe_log_dirs_response_result *dir)
{
    struct open_dir *added = &carrier->dirs[carrier->dir_count++];
    int64_t room = balance_disk_room(dir->total_bytes, dir->usable_bytes);
    *added = (struct open_dir){.described = dir, .disk = added, .room = room};

    for (struct open_dir *other = carrier->dirs; other < added; other++)
        if (balance_is_same_disk(other->described->total_bytes, other->described->usable_bytes,
                                 dir->total_bytes, dir->usable_bytes)) {
            added->disk = other->disk;
            added->disk->room = min_of(room, added->disk->room);
            return;
        }
    carrier->disk_count++;
}

int64_t rebalance_capacity(const struct carrier *carrier)
{
    int64_t bytes = 0;
    for (const struct open_dir *dir = carrier->dirs; dir < carrier->dirs + carrier->dir_count; dir++) {
        if (dir->described->total_bytes <= 0)
            return 0;
        if (dir->disk == dir)
            bytes += dir->described->total_bytes;
    }
    return bytes;
}

static struct open_dir *emptiest_dir(const struct carrier *carrier)
{
    struct open_dir *best = carrier->dirs;
    for (struct open_dir *dir = best; dir < carrier->dirs + carrier->dir_count; dir++)
        if (dir->disk->room > best->disk->room || (dir->disk == best->disk && dir->added < best->added))
            best = dir;
    return best;
}

/* A replica cannot be split, so on each further disk the size of the largest one may stay unused. */
int64_t rebalance_room(const struct carrier *carrier, int64_t largest_bytes)
{
    const struct open_dir *best = emptiest_dir(carrier)->disk;
    int64_t room = best->room;
    for (const struct open_dir *dir = carrier->dirs; dir < carrier->dirs + carrier->dir_count; dir++)
        if (dir->disk == dir && dir != best && dir->room > largest_bytes)
            room += dir->room - largest_bytes;
    return room;
}

static int choose_dir(struct rebalance *it, struct carrier *carrier, int32_t index)
{
    struct carried *carried = &it->carried.items[index];
    struct open_dir *dir = emptiest_dir(carrier);
    dir->disk->room -= it->partitions.items[index].size;
    dir->added++;

    struct alter_replica_log_dirs_request_topic topic = {carried->topic, {&carried->partition, 1}};
    struct alter_replica_log_dirs_request_dir wanted = {dir->described->log_dir, {&topic, 1}};
    const struct alter_replica_log_dirs_response *response =
        client_must_ask(it->client, carrier->id, API_ALTER_REPLICA_LOG_DIRS, 2,
                        &(struct alter_replica_log_dirs_request){{&wanted, 1}}, &it->arena);

    /* The broker has no such replica yet, and remembers the directory. */
    int16_t error = client_first(client_first(response->results)->partitions)->error_code;
    return error != KE_REPLICA_NOT_AVAILABLE &&
           client_complain("cannot choose the log directory for", carried->topic, error, STR_NULL);
}

int rebalance_choose_dirs(struct rebalance *it)
{
    for (int32_t i = 0; i < it->balance.partition_count; i++) {
        const struct balance_partition *partition = &it->balance.partitions[i];
        struct id_list added = rebalance_without(&partition->after, &partition->before);
        for (int32_t r = 0; r < added.count; r++) {
            struct carrier *carrier = &it->carriers.items[added.ids[r]];
            if (carrier->disk_count > 1 && choose_dir(it, carrier, i))
                return 1;
        }
    }
    return 0;
}
