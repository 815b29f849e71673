/* tier_claim.c - see tier_claim.h. */
#include "broker/base/metadata/tier_claim.h"

#include "broker/base/metadata/fields.h"
#include "common/crc32c.h"

#include <stdio.h>

static const struct fields CLAIM =
    FIELDS(tier_claim, FIELDS_HEX, FIELD(tier_claim, number), FIELD(tier_claim, period_ms),
           FIELD(tier_claim, id), FIELD(tier_claim, previous_id));

const char *claim_print(const struct tier_claim *claim, char text[CLAIM_TEXT])
{
    return fields_text(&CLAIM, claim, text, CLAIM_TEXT);
}

bool claim_parse(struct str text, struct tier_claim *claim)
{
    return fields_parse(&CLAIM, text, claim) && claim->number >= 0 && claim->number <= INT64_MAX / 2 &&
           claim->period_ms > 0 && claim->period_ms <= CLAIM_PERIOD_MS_MAX;
}

bool claim_eq(const struct tier_claim *a, const struct tier_claim *b)
{
    return a->number == b->number && a->id == b->id;
}

bool claim_follows(const struct tier_claim *next, const struct tier_claim *claim)
{
    return next->number == claim->number + 1 && next->previous_id == claim->id;
}

static enum claim_match match_one(const struct tier_claim *listed, const struct claim_span *own)
{
    if (claim_eq(listed, &own->last))
        return CLAIM_PRESENT;
    if (listed->number > 0 && listed->number >= own->last.number)
        return CLAIM_UNKNOWN;

    bool is_named = claim_follows(&own->last, listed) || claim_eq(listed, &own->first) ||
                    claim_follows(&own->first, listed);
    bool is_between =
        listed->number > 0 && listed->number > own->first.number && listed->number < own->last.number - 1;
    return is_named || is_between ? CLAIM_PENDING : CLAIM_ABSENT;
}

enum claim_match claims_match(const claim_list *listed, const struct claim_span *own,
                              struct tier_claim *found)
{
    enum claim_match result = CLAIM_ABSENT;
    *found = CLAIM_NONE;

    for (size_t i = 0; i < listed->count; i++) {
        enum claim_match match = match_one(&listed->items[i], own);
        bool is_newer = match == result && listed->items[i].number > found->number;
        if (match != CLAIM_ABSENT && (match > result || is_newer)) {
            result = match;
            *found = listed->items[i];
        }
    }
    return result;
}

uint32_t claim_seal_of(const struct image *image, int32_t broker_id, int64_t broker_epoch)
{
    const struct meta_broker *self = image_broker(image, broker_id);
    const struct image_broker *broker;
    uint32_t sum = 0;
    if (!self || self->epoch != broker_epoch)
        return 0;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        sum += crc32c(0, &broker->info.incarnation, sizeof broker->info.incarnation);
    return sum;
}

void claim_set_seal(struct tier_claim *claim, uint32_t seal)
{
    if (seal)
        claim->id = (claim->id & ~(uint64_t)UINT32_MAX) | seal;
}

bool claims_show_lag(const claim_list *listed, const struct tier_claim *own, uint32_t seal)
{
    bool has_later = false;

    for (size_t i = 0; i < listed->count; i++) {
        const struct tier_claim *claim = &listed->items[i];
        if (match_one(claim, &(struct claim_span){*own, *own}) != CLAIM_UNKNOWN)
            continue;
        if (claim->number <= own->number || (uint32_t)claim->id != seal)
            return false;
        has_later = true;
    }
    return has_later && seal;
}

const char *claim_config_key(const struct image *image, char key[CLAIM_TEXT])
{
    snprintf(key, CLAIM_TEXT, "claim.%016llx", (unsigned long long)image_tier_generations(image).ids[0]);
    return key;
}

struct tier_claim image_tier_claim(const struct image *image)
{
    char key[CLAIM_TEXT];
    struct tier_claim claim;
    const char *text = image_config(image, RESOURCE_TIER_CLUSTER, STR(""), claim_config_key(image, key));
    return claim_parse(str_of(text), &claim) ? claim : CLAIM_NONE;
}
