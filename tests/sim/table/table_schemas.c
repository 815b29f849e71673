/* table_schemas.c - the schemas of table_records.h, their values, and the calls that register them. */
#include "broker/services/registry/registry.h"
#include "common/crypto.h"
#include "common/minmax.h"
#include "tests/sim/table/table.h"

#include <jansson.h>
#include <stdio.h>

enum { OTHER_TOPIC = TOPICS_MAX, CALL_MS = 8000, TIMEOUT_MS = 1000, PAUSE_US = 200000, STATUS_OK = 200 };
enum { PLAIN_ONE_IN = 20, FOREIGN_ONE_IN = 20, EARLIER_ONE_IN = 8, US_PER_MS = 1000 };

/* ---- fields ---- */

static bool has_change(const struct table_plan *plan, int version, enum schema_change change)
{
    return plan->change_versions[change] <= version;
}

static struct sent_field text_field(const char *name, const char *alias, char mark, int64_t serial)
{
    struct sent_field field = {.name = name, .alias = alias, .type = FIELD_STRING};
    (void)snprintf(field.text, sizeof field.text, "%c%lld", mark, (long long)serial);
    return field;
}

/* Its last digit is never 0, so a smaller scale cannot hold it. */
static struct sent_field amount_field(const struct table_plan *plan, const struct sent_value *made)
{
    struct sent_field field = {.name = "amount", .type = FIELD_DECIMAL, .precision = 9, .scale = 2};
    field.number = (made->serial * 10 + 7) * (made->serial % 3 ? 1 : -1);

    if (has_change(plan, made->version, CHANGE_RESCALES)) {
        field.precision += 3;
        field.scale += 1;
    }
    if (has_change(plan, made->version, CHANGE_OUTGROWS)) {
        field.precision += 12;
        field.scale += 2;
    }
    return field;
}

struct sent_fields table_fields_of(const struct table_plan *plan, const struct sent_value *made)
{
    struct sent_fields fields = {0};
    struct sent_field *next = fields.items;
    int64_t serial = made->serial;

    if (has_change(plan, made->version, CHANGE_ADDS))
        *next++ = text_field("note", NULL, 'a', serial);
    if (has_change(plan, made->version, CHANGE_RENAMES))
        *next++ = text_field("title", "name", 'n', serial);
    else
        *next++ = text_field("name", NULL, 'n', serial);

    if (has_change(plan, made->version, CHANGE_WIDENS))
        *next++ = (struct sent_field){.name = "count", .type = FIELD_LONG, .number = serial + INT32_MAX};
    else
        *next++ = (struct sent_field){.name = "count", .type = FIELD_INT, .number = -serial};
    *next++ = amount_field(plan, made);

    if (has_change(plan, made->version, CHANGE_RETYPES))
        *next++ = text_field("code", NULL, 'c', serial);
    else
        *next++ = (struct sent_field){.name = "code", .type = FIELD_LONG, .number = 3 * serial};

    fields.count = (int)(next - fields.items);
    return fields;
}

/* ---- Avro ---- */

static void put_avro_schema(const struct sent_fields *fields, const char *name, struct buf *out)
{
    static const char *const TYPES[] = {
        [FIELD_INT] = "int", [FIELD_LONG] = "long", [FIELD_STRING] = "string"};
    buf_printf(out, "{\"type\":\"record\",\"name\":\"%s\",\"fields\":[", name);

    for (int i = 0; i < fields->count; i++) {
        const struct sent_field *field = &fields->items[i];
        buf_printf(out, "%s{\"name\":\"%s\",", i ? "," : "", field->name);
        if (field->alias)
            buf_printf(out, "\"aliases\":[\"%s\"],", field->alias);

        if (field->type == FIELD_DECIMAL)
            buf_printf(
                out,
                "\"type\":{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":%d,\"scale\":%d}}",
                field->precision, field->scale);
        else
            buf_printf(out, "\"type\":\"%s\"}", TYPES[field->type]);
    }
    buf_printf(out, "]}");
}

