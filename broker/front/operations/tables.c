/* tables.c - see tables.h. */
#include "broker/front/operations/tables.h"

#include "broker/services/table/format/state.h"
#include "common/sort.h"

#define TOKENS_PATH "/iceberg/v1/oauth/tokens"

void tables_merge(struct describe_tables_response *all, const struct describe_tables_response *other)
{
    struct map by_id = {0};
    for (int32_t i = 0; i < all->tables.count; i++)
        map_put(&by_id, &all->tables.items[i].table_id, sizeof(struct uuid), &all->tables.items[i]);

    for (int32_t i = 0; i < other->tables.count; i++) {
        const struct describe_tables_response_table *reported = &other->tables.items[i];
        struct describe_tables_response_table *table =
            map_get(&by_id, &reported->table_id, sizeof(struct uuid));
        if (table && reported->has_report && (!table->has_report || reported->sequence > table->sequence))
            *table = *reported;
    }
    map_free(&by_id);
}

static int by_name(const void *first, const void *second)
{
    const struct describe_tables_response_table *a = first, *b = second;
    int order = str_cmp(a->name, b->name);
    if (!order)
        order = compare_ints(a->status, b->status);
    return order ? order : compare_ints(b->commit_ms, a->commit_ms);
}

void tables_sort(struct describe_tables_response *all)
{
    sort_array(&all->tables, by_name);
}

struct str table_problem_of(const struct describe_tables_response_table *table)
{
    if (table->has_report || (table->status != TABLE_ACTIVE && table->status != TABLE_BEING_DROPPED))
        return table->problem;
    return table->writer_id < 0 ? STR("no broker writes it, because partition 0 has no leader")
                                : STR("the broker that writes it has not reported");
}

/* A writer reports its problem only as text. */
bool table_is_waiting(const struct describe_tables_response_table *table)
{
    static const char *const CAUSES[] = {
        "has no leader",     "NOT_LEADER_OR_FOLLOWER", "LEADER_NOT_AVAILABLE",
        "_LEADER_EPOCH",     "OFFSET_NOT_AVAILABLE",   "NOT_CONTROLLER",
        "REQUEST_TIMED_OUT", "does not respond",       "does not answer"};

    struct str problem = table_problem_of(table);
    if (str_empty(problem))
        return false;

    bool is_waiting = !table->has_report;
    for (size_t i = 0; i < countof(CAUSES); i++)
        is_waiting |= str_find(problem, CAUSES[i]) >= 0;
    return is_waiting;
}

const char *table_mode_name(int mode)
{
    static const char *const NAMES[TABLE_MODES] = {[TABLE_APPENDS] = "append",
                                                   [TABLE_APPENDS_TYPED] = "append",
                                                   [TABLE_UPSERTS] = "upsert",
                                                   [TABLE_UPSERTS_DEBEZIUM] = "debezium"};
    return mode >= 0 && mode < TABLE_MODES ? NAMES[mode] : "unknown";
}

/* Release 1.2.0 reports neither a limit nor an obstacle. */
struct str table_erasure_obstacle_of(const struct describe_tables_response_table *table)
{
    if (table->erasure_ms >= 0)
        return STR_NULL;
    return str_empty(table->erasure_obstacle) ? STR(TABLE_UPSERT " is false") : table->erasure_obstacle;
}

struct str table_metadata_url(const struct describe_tables_response_table *table, struct arena *arena)
{
    struct object_key key =
        object_key_of((struct object_name){OBJECT_METADATA, table->sequence, table->nonce, 0});
    if (table->sequence <= 0 || table->location.size < 0)
        return STR_NULL;
    return arena_printf(arena, "%.*s/%s", STR_ARG(table->location), key.text);
}

const char *table_reader_name(enum table_reader reader)
{
    static const char *const NAMES[TABLE_READERS] = {"DuckDB", "PyIceberg", "Spark"};
    return NAMES[reader];
}

static struct str duckdb_lines(struct str name, struct table_catalog catalog, struct arena *arena)
{
    struct str url = catalog.admin_url, login = STR("AUTHORIZATION_TYPE 'none'");
    if (catalog.requires_login)
        login = arena_printf(
            arena, "CLIENT_ID 'USER', CLIENT_SECRET 'PASSWORD',\n    OAUTH2_SERVER_URI '%.*s" TOKENS_PATH "'",
            STR_ARG(url));

