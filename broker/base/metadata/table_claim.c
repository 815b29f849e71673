/* table_claim.c - see table_claim.h. */
#include "broker/base/metadata/table_claim.h"

#include "broker/base/metadata/fields.h"

static const struct fields NAME =
    FIELDS(table_claim, FIELDS_HEX, FIELD(table_claim, generation), FIELD(table_claim, number),
           FIELD(table_claim, nonce), FIELD(table_claim, period_ms));
static const struct fields WHOLE =
    FIELDS(table_claim, FIELDS_HEX, FIELD(table_claim, generation), FIELD(table_claim, number),
           FIELD(table_claim, nonce), FIELD(table_claim, period_ms), FIELD(table_claim, made_offset),
           FIELD(table_claim, confirmed_offset));

static bool parse_fields(const struct fields *fields, const char *text, struct table_claim *claim)
{
    *claim = (struct table_claim){0};
    return fields_parse(fields, str_of(text), claim) && claim->number > 0 && claim->number < INT64_MAX / 2 &&
           is_table_claim_period(claim->period_ms);
}

static struct table_claim find_claim(const struct image *image, const char *key)
{
    struct table_claim claim;
    const char *text = image_config(image, RESOURCE_TABLE, STR(TABLE_CLAIM_NAME), key);
    return parse_fields(&WHOLE, text, &claim) ? claim : (struct table_claim){0};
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
    return fields_text(&WHOLE, claim, text, TABLE_CLAIM_TEXT);
}

const char *table_claim_print_name(const struct table_claim *claim, char text[TABLE_CLAIM_TEXT])
{
    return fields_text(&NAME, claim, text, TABLE_CLAIM_TEXT);
}

bool table_claim_parse_name(const char *text, struct table_claim *claim)
{
    return parse_fields(&NAME, text, claim);
}