static void put_avro_value(const struct sent_fields *fields, int32_t id, struct buf *out)
{
    buf_put_u8(out, 0);
    buf_put_u32(out, (uint32_t)id);

    for (int i = 0; i < fields->count; i++) {
        const struct sent_field *field = &fields->items[i];
        if (field->type == FIELD_STRING) {
            buf_put_varint(out, (int64_t)strlen(field->text));
            buf_put_str(out, str_of(field->text));
        } else if (field->type == FIELD_DECIMAL) {
            buf_put_varint(out, sizeof(uint32_t));
            buf_put_u32(out, (uint32_t)field->number);
        } else {
            buf_put_varint(out, field->number);
        }
    }
}

/* ---- JsonConverter ---- */

static void put_connect_field(const struct sent_field *field, struct buf *out)
{
    static const char *const TYPES[] = {
        [FIELD_INT] = "int32", [FIELD_LONG] = "int64", [FIELD_DECIMAL] = "bytes", [FIELD_STRING] = "string"};

    buf_printf(out, "{\"field\":\"%s\",\"type\":\"%s\"", field->name, TYPES[field->type]);
    if (field->type == FIELD_DECIMAL)
        buf_printf(out,
                   ",\"name\":\"org.apache.kafka.connect.data.Decimal\","
                   "\"parameters\":{\"scale\":\"%d\",\"connect.decimal.precision\":\"%d\"}",
                   field->scale, field->precision);
    buf_put_u8(out, '}');
}

static void put_connect_member(const struct sent_field *field, struct buf *out)
{
    buf_printf(out, "\"%s\":", field->name);
    if (field->type == FIELD_STRING) {
        buf_put_json(out, str_of(field->text));
    } else if (field->type == FIELD_DECIMAL) {
        uint8_t unscaled[sizeof(uint32_t)];
        put_be32(unscaled, (uint32_t)field->number);
        buf_put_u8(out, '"');
        buf_put_base64(out, unscaled, sizeof unscaled);
        buf_put_u8(out, '"');
    } else {
        buf_put_decimal(out, field->number);
    }
}

static void put_connect_value(const struct sent_fields *fields, struct buf *out)
{
    buf_printf(out, "{\"schema\":{\"type\":\"struct\",\"fields\":[");
    for (int i = 0; i < fields->count; i++) {
        buf_put(out, ",", i > 0);
        put_connect_field(&fields->items[i], out);
    }

    buf_printf(out, "]},\"payload\":{");
    for (int i = 0; i < fields->count; i++) {
        buf_put(out, ",", i > 0);
        put_connect_member(&fields->items[i], out);
    }
    buf_printf(out, "}}");
}

/* ---- values ---- */

static int versions_due(const struct world *world)
{
    int64_t due = 1 + world->now_us / US_PER_MS * SCHEMA_VERSIONS / (world->plan.chaos_ms + 1);
    return (int)min_of(due, SCHEMA_VERSIONS);
}

bool table_schemas_make(struct table_records *self, int topic, struct sent_value *made)
{
    const struct table_plan *plan = &self->world->plan.tables;
    made->is_foreign = plan->uses_registry && prng_below(&self->prng, FOREIGN_ONE_IN) == 0;
    int subject = made->is_foreign ? OTHER_TOPIC : topic;
    int count = plan->uses_registry ? self->subjects[subject].count : versions_due(self->world);
    if (count == 0 || prng_below(&self->prng, PLAIN_ONE_IN) == 0)
        return false;

    bool is_earlier = prng_below(&self->prng, EARLIER_ONE_IN) == 0;
    made->version = is_earlier ? (int)prng_below(&self->prng, (uint64_t)count) : count - 1;
    const struct sent_fields fields = table_fields_of(plan, made);

    self->value.size = 0;
    if (plan->uses_registry)
        put_avro_value(&fields, self->subjects[subject].ids[made->version], &self->value);
    else
        put_connect_value(&fields, &self->value);
    return true;
}

