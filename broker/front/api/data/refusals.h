/* refusals.h - rejected batches of idempotent producers. The log must be there. */
#ifndef BROKER_API_DATA_REFUSALS_H
#define BROKER_API_DATA_REFUSALS_H

#include "common/map.h"
#include "protocol/record_batch.h"

struct partition;

/* Batches that this broker turned away lately, since those behind them were under way already:
 * api/data/refusals.c. */
enum { REFUSALS = 16384 };
struct refusals {
    struct map all; /* Partition and producer -> struct refusal; the oldest first. */
};

struct offer {
    const struct partition *partition;
    struct record_batch batch;
    uint64_t conn;     /* The number of the one that has brought it; 0: that is gone. */
    bool was_appended; /* Its commit has failed, which does not show that no batch is in front of it. */
};
void refusals_note(struct refusals *refusals, const struct offer *offer, int16_t error); /* Not appended. */
/* The error for one that is out of order. */
int16_t refusals_explain(struct refusals *refusals, const struct offer *offer);
/* The partition does not know its producer, and one that stands in front of it was refused and is to come. */
bool refusals_await_another(const struct refusals *refusals, const struct offer *offer);
/* It was refused before, and nothing that stands in front of it. */
bool refusals_is_back(const struct refusals *refusals, const struct offer *offer);
/* The partition goes to another event loop. */
void refusals_move(struct refusals *from, struct refusals *to, const struct partition *partition);
void refusals_free(struct refusals *refusals);

#endif
