/* throttle_list.c - see throttle_list.h. */
#include "broker/tools/cli/throttle_list.h"

#include "common/buf.h"
#include "common/config.h"

enum { FIRST_NOTE = 2000000000, WORD_BITS = 30, WORD_MORE = 1 << WORD_BITS };

static void add_entries(struct buf *out, struct str entries)
{
    if (!str_empty(entries))
        buf_printf(out, "%s%.*s", out->size ? "," : "", STR_ARG(entries));
}

static struct str take_text(struct buf *text, struct arena *arena)
{
    struct str copy = arena_printf(arena, "%.*s", (int)text->size, text->data ? (char *)text->data : "");
    buf_free(text);
    return copy;
}

struct numbers {
    VEC(uint64_t) done;
    uint64_t partial;
    int shift;
};

static void read_word(struct numbers *numbers, int32_t word)
{
    if (numbers->shift < 64)
        numbers->partial |= (uint64_t)(word % WORD_MORE) << numbers->shift;
    numbers->shift += WORD_BITS;
    if (word >= WORD_MORE)
        return;

    vec_push(&numbers->done, numbers->partial);
    numbers->partial = 0;
    numbers->shift = 0;
}

static void read_changes(struct throttle_list *list, const uint64_t *numbers, size_t count)
{
    for (size_t i = 0; i + 3 <= count; i += 3) {
        uint64_t broker = numbers[i], former = numbers[i + 1], given = numbers[i + 2];
        if (broker > INT32_MAX || former > (uint64_t)INT64_MAX + 1 || given > INT64_MAX)
            continue;

        struct rate_change change = {(int32_t)broker, former ? (int64_t)(former - 1) : -1, (int64_t)given};
        vec_push(&list->changes, change);
    }
}

struct throttle_list throttle_list_parse(struct str value, struct arena *arena)
{
    struct throttle_list list = {0};
    struct buf before = {0}, after = {0};
    struct numbers numbers = {0};
    int32_t next_note = FIRST_NOTE, partition, word;
    struct str item, name;

    for (const char *at = arena_printf(arena, "%.*s", STR_ARG(value)).data; list_next(&at, &item);) {
        if (str_is(item, "*")) {
            list.was_all = true;
        } else if (item_split(item, &name, &word) && item_number(name, &partition) &&
                   partition == next_note) {
            read_word(&numbers, word);
            next_note++;
        } else {
            add_entries(next_note == FIRST_NOTE ? &before : &after, item);
        }
    }

    list.is_marked = next_note > FIRST_NOTE;
    list.own = take_text(list.is_marked ? &before : &after, arena);
    list.operators = take_text(list.is_marked ? &after : &before, arena);
    if (numbers.done.count) {
        list.was_all = numbers.done.items[0] == 1;
        read_changes(&list, numbers.done.items + 1, numbers.done.count - 1);
    }
    vec_free(&numbers.done);
    return list;
}

static void add_number(struct buf *out, int32_t *next_note, uint64_t number)
{
    do {
        int32_t word = (int32_t)(number % WORD_MORE);
        number /= WORD_MORE;
        buf_printf(out, "%s%d:%d", out->size ? "," : "", (*next_note)++, number ? word + WORD_MORE : word);
    } while (number);
}

struct str throttle_list_print(const struct throttle_list *list, struct arena *arena)
{
    struct buf out = {0};
    int32_t next_note = FIRST_NOTE;
    add_entries(&out, list->own);

    add_number(&out, &next_note, list->was_all);
    for (size_t i = 0; i < list->changes.count; i++) {
        const struct rate_change *change = &list->changes.items[i];
        add_number(&out, &next_note, (uint64_t)change->broker);
        add_number(&out, &next_note, change->former < 0 ? 0 : (uint64_t)change->former + 1);
        add_number(&out, &next_note, (uint64_t)change->given);
    }

    add_entries(&out, list->operators);
    return take_text(&out, arena);
}

struct str throttle_list_operators(const struct throttle_list *list)
{
    if (list->was_all)
        return STR("*");
    return str_empty(list->operators) ? STR_NULL : list->operators;
}
