/* share_test.c - who holds which record of a share group: examples, and random ones against a simple model.
 */
#include "broker/coordinators/share/share.h"
#include "common/check.h"
#include "common/prng.h"
#include "protocol/kafka_error.h"

#include <criterion/criterion.h>
#include <unistd.h>

enum { LOCK_MS = 100, RECORDS = 200, STEPS = 400, SEEDS = 300, MEMBERS = 3 };

static struct share share_from(int64_t start)
{
    struct share share = {.limits = {.in_flight = 20, .deliveries = 5, .lock_ms = LOCK_MS}};
    cr_assert(share_load(&share, start, NULL, 0));
    return share;
}

/* What `member` gets of batches with `size` records each. */
static share_batches take(struct share *share, const char *member, int32_t max, bool strict, int32_t size)
{
    share_batches got = {0};
    struct share_found found[RECORDS];
    int64_t from = share_next(share);
    for (int i = 0; i < RECORDS; i++)
        found[i] = (struct share_found){i * size, (i + 1) * size - 1, false};
    struct share_want want = {
        .member = member, .from = from, .max_records = max, .strict = strict, .batch_size = max};
    if (from >= 0)
        share_acquire(share, &want, found, RECORDS, &got);
    return got;
}

static void expect(share_batches got, size_t count, const struct share_batch *wanted)
{
    cr_assert_eq(got.count, count);
    for (size_t i = 0; i < count; i++) {
        cr_assert_eq(got.items[i].first, wanted[i].first);
        cr_assert_eq(got.items[i].last, wanted[i].last);
        cr_assert_eq(got.items[i].deliveries, wanted[i].deliveries);
    }
    vec_free(&got);
}
#define EXPECT(got, ...)                                   \
    do {                                                   \
        const struct share_batch wanted[] = {__VA_ARGS__}; \
        expect(got, countof(wanted), wanted);              \
    } while (0)

static int16_t end(struct share *share, const char *member, int64_t first, int64_t last, int8_t type)
{
    return share_acknowledge(share, member, &(struct share_ack){first, last, &type, 1}, 1, 0);
}

Test(share, hands_out_whole_batches_unless_told_otherwise)
{
    struct share share = share_from(3);
    EXPECT(take(&share, "a", 5, false, 4), {3, 7, 0, 1});
    EXPECT(take(&share, "b", 5, true, 4), {8, 12, 0, 1});
    EXPECT(take(&share, "c", 5, true, 4), {13, 17, 0, 1});
    cr_assert_eq(share.end, 20);
    EXPECT(take(&share, "c", 5, false, 4), {18, 19, 0, 1},
           {20, 23, 0, 1}); /* There was room for some of it. */
    cr_assert_eq(share_next(&share), -1);
    cr_assert_eq(end(&share, "a", 3, 6, ACK_ACCEPT), KE_NONE);
    cr_assert_eq(share.start, 7);
    EXPECT(take(&share, "c", 5, true, 4), {24, 27, 0, 1});
    share_free(&share);
}

/* Compaction has taken more than he would, and more than may be in flight. */
Test(share, goes_on_behind_a_wide_gap)
{
    struct share share = share_from(0);
    share_batches got = {0};
    for (int looks = 0; looks < 2 && !got.count; looks++) {
        struct share_want want = {
            .member = "a", .from = share_next(&share), .max_records = 5, .batch_size = 5};
        share_acquire(&share, &want, &(struct share_found){1000, 1002, false}, 1, &got);
    }
    EXPECT(got, {1000, 1002, 0, 1});
    share_free(&share);
}

Test(share, who_does_not_hold_a_record_cannot_end_its_delivery)
{
    struct share share = share_from(0);
    EXPECT(take(&share, "a", 4, true, 4), {0, 3, 0, 1});
    cr_assert_eq(end(&share, "b", 0, 3, ACK_ACCEPT), KE_INVALID_RECORD_STATE);
    cr_assert_eq(end(&share, "a", 0, 4, ACK_ACCEPT), KE_INVALID_REQUEST);
    cr_assert_eq(end(&share, "a", 1, 2, ACK_ACCEPT), KE_NONE);
    cr_assert_eq(end(&share, "a", 0, 3, ACK_ACCEPT), KE_INVALID_RECORD_STATE);
    cr_assert_eq(share.start, 0);
    share_expire(&share, LOCK_MS - 1);
    cr_assert_eq(end(&share, "a", 0, 0, ACK_RENEW), KE_NONE);
    share_expire(&share, LOCK_MS);
    EXPECT(take(&share, "b", 9, true, 4), {0, 0, 0, 2}, {3, 3, 0, 2}, {4, 10, 0, 1});
    cr_assert_eq(end(&share, "a", 0, 0, ACK_ACCEPT), KE_INVALID_RECORD_STATE);
    share_free(&share);
}

