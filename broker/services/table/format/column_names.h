/*
 * column_names.h - which name a field's column gets among its siblings.
 *
 * A column has its field's name, with "_key_" before that of a key's field, and with an underscore for each
 * punctuation mark. It gets a suffix if a sibling has that name in any case. But a column whose name had to
 * be changed in one of these ways gives way to a field that has this very name. PURE.
 */
#ifndef BROKER_TABLE_FORMAT_COLUMN_NAMES_H
#define BROKER_TABLE_FORMAT_COLUMN_NAMES_H

#include "broker/services/table/format/columns.h"

/* Names the column after its first source. It may rename one sibling. */
void column_take_name(struct columns *columns, struct column *column);

/* Whether the column has no suffix. */
bool column_has_plain_name(const struct column *column);

bool column_names_clash(struct str a, struct str b); /* Whether a reader takes them for one name. */

#endif
