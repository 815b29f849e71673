/* voter_presence.h - tells the active controller the voters, and which of them it need not wait for. */
#ifndef BROKER_QUORUM_VOTER_PRESENCE_H
#define BROKER_QUORUM_VOTER_PRESENCE_H

struct quorum;

void voter_presence_brief_controller(struct quorum *quorum);

#endif
