/*
 * avro_print.c - prints an Avro schema byte for byte as Java's Schema.toString() does.
 *
 * A named type is written out where it is first used. As on Confluent, the top-level type of a referenced
 * schema stays a name, while a type that is nested in a referenced schema is written out again.
 *
 * The normalized form sorts custom properties, aliases and the members of defaults, drops a type's empty
 * "doc", and writes the default of a float or a double with a point.
 */
#include "broker/base/schema/avro.h"

#include "broker/base/schema/json_number.h"

#include <stdlib.h>

struct printer {
    struct buf *out;
    enum schema_form form;
    bool *is_printed; /* By the index of a named type. */

    /* See avro_print_identity(). */
    bool is_identity;
};

static const char *const TYPE_MEMBERS[] = {"type",    "name",  "namespace", "doc",  "aliases", "fields",
                                           "symbols", "items", "values",    "size", NULL};
static const char *const FIELD_MEMBERS[] = {"name", "type", "doc", "default", "order", "aliases", NULL};

static void put_type(struct printer *printer, const struct avro_type *type, struct str space);

static bool is_normalized(const struct printer *printer)
{
    return printer->form == SCHEMA_FORM_NORMALIZED;
}

static bool is_sorted(const struct printer *printer)
{
    return is_normalized(printer) || printer->is_identity;
}

static void put(struct printer *printer, const char *text)
{
    buf_put(printer->out, text, strlen(text));
}

static void put_key(struct printer *printer, struct str name)
{
    if (printer->out->data[printer->out->size - 1] != '{')
        put(printer, ",");
    doc_print_string(name, printer->out);
    put(printer, ":");
}

/* It skips a null text. */
static void put_member(struct printer *printer, const char *name, struct str text)
{
    if (text.size < 0)
        return;

    put_key(printer, str_of(name));
    doc_print_string(text, printer->out);
}

/* ---- defaults and custom properties ---- */

/* The double that has the same digits as the nearest float. */
static double round_to_float(const struct doc *value, double number)
{
    float narrow = 0;
    if (!json_number_read_float(value, &narrow))
        return number;

    struct buf text = {0};
    json_number_put_float(&text, narrow);
    buf_put_u8(&text, 0);
    number = strtod((const char *)text.data, NULL);
    buf_free(&text);
    return number;
}

/* Jackson keeps the digits of an integer, and reads any other number as a double. */
static void put_number(struct printer *printer, const struct doc *value, enum avro_kind kind)
{
    const char *text = value->text.data;
    if (!strpbrk(text, ".eE") && kind != AVRO_FLOAT && kind != AVRO_DOUBLE) {
        put(printer, strcmp(text, "-0") ? text : "0");
        return;
    }

    double number = 0;
    if (!json_number_read_double(value, &number))
        put(printer, *text == '-' ? "\"-Infinity\"" : "\"Infinity\"");
    else
        json_number_put_java(printer->out, kind == AVRO_FLOAT ? round_to_float(value, number) : number);
}

static const struct avro_type *type_of_item(const struct avro_type *type, const struct doc *item)
{
    if (!type || type->kind != AVRO_RECORD)
        return type ? type->items : NULL;

    int32_t index = avro_names_find(&type->members, item->name);
    return index == AVRO_NONE ? NULL : type->fields[index].type;
}

/* `type` is NULL unless numbers are to be converted to it. */
static void put_value(struct printer *printer, const struct doc *value, const struct avro_type *type)
{
    if (type && type->kind == AVRO_UNION)
        type = type->members.count ? type->branches[0] : NULL;

    if (value->kind == DOC_NUMBER) {
        put_number(printer, value, type ? type->kind : AVRO_NULL);
        return;
    }
    if (!value->count) {
        doc_print(value, DOC_AS_WRITTEN, printer->out);
        return;
    }

    bool is_object = value->kind == DOC_OBJECT;
    put(printer, is_object ? "{" : "[");
    for (uint32_t i = 0; i < value->count; i++) {
        const struct doc *item = is_object && is_sorted(printer) ? value->sorted[i] : &value->items[i];
        if (is_object)
            put_key(printer, item->name);
        else if (i)
            put(printer, ",");
        put_value(printer, item, type_of_item(type, item));
    }
    put(printer, is_object ? "}" : "]");
}

static void put_property(struct printer *printer, const struct doc *member)
{
    put_key(printer, member->name);
    put_value(printer, member, NULL);
}

/* How many of logicalType, precision and scale the normalized form puts before the other properties. */
static size_t count_leading(const struct printer *printer, const struct avro_type *type)
{
    static const char *const JAVA_CLASSES[] = {"avro.java.string", "java-class", "java-key-class",
                                               "java-element-class"};

    if (!is_normalized(printer) || type->logical == AVRO_PLAIN)
        return 0;

    for (size_t i = 0; i < countof(JAVA_CLASSES); i++) {
        if (doc_is(doc_get(type->json, JAVA_CLASSES[i]), DOC_STRING))
            return 0;
    }

    if (type->logical != AVRO_DECIMAL)
        return 1;
    return type->scale ? 3 : 2;
}

/* It skips the members that are in either list. */
static void put_properties(struct printer *printer, const struct doc *json, const char *const *reserved,
                           const char *const *printed)
{
    for (uint32_t i = 0; i < json->count; i++) {
        const struct doc *member = is_sorted(printer) ? json->sorted[i] : &json->items[i];
        if (!str_is_among(member->name, reserved) && !str_is_among(member->name, printed))
            put_property(printer, member);
    }
}