    return arena_printf(arena,
                        "ATTACH '' AS cairn (TYPE iceberg, ENDPOINT '%.*s/iceberg', %.*s);\n"
                        "SELECT * FROM cairn.topics.\"%.*s\" LIMIT 10;",
                        STR_ARG(url), STR_ARG(login), STR_ARG(name));
}

static struct str pyiceberg_lines(struct str name, struct table_catalog catalog, struct arena *arena)
{
    struct str url = catalog.admin_url;
    struct str login = catalog.requires_login ? STR(", credential=\"USER:PASSWORD\"") : STR("");

    return arena_printf(
        arena,
        "from pyiceberg.catalog import load_catalog\n"
        "table = load_catalog(\"cairn\", uri=\"%.*s/iceberg\"%.*s).load_table((\"topics\", \"%.*s\"))\n"
        "print(table.scan(limit=10).to_arrow())",
        STR_ARG(url), STR_ARG(login), STR_ARG(name));
}

static struct str spark_lines(struct str name, struct table_catalog catalog, struct arena *arena)
{
    struct str url = catalog.admin_url, login = STR("");
    if (catalog.requires_login)
        login = arena_printf(arena,
                             "SET spark.sql.catalog.cairn.credential=USER:PASSWORD;\n"
                             "SET `spark.sql.catalog.cairn.oauth2-server-uri`=%.*s" TOKENS_PATH ";\n",
                             STR_ARG(url));

    return arena_printf(arena,
                        "SET spark.sql.catalog.cairn=org.apache.iceberg.spark.SparkCatalog;\n"
                        "SET spark.sql.catalog.cairn.type=rest;\n"
                        "SET spark.sql.catalog.cairn.uri=%.*s/iceberg;\n%.*s"
                        "SELECT * FROM cairn.topics.`%.*s` LIMIT 10;",
                        STR_ARG(url), STR_ARG(login), STR_ARG(name));
}

static struct str catalog_lines(struct str name, enum table_reader reader, struct table_catalog catalog,
                                struct arena *arena)
{
    switch (reader) {
    case READER_DUCKDB: return duckdb_lines(name, catalog, arena);
    case READER_PYICEBERG: return pyiceberg_lines(name, catalog, arena);
    default: return spark_lines(name, catalog, arena);
    }
}

/* SQL doubles a quote, and Python and Scala put a backslash before it. */
static struct str quoted(struct str text, char quote, struct arena *arena)
{
    char *out = arena_alloc(arena, 2 * (size_t)text.size + 2);
    int32_t size = 0;

    out[size++] = quote;
    for (int32_t i = 0; i < text.size; i++) {
        if (text.data[i] == quote || (quote == '"' && text.data[i] == '\\'))
            out[size++] = quote == '"' ? '\\' : '\'';
        out[size++] = text.data[i];
    }
    out[size++] = quote;
    return (struct str){out, size};
}

struct str table_reader_lines(const struct describe_tables_response_table *table, enum table_reader reader,
                              struct table_catalog catalog, struct arena *arena)
{
    if (catalog.admin_url.size > 0 && catalog.admin_url.data[catalog.admin_url.size - 1] == '/')
        catalog.admin_url.size--;
    if (catalog.admin_url.size > 0 && (table->status == TABLE_ACTIVE || table->status == TABLE_DISABLED))
        return catalog_lines(table->name, reader, catalog, arena);

    struct str url = table_metadata_url(table, arena);
    if (url.size < 0 || table->status == TABLE_BEING_DROPPED)
        return STR_NULL;

    url = quoted(url, reader == READER_DUCKDB ? '\'' : '"', arena);
    if (reader == READER_DUCKDB)
        return arena_printf(arena, "SELECT * FROM iceberg_scan(%.*s) LIMIT 10;", STR_ARG(url));
    if (reader == READER_SPARK)
        return arena_printf(arena, "spark.read.format(\"iceberg\").load(%.*s).show()", STR_ARG(url));
    return arena_printf(arena,
                        "from pyiceberg.table import StaticTable\n"
                        "table = StaticTable.from_metadata(%.*s)\n"
                        "print(table.scan(limit=10).to_arrow())",
                        STR_ARG(url));
}
