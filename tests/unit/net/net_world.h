/*
 * net_world.h - connections with sockets that take and bring what a test wants, and with a clock of its own.
 */
#ifndef TESTS_UNIT_NET_WORLD_H
#define TESTS_UNIT_NET_WORLD_H

#include "broker/base/net/conn.h"

enum { PEERS_MAX = 8, CROWD = 100, KB = 1024 };

/* The other end of a connection. */
struct far {
    struct socket socket; /* First. */
    struct buf sent;
    int asked, answered; /* Requests. */
    size_t read;         /* So much of it the server has. */
    int wanted;
    bool deaf, closed; /* Deaf: takes no answers. */
    bool dear;         /* Asks for such things. */
    bool held;         /* What it asks is looked at elsewhere. */
    bool late;         /* What it asks is still under way. */
    struct far *to;    /* It is a node's own end, and this is where its words go. */
    int64_t lost_ns;   /* The machine does something else for so long amid each of its requests. */
    int64_t taken;
    int writes;
    uint32_t losses; /* What its socket says of them. */
};

struct net_world {
    struct server server;
    struct timers timers;
    int64_t now_ms;
    int64_t work_ns; /* What was done since the beginning took so long... */
    int64_t cost_ns; /* ...and this is what a request takes of those who ask for dear things. */
    struct far peers[CROWD + 1];
    int count;
    size_t answer; /* Bytes of each answer; 0: requests wait. */
    size_t memory; /* That is made of each request. */
    struct request *waiting[256];
    int waiting_count;
};

extern struct net_world net; /* Criterion runs each test in a process of its own. */
extern struct env net_env;

void net_begin(int64_t idle_ms, int64_t memory);
void net_end(void);
bool net_turn(void);   /* false: there was nothing to do. */
void net_settle(void); /* Turns, until it is so. */
void net_wait_ms(int64_t ms);
void net_answer(struct request *request);

struct far *far_of(struct socket *socket);
struct far *far_comes(bool deaf);
void far_asks(struct far *far, int times);

#endif
