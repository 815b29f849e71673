/* audit.c - see audit.h. */
#include "broker/net/audit.h"

enum { BURST_S = 100, REPORT_MS = 1000, US_PER_MS = 1000, US_PER_S = 1000000 };

static const char *const kind_names[AUDIT_KINDS] = {"authentication", "authorization", "change"};

static void report_dropped(struct audit *audit)
{
    for (int kind = 0; kind < AUDIT_KINDS; kind++) {
        if (audit->dropped[kind])
            log_event(&audit->logger, LOG_WARN, "audit", "events dropped", "kind=%s count=%lld",
                      kind_names[kind], (long long)audit->dropped[kind]);
        audit->dropped[kind] = 0;
    }
}

static void on_report(struct timer *timer)
{
    report_dropped(container_of(timer, struct audit, report));
}

void audit_open(struct audit *audit, const struct logger *logger, struct timers *timers,
                const struct config *config)
{
    verify(!audit_is_on(audit));
    if (!config_bool(config, "audit.log.enable"))
        return;
    audit->logger =
        (struct logger){.env = logger->env, .node_id = logger->node_id, .level = LOG_INFO, .json = true};
    audit->timers = timers;
    audit->report.fire = on_report;
    int64_t per_second = config_int(config, "audit.log.max.rate");
    audit->pace = (struct pace){US_PER_S / per_second, BURST_S * per_second};
    audit->paid_us = audit->own_paid_us;
}

void audit_close(struct audit *audit)
{
    if (!audit_is_on(audit))
        return;
    timer_cancel(audit->timers, &audit->report);
    report_dropped(audit);
    *audit = (struct audit){0};
}

bool audit_admits(struct audit *audit, enum audit_kind kind)
{
    if (!audit_is_on(audit))
        return false;
    int64_t now_ms = env_now(audit->logger.env);
    if (pace_admits(&audit->paid_us[kind], now_ms * US_PER_MS, audit->pace))
        return true;
    audit->dropped[kind]++;
    if (!timer_is_set(&audit->report))
        timer_set(audit->timers, &audit->report, now_ms + REPORT_MS);
    return false;
}

void audit_failed_login(struct audit *audit, const struct audit_login *login)
{
    struct str user = login->user.size > 0 ? login->user : STR("ANONYMOUS");
    audit_event(audit, AUDIT_LOGIN, "authentication failed", user, str_of(login->address),
                "listener=%s mechanism=%s reason=%s", login->listener, login->mechanism, login->reason);
}
