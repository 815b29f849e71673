/*
 * loops.h - the data loops of a simulated process.
 *
 * All loops run on the simulator's one thread. In each turn of its process the seed decides which of them
 * run, and in what order; how long each message takes; and when a loop is held up, as by the scheduler. A
 * loop may also stop after its events and before its deferred work, where a real one can be paused.
 *
 * broker/base/loop/loops.h asks which loop is running, and so verifies that none uses what it does not own.
 * Data races as such are for ThreadSanitizer to find.
 */
#ifndef TESTS_SIM_LOOPS_H
#define TESTS_SIM_LOOPS_H

#include "tests/sim/world.h"

/* For struct env_ops. */
struct env *sim_start_loop(struct env *control, int number, struct loop_body *body);
void sim_post(struct env *from, struct env *to, struct job *job);
void sim_pause_loops(struct loop_pause *pauses, size_t count, int64_t wait_ms);
int64_t sim_busy_since_ms(struct env *env);
void sim_resume_loop(struct env *env);
int sim_current_loop(struct env *env);

struct process *process_of(struct env *env); /* Of any of its loops. */
int loop_number_of(struct env *env);

void sim_block_loop(struct process *process, int number, int64_t us); /* It runs nothing for so long. */
int64_t sim_blocked_until_us(const struct process *process);          /* The latest of its loops; 0: never. */

/* Runs some of the data loops. */
void sim_loops_run(struct process *process);
void sim_deliver(struct process *process, int number); /* The messages for this loop that have arrived. */
int64_t sim_loops_next_us(struct process *process);    /* When a loop has work; INT64_MAX: none has. */
bool sim_loops_flush(struct process *process); /* Of a dead process: delivers all. false: there was none. */
void sim_loops_free(struct sim_loops *loops);

#endif
