/*
 * record_judge.h - a caller's own rule for the first bytes of each record's key and value.
 *
 * records_check() applies it in the same pass as its other rules. A header of a given name stands in for the
 * key or the value: the last one counts, unless its value is null. A null key or value is not judged.
 *
 * PURE.
 */
#ifndef PROTOCOL_RECORD_JUDGE_H
#define PROTOCOL_RECORD_JUDGE_H

#include "common/str.h"

enum record_part { RECORD_KEY, RECORD_VALUE, RECORD_PARTS };

/* A judge may rely on so many of the first bytes. No header's name is longer. */
enum { RECORD_HEAD_MAX = 17 };

struct record_head {
    uint8_t size;
    uint8_t bytes[RECORD_HEAD_MAX];
};

struct record_judge {
    bool wants[RECORD_PARTS];
    struct str header_names[RECORD_PARTS];
    /* What begins with these bytes passes without a call. The judge sets them, to none or at least five. */
    struct record_head passed[RECORD_PARTS];
    /* NULL: the record with this index passes. Otherwise why it is invalid, as a static text. */
    const char *(*examine)(struct record_judge *judge, enum record_part part, struct str head, int32_t index);
};

#endif
