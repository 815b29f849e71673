/* s3_xml.c - the XML of S3's and STS's responses, read by expat; see s3.h. */
#include "broker/shell/store/s3.h"

#include <expat.h>

enum { PATH_BYTES = 256 };

#define FUNCTIONS(F)               \
    F(XML_ParserCreate)            \
    F(XML_ParserFree)              \
    F(XML_Parse)                   \
    F(XML_StopParser)              \
    F(XML_SetUserData)             \
    F(XML_SetElementHandler)       \
    F(XML_SetCharacterDataHandler) \
    F(XML_SetStartDoctypeDeclHandler)

static struct {
    FUNCTIONS(S3_FUNCTION_FIELD)
} expat;

enum err s3_xml_load(struct buf *why)
{
    static const char *const files[] = {"libexpat.so.1", NULL};
    return expat.XML_Parse ? OK : s3_load_library(files, FUNCTIONS(S3_FUNCTION_NAME), &expat, why);
}

struct reading {
    XML_Parser parser;
    void (*each)(void *context, const char *path, const char *text);
    void *context;
    char path[PATH_BYTES]; /* With a '/' in front of each name. */
    size_t path_size;
    struct buf text;
    bool stopped; /* expat may call a handler once more. */
};

static void stop(struct reading *reading)
{
    reading->stopped = true;
    expat.XML_StopParser(reading->parser, XML_FALSE);
}

static void on_start(void *context, const XML_Char *name, const XML_Char **attributes)
{
    struct reading *reading = context;
    const char *colon = strrchr(name, ':');
    (void)attributes;
    name = colon ? colon + 1 : name;
    if (reading->path_size + strlen(name) + 2 > PATH_BYTES) {
        stop(reading);
        return;
    }
    reading->path_size +=
        text_join(reading->path + reading->path_size, PATH_BYTES - reading->path_size, STR("/"), name);
    reading->text.size = 0;
}

static void on_end(void *context, const XML_Char *name)
{
    struct reading *reading = context;
    (void)name;
    if (reading->stopped)
        return;
    reading->each(reading->context, reading->path + 1, s3_text(&reading->text));
    reading->text.size = 0;
    while (reading->path[--reading->path_size] != '/') {
    }
    reading->path[reading->path_size] = '\0';
}

static void on_text(void *context, const XML_Char *text, int size)
{
    struct reading *reading = context;
    buf_put(&reading->text, text, (size_t)size);
}

/* Only a DTD can declare entities, which could expand without bound. */
static void on_doctype(void *context, const XML_Char *name, const XML_Char *system, const XML_Char *public,
                       int has_subset)
{
    (void)name;
    (void)system;
    (void)public;
    (void)has_subset;
    stop(context);
}

bool s3_xml_read(const struct buf *xml, void (*each)(void *context, const char *path, const char *text),
                 void *context)
{
    size_t start = 0;
    while (start < xml->size && xml->data[start] <= ' ') /* Servers send spaces while they work. */
        start++;
    if (start == xml->size || xml->size > S3_XML_MAX)
        return false;
    struct reading reading = {.parser = expat.XML_ParserCreate(NULL), .each = each, .context = context};
    mem_require(reading.parser != NULL);
    expat.XML_SetUserData(reading.parser, &reading);
    expat.XML_SetElementHandler(reading.parser, on_start, on_end);
    expat.XML_SetCharacterDataHandler(reading.parser, on_text);
    expat.XML_SetStartDoctypeDeclHandler(reading.parser, on_doctype);
    bool good = expat.XML_Parse(reading.parser, (const char *)xml->data + start, (int)(xml->size - start),
                                XML_TRUE) == XML_STATUS_OK;
    expat.XML_ParserFree(reading.parser);
    buf_free(&reading.text);
    return good && !reading.stopped;
}

static void take_error_field(void *context, const char *path, const char *text)
{
    struct s3_error *error = context;
    if (strncmp(path, "ErrorResponse/", strlen("ErrorResponse/")) == 0) /* Of STS. */
        path += strlen("ErrorResponse/");
    if (strcmp(path, "Error/Code") == 0)
        s3_copy_printable(error->code, sizeof error->code, str_of(text));
    else if (strcmp(path, "Error/Message") == 0)
        s3_copy_printable(error->message, sizeof error->message, str_of(text));
    else if (strcmp(path, "Error/Region") == 0)
        s3_copy_printable(error->region, sizeof error->region, str_of(text));
}

void s3_error_read(const struct buf *xml, struct s3_error *error)
{
    *error = (struct s3_error){0};
    if (!s3_xml_read(xml, take_error_field, error))
        *error = (struct s3_error){0};
}
