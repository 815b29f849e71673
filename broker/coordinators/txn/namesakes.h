/*
 * namesakes.h - a transaction's markers also reach the topics that have lost their names since it began.
 *
 * __transaction_state knows a partition by its topic's name. Without its marker a transaction would stay open
 * in a deleted topic, and block its consumers after an undelete.
 *
 * A coordinator that has loaded a transaction does not know when it began, and takes all topics that ever had
 * the name. A marker does no harm where its producer has no transaction open.
 */
#ifndef BROKER_TXN_NAMESAKES_H
#define BROKER_TXN_NAMESAKES_H

#include "broker/coordinators/txn/txn.h"

/* For each partition whose marker is yet to be sent. They are added under their topics' reserved names. */
void txn_add_namesakes(struct txn *txn, const struct image *image);

#endif
