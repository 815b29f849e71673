/*
 * id_gaps.h - the ids that a context skips when _schemas may lack some that were given.
 *
 * WHY. After a promotion or a fork (metadata/registry_ids.h), records may carry ids that this registry has
 * never seen. And another cluster may continue from the same records, with no way to tell this one.
 *
 * So the gap has two parts. ID_GAP_MIN covers the ids that follow the known ones. A random part, of up to a
 * sixteenth of the ids that remain, separates the copies from each other and from lost imports. The leader
 * draws it when a context first needs a new id, so that even copies with equal data draw different numbers.
 *
 * PURE.
 */
#ifndef BROKER_REGISTRY_ID_GAPS_H
#define BROKER_REGISTRY_ID_GAPS_H

#include <stdint.h>

enum {
    ID_GAP_MIN = 100000,

    /* The metadata lags the highest id by less than this, so a gap also covers what it does not know. */
    ID_REPORT_STEP = ID_GAP_MIN / 2,
};

struct id_gap {
    int32_t promoted_epoch; /* The leader epoch in which _schemas was promoted; 0: it was not. */
    int32_t fork;           /* See image_registry_fork(). */
    int32_t floor_id;       /* Ids up to here may have been lost with the records of _schemas. */
    uint32_t random;
};

/* Returns the id after which a context continues, given the last one that it knows. */
int32_t id_gap_end(const struct id_gap *gap, int32_t last_id);

#endif
