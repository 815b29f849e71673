/*
 * seekers.c - whoever asks where something is, while that may be about to change.
 *
 * WHY SOME WAIT. Clients ask as soon as they have lost a leader or a coordinator, and that is before the
 * cluster has another one. Who is sent back to the dead one then asks again after half a second or more. So
 * an answer that is likely to be wrong in a moment waits for that moment. All others leave at the end of the
 * turn, when everything is known that came along with the question.
 *
 * Nobody gets the next answer before he has taken what there is for him already.
 */
#include "broker/front/api/common/seekers.h"

#include "broker/core/replication/replication.h"

struct seeker {
    struct list link; /* First: in common->seekers. */
    struct request *request;
    const struct seeking *what;
    int64_t until_ms; /* 0: nobody has looked yet. */
    int64_t seen;     /* How much metadata there was when somebody did. */
};

void seek(struct api_common *common, struct request *request, const struct seeking *what)
{
    struct seeker *seeker = arena_zalloc(&request->arena, sizeof *seeker);
    seeker->request = request;
    seeker->what = what;
    list_push(&common->seekers, &seeker->link);
}

static void on_timeout(struct timer *timer)
{
    (void)timer; /* That there is a turn is enough. */
}

static bool must_wait(struct api_common *common, struct seeker *seeker)
{
    int64_t now = env_now(common->runtime->env), seen = seeker->seen;
    if (seeker->until_ms && now >= seeker->until_ms)
        return false;
    seeker->seen = __atomic_load_n(&common->view->image->next_offset, __ATOMIC_RELAXED);
    /* To look is dear for who asks for all topics: not again before there is news. */
    if (seeker->until_ms && seeker->seen == seen && !seeker->what->restless &&
        fetchers_miss_any(common->replication))
        return true;
    if (seeker->what->is_settled(seeker->request))
        return false;
    if (!seeker->until_ms) {
        seeker->until_ms = now + seeker->what->patience_ms;
        seeker->request->timer.fire = on_timeout;
        timer_set(&common->runtime->timers, &seeker->request->timer, seeker->until_ms);
    }
    return true;
}

void seekers_settle(struct api_common *common)
{
    for (struct list *link = common->seekers.next, *next; link != &common->seekers; link = next) {
        struct seeker *seeker = (struct seeker *)(void *)link;
        struct request *request = seeker->request;
        struct list *before = link->prev;
        bool gone = request->conn == NULL;
        next = link->next;
        if (!gone && (request_is_early(request) || must_wait(common, seeker)))
            continue;
        list_unlink(link);
        if (gone)
            request_abort(request);
        else
            seeker->what->answer(request);
        next = before->next; /* It may have to wait for something else now, behind all others. */
    }
}

void seekers_free(struct api_common *common)
{
    while (!list_empty(&common->seekers)) {
        struct seeker *seeker = (struct seeker *)(void *)common->seekers.next;
        list_unlink(&seeker->link);
        request_abort(seeker->request);
    }
}
