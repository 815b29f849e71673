/* nudges.c - see nudges.h. */
#include "broker/base/net/nudges.h"

enum { LOOK_MS = 100 }; /* To look is a system call, and answers can be many. */

static void count_losses(struct nudges *nudges, struct socket *socket)
{
    uint32_t losses = socket->ops->losses(socket);
    int64_t paid = nudges->paid + (int64_t)(int32_t)(losses - nudges->losses) * NUDGES_A_LOSS;
    nudges->paid = paid < 0 ? 0 : paid < NUDGES_SAVED_MAX ? (int)paid : NUDGES_SAVED_MAX;
    nudges->losses = losses;
}

int64_t nudges_due_ms(struct nudges *nudges, struct socket *socket, int64_t now_ms)
{
    if (socket->ops->losses && now_ms - nudges->looked_ms >= LOOK_MS) {
        count_losses(nudges, socket);
        nudges->looked_ms = now_ms;
    }
    bool may = nudges->paid > 0 && nudges->in_vain < NUDGES_IN_VAIN_MAX;
    return may ? now_ms + NUDGE_MS + nudges->in_vain : INT64_MAX;
}

void nudges_note_sent(struct nudges *nudges)
{
    nudges->paid--;
    nudges->unanswered++;
    nudges->in_vain++;
}

bool nudges_note_answer(struct nudges *nudges)
{
    if (nudges->unanswered == 0)
        return false;
    nudges->unanswered--;
    return true;
}

void nudges_note_end(struct nudges *nudges)
{
    *nudges = (struct nudges){.paid = nudges->paid};
}
