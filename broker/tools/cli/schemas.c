/* schemas.c - `cairn schema`: lists, prints, registers, checks and deletes the registry's schemas. */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/registry_client.h"
#include "broker/tools/cli/schema_file.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/terminal.h"

#include <stdlib.h>

enum { SUBJECT_NOT_FOUND = 40401, SUBJECT_NOT_SOFT_DELETED = 40405, VERSION_NOT_SOFT_DELETED = 40407 };
enum { ROUTE_NOT_FOUND = 404, PAGE_ROWS = 10000 };

struct command_run {
    const struct args *args;
    const char *subject, *path; /* The operands; NULL if they are missing. */
    struct registry_client registry;
    struct buf target, body;
};

static void begin(struct command_run *run, const struct args *args)
{
    int at = 0;
    *run = (struct command_run){.args = args, .subject = arg_operand(args, &at)};
    run->path = run->subject ? arg_operand(args, &at) : NULL;
    if (run->subject && !*run->subject) {
        fprintf(stderr, "cairn: SUBJECT is empty; give one such as orders-value\n");
        exit(2);
    }

    registry_client_open(&run->registry, args);
}

static int end(struct command_run *run, bool failed)
{
    registry_client_close(&run->registry);
    buf_free(&run->target);
    buf_free(&run->body);
    return failed;
}

static void aim_at_subject(struct command_run *run, const char *prefix, struct str subject)
{
    run->target.size = 0;
    buf_printf(&run->target, "%s/subjects/", prefix);
    schema_put_segment(&run->target, subject);
}

static struct registry_reply ask(struct command_run *run, const char *method)
{
    struct str body = strcmp(method, "POST") == 0 ? buf_text(&run->body) : STR("");
    return registry_client_ask(&run->registry,
                               (struct registry_question){method, buf_text(&run->target), body});
}

static struct registry_reply ask_for_latest(struct command_run *run, struct str subject)
{
    aim_at_subject(run, "", subject);
    buf_printf(&run->target, "/versions/latest");
    return ask(run, "GET");
}

static const char *flag_of(const struct command_run *run, const char *option)
{
    return arg_flag(run->args, option) ? "true" : "false";
}

/* ---- printing ---- */

static void put_number(struct table *table, const struct doc *value)
{
    int64_t number;
    if (doc_int64(value, &number))
        table_int(table, number);
    else
        table_text(table, STR_NULL);
}

static struct str type_of(const struct doc *version)
{
    struct str type = doc_string(doc_get(version, "schemaType"));
    return type.size > 0 ? type : STR("AVRO");
}

/* Fills the columns "subject version id type". */
static void put_version(struct table *table, struct str subject, const struct doc *version)
{
    table_text(table, subject);
    put_number(table, doc_get(version, "version"));
    put_number(table, doc_get(version, "id"));
    table_text(table, type_of(version));
}

/* ---- list ---- */

/* `last` is the last entry of the page before, or NULL. */
static void aim_at_page(struct command_run *run, const struct doc *last)
{
    if (run->subject) {
        aim_at_subject(run, "/cairn", str_of(run->subject));
        buf_printf(&run->target, "/versions");
    } else {
        run->target.size = 0;
        buf_printf(&run->target, "/cairn/subjects");
    }

    buf_printf(&run->target, "?limit=%d", PAGE_ROWS);
    if (!last)
        return;

    const struct doc *after = doc_get(last, run->subject ? "version" : "subject");
    client_expect(doc_is(after, run->subject ? DOC_NUMBER : DOC_STRING));
    buf_printf(&run->target, "&after=");
    schema_put_segment(&run->target, after->text);
}

