/* garbage.c - renamed segments and replica directories are removed on background threads; see replicas.h. */
#include "broker/core/replica/replicas.h"

#include <stdio.h>

struct removal {
    struct job job; /* First. */
    struct replicas *replicas;
    char *path;
    enum err err;
};

struct names {
    VEC(char *) list;
};

static void take_name(void *context, const char *name)
{
    vec_push(&((struct names *)context)->list, mem_copy_text(name, strlen(name)));
}

static void remove_work(struct job *job)
{
    struct removal *removal = (struct removal *)(void *)job;
    struct disk *disk = removal->replicas->env->disk;
    struct names names = {0};
    /* A partition's directory has files only. */
    removal->err = disk->ops->list(disk, removal->path, take_name, &names);
    if (!removal->err) /* Or a power failure could give it its old name back, with half of its files. */
        removal->err = plog_sync_parent(disk, removal->path);
    for (size_t i = 0; i < names.list.count && !removal->err; i++) {
        char path[SEGMENT_PATH_MAX + 256];
        snprintf(path, sizeof path, "%s/%s", removal->path, names.list.items[i]);
        removal->err = disk->ops->remove(disk, path);
    }
    vec_free_with_items(&names.list);
    if (!disk->ops->remove(disk, removal->path))
        removal->err = OK;
}

/* What cannot be removed for another reason than want of a descriptor is tried again at the next start. */
static void remove_done(struct job *job)
{
    enum { AGAIN_MS = 10000 };
    struct removal *removal = (struct removal *)(void *)job;
    if (err_may_pass(removal->err))
        replicas_remove_later(removal->replicas, removal->path, AGAIN_MS);
    mem_free(removal->path);
    mem_free(removal);
}

struct posted_garbage {
    struct job job;
    struct replicas *replicas;
    struct garbage garbage;
};

static void on_posted(struct job *job)
{
    struct posted_garbage *posted = container_of(job, struct posted_garbage, job);
    vec_push(&posted->replicas->garbage, posted->garbage);
    mem_free(posted);
}

void replicas_remove_later(struct replicas *replicas, const char *path, int64_t delay_ms)
{
    struct garbage garbage = {mem_copy_text(path, strlen(path)), env_now(replicas->env) + span_of(delay_ms)};
    if (!loops_on_data_loop(replicas->loops)) {
        vec_push(&replicas->garbage, garbage);
        return;
    }

    struct posted_garbage *posted = mem_alloc(sizeof *posted);
    *posted = (struct posted_garbage){{.done = on_posted}, replicas, garbage};
    loop_post(replicas->loops->at[env_current_loop(replicas->env)], CONTROL_LOOP, &posted->job);
}

/* One for each disk, and not that of its flushes. */
static const void *removal_lane(const struct replicas *replicas, const char *path)
{
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        const struct log_dir *dir = replicas->dirs.items[i];
        size_t size = strlen(dir->path);
        if (strncmp(path, dir->path, size) == 0 && path[size] == '/')
            return &dir->id;
    }
    return &replicas->garbage;
}

void replicas_remove_garbage(struct replicas *replicas, int64_t now)
{
    size_t kept = 0;
    for (size_t i = 0; i < replicas->garbage.count; i++) {
        struct garbage *garbage = &replicas->garbage.items[i];
        if (garbage->due_ms > now) {
            replicas->garbage.items[kept++] = *garbage;
            continue;
        }
        struct removal *removal = mem_zalloc(sizeof *removal);
        /* With a topic a thousand of them come at once. */
        removal->job = (struct job){
            .work = remove_work, .done = remove_done, .lane = removal_lane(replicas, garbage->path)};
        removal->replicas = replicas;
        removal->path = garbage->path;
        replicas->env->ops->submit(replicas->env, &removal->job);
    }
    replicas->garbage.count = kept;
}
