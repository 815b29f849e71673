/* safety_check.c - see safety_check.h. */
#include "broker/core/quorum/quorum.h"
#include "protocol/kafka_error.h"

enum err safety_start(struct quorum *quorum, enum safety_step step, struct buf *why)
{
    enum err err = OK;
    safety_each(quorum, check)
        if (!err && (*check)->start[step])
            err = (*check)->start[step](quorum, why);
    return err;
}

int16_t safety_verdict(struct quorum *quorum, enum safety_stage stage, struct request *request)
{
    int16_t verdict = KE_NONE;
    safety_each(quorum, check)
        if (!verdict && (*check)->on_request[stage])
            verdict = (*check)->on_request[stage](quorum, request);
    return verdict;
}

bool safety_is_marker(const struct quorum *quorum, const char *name)
{
    safety_each(quorum, check)
        if ((*check)->marker && strcmp((*check)->marker, name) == 0)
            return true;
    return false;
}

struct safety_status safety_status(const struct quorum *quorum)
{
    struct safety_status status = {0};
    safety_call(status, quorum, &status);
    return status;
}

void safety_findings(struct quorum *quorum, enum safety_subject subject, const struct safety_report *report)
{
    safety_each(quorum, check)
        if ((*check)->findings && (*check)->subject == subject)
            (*check)->findings(quorum, report);
}