int cli_schema_list(const struct args *args)
{
    struct command_run run;
    begin(&run, args);
    aim_at_page(&run, NULL);

    struct registry_reply reply = ask(&run, "GET");
    if (reply.error_code == ROUTE_NOT_FOUND) {
        fprintf(stderr, "cairn: cannot list schemas: the broker is older than 1.2.0; upgrade the brokers\n");
        return end(&run, true);
    }

    struct table table = table_of(args, "subject version id type");
    for (;; reply = ask(&run, "GET")) {
        if (registry_client_complain(&reply, "cannot list", run.subject ? run.subject : "the subjects"))
            exit(1);
        client_expect(doc_is(reply.json, DOC_ARRAY));

        for (uint32_t i = 0; i < reply.json->count; i++) {
            const struct doc *item = &reply.json->items[i];
            put_version(&table, run.subject ? str_of(run.subject) : doc_string(doc_get(item, "subject")),
                        item);
        }

        if (reply.json->count < PAGE_ROWS)
            break;
        aim_at_page(&run, &reply.json->items[reply.json->count - 1]);
    }

    table_print(&table);
    return end(&run, false);
}

/* ---- get ---- */

static void print_schema(const struct command_run *run, const struct doc *version, int64_t id)
{
    struct table table = table_of(run->args, "subject version id type references schema");
    struct str text = doc_string(doc_get(version, "schema"));
    client_expect(text.size > 0);
    if (!table.json) {
        text.size -= text.size > 0 && text.data[text.size - 1] == '\n';
        printf("%.*s\n", STR_ARG(text));
        return;
    }

    table_text(&table, doc_string(doc_get(version, "subject")));
    put_number(&table, doc_get(version, "version"));
    client_expect(id >= 0 || doc_int64(doc_get(version, "id"), &id));
    table_int(&table, id);
    table_text(&table, type_of(version));

    struct buf references = {0};
    const struct doc *list = doc_get(version, "references");
    doc_print(list ? list : &(struct doc){.kind = DOC_ARRAY}, DOC_AS_WRITTEN, &references);
    table_json(&table, buf_text(&references));
    buf_free(&references);

    table_text(&table, text);
    table_print(&table);
}

int cli_schema_get(const struct args *args)
{
    int at = 0;
    int64_t id = arg_int(args, "--id", -1, 0, INT32_MAX),
            version = arg_int(args, "--version", -1, 1, INT32_MAX);
    bool has_subject = arg_operand(args, &at) != NULL;
    if (has_subject == (id >= 0) || (id >= 0 && version >= 0)) {
        fprintf(stderr, "cairn: give either a SUBJECT, with or without --version, or --id\n");
        return 2;
    }

    struct command_run run;
    begin(&run, args);
    if (has_subject) {
        aim_at_subject(&run, "", str_of(run.subject));
        buf_printf(&run.target, "/versions/%lld", (long long)version);
    } else {
        buf_printf(&run.target, "/schemas/ids/%lld", (long long)id);
    }

    struct registry_reply reply = ask(&run, "GET");
    if (registry_client_complain(&reply, "cannot get", has_subject ? run.subject : "the schema"))
        return end(&run, true);

    print_schema(&run, reply.json, id);
    return end(&run, false);
}

/* ---- register and check ---- */

/* Without --type or a known extension, the file has the type that the subject has. */
static void read_file(struct command_run *run)
{
    enum schema_type type;
    if (!schema_file_type(run->args, run->path, &type)) {
        struct registry_reply latest = ask_for_latest(run, str_of(run->subject));
        if (latest.error_code != SUBJECT_NOT_FOUND &&
            registry_client_complain(&latest, "cannot get subject", run->subject))
            exit(1);

        if (latest.error_code || !schema_type_parse(type_of(latest.json), &type)) {
            fprintf(stderr, "cairn: subject %s is new, so add --type avro, protobuf or json for %s\n",
                    terminal_name(run->subject), terminal_name(run->path));
            exit(2);
        }
    }

    schema_file_put_body(run->args, run->path, type, &run->body);
}

/* The registry's own setting applies unless --normalize is given. */
static const char *normalize_parameter(const struct command_run *run)
{
    return arg_flag(run->args, "--normalize") ? "normalize=true" : "";
}

