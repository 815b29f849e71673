/* bootstrap.h - what the first controller of a new cluster takes from bootstrap.checkpoint. */
#ifndef BROKER_QUORUM_BOOTSTRAP_H
#define BROKER_QUORUM_BOOTSTRAP_H

#include "broker/core/controller/controller.h"

struct quorum;

bool bootstrap_wanted(
    const struct quorum *quorum); /* Has an operator formatted the directory for a new cluster? */
/* With which levels of features[] it should begin. false: he has not said. */
bool bootstrap_levels(const struct quorum *quorum, int16_t levels[FEATURES_MAX]);
/* Its controller is founding the cluster, and decides on the users of the file in the same batch. */
void bootstrap_users(struct quorum *quorum);

#endif