Test(share, a_bad_record_does_not_take_the_good_ones_along)
{
    struct share share = share_from(0);
    int delivered = 0;
    for (int64_t next; (next = share_next(&share)) < 16 && delivered < 200;) {
        share_batches got = take(&share, "a", 16, true, 16);
        for (size_t i = 0; i < got.count; i++) {
            bool bad = got.items[i].first <= 5 && got.items[i].last >= 5; /* One fails, and all with it. */
            cr_assert_eq(
                end(&share, "a", got.items[i].first, got.items[i].last, bad ? ACK_RELEASE : ACK_ACCEPT),
                KE_NONE);
            cr_assert(implies(bad && got.items[i].deliveries == 5, got.items[i].first == got.items[i].last));
            delivered++;
        }
        vec_free(&got);
    }
    cr_assert_eq(share.start, 16);
    share_free(&share);
}

/* ---- a model that knows nothing of runs ---- */

struct record {
    int8_t state;
    int16_t deliveries;
    int member; /* -1: nobody. */
    int64_t until_ms;
    bool hidden, gone;
};

struct model {
    struct prng prng;
    struct share share;
    struct record records[RECORDS];
    struct share_found found[RECORDS];
    size_t found_count;
    int64_t start, now_ms;
    share_batches known; /* By the coordinator. */
    int64_t known_start;
    VEC(struct share_batch) late; /* An old letter that is still on its way. */
};

static const char *const names[MEMBERS] = {"a", "b", "c"};

static uint64_t draw(struct model *model, uint64_t limit)
{
    return prng_below(&model->prng, limit);
}

static bool model_done(const struct record *record)
{
    return record->state == SHARE_ACKNOWLEDGED || record->state == SHARE_ARCHIVED;
}

static void model_put_back(struct model *model, struct record *record)
{
    record->state = record->deliveries < model->share.limits.deliveries ? SHARE_AVAILABLE : SHARE_ARCHIVED;
    record->member = -1;
}

static void make_log(struct model *model)
{
    for (int64_t at = 0; at < RECORDS;) {
        int64_t last = at + (int64_t)draw(model, 8);
        last = last < RECORDS ? last : RECORDS - 1;
        bool gone = draw(model, 6) == 0, hidden = draw(model, 6) == 0;
        if (!gone)
            model->found[model->found_count++] = (struct share_found){at, last, hidden};
        for (; at <= last; at++)
            model->records[at] = (struct record){.member = -1, .hidden = hidden, .gone = gone};
    }
}

static void model_acquire(struct model *model)
{
    int member = (int)draw(model, MEMBERS);
    share_batches got = {0};
    struct share_want want = {.member = names[member],
                              .from = share_next(&model->share),
                              .max_records = 1 + (int32_t)draw(model, 12),
                              .strict = draw(model, 2),
                              .batch_size = 1 + (int32_t)draw(model, 12),
                              .now_ms = model->now_ms};
    if (want.from < 0)
        return;
    int32_t taken = share_acquire(&model->share, &want, model->found, model->found_count, &got);
    int64_t before = want.from - 1, sum = 0;
    for (size_t i = 0; i < got.count; i++) {
        cr_assert_gt(got.items[i].first, before);
        before = got.items[i].last;
        for (int64_t at = got.items[i].first; at <= before; at++, sum++) {
            struct record *record = &model->records[at];
            cr_assert(!record->hidden && !record->gone && record->state == SHARE_AVAILABLE);
            cr_assert_eq(got.items[i].deliveries, ++record->deliveries);
            *record =
                (struct record){SHARE_ACQUIRED, record->deliveries, member, model->now_ms + LOCK_MS, 0, 0};
        }
    }
    cr_assert_eq(sum, taken);
    cr_assert(implies(want.strict, taken <= want.max_records));
    vec_free(&got);
}

static void model_acknowledge(struct model *model)
{
    int member = (int)draw(model, MEMBERS);
    int64_t first = (int64_t)draw(model, (uint64_t)model->share.end + 1), last;
    if (draw(model, 4)) /* Mostly what is there to be acknowledged, and by whom. */
        for (first = model->share.start;
             first < model->share.end && model->records[first].state != SHARE_ACQUIRED;)
            first++;
    last = first + (int64_t)draw(model, 6);
    if (first < model->share.end && draw(model, 4)) {
        const struct record *record = &model->records[first];
        member = record->member >= 0 ? record->member : member;
        for (last = first; last + 1 < model->share.end && record[1].member == member && draw(model, 5);
             record++)
            last++;
    }
    int8_t types[RECORDS];
    bool each = draw(model, 2), fits = true;
    for (int i = 0; i < RECORDS; i++)
        types[i] = (int8_t)draw(model, 5);
    for (int64_t at = first; at <= last; at++)
        fits &=
            at < model->share.start || (at < model->share.end && model->records[at].state == SHARE_ACQUIRED &&
                                        model->records[at].member == member);
    struct share_ack ack = {first, last, types, each ? (int32_t)(last - first + 1) : 1};
    int16_t error = share_acknowledge(&model->share, names[member], &ack, 1, model->now_ms);
    cr_assert_eq(fits, error == KE_NONE);
    for (int64_t at = first; fits && at <= last; at++) {
        struct record *record = &model->records[at];
        int8_t type = types[each && ack.type_count > 1 ? at - first : 0];
        if (model_done(record))
            continue;
        if (type == ACK_RENEW)
            record->until_ms = model->now_ms + LOCK_MS;
        else if (type == ACK_RELEASE)
            model_put_back(model, record);
        else
            record->state = type == ACK_ACCEPT ? SHARE_ACKNOWLEDGED : SHARE_ARCHIVED;
    }
}

