/* schema_test.c - the limits and the messages that all formats share, shown with JSON Schema. */
#include "tests/unit/registry/json_schema_tools.h"

TestSuite(schema, .fini = free_texts);

static struct schema_source *new_source(const struct schema_source *referred, size_t count)
{
    struct schema_reference *references = arena_alloc(&texts, count * sizeof *references);
    for (size_t i = 0; i < count; i++)
        references[i] = (struct schema_reference){arena_printf(&texts, "r%zu", i), referred};

    struct schema_source *source = arena_alloc(&texts, sizeof *source);
    *source = (struct schema_source){SCHEMA_JSON, STR("{}"), references, count};
    return source;
}

static void expect_refusal(const struct schema_source *source, enum err expected, const char *message)
{
    struct schema *schema = NULL;
    struct buf why = {0};
    cr_expect_eq(schema_parse(source, SCHEMA_STORED, &schema, &why), expected, "%s", message);
    cr_expect_null(schema);
    cr_expect_str_eq(text_take(&why), message);
}

static struct str padded(int32_t size)
{
    char *text = memset(arena_alloc(&texts, (size_t)size), ' ', (size_t)size);
    text[0] = '{';
    text[size - 1] = '}';
    return (struct str){text, size};
}

Test(schema, names_its_types)
{
    enum schema_type type = SCHEMA_TYPES;
    for (int i = 0; i < SCHEMA_TYPES; i++)
        cr_expect(schema_type_parse(str_of(schema_type_name((enum schema_type)i)), &type) && (int)type == i);
    cr_expect_not(schema_type_parse(STR("json"), &type));
    cr_expect_not(schema_type_parse(STR_NULL, &type));
}

Test(schema, limits_the_size_of_one_text_and_of_all)
{
    struct schema_source *source = new_source(NULL, 0);
    source->text = padded(SCHEMA_TEXT_MAX + 1);
    expect_refusal(source, ERR_LIMIT, "A schema has 1048577 bytes, and the limit is 1048576.");

    struct str largest = source->text = padded(SCHEMA_TEXT_MAX);
    schema_free(parse_source(source, SCHEMA_NEW));
    for (int i = 0; i < SCHEMA_TOTAL_MAX / SCHEMA_TEXT_MAX; i++) {
        source = new_source(source, 1);
        source->text = largest;
    }
    expect_refusal(source, ERR_LIMIT, "The schema and its references have more than 8388608 bytes.");
}

Test(schema, reads_a_shared_reference_once_and_limits_chains)
{
    const char *message = "The references form a cycle, or a chain of more than 100.";
    struct schema_source *source = new_source(NULL, 0);
    for (int i = 0; i < SCHEMA_DEPTH_MAX; i++)
        source = new_source(source, 2);
    schema_free(parse_source(source, SCHEMA_NEW));
    expect_refusal(new_source(source, 1), ERR_LIMIT, message);

    /* The longest chain goes through a source that was reached by a shorter one before. */
    const struct schema_reference both[] = {{STR("a"), source->references[0].source}, {STR("b"), source}};
    expect_refusal(&(struct schema_source){SCHEMA_JSON, STR("{}"), both, 2}, ERR_LIMIT, message);

    struct schema_source cycle = {SCHEMA_JSON, STR("{}"), NULL, 1};
    cycle.references = &(struct schema_reference){STR("self"), &cycle};
    expect_refusal(&cycle, ERR_LIMIT, message);
}

Test(schema, limits_the_number_of_references)
{
    const char *message = "The schema refers to more than 1000 other schemas.";
    expect_refusal(new_source(new_source(NULL, 0), SCHEMA_REFERENCES_MAX + 1), ERR_LIMIT, message);

    struct schema_reference references[SCHEMA_REFERENCES_MAX];
    for (size_t i = 0; i < countof(references); i++)
        references[i] = (struct schema_reference){arena_printf(&texts, "r%zu", i), new_source(NULL, 0)};
    struct schema_source source = {SCHEMA_JSON, STR("{}"), references, countof(references)};
    schema_free(parse_source(&source, SCHEMA_NEW));
    expect_refusal(new_source(&source, 1), ERR_LIMIT, message);
}

Test(schema, refuses_a_reference_of_another_type)
{
    const struct schema_source avro = {.type = SCHEMA_AVRO, .text = STR("\"int\"")};
    expect_refusal(new_source(&avro, 1), ERR_INVALID,
                   "The reference \"r0\" is of type AVRO, but the schema is of type JSON.");
}

Test(schema, another_type_is_a_difference)
{
    struct buf why = {0};
    struct schema_comparison comparison = {.reader = &(struct schema){SCHEMA_JSON},
                                           .writer = &(struct schema){SCHEMA_AVRO}};
    cr_assert_eq(schema_compare(&comparison, &why), OK);
    cr_expect_eq(comparison.difference_count, 1);
    cr_expect_str_eq(
        text_take(&comparison.differences),
        "{errorType:'SCHEMA_TYPE_CHANGED', description:'Incompatible because of different schema "
        "type'}");
}

Test(schema, keeps_the_first_differences_and_cuts_long_ones)
{
    struct schema_comparison comparison = {0};
    for (int i = 0; i < 2 * SCHEMA_DIFFERENCES_MAX; i++)
        schema_add_difference(&comparison, (struct schema_difference){"RULE", padded(5000)});

    size_t size = strlen((const char *)comparison.differences.data);
    cr_expect_eq(size, strlen("{errorType:'RULE', description:''}") + 1000);
    cr_expect_eq(comparison.difference_count, SCHEMA_DIFFERENCES_MAX);
    cr_expect_eq(comparison.differences.size, SCHEMA_DIFFERENCES_MAX * (size + 1));
    buf_free(&comparison.differences);
}
