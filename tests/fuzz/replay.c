/*
 * replay.c - runs every target on the inputs that are kept for it: replay FOLDER
 *
 * Each input is taken as it is and with a few hundred small damages, which are the same every time. The
 * inputs are shared out among a process for each core.
 */
#include "common/prng.h"
#include "tests/fuzz/fuzz.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { INPUT_MAX = 64 * 1024, DAMAGES = 200 };

static size_t damage(struct prng *prng, uint8_t *data, size_t size)
{
    for (uint64_t changes = 1 + prng_below(prng, 4); changes > 0 && size > 0; changes--) {
        size_t at = (size_t)prng_below(prng, size);
        switch (prng_below(prng, 5)) {
        case 0: data[at] ^= (uint8_t)(1 << prng_below(prng, 8)); break;
        case 1: data[at] = (uint8_t)prng_next(prng); break;
        case 2: data[at] = prng_below(prng, 2) ? 0xff : 0x7f; break;
        case 3: size = at; break;
        case 4: memmove(data + at, data + at / 2, size - at); break;
        }
    }
    return size;
}

/* A heap block of just that size, so that a sanitizer sees each byte too many. */
static void run(const struct fuzz_target *target, const uint8_t *data, size_t size)
{
    uint8_t *copy = mem_copy(data, size);
    target->run(copy, size);
    mem_free(copy);
}

static bool replay(const struct fuzz_target *target, const char *path)
{
    static uint8_t data[INPUT_MAX], damaged[INPUT_MAX];
    FILE *file = fopen(path, "rb");
    if (!file)
        return false;
    size_t size = fread(data, 1, sizeof data, file);
    fclose(file);
    fprintf(stderr, "%s\n", path);
    run(target, data, size);
    struct prng prng = {size};
    const char *asked = getenv("DAMAGES"); /* For a quicker run. */
    for (long i = 0; i < (asked ? strtol(asked, NULL, 10) : DAMAGES); i++) {
        memcpy(damaged, data, size);
        run(target, damaged, damage(&prng, damaged, size));
    }
    return true;
}

/* One in `shares` of a target's inputs. false: it has none at all. */
static bool replay_share(const char *root, const struct fuzz_target *target, long share, long shares)
{
    char folder[512], path[1024];
    snprintf(folder, sizeof folder, "%s/%s", root, target->name);
    DIR *dir = opendir(folder);
    long inputs = 0;
    bool good = dir != NULL;
    for (struct dirent *entry; good && (entry = readdir(dir));) {
        snprintf(path, sizeof path, "%s/%s", folder, entry->d_name);
        if (entry->d_name[0] != '.' && inputs++ % shares == share)
            good = replay(target, path);
    }
    if (dir)
        closedir(dir);
    return good && inputs > 0;
}

static bool replay_all(const char *root, const struct fuzz_target *target)
{
    long shares = sysconf(_SC_NPROCESSORS_ONLN), good = 0;
    for (long share = 0; share < shares; share++)
        if (fork() == 0)
            exit(!replay_share(root, target, share, shares));
    for (int status; wait(&status) > 0;)
        good += status == 0;
    if (good < shares)
        fprintf(stderr, "FAILED: %s\n", target->name);
    return good == shares;
}

int main(int argc, char **argv)
{
    size_t good = 0;
    for (size_t i = 0; argc == 2 && i < fuzz_target_count; i++)
        good += replay_all(argv[1], &fuzz_targets[i]);
    printf("%zu passed, %zu failed\n", good, fuzz_target_count - good);
    return good < fuzz_target_count;
}
