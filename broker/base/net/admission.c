/* admission.c - see admission.h. */
#include "broker/base/net/admission.h"

#include "common/address.h"
#include "common/check.h"
#include "common/config.h"

enum { SAVED_S = 10 };

void admission_set(struct admission_limit *limit, int64_t most, int64_t per_second, int64_t now_ms)
{
    limit->most = most;
    /* As with Kafka one in a second gets in whatever is set, so that it can be set right again. */
    rate_set(&limit->rate, per_second > 1 ? (double)per_second : 1, SAVED_S, now_ms);
}

static void apply_overrides(struct admission *admission)
{
    struct str item, host;
    int32_t most;
    char spelt[ADDRESS_TEXT];
    map_free(&admission->ip_limits);
    for (const char *at = admission->overrides; list_next(&at, &item);) {
        if (!item_split(item, &host, &most))
            continue;
        const char *found = map_get_str(&admission->hosts, host);
        struct str ip = address_spell(found ? str_of(found) : host, spelt);
        if (!str_empty(ip))
            map_put_str(&admission->ip_limits, ip, (void *)((intptr_t)most + 1));
    }
}

bool admission_next_host(const char **at, struct str *host)
{
    struct str item;
    int32_t most;
    while (list_next(at, &item))
        if (item_split(item, host, &most) && address_parse(*host).size == 0)
            return true;
    return false;
}

void admission_override(struct admission *admission, const char *overrides)
{
    const char *list = overrides ? overrides : "";
    if (strcmp(list, admission->overrides ? admission->overrides : "") == 0)
        return;
    mem_free(admission->overrides);
    admission->overrides = mem_copy_text(list, strlen(list));
    /* A name that stays keeps its address until there is a newer one. */
    struct map kept = {0};
    struct str host;
    while (admission_next_host(&list, &host)) {
        char *ip = map_remove_str(&admission->hosts, host);
        if (ip)
            map_put_str(&kept, host, ip);
    }
    map_free_with_values(&admission->hosts);
    admission->hosts = kept;
    admission->hosts_changed = true;
    apply_overrides(admission);
}

void admission_locate(struct admission *admission, struct str host, const char *ip)
{
    const char *known = map_get_str(&admission->hosts, host);
    if (known && strcmp(known, ip) == 0)
        return;
    mem_free(map_put_str(&admission->hosts, host, mem_copy_text(ip, strlen(ip))));
    apply_overrides(admission);
}

static bool has_only_own_limits(const struct admission *admission, int listener)
{
    return admission->listeners[listener].apart || listener == admission->reserved;
}

bool admission_is_full(const struct admission *admission, int listener)
{
    const struct admission_limit *own = &admission->listeners[listener];
    return (!own->apart && own->count >= own->most) ||
           (!has_only_own_limits(admission, listener) && admission->all.count >= admission->all.most);
}

bool admission_address_is_full(const struct admission *admission, struct str ip)
{
    char spelt[ADDRESS_TEXT];
    intptr_t ip_limit = admission->ip_limits.count
                            ? (intptr_t)map_get_str(&admission->ip_limits, address_spell(ip, spelt))
                            : 0;
    return (intptr_t)map_get_str(&admission->ips, ip) >= (ip_limit ? ip_limit - 1 : admission->most_per_ip);
}

int64_t admission_rate_wait_ms(struct admission *admission, int listener, int64_t now_ms)
{
    int64_t own = rate_wait_ms(&admission->listeners[listener].rate, now_ms);
    int64_t all = has_only_own_limits(admission, listener) ? 0 : rate_wait_ms(&admission->all.rate, now_ms);
    return own > all ? own : all;
}

int64_t admission_wait_ms(struct admission *admission, int listener, int64_t now_ms)
{
    return admission_is_full(admission, listener) ? INT64_MAX
                                                  : admission_rate_wait_ms(admission, listener, now_ms);
}

void admission_take_rate(struct admission *admission, int listener, int64_t now_ms)
{
    rate_take(&admission->listeners[listener].rate, 1, now_ms);
    if (!has_only_own_limits(admission, listener))
        rate_take(&admission->all.rate, 1, now_ms);
}

void admission_count(struct admission *admission, int listener, struct str ip)
{
    admission->listeners[listener].count++;
    if (admission->listeners[listener].apart)
        return;
    map_put_str(&admission->ips, ip, (void *)((intptr_t)map_get_str(&admission->ips, ip) + 1));
    admission->all.count++;
}

bool admission_enter(struct admission *admission, int listener, struct str ip, int64_t now_ms)
{
    admission_take_rate(admission, listener, now_ms);
    if (!admission->listeners[listener].apart && admission_address_is_full(admission, ip))
        return false;
    admission_count(admission, listener, ip);
    return true;
}

void admission_leave(struct admission *admission, int listener, struct str ip)
{
    admission->listeners[listener].count--;
    if (admission->listeners[listener].apart)
        return;
    intptr_t count = (intptr_t)map_get_str(&admission->ips, ip);
    verify(count > 0);
    if (count > 1)
        map_put_str(&admission->ips, ip, (void *)(count - 1));
    else
        map_remove_str(&admission->ips, ip);
    admission->all.count--;
}

void admission_free(struct admission *admission)
{
    mem_free(admission->overrides);
    admission->overrides = NULL;
    map_free_with_values(&admission->hosts);
    map_free(&admission->ips);
    map_free(&admission->ip_limits);
}
