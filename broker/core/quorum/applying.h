/* applying.h - committed records of the metadata log are applied to the image. */
#ifndef BROKER_QUORUM_APPLYING_H
#define BROKER_QUORUM_APPLYING_H

struct quorum;

/* Applies all of them, unless a data loop is late, or a starting follower has more than one slice left. */
void quorum_apply_committed(struct quorum *quorum);

#endif
