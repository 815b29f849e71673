/* produce_review.h - batches are validated before they are appended; see producing.h. */
#ifndef BROKER_API_DATA_PRODUCE_REVIEW_H
#define BROKER_API_DATA_PRODUCE_REVIEW_H

#include "broker/front/api/data/producing.h"

void reviews_init(struct produce_api *api);
void produced_take(struct produced *produced,
                   struct partition *partition); /* Reviews it if needed, then appends it. */
void produced_resume(struct produced *produced); /* It has waited, and goes on. */
bool reviewing_is_needless(const struct produced *produced, const struct partition *partition);
void reviewing_begin(struct produced *produced, const struct partition *partition); /* If it needs one. */
/* true: its records have been looked at, or need not be. */
bool reviewing_is_quick(const struct produced *produced);
void reviewing_hand_over(struct produced *produced);
bool reviewing_withdraw(struct produced *produced); /* false: it does not wait for a helper to be free. */

#endif
