/* freeing.c - see freeing.h. */
#include "broker/base/metadata/freeing.h"

#include "broker/base/metadata/large.h"
#include "common/job_lanes.h"
#include "common/mem.h"

struct freeing {
    struct job job;
    struct image *image;
};

/* Other images may share its topics, and only the loop may change their reference counts. */
static void do_nothing(struct job *job)
{
    (void)job;
}

static void free_image(struct job *job)
{
    struct freeing *freeing = container_of(job, struct freeing, job);
    image_free(freeing->image);
    mem_free(freeing);
}

void image_free_soon(struct env *env, struct image *image)
{
    if (!image_is_large(image)) {
        image_free(image);
        return;
    }

    struct freeing *freeing = mem_alloc(sizeof *freeing);
    *freeing = (struct freeing){.job = {.work = do_nothing, .done = free_image, .lane = &job_lane_cpu},
                                .image = image};
    env->ops->submit(env, &freeing->job);
}
