/* admission.c - see admission.h. */
#include "broker/net/admission.h"

#include "common/address.h"
#include "common/check.h"

enum { SAVED_S = 10 };

void admission_set(struct admission_limit *limit, int64_t most, int64_t per_second, int64_t now_ms)
{
    limit->most = most;
    /* As with Kafka one in a second gets in whatever is set, so that it can be set right again. */
    rate_set(&limit->rate, per_second > 1 ? (double)per_second : 1, SAVED_S, now_ms);
}

static int64_t wait_ms(struct admission_limit *limit, int64_t now_ms)
{
    return limit->count >= limit->most ? INT64_MAX : rate_wait_ms(&limit->rate, now_ms);
}

int64_t admission_wait_ms(struct admission *admission, int listener, int64_t now_ms)
{
    if (admission->listeners[listener].apart)
        return rate_wait_ms(&admission->listeners[listener].rate, now_ms);
    int64_t own = wait_ms(&admission->listeners[listener], now_ms);
    int64_t all = listener == admission->reserved ? 0 : wait_ms(&admission->all, now_ms);
    return own > all ? own : all;
}

bool admission_enter(struct admission *admission, int listener, struct str ip, int64_t now_ms)
{
    struct admission_limit *own = &admission->listeners[listener];
    rate_take(&own->rate, 1, now_ms);
    if (own->apart) {
        own->count++;
        return true;
    }
    intptr_t count = (intptr_t)map_get_str(&admission->ips, ip);
    char spelt[ADDRESS_TEXT];
    intptr_t ip_limit = (intptr_t)map_get_str(&admission->ip_limits, address_spell(ip, spelt));
    if (listener != admission->reserved)
        rate_take(&admission->all.rate, 1, now_ms);
    if (count >= (ip_limit ? ip_limit - 1 : admission->most_per_ip))
        return false;
    map_put_str(&admission->ips, ip, (void *)(count + 1));
    own->count++;
    admission->all.count++;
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
    map_free(&admission->ips);
    map_free(&admission->ip_limits);
}
