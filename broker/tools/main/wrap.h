/* wrap.h - prints help in lines of at most 80 columns. The text is ASCII. */
#ifndef BROKER_MAIN_WRAP_H
#define BROKER_MAIN_WRAP_H

#include "common/str.h"

#include <stdio.h>

enum { WRAP_COLUMNS = 80 };

struct wrap_place {
    int column; /* What the line has so far. */
    int indent; /* Of the lines that follow. */
};

/* Ends with a newline. Any white space is one space. Lines break outside of square brackets where they can.
 */
void wrap_print(FILE *to, struct wrap_place place, struct str text);

#endif