/* ---- registering ---- */

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct table_records *self = context;
    const struct schema_registry_response *response = body;
    (void)arena;
    self->is_calling = false;
    if (err || response->error_code || response->status >= 500)
        return;
    if (response->status != STATUS_OK)
        world_fail(self->world, "Y4", "a call for a table's schema is refused: %.*s",
                   STR_ARG(str_of_bytes(response->body)));

    json_t *json = json_loadb((const char *)response->body.data, (size_t)response->body.size, 0, NULL);
    int32_t id = (int32_t)json_integer_value(json_object_get(json, "id"));
    json_decref(json);

    world_say(self->world, "admin: subject %d of the tables gets the id %d", self->subject, id);
    if (self->subjects[self->subject].is_configured)
        self->subjects[self->subject].ids[self->subjects[self->subject].count++] = id;
    self->subjects[self->subject].is_configured = true;
}

/* The other topic is the registry's own, because it exists whenever its schema does. */
static void describe_call(const struct table_records *self, struct arena *arena,
                          struct schema_registry_request *request)
{
    bool is_other = self->subject == OTHER_TOPIC;
    const char *topic = is_other ? REGISTRY_TOPIC : plan_topic(self->subject);
    struct buf schema = {0}, body = {0};

    if (self->subjects[self->subject].is_configured) {
        const struct sent_fields fields = table_fields_of(
            &self->world->plan.tables, &(struct sent_value){.version = self->subjects[self->subject].count});
        put_avro_schema(&fields, is_other ? "other" : "order", &schema);

        request->method = STR("POST");
        request->target = arena_printf(arena, "/subjects/%s-value/versions", topic);
        buf_printf(&body, "{\"schema\":");
        buf_put_json(&body, buf_text(&schema));
        buf_put_u8(&body, '}');
    } else {
        request->method = STR("PUT");
        request->target = arena_printf(arena, "/config/%s-value", topic);
        buf_printf(&body, "{\"compatibility\":\"NONE\"}");
    }

    request->body =
        (struct bytes){(const uint8_t *)arena_str(arena, buf_text(&body)).data, (int32_t)body.size};
    buf_free(&schema);
    buf_free(&body);
}

/* Returns the subject that has the fewest versions, or -1 if none is due. */
static int next_subject(const struct table_records *self)
{
    int next = 0;
    for (int i = 1; i < self->world->plan.topics; i++)
        if (self->subjects[i].count < self->subjects[next].count)
            next = i;

    if (self->subjects[next].count > 0 && self->subjects[OTHER_TOPIC].count == 0)
        return OTHER_TOPIC;
    return self->subjects[next].count < versions_due(self->world) ? next : -1;
}

static void on_next_call(struct timer *timer)
{
    struct table_records *self = container_of(timer, struct table_records, next_call);
    struct world *world = self->world;
    timer_set(&world->events, timer, world->now_us + 1 + (int64_t)prng_below(&self->prng, PAUSE_US));
    if (self->is_calling || world->quiet || !client_admin(world) || next_subject(self) < 0)
        return;

    struct arena arena = {0};
    struct schema_registry_request *request = wire_new(&arena, schema_registry_request);
    self->subject = next_subject(self);
    self->is_calling = true;
    request->timeout_ms = TIMEOUT_MS;

    describe_call(self, &arena, request);
    table_admin_send(world, &(struct call){on_response, self, API_SCHEMA_REGISTRY, 0, CALL_MS}, request);
    arena_free(&arena);
}

void table_schemas_begin(struct table_records *self)
{
    self->next_call.fire = on_next_call;
    if (self->world->plan.tables.uses_registry)
        timer_set(&self->world->events, &self->next_call, PAUSE_US);
}