static void model_take_back(struct model *model)
{
    int member = (int)draw(model, MEMBERS * 4);
    model->now_ms += (int64_t)draw(model, LOCK_MS / 2);
    share_expire(&model->share, model->now_ms);
    if (member < MEMBERS)
        share_release(&model->share, names[member]);
    for (int64_t at = 0; at < RECORDS; at++) {
        struct record *record = &model->records[at];
        if (record->state == SHARE_ACQUIRED &&
            (record->until_ms <= model->now_ms || record->member == member))
            model_put_back(model, record);
    }
}

/* Letters to the coordinator may come twice, the second time behind later ones. */
static void model_tell(struct model *model)
{
    share_batches batches = {0};
    struct share_news news = share_tell(&model->share, &batches);
    model->known_start = news.start;
    share_merge(&model->known, news.start, batches.items, batches.count);
    if (draw(model, 3) == 0) {
        share_merge(&model->known, news.start, model->late.items, model->late.count);
        vec_free(&model->late);
        model->late.items = batches.items;
        model->late.count = batches.count;
        model->late.cap = batches.cap;
    } else {
        vec_free(&batches);
    }
}

static void model_fail_over(struct model *model)
{
    struct share next = {.limits = model->share.limits};
    model_tell(model);
    cr_assert(share_load(&next, model->known_start, model->known.items, model->known.count));
    share_free(&model->share);
    model->share = next;
    for (int64_t at = 0; at < RECORDS; at++) {
        struct record *record = &model->records[at];
        if (record->state == SHARE_ACQUIRED) {
            record->state = SHARE_AVAILABLE;
            record->member = -1;
        }
    }
    /* How often it was delivered is forgotten where nobody came back with it. */
    for (size_t i = 0; i < next.runs.count; i++)
        for (int64_t at = next.runs.items[i].batch.first; at <= next.runs.items[i].batch.last; at++) {
            cr_assert_leq(next.runs.items[i].batch.deliveries, model->records[at].deliveries);
            model->records[at].deliveries = next.runs.items[i].batch.deliveries;
        }
    for (int64_t at = next.end; at < RECORDS; at++)
        model->records[at].deliveries = 0;
}

static void compare(const struct model *model)
{
    const struct share *share = &model->share;
    for (int64_t at = 0; at < share->start; at++)
        cr_assert(model_done(&model->records[at]) || model->records[at].hidden || model->records[at].gone);
    for (size_t i = 0; i < share->runs.count; i++)
        for (int64_t at = share->runs.items[i].batch.first; at <= share->runs.items[i].batch.last; at++) {
            const struct record *record = &model->records[at];
            if (record->hidden || record->gone)
                cr_assert_neq(share->runs.items[i].batch.state, SHARE_ACQUIRED);
            else
                cr_assert_eq(share->runs.items[i].batch.state, record->state, "at %d", (int)at);
        }
}

Test(share, does_what_a_list_of_single_records_would)
{
    int finished = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct model model = {.prng = {seed}, .share = share_from(0)};
        make_log(&model);
        for (int step = 0; step < STEPS && share_next(&model.share) < RECORDS; step++) {
            switch (draw(&model, 8)) {
            case 0:
            case 1:
            case 2: model_acquire(&model); break;
            case 3:
            case 4:
            case 5: model_acknowledge(&model); break;
            case 6: model_take_back(&model); break;
            default:
                if (draw(&model, 4))
                    model_tell(&model);
                else
                    model_fail_over(&model);
            }
            compare(&model);
        }
        finished += model.share.start > RECORDS / 2;
        share_free(&model.share);
        vec_free(&model.known);
        vec_free(&model.late);
    }
    cr_assert_gt(finished, SEEDS / 10); /* Some get far, or this would prove little. */
}

/* One batch of the log, whose records are accepted and released in turn. Each was laid over all before it. */
Test(share, a_million_words_are_merged_at_once_in_any_order)
{
    enum { WORDS = 1000000 };
    share_batches known = {0}, news = {0};
    alarm(120); /* See extremes_test.c. */
    for (int64_t i = 0; i < WORDS; i++) {
        int64_t offset = i * 7919 % WORDS;
        vec_push(&news, ((struct share_batch){.first = offset,
                                              .last = offset,
                                              .deliveries = 1,
                                              .state = offset % 2 ? SHARE_ACKNOWLEDGED : SHARE_AVAILABLE}));
    }
    share_merge(&known, 10, news.items, news.count);
    cr_assert_eq(known.count, WORDS - 10);
    size_t wrong = 0;
    for (size_t i = 0; i < known.count; i++)
        wrong += known.items[i].first != (int64_t)i + 10 || known.items[i].last != known.items[i].first;
    cr_expect_eq(wrong, 0);
    vec_free(&known);
    vec_free(&news);
}
