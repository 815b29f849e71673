/* guess.c - what somebody meant who gave a name that nothing has; see config.h. */
#include "common/config.h"

#include <string.h>

/* Levenshtein distance, for "did you mean". */
static size_t distance(const char *a, const char *b)
{
    size_t row[128], length = strlen(b);
    if (length >= countof(row))
        return SIZE_MAX;
    for (size_t j = 0; j <= length; j++)
        row[j] = j;
    for (size_t i = 1; a[i - 1]; i++) {
        size_t diagonal = row[0];
        row[0] = i;
        for (size_t j = 1; j <= length; j++) {
            size_t best = diagonal + (a[i - 1] != b[j - 1]);
            diagonal = row[j];
            if (row[j] + 1 < best)
                best = row[j] + 1;
            if (row[j - 1] + 1 < best)
                best = row[j - 1] + 1;
            row[j] = best;
        }
    }
    return row[length];
}

void guess_try(struct guess *guess, const char *name, const char *candidate)
{
    size_t length = strlen(name), other = strlen(candidate), most = length / 2 + 1;
    size_t limit = guess->best ? guess->away : most < 6 ? most : 6;
    if (length >= other + limit || other >= length + limit) /* A long name would be dear to compare. */
        return;
    size_t away = distance(name, candidate);
    if (away < limit)
        *guess = (struct guess){candidate, away};
}

/* Names of older Kafkas, and of what the scripts of its images make settings of. */
static const char *todays_name(const char *name)
{
    static const char *const names[][2] = {
        {"port", "listeners"},
        {"host.name", "listeners"},
        {"advertised.host.name", "advertised.listeners"},
        {"advertised.port", "advertised.listeners"},
        {"log.message.timestamp.difference.max.ms", "log.message.timestamp.before.max.ms"},
        {"ssl.keystore.filename", "ssl.keystore.location"},
        {"ssl.keystore.credentials", "ssl.keystore.password"},
        {"ssl.key.credentials", "ssl.key.password"},
        {"ssl.truststore.filename", "ssl.truststore.location"},
        {"ssl.truststore.credentials", "ssl.truststore.password"},
        {"client.users", "sasl.jaas.config"},
        {"client.passwords", "sasl.jaas.config"},
        {"inter.broker.user", "sasl.jaas.config"},
        {"inter.broker.password", "sasl.jaas.config"},
    };
    for (size_t i = 0; i < countof(names); i++)
        if (strcmp(name, names[i][0]) == 0)
            return names[i][1];
    return NULL;
}

void option_explain_unknown(const char *name, struct buf *why)
{
    if (strncmp(name, "config.providers.", 17) == 0) {
        buf_printf(why,
                   "%s: no provider reads this. Those that config.providers names have .class, and "
                   ".param.allowed.paths (files) or .param.allowlist.pattern (variables)",
                   name);
        return;
    }
    if (strncmp(name, "zookeeper.", 10) == 0) {
        buf_printf(why,
                   "%s: there is no ZooKeeper here. Delete this, and name the nodes that keep the metadata "
                   "instead: controller.quorum.voters=1@HOST:9093,...",
                   name);
        return;
    }
    struct guess guess = {.best = todays_name(name)}; /* Nothing is less far away than that. */
    const struct option *option;
    for (size_t i = 0; (option = broker_option_at(i)); i++)
        guess_try(&guess, name, option->name);
    buf_printf(why, "%s: unknown setting%s%s%s", name, guess.best ? "; did you mean " : "",
               guess.best ? guess.best : "", guess.best ? "?" : "");
}
