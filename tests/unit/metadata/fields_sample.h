/* fields_sample.h - a struct with each type of field, and a list of its fields for each syntax. */
#ifndef TESTS_UNIT_METADATA_FIELDS_SAMPLE_H
#define TESTS_UNIT_METADATA_FIELDS_SAMPLE_H

#include "broker/base/metadata/fields.h"

struct sample {
    int64_t wide;
    uint64_t bits;
    int32_t narrow;
    uint32_t crc;
    bool flag;
    struct uuid id;
};

#define SAMPLE_WIDE FIELD(sample, wide), FIELD(sample, bits)
#define SAMPLE_NARROW FIELD(sample, narrow), FIELD(sample, crc), FIELD(sample, flag)

static const struct fields SAMPLE_FIELDS[] = {
    FIELDS(sample, FIELDS_LENIENT, FIELD(sample, id), SAMPLE_WIDE, SAMPLE_NARROW),
    FIELDS(sample, FIELDS_SIGNED, SAMPLE_WIDE, FIELD(sample, id), SAMPLE_NARROW),
    FIELDS(sample, FIELDS_COUNTS, SAMPLE_WIDE, SAMPLE_NARROW, FIELD(sample, id)),
    FIELDS(sample, FIELDS_HEX, SAMPLE_WIDE),
    FIELDS(sample, FIELDS_TIMES, SAMPLE_WIDE),
};

static inline bool sample_eq(const struct sample *a, const struct sample *b)
{
    return a->wide == b->wide && a->bits == b->bits && a->narrow == b->narrow && a->crc == b->crc &&
           a->flag == b->flag && uuid_eq(a->id, b->id);
}

#endif
