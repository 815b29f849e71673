/* applying.c - see applying.h. */
#include "broker/core/quorum/applying.h"

#include "broker/base/metadata/large.h"
#include "broker/core/cluster/access_rules.h"
#include "broker/core/cluster/controller_tls.h"
#include "broker/core/cluster/identity.h"
#include "broker/core/cluster/replay.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/replicas.h"

enum { REPLAY_BYTES = 1024 * 1024 };

/* Records are applied with all data loops paused. Raft goes on while they wait for a late one. */
static bool may_apply(struct quorum *quorum)
{
    bool paused = loops_try_pause(quorum->replicas->loops, ALL_LOOPS);
    if (paused)
        quorum->unapplied_ms = 0;
    else if (!quorum->unapplied_ms)
        quorum->unapplied_ms = env_now(quorum->runtime->env) + 1;
    return paused;
}

static void apply_record(void *context, const struct meta_record *record)
{
    struct quorum *quorum = context;
    quorum->hooks.apply(quorum->hooks.owner, record);
    spare_image_apply(quorum, record);
}

static void on_replay_timer(struct timer *timer)
{
    (void)timer; /* The next slice is applied at the end of this loop iteration. */
}

/*
 * A starting follower learns at once that its whole log is committed. It applies one read in each loop
 * iteration, as it would if it had to fetch the records.
 */
static bool waits_for_next_slice(struct quorum *quorum, bool has_applied)
{
    if (quorum->view->acl_rules.known || quorum->raft.role == RAFT_LEADER ||
        !image_is_large(quorum->view->image))
        return false;

    if (has_applied) {
        quorum->replay_timer.fire = on_replay_timer;
        timer_set(&quorum->runtime->timers, &quorum->replay_timer, env_now(quorum->runtime->env) + 1);
    }
    return timer_is_set(&quorum->replay_timer);
}

void quorum_apply_committed(struct quorum *quorum)
{
    struct buf bytes = {0};
    bool any = false, is_cut_short = false;
    while ((!quorum->unapplied_ms || may_apply(quorum)) &&
           quorum->view->image->next_offset < quorum->raft.high_watermark && !quorum->runtime->failed) {
        is_cut_short = waits_for_next_slice(quorum, any);
        if (is_cut_short)
            break;

        struct plog_want want = {quorum->view->image->next_offset, quorum->raft.high_watermark, REPLAY_BYTES,
                                 .whole_batch = true};
        bytes.size = 0;
        enum err err = plog_read_into(quorum->log, &want, &bytes);
        struct record_batch batch;
        for (size_t at = 0; !err && at < bytes.size; at += (size_t)batch.size) {
            err = batch_view(bytes.data + at, bytes.size - at, &batch);
            if (err == ERR_RANGE && at > 0) {
                err = OK;
                break;
            }
            if (!err && !batch_crc_ok(&batch))
                err = ERR_CORRUPT;
            if (!err && !(batch.attributes & BATCH_CONTROL) && !may_apply(quorum))
                break;
            if (!err) {
                quorum->view->decided_ms = batch.max_timestamp;
                err = quorum_replay(quorum->view->image, &batch, apply_record, quorum);
            }
            if (!err)
                safety_call(on_applied, quorum, &batch);
        }
        if (err_may_pass(err))
            break; /* Turns come often enough. */
        if (!err && bytes.size == 0)
            break; /* A peer has put the watermark amid a batch. */
        if (err)
            dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
        any = true;
    }
    buf_free(&bytes);
    safety_call(after_applying, quorum);
    quorum->hooks.take_settings(quorum->hooks.owner);
    if (!quorum->view->acl_rules.known && !is_cut_short && quorum->raft.high_watermark >= 0 &&
        (quorum->raft.role == RAFT_LEADER || quorum->view->image->next_offset >= quorum->told_watermark) &&
        may_apply(quorum)) {
        quorum->view->acl_rules.known = true;
        access_rules_refresh(quorum->view);
        controller_tls_check_image(quorum->view);
    }
    if (any)
        quorum->hooks.on_applied(quorum->hooks.owner);
}
