/* subject.c - see subject.h. */
#include "broker/services/registry/subject.h"

#include "broker/services/registry/text.h"
#include "common/printable.h"

struct subject_name subject_split(struct str text)
{
    struct subject_name subject = {STR(""), str_empty(text) ? STR("") : text};

    /* What follows ":.:" is read again, so that no name in the default context looks qualified. */
    while (!subject.context.size && text_begins_with(subject.name, STR(":."))) {
        struct str rest = text_skip(subject.name, 2);
        subject.context = text_take_until(&rest, ':');
        subject.name = rest;
    }
    return subject;
}

struct subject_name subject_within(struct str context, struct str text)
{
    struct subject_name subject = subject_split(text);
    if (!subject.context.size && context.size > 0)
        subject.context = context;
    return subject;
}

bool subject_parse_context(struct str text, struct str *context)
{
    text = text_skip(text, text_begins_with(text, STR(":")));
    text = text_skip(text, text_begins_with(text, STR(".")));
    *context = text_take_until(&text, ':');
    return !text.size;
}

int subject_cmp(struct subject_name a, struct subject_name b)
{
    int order = str_cmp(a.context, b.context);
    return order ? order : str_cmp(a.name, b.name);
}

void subject_put(struct buf *out, struct subject_name subject)
{
    if (subject.context.size) {
        text_put(out, ":.");
        buf_put_str(out, subject.context);
        text_put(out, ":");
    }
    buf_put_str(out, subject.name);
}

void subject_put_json(struct buf *out, struct subject_name subject)
{
    struct buf text = {0};
    subject_put(&text, subject);
    doc_print_string(buf_text(&text), out);
    buf_free(&text);
}

struct str subject_topic(struct subject_name subject)
{
    const struct str endings[] = {STR("-key"), STR("-value")};
    for (size_t i = 0; i < countof(endings); i++) {
        int32_t size = subject.name.size - endings[i].size;
        if (size > 0 && str_eq(text_skip(subject.name, size), endings[i]))
            return (struct str){subject.name.data, size};
    }
    return subject.name;
}

static bool is_printable(struct str text)
{
    while (text.size) {
        int32_t size = printable_size(text);
        if (!size)
            return false;
        text = text_skip(text, size);
    }
    return true;
}

const char *subject_fault(struct subject_name subject)
{
    _Static_assert(SUBJECT_SIZE_MAX == 1000, "The message below has the number.");

    if (subject.name.size + (subject.context.size ? subject.context.size + 3 : 0) > SUBJECT_SIZE_MAX)
        return "it is longer than 1000 bytes";
    if (!is_printable(subject.context) || !is_printable(subject.name))
        return "it has a control character, or is not UTF-8";
    if (str_is(subject.name, "__GLOBAL") || str_is(subject.name, "__EMPTY") || str_is(subject.name, "*"))
        return "the name is reserved";
    if (text_begins_with(subject.name, STR(":*:")))
        return "the wildcard :*: is only for subjectPrefix";
    if (subject.name.size && str_is(subject.context, SUBJECT_GLOBAL_CONTEXT))
        return "the context .__GLOBAL has no subjects";
    return NULL;
}
