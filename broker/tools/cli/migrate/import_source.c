/* import_source.c - Kafka's directories: whose they are, that no process uses them, what they hold; see
 * import.h. */
#define _GNU_SOURCE
#include "broker/tools/cli/migrate/import.h"

#include "broker/shell/config_file.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/terminal.h"
#include "common/config_dirs.h"
#include "common/siphash.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- the directories ---- */

static bool add_dir(struct import *import, const char *key, struct str path, bool data, bool metadata)
{
    const char *found = import_config_find(import, key, path);
    struct import_dir *dir = NULL;
    if (!found)
        return false;
    found = import_resolve(&import->arena, found);
    if (strlen(found) > IMPORT_DIR_MAX) {
        findings_refuse(&import->findings, "%s: the path is longer than %d bytes: %s", key, IMPORT_DIR_MAX,
                        found);
        return false;
    }
    for (size_t i = 0; i < import->dirs.count; i++)
        dir = strcmp(import->dirs.items[i].source, found) == 0 ? &import->dirs.items[i] : dir;
    dir = dir ? dir : vec_add(&import->dirs);
    dir->source = found;
    dir->has_data |= data;
    dir->has_metadata |= metadata;
    return true;
}

/* A node that is only a controller uses just the directory of its metadata. */
static bool list_dirs(struct import *import)
{
    const char *key = config_given(&import->config, "log.dirs") ? "log.dirs" : "log.dir";
    const char *apart = config_given(&import->config, "metadata.log.dir");
    bool good = true, metadata = !apart;
    struct str item;

    const char *list = config_log_dirs(&import->config);
    if (!list && strcmp(import->direction->source, "Kafka") != 0) {
        findings_refuse(&import->findings, NO_LOG_DIRS_TEXT);
        return false;
    }

    for (const char *at = list ? list : KAFKA_DEFAULT_LOG_DIR; list_next(&at, &item); metadata = false)
        if (import->roles.broker || metadata)
            good &= add_dir(import, key, item, import->roles.broker, metadata);
    if (apart)
        good &= add_dir(import, "metadata.log.dir", str_of(apart), false, true);
    if (good && import->dirs.count == 0)
        findings_refuse(&import->findings, "%s names no directory", key);
    return good && import->dirs.count > 0;
}

/* The descriptor stays open: a Kafka that starts during the import cannot get its lock. */
bool import_source_check_lock(struct import *import, const struct import_dir *dir)
{
    const char *path = arena_printf(&import->arena, "%s/.lock", dir->source).data;
    struct flock whole = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return errno == ENOENT || import_failed(import, "read", path);
    bool held = fcntl(fd, import->dry_run ? F_GETLK : F_SETLK, &whole) == 0
                    ? import->dry_run && whole.l_type != F_UNLCK
                    : errno == EAGAIN || errno == EACCES;
    if (held)
        findings_refuse(&import->findings,
                        "%s is running: a process holds %s. Stop it, then run the %s again",
                        import->direction->source, path, import->direction->command);
    return !held;
}

static struct str property(const struct draft *draft, const char *name)
{
    const struct draft_line *line = draft_last(draft, str_of(name));
    return line ? line->value : STR("");
}

static const char *identity_fault(struct import *import, struct import_dir *dir, const struct draft *draft)
{
    struct arena *arena = &import->arena;
    struct str cluster = property(draft, "cluster.id"), id = property(draft, "directory.id");
    int32_t node;
    if (str_is(property(draft, "version"), "0"))
        return "is that of a broker in ZooKeeper mode (version=0), which cannot be imported. Move that "
               "cluster "
               "with `cairn mirror`, or migrate it to KRaft first";
    if (cluster.size == 0 && id.size > 0)
        return "has no cluster.id, so this node has never been part of a cluster and has no metadata";
    if (!str_is(property(draft, "version"), "1") || !item_number(property(draft, "node.id"), &node) ||
        cluster.size == 0 || strpbrk(cluster.data, "\r\n"))
        return "is corrupt: it needs version=1, node.id and cluster.id";
    if (node != import->node_id)
        return arena_printf(arena, "belongs to node %d, but node.id is %d", node, import->node_id).data;
    if (import->cluster_id && !str_is(cluster, import->cluster_id))
        return arena_printf(arena, "has cluster id %s, but another directory has %s", cluster.data,
                            import->cluster_id)
            .data;
    import->cluster_id = arena_str(arena, cluster).data;
    if (id.size > 0 && !uuid_parse(id, &dir->id))
        return "is corrupt: directory.id is not a valid ID";
    if (!uuid_parse(property(draft, "cairn.quorum.directory.id"), &dir->quorum_id))
        dir->quorum_id = UUID_ZERO;
    for (const struct import_dir *other = import->dirs.items; id.size > 0 && other < dir; other++)
        if (uuid_eq(other->id, dir->id))
            return arena_printf(arena, "has the same directory.id as %s: one is a copy of the other",
                                other->source)
                .data;
    if (id.size == 0) { /* Kafka 3.6 and older wrote none. A repeated import must choose the same. */
        uint64_t hash[2];
        siphash128((const uint64_t[2]){(uint64_t)node, (uint64_t)(dir - import->dirs.items)}, cluster.data,
                   (size_t)cluster.size, hash);
        dir->id = uuid_make((const uint8_t *)hash);
    }
    return NULL;
}

