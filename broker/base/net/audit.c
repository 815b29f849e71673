/* audit.c - see audit.h. */
#include "broker/base/net/audit.h"

#include "broker/base/net/conn.h"

enum { BURST_S = 100, US_PER_MS = 1000, US_PER_S = 1000000 };

void audit_open(struct audit *audit, const struct logger *logger, const struct config *config)
{
    verify(!audit_is_on(audit));
    if (!config_bool(config, "audit.log.enable") || !logger->env->ops->audit)
        return;
    audit->logger = (struct logger){
        .env = logger->env, .node_id = logger->node_id, .text_size_max = AUDIT_TEXT_SIZE_MAX, .json = true};
    audit->output = logger->env->ops->audit;
    int64_t per_second = config_int(config, "audit.log.max.rate");
    audit->pace = (struct pace){US_PER_S / per_second, BURST_S * per_second};
    audit->limits_changes = config_given(config, "audit.log.max.rate") != NULL;
    audit->paid_us = audit->own_paid_us;
}

bool audit_admits(struct audit *audit, enum audit_kind kind)
{
    if (!audit_is_on(audit))
        return false;
    if (kind == AUDIT_CHANGE && !audit->limits_changes)
        return true;

    int64_t now_ms = env_now(audit->logger.env);
    if (pace_admits(&audit->paid_us[kind], now_ms * US_PER_MS, audit->pace))
        return true;
    audit->output->drop(kind);
    return false;
}

struct audit_author audit_author_of(const struct request *request)
{
    return (struct audit_author){request_user(request), request_host(request), request_via(request)};
}

struct audit_author audit_author_copy(struct request *request)
{
    struct audit_author author = audit_author_of(request);
    struct arena *arena = &request->arena;
    return (struct audit_author){arena_str(arena, audit_text(author.user)),
                                 arena_str(arena, audit_text(author.address)),
                                 arena_str(arena, audit_text(author.via))};
}

void audit_write(const struct audit *audit, enum audit_kind kind, const char *event, struct str via,
                 const char *fields, ...)
{
    struct buf line = {0};
    va_list args;
    va_start(args, fields);
    log_vformat(&line, &audit->logger, &(struct log_head){LOG_INFO, "audit", event}, fields, args);
    va_end(args);
    if (via.size > 0)
        log_add_field(&line, &audit->logger, "via", audit_text(via));

    audit->output->write(kind, (const char *)line.data, line.size);
    buf_free(&line);
}

void audit_failed_login(struct audit *audit, const struct audit_login *login)
{
    struct str user = login->user.size > 0 ? login->user : STR("ANONYMOUS");
    audit_event(audit, AUDIT_LOGIN, "authentication failed", user, str_of(login->address),
                "listener=%s mechanism=%s reason=%s", login->listener, login->mechanism, login->reason);
}
