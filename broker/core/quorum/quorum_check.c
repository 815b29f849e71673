/* quorum_check.c - the invariants of struct quorum; those of Raft itself are in raft/. */
#include "broker/core/balancer/balancer.h"
#include "broker/core/controller/controller.h"
#include "broker/core/quorum/quorum.h"

static void check_log(const struct quorum *quorum)
{
    const struct plog *log = quorum->log;
    verify(quorum->view->image->next_offset >= quorum->snapshot.offset);
    verify(quorum->view->image->next_offset <= log->end_offset);
    for (size_t i = 0; i < quorum->voter_sets.count; i++) {
        const struct voter_set *set = &quorum->voter_sets.items[i];
        verify(set->count <= QUORUM_SERVERS_MAX);
        /* The first set outlives the truncation of its record, so that the node still knows the voters. */
        verify(i == 0 || set->offset < log->end_offset);
        verify(i <= 1 || quorum->voter_sets.items[i - 1].offset < set->offset);
    }
}

static void check_controller(const struct quorum *quorum)
{
    const struct controller *controller = quorum->controller;
    verify(implies(quorum->controller_due || quorum->change_due, quorum->seen_role == RAFT_LEADER));
    verify(timer_is_set(&quorum->controller_timer) == (controller != NULL));
    verify((quorum->balancer != NULL) == (controller != NULL));
    verify(implies(timer_is_set(&quorum->balancer_timer), controller != NULL));
    if (!controller)
        return;
    balancer_check(quorum->balancer);
    verify(quorum->seen_role == RAFT_LEADER);
    verify(!quorum->controller_due);
    /* The controller decides on its own copy, which is ahead by what is not committed. */
    verify(controller->image != quorum->view->image);
    verify(controller->image->next_offset >= quorum->view->image->next_offset);
}

void quorum_check(const struct quorum *quorum)
{
    check_log(quorum);
    check_controller(quorum);
    spare_image_check(quorum);
    safety_call(invariants, quorum);
    state_writer_check(quorum);
    verify(quorum->seen_epoch <= quorum->raft.durable.epoch);
    verify(!quorum->fetching || !quorum->incoming);
    list_each(&quorum->waits, link)
        verify(container_of(link, struct quorum_wait, link)->epoch <= quorum->raft.durable.epoch);
}