static bool read_identity(struct import *import, struct import_dir *dir)
{
    const char *path = arena_printf(&import->arena, "%s/meta.properties", dir->source).data;
    struct buf text = {0}, why = {0};
    struct draft draft = {0};
    if (access(path, F_OK) != 0 && errno == ENOENT) {
        buf_printf(&why,
                   "%s is missing, so %s has not used this directory. Check log.dirs and metadata.log.dir, "
                   "and that the disk is mounted",
                   path, import->direction->source);
    } else if (!config_file_read(path, &text, &why)) {
        draft_add_file(&draft, path, (struct str){(char *)text.data, (int32_t)text.size});
        const char *fault = identity_fault(import, dir, &draft);
        if (fault)
            buf_printf(&why, "%s %s", path, fault);
    }
    bool good = why.size == 0;
    if (!good)
        findings_refuse(&import->findings, "%.*s", BUF_ARG(why));
    draft_free(&draft);
    buf_free(&text);
    buf_free(&why);
    return good;
}

bool import_source_open(struct import *import)
{
    bool good = list_dirs(import), stopped = true;
    for (size_t i = 0; good && i < import->dirs.count; i++) {
        stopped = stopped && import_source_check_lock(import, &import->dirs.items[i]);
        good = read_identity(import, &import->dirs.items[i]);
    }
    return good && (stopped || import->dry_run); /* A dry run lists the rest while Kafka still serves. */
}

/* ---- their files ---- */

static bool add_fingerprint(struct import *import, struct import_dir *dir, enum import_entry kind,
                            const char *name, const struct stat *found)
{
    const uint64_t key[2] = {(uint64_t)found->st_size,
                             (uint64_t)found->st_mtim.tv_sec * 1000000000 + (uint64_t)found->st_mtim.tv_nsec};
    uint64_t hash[2];
    (void)import;
    siphash128(key, name, strlen(name), hash);
    dir->fingerprint += kind == ENTRY_LEFT ? 0 : hash[0];
    return true;
}

static bool survey_entry(struct import *import, struct import_dir *dir, enum import_entry kind,
                         const char *name, const struct stat *found)
{
    char source[PATH_MAX], target[PATH_MAX];
    snprintf(source, sizeof source, "%s/%s", dir->source, name);
    snprintf(target, sizeof target, "%s/%s", dir->target, name);
    add_fingerprint(import, dir, kind, name, found);
    if (kind == ENTRY_LEFT) {
        findings_differ(&import->findings, "%s is not carried: it is no part of a replica that Kafka serves",
                        source);
        return true;
    }
    struct stat earlier;
    bool exists = import->has_target && lstat(target, &earlier) == 0;
    dir->name_count += !exists;
    if (kind == ENTRY_PARTITION) {
        import->replica_count++;
        return true;
    }
    if (access(source, R_OK) != 0 && errno != ENOENT)
        return import_failed(import, "read", source);
    int64_t allocated = found->st_blocks * 512, replaced = exists ? earlier.st_blocks * 512 : 0;
    import->bytes += found->st_size;
    /* A file system that compresses may hold more in fewer blocks. Only indexes are known to be sparse. */
    int64_t needed = text_ends_with(name, "index") && allocated < found->st_size ? allocated : found->st_size;
    if (!(exists && import_copy_is_done(target, found)) && needed > replaced)
        dir->needed_bytes += needed - replaced;
    if (!dir->sample && found->st_size > 0)
        dir->sample = arena_str(&import->arena, str_of(source)).data;
    if (import->direction->check_file)
        import->direction->check_file(import, dir, name);
    if (import_progress_is_due(import)) {
        char size[SIZE_TEXT];
        fprintf(stderr, "Examined %s", size_print(import->bytes, size));
        fflush(stderr);
    }
    return true;
}

static bool has_replica(const struct import *import, const struct topic *topic, int32_t index)
{
    for (size_t i = 0; i < import->dirs.count; i++) {
        char path[PATH_MAX];
        snprintf(path, sizeof path, "%s/%s-%d", import->dirs.items[i].source, topic->name, index);
        if (import->dirs.items[i].has_data && access(path, F_OK) == 0)
            return true;
    }
    return false;
}

/* After a clean shutdown the controller would let an empty replica lead, and the others truncate to it. */
static void check_replicas(struct import *import)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&import->plan.image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            if (!meta_counts_on(&topic->partitions[i], import->node_id) || has_replica(import, topic, i))
                continue;
            import->lacks_replicas = true;
            findings_differ(
                &import->findings,
                "replica %s-%d is in none of the log directories, so it starts empty, and this broker "
                "starts as after a crash",
                topic->name, i);
        }
}

void import_source_survey(struct import *import)
{
    bool good = true;
    for (size_t i = 0; good && i < import->dirs.count; i++)
        good = import_walk(import, &import->dirs.items[i], survey_entry);

    if (isatty(STDERR_FILENO))
        terminal_erase_line();
    import->progress_ms = 0;

    if (good && import->plan.image && import->roles.broker)
        check_replicas(import);
}

bool import_source_is_unchanged(struct import *import)
{
    for (size_t i = 0; i < import->dirs.count; i++) {
        struct import_dir again = import->dirs.items[i];
        again.fingerprint = 0;
        if (!import_source_check_lock(import, &again) || !import_walk(import, &again, add_fingerprint))
            return false;
        if (again.fingerprint != import->dirs.items[i].fingerprint) {
            findings_refuse(&import->findings,
                            "%s changed during the %s. Make sure that %s stays stopped, then run it again",
                            again.source, import->direction->command, import->direction->source);
            return false;
        }
    }
    return true;
}
