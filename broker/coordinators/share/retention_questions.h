/*
 * retention_questions.h - before retention deletes records, a replica asks how far the share groups are.
 *
 * Only a group's share coordinator knows whether it reads a partition, with or without members. So each group
 * that has a delay or a back-off is asked about in turn. See replica/retention_wait.h.
 *
 * OWNER: the control loop's struct coordinators. THREAD: the control loop.
 */
#ifndef BROKER_SHARE_RETENTION_QUESTIONS_H
#define BROKER_SHARE_RETENTION_QUESTIONS_H

#include "broker/coordinators/coordinator/coordinator.h"

/* It does nothing while that partition or too many others are asked about, so call it until the answer. */
void retention_questions_ask(struct coordinators *control, const struct partition *partition);
void retention_questions_free(struct coordinators *control);

#endif
