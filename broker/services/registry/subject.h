/* subject.h - the name of a subject with its context, and the topic whose ACLs guard it. PURE. */
#ifndef BROKER_REGISTRY_SUBJECT_H
#define BROKER_REGISTRY_SUBJECT_H

#include "common/buf.h"

enum { SUBJECT_SIZE_MAX = 1000 }; /* Bytes of a new subject with its context. */

/* The configs and the mode of this context apply wherever no others are set. It has no subjects. */
#define SUBJECT_GLOBAL_CONTEXT "__GLOBAL"

/* ":.prod:orders" is {"prod", "orders"}. Neither part is null. An empty name stands for the whole context. */
struct subject_name {
    struct str context; /* Empty for the default context. */
    struct str name;
};

#define SUBJECT_FORMAT "%s%.*s%s%.*s"
#define SUBJECT_ARG(s) \
    ((s).context.size ? ":." : ""), STR_ARG((s).context), ((s).context.size ? ":" : ""), STR_ARG((s).name)

/* The parts point into `text`, which may be null. */
struct subject_name subject_split(struct str text);

/* The same, but a text without a context of its own gets `context`. */
struct subject_name subject_within(struct str context, struct str text);

/* Takes ".prod", "prod" or ":.prod:". false: there is a colon within the name. */
bool subject_parse_context(struct str text, struct str *context);

int subject_cmp(struct subject_name a, struct subject_name b); /* By context, and then by name. */

void subject_put(struct buf *out, struct subject_name subject);
void subject_put_json(struct buf *out, struct subject_name subject);

/* T for T-key and T-value, and otherwise the name. The context does not count, so none evades an ACL. */
struct str subject_topic(struct subject_name subject);

/* Why nothing may be stored under this name, or NULL. */
const char *subject_fault(struct subject_name subject);

#endif
