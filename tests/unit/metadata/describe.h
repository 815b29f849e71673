/* describe.h - what Cairn makes of a resource type or of a stored value, as one line that can be recorded. */
#ifndef TESTS_UNIT_METADATA_DESCRIBE_H
#define TESTS_UNIT_METADATA_DESCRIBE_H

#include "common/buf.h"

/* What a rename, a checkpoint, a restore, an export and a downgrade do with the type's records. */
void describe_resource(int32_t type, struct buf *out);

/* The members that are read from `text`, and after "=>" the text that they are printed as. */
void describe_value(const char *kind, const char *text, struct buf *out);

#endif
