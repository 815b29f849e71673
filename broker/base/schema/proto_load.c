/* proto_load.c - reads a Protobuf schema, its references and the built-in files that they import. */
#include "broker/base/schema/proto_steps.h"

#include "broker/base/schema/proto_wire.h"
#include "common/encoding.h"
#include "common/vec.h"

static bool is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* Every statement of a .proto file has a sign that base64 lacks. */
static bool read_base64(struct str text, struct buf *bytes)
{
    text = encoding_skip_mark(text);
    while (text.size > 0 && is_space(text.data[text.size - 1]))
        text.size--;
    while (text.size > 0 && is_space(text.data[0]))
        text = (struct str){text.data + 1, text.size - 1};

    return text.size > 0 && text.data[0] != '/' && proto_read_base64(text, bytes);
}

static void read_file(struct proto_build *build, struct str path, struct str text)
{
    struct proto_file *file = proto_new(build->arena, proto_file), *outer = build->file;
    file->path = arena_str(build->arena, path);
    file->top = (struct proto_message){.full_name = STR(""), .file = file};
    proto_push(build->arena, &file->scopes, &file->top);
    proto_push(build->arena, &build->schema->files, file);
    build->file = file;

    struct buf bytes = {0};
    if (read_base64(text, &bytes))
        proto_read_descriptor(build, buf_text(&bytes));
    else
        proto_parse_text(build, text);
    buf_free(&bytes);

    proto_declare(build);
    build->file = outer;
}

static struct proto_file *last_file(const struct proto_build *build)
{
    return build->schema->files.items[build->schema->files.count - 1];
}

/* It goes breadth first, so of two files with one path, or two types with one name, the nearer one counts. */
static void read_sources(struct proto_build *build, const struct schema_source *root)
{
    VEC(const struct schema_source *) queue = {0};
    struct map files = {0}; /* By the address of the source. */
    read_file(build, STR_NULL, root->text);
    vec_push(&queue, root);

    for (size_t next = 0; next < queue.count; next++) {
        const struct schema_source *source = queue.items[next];
        for (size_t i = 0; !build->err && i < source->reference_count; i++) {
            const struct schema_reference *reference = &source->references[i];
            struct proto_file *file = map_get_int(&files, (int64_t)(intptr_t)reference->source);
            if (!file) {
                read_file(build, reference->name.size > 0 ? reference->name : STR(""),
                          reference->source->text);
                file = last_file(build);
                map_put_int(&files, (int64_t)(intptr_t)reference->source, file);
                vec_push(&queue, reference->source);
            }

            if (!map_get_str(&build->paths, reference->name))
                map_put_str(&build->paths, reference->name, file);
        }
    }

    vec_free(&queue);
    map_free(&files);
}

static void read_builtin(struct proto_build *build, struct str path)
{
    struct buf text = {0};
    if (!build->err && !map_get_str(&build->paths, path) && proto_builtin_text(path, &text)) {
        read_file(build, path, buf_text(&text));
        map_put_str(&build->paths, path, last_file(build));
    }
    buf_free(&text);
}

void proto_load_builtins(struct proto_build *build)
{
    for (size_t i = 0; proto_builtin_path(i); i++)
        read_builtin(build, str_of(proto_builtin_path(i)));
}

/* As on Confluent, an import that is missing is an error only if one of its types is needed. */
static void read_imports(struct proto_build *build)
{
    const struct proto_files *files = &build->schema->files;
    for (size_t i = 0; i < files->count; i++) {
        const struct proto_imports *imports = &files->items[i]->imports;
        for (size_t j = 0; !build->err && j < imports->count; j++) {
            read_builtin(build, imports->items[j]->path);
            imports->items[j]->file = map_get_str(&build->paths, imports->items[j]->path);
        }
    }
}

/* An Any may hold a well-known type that no file imports. */
static void read_contents_of_any(struct proto_build *build)
{
    static const char *const PATHS[] = {
        "google/protobuf/duration.proto",   "google/protobuf/empty.proto",
        "google/protobuf/field_mask.proto", "google/protobuf/struct.proto",
        "google/protobuf/timestamp.proto",  "google/protobuf/wrappers.proto",
    };

    bool has_any = map_get_str(&build->schema->messages, STR("google.protobuf.Any"));
    for (size_t i = 0; has_any && i < countof(PATHS); i++)
        read_builtin(build, str_of(PATHS[i]));
}

struct proto_schema *proto_load(const struct schema_source *source, enum schema_origin origin, enum err *err,
                                struct buf *why)
{
    struct proto_schema *schema = mem_zalloc(sizeof *schema);
    struct proto_build build = {.schema = schema, .arena = &schema->arena, .origin = origin, .why = why};
    schema->base.type = SCHEMA_PROTOBUF;

    read_sources(&build, source);
    read_imports(&build);
    read_contents_of_any(&build);
    proto_link(&build);
    if (origin == SCHEMA_NEW)
        proto_check(&build);

    map_free(&build.paths);
    *err = build.err;
    if (!build.err)
        return schema;

    proto_free(schema);
    return NULL;
}

void proto_free(struct proto_schema *schema)
{
    if (!schema)
        return;

    map_free(&schema->messages);
    map_free(&schema->enums);
    map_free(&schema->extensions);
    arena_free(&schema->arena);
    mem_free(schema);
}
