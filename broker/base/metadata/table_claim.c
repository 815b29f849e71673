/* table_claim.c - see table_claim.h. */
#include "broker/base/metadata/table_claim.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    NAME_FIELDS = 4,
    ALL_FIELDS = sizeof(struct table_claim) / sizeof(int64_t),
    FIELD_SIZE = 17,
    HEX = 16
};

/* Each field has 16 hexadecimal digits, and a hyphen separates two. */
static const char *print_fields(const struct table_claim *claim, size_t count, char text[TABLE_CLAIM_TEXT])
{
    uint64_t fields[ALL_FIELDS];
    memcpy(fields, claim, sizeof fields);

    for (size_t i = 0; i < count; i++) {
        (void)snprintf(text + i * FIELD_SIZE, FIELD_SIZE, "%016llx", (unsigned long long)fields[i]);
        text[(i + 1) * FIELD_SIZE - 1] = i + 1 < count ? '-' : '\0';
    }
    return text;
}

static bool parse_fields(const char *text, size_t count, struct table_claim *claim)
{
    uint64_t fields[ALL_FIELDS] = {0};
    char printed[TABLE_CLAIM_TEXT];
    if (!text || strlen(text) != count * FIELD_SIZE - 1)
        return false;

    for (size_t i = 0; i < count; i++)
        fields[i] = strtoull(text + i * FIELD_SIZE, NULL, HEX);
    memcpy(claim, fields, sizeof fields);

    return claim->number > 0 && claim->number < INT64_MAX / 2 && is_table_claim_period(claim->period_ms) &&
           strcmp(print_fields(claim, count, printed), text) == 0;
}

static struct table_claim find_claim(const struct image *image, const char *key)
{
    struct table_claim claim;
    const char *text = image_config(image, RESOURCE_TABLE, STR(TABLE_CLAIM_NAME), key);
    return parse_fields(text, ALL_FIELDS, &claim) ? claim : (struct table_claim){0};
}

struct table_claim image_table_claim(const struct image *image)
{
    return find_claim(image, TABLE_CLAIM_NAME);
}

struct table_claim image_lost_table_claim(const struct image *image)
{
    return find_claim(image, TABLE_LOST_CLAIM_KEY);
}

const char *table_claim_print(const struct table_claim *claim, char text[TABLE_CLAIM_TEXT])
{
    return print_fields(claim, ALL_FIELDS, text);
}

const char *table_claim_print_name(const struct table_claim *claim, char text[TABLE_CLAIM_TEXT])
{
    return print_fields(claim, NAME_FIELDS, text);
}

bool table_claim_parse_name(const char *text, struct table_claim *claim)
{
    return parse_fields(text, NAME_FIELDS, claim);
}