int cli_schema_register(const struct args *args)
{
    struct command_run run;
    begin(&run, args);
    read_file(&run);

    aim_at_subject(&run, "", str_of(run.subject));
    buf_printf(&run.target, "/versions?%s", normalize_parameter(&run));
    struct registry_reply reply = ask(&run, "POST");
    if (registry_client_complain(&reply, "cannot register the schema under", run.subject))
        return end(&run, true);

    struct table table = table_of(args, "subject version id type");
    put_version(&table, str_of(run.subject), reply.json);
    table_print(&table);
    return end(&run, false);
}

static void print_verdict(const struct command_run *run, bool is_compatible, const struct doc *messages)
{
    struct table table = table_of(run->args, "subject compatible messages");
    if (table.json) {
        struct buf list = {0};
        doc_print(messages, DOC_AS_WRITTEN, &list);
        table_text(&table, str_of(run->subject));
        table_bool(&table, is_compatible);
        table_json(&table, buf_text(&list));
        table_print(&table);
        buf_free(&list);
        return;
    }

    printf("%s is %scompatible with subject %s\n", terminal_name(run->path), is_compatible ? "" : "not ",
           terminal_name(run->subject));
    for (uint32_t i = 0; i < messages->count; i++) {
        struct str message = doc_string(&messages->items[i]);
        bool is_whole_schema = message.size > 0 && strncmp(message.data, "{oldSchema:", 11) == 0;
        if (!is_whole_schema)
            printf("  %.*s\n", TERMINAL_ARG(message));
    }
}

int cli_schema_check(const struct args *args)
{
    struct command_run run;
    begin(&run, args);
    read_file(&run);

    /* Every valid schema is compatible with a misspelled subject, and a CI job must not pass by that. */
    struct registry_reply reply = ask_for_latest(&run, str_of(run.subject));
    if (reply.error_code == SUBJECT_NOT_FOUND && !arg_flag(args, "--allow-new")) {
        fprintf(stderr, "cairn: subject %s does not exist; correct its name, or add --allow-new\n",
                terminal_name(run.subject));
        return end(&run, true);
    }

    aim_at_subject(&run, "/compatibility", str_of(run.subject));
    buf_printf(&run.target, "/versions?verbose=true&%s", normalize_parameter(&run));
    reply = ask(&run, "POST");
    if (registry_client_complain(&reply, "cannot check the schema against", run.subject))
        return end(&run, true);

    const struct doc *messages = doc_get(reply.json, "messages"), none = {.kind = DOC_ARRAY};
    bool is_compatible = doc_is(doc_get(reply.json, "is_compatible"), DOC_TRUE);
    print_verdict(&run, is_compatible, doc_is(messages, DOC_ARRAY) ? messages : &none);
    return end(&run, !is_compatible);
}

/* ---- delete ---- */

int cli_schema_delete(const struct args *args)
{
    int64_t version = arg_int(args, "--version", -1, 1, INT32_MAX);
    struct command_run run;
    begin(&run, args);

    aim_at_subject(&run, "", str_of(run.subject));
    if (version >= 0)
        buf_printf(&run.target, "/versions/%lld", (long long)version);
    buf_printf(&run.target, "?permanent=%s", flag_of(&run, "--permanent"));

    struct registry_reply reply = ask(&run, "DELETE");
    if (registry_client_complain(&reply, "cannot delete", run.subject)) {
        if (reply.error_code == SUBJECT_NOT_SOFT_DELETED || reply.error_code == VERSION_NOT_SOFT_DELETED)
            fprintf(stderr, "cairn: run the command without --permanent first\n");
        return end(&run, true);
    }

    struct table table = table_of(args, "subject version");
    bool is_list = doc_is(reply.json, DOC_ARRAY);
    for (uint32_t i = 0; i < (is_list ? reply.json->count : 1); i++) {
        table_text(&table, str_of(run.subject));
        put_number(&table, is_list ? &reply.json->items[i] : reply.json);
    }

    table_print(&table);
    return end(&run, false);
}
