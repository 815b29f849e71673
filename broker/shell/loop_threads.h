/*
 * loop_threads.h - data loops behind common/env.h: a thread with a shell of its own for each.
 *
 * Messages are collected during an iteration and handed over at its end, so a loop wakes each other loop at
 * most once for all of them.
 *
 * A loop is paused by a message, in whose callback it waits. To libevent, whatever the control loop does with
 * its sockets meanwhile happens inside that callback.
 *
 *     RUNNING --pause--> ASKED --the message arrives--> PAUSED --resume--> RUNNING
 */
#ifndef BROKER_SHELL_LOOP_THREADS_H
#define BROKER_SHELL_LOOP_THREADS_H

#include "broker/shell/shell.h"

/* For struct env_ops. */
struct env *shell_start_loop(struct env *control, int number, struct loop_body *body);
void shell_post(struct env *from, struct env *to, struct job *job);
void shell_pause_loops(struct loop_pause *pauses, size_t count, int64_t wait_ms);
int64_t shell_busy_since_ms(struct env *loop);
void shell_resume_loop(struct env *loop);
int shell_current_loop(struct env *env);
void shell_loop_usage(struct env *env, struct loop_usage *usage);

/* Before the loop waits for events: hands its messages over, and notes how long the iteration took. */
void shell_end_iteration(struct shell *shell, int64_t now_ns);

#endif