static void put_type_properties(struct printer *printer, const struct avro_type *type)
{
    const char *printed[] = {"logicalType", "precision", "scale", NULL};
    size_t count = count_leading(printer, type);
    for (size_t i = 0; i < count; i++)
        put_property(printer, doc_get(type->json, printed[i]));

    if (type->kind == AVRO_ENUM)
        printed[count++] = "default";
    printed[count] = NULL;
    put_properties(printer, type->json, TYPE_MEMBERS, printed);
}

static bool has_properties(const struct avro_type *type)
{
    for (uint32_t i = 0; type->json && i < type->json->count; i++) {
        if (!str_is_among(type->json->items[i].name, TYPE_MEMBERS))
            return true;
    }
    return false;
}

/* ---- names ---- */

static void put_name(struct printer *printer, const struct avro_name *name, struct str space)
{
    bool is_local = str_eq(name->space, space) && avro_kind_of(name->simple) == AVRO_KINDS;
    doc_print_string(is_local || str_empty(name->space) ? name->simple : name->full, printer->out);
}

/* `space` is that of a named type, and null for a field. */
static void put_aliases(struct printer *printer, const struct avro_names *aliases, struct str space)
{
    if (!aliases->count || printer->is_identity)
        return;

    put(printer, ",\"aliases\":[");
    for (int32_t i = 0; i < aliases->count; i++) {
        struct str alias = is_normalized(printer) ? *aliases->sorted[i] : aliases->items[i];
        struct avro_name name = avro_name_split(alias);
        if (i)
            put(printer, ",");

        if (space.size < 0)
            doc_print_string(alias, printer->out);
        else
            put_name(printer, &name, space);
    }
    put(printer, "]");
}

/* ---- types ---- */

static void put_field(struct printer *printer, const struct avro_type *record, int32_t index)
{
    const struct avro_field *field = &record->fields[index];
    put(printer, index ? ",{" : "{");
    put_member(printer, "name", record->members.items[index]);
    put(printer, ",\"type\":");
    put_type(printer, field->type, record->name.space);

    if (!printer->is_identity)
        put_member(printer, "doc", doc_string(doc_get(field->json, "doc")));
    if (field->default_value) {
        put(printer, ",\"default\":");
        put_value(printer, field->default_value, is_sorted(printer) ? field->type : NULL);
    }
    if (field->order != AVRO_ASCENDING)
        put_member(printer, "order", str_of(avro_order_name(field->order)));

    put_aliases(printer, &field->aliases, STR_NULL);
    put_properties(printer, field->json, FIELD_MEMBERS, (const char *const[]){NULL});
    put(printer, "}");
}

static void put_contents(struct printer *printer, const struct avro_type *type)
{
    if (type->kind == AVRO_FIXED) {
        buf_printf(printer->out, ",\"size\":%d", type->size);
        return;
    }

    if (type->kind == AVRO_RECORD) {
        put(printer, ",\"fields\":[");
        for (int32_t i = 0; i < type->members.count; i++)
            put_field(printer, type, i);
        put(printer, "]");
        return;
    }

    put_property(printer, doc_get(type->json, "symbols"));
    if (!printer->is_identity)
        put_member(printer, "default", doc_string(doc_get(type->json, "default")));
}

static void put_definition(struct printer *printer, const struct avro_type *type, struct str space)
{
    struct str kind =
        is_sorted(printer) ? str_of(avro_kind_name(type->kind)) : doc_get(type->json, "type")->text;
    put(printer, "{");
    put_member(printer, "type", kind);
    put_member(printer, "name", type->name.simple);
    if (!str_eq(type->name.space, space))
        put_member(printer, "namespace", type->name.space);

    struct str description = doc_string(doc_get(type->json, "doc"));
    if (!printer->is_identity && !(is_normalized(printer) && str_empty(description)))
        put_member(printer, "doc", description);

    put_contents(printer, type);
    put_type_properties(printer, type);
    put_aliases(printer, &type->aliases, type->name.space);
    put(printer, "}");
}

static void put_named(struct printer *printer, const struct avro_type *type, struct str space)
{
    bool stays_name = type->is_reference && printer->form != SCHEMA_FORM_RESOLVED;
    if (printer->is_identity) {
        doc_print_string(type->name.full, printer->out);
    } else if (stays_name || printer->is_printed[type->index]) {
        put_name(printer, &type->name, space);
    } else {
        printer->is_printed[type->index] = true;
        put_definition(printer, type, space);
    }
}

static void put_type(struct printer *printer, const struct avro_type *type, struct str space)
{
    if (avro_is_named(type)) {
        put_named(printer, type, space);
        return;
    }

    if (type->kind == AVRO_UNION) {
        put(printer, "[");
        for (int32_t i = 0; i < type->members.count; i++) {
            put(printer, i ? "," : "");
            put_type(printer, type->branches[i], space);
        }
        put(printer, "]");
        return;
    }

    if (avro_is_primitive(type) && !has_properties(type)) {
        doc_print_string(avro_type_name(type), printer->out);
        return;
    }

    put(printer, "{");
    put_member(printer, "type", avro_type_name(type));
    if (type->items) {
        put(printer, type->kind == AVRO_ARRAY ? ",\"items\":" : ",\"values\":");
        put_type(printer, type->items, space);
    }
    put_type_properties(printer, type);
    put(printer, "}");
}

void avro_print(const struct avro_schema *schema, enum schema_form form, struct buf *out)
{
    struct printer printer = {
        .out = out, .form = form, .is_printed = mem_zalloc((size_t)schema->named_count + 1)};
    put_type(&printer, schema->root, STR(""));
    mem_free(printer.is_printed);
}

void avro_print_identity(const struct avro_type *type, struct buf *out)
{
    struct printer printer = {.out = out, .is_identity = true};
    put_definition(&printer, type, STR(""));
}
