/*
 * marks.h - rare situations that the simulator should reach.
 *
 * WHY. A clean swarm says nothing about a branch that no seed has taken. `make swarm` compiles the files that
 * have marks once more with -DMARKS, and prints how many seeds reached each (tests/sim/marks.h). In every
 * other build a mark is no code.
 *
 *   mark_reached("backup", "an upload ends after its partition's leader has changed");
 *
 * The first text lists the features that a seed needs for it (tests/sim/features.c), and may be empty.
 */
#ifndef COMMON_MARKS_H
#define COMMON_MARKS_H

#include <stdbool.h>

struct code_mark {
    const char *features, *text, *file;
    int line;
    bool is_excuse, is_reached;
};

/* The linker collects the pointers, so a mark is known even if it is never reached. */
#define CODE_MARK(condition, features, text, is_excuse)                                         \
    __extension__({                                                                             \
        static struct code_mark mark_ = {features, text, __FILE__, __LINE__, is_excuse, false}; \
        static struct code_mark *listed_ __attribute__((section("code_marks"), used)) = &mark_; \
        code_mark_note(&mark_, condition);                                                      \
    })

static inline bool code_mark_note(struct code_mark *mark, bool holds)
{
    mark->is_reached |= holds;
    return holds;
}

/* The condition must have no side effect: other builds do not evaluate it. */
#ifdef MARKS
#define mark_if(condition, features, text) ((void)CODE_MARK(condition, features, text, false))
#else
#define mark_if(condition, features, text) ((void)(false && (condition)))
#endif

#define mark_reached(features, text) mark_if(true, features, text)

#endif
