/*
 * minmax.h - the smaller and the larger of two numbers: min_of(a, b) and max_of(a, b).
 *
 * Each argument is evaluated once. The two are compared in the type of a + b, which the result has too, so a
 * negative number beside an unsigned one counts as large.
 */
#ifndef COMMON_MINMAX_H
#define COMMON_MINMAX_H

#define MINMAX_FUNCTION(name, type, is_first)                              \
    static inline __attribute__((always_inline)) type name(type a, type b) \
    {                                                                      \
        return a is_first b ? a : b;                                       \
    }
#define MINMAX_FUNCTIONS(suffix, type) \
    MINMAX_FUNCTION(min_##suffix, type, <) MINMAX_FUNCTION(max_##suffix, type, >)

MINMAX_FUNCTIONS(int, int)
MINMAX_FUNCTIONS(uint, unsigned)
MINMAX_FUNCTIONS(long, long)
MINMAX_FUNCTIONS(ulong, unsigned long)
MINMAX_FUNCTIONS(llong, long long)
MINMAX_FUNCTIONS(double, double)

/* clang-format off */
#define MINMAX_CALL(which, a, b) \
    _Generic((a) + (b), int: which##_int, unsigned: which##_uint, long: which##_long, \
             unsigned long: which##_ulong, long long: which##_llong, double: which##_double)(a, b)
/* clang-format on */

#define min_of(a, b) MINMAX_CALL(min, a, b)
#define max_of(a, b) MINMAX_CALL(max, a, b)

#endif
