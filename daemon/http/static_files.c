#include "daemon/http/static_files.h"

#include <string.h>

static const char examples[] = "examples/";

static bool is_example(const char *name)
{
    return strncmp(name, examples, sizeof(examples) - 1) == 0;
}

const struct static_file *static_files_find(const char *path)
{
    if (path[0] != '/')
        return NULL;
    const char *name = path[1] == '\0' ? "index.html" : path + 1;
    for (const struct static_file *file = static_files; file->name != NULL; file++) {
        const char *served = is_example(file->name) ? file->name : file->name + strlen("web/");
        if (strcmp(name, served) == 0)
            return file;
    }
    return NULL;
}

const char *static_files_type(const struct static_file *file)
{
    static const struct {
        const char *ending, *type;
    } types[] = {
        {".html", "text/html; charset=utf-8"}, {".js", "text/javascript; charset=utf-8"},
        {".css", "text/css; charset=utf-8"},   {".svg", "image/svg+xml"},
        {".json", "application/json"},
    };
    const char *ending = strrchr(file->name, '.');
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (strcmp(ending, types[i].ending) == 0)
            return types[i].type;
    }
    return "application/octet-stream";
}

/* An example is a single file with inline script and style. */
#define EXAMPLE_POLICY(connect)                                                                    \
    "default-src 'none'; script-src 'self' 'unsafe-inline'; style-src 'unsafe-inline'; "           \
    "img-src 'self'; connect-src " connect "; base-uri 'none'; form-action 'none'; "               \
    "frame-ancestors 'none'"

const char *static_files_policy(const struct static_file *file)
{
    /* The chat fails over to the nodes named in its URL, which this node does not know. The policy
     * therefore allows WebSockets to any host, and no other request. */
    if (strcmp(file->name, "examples/chat.html") == 0)
        return EXAMPLE_POLICY("ws: wss:");
    return is_example(file->name) ? EXAMPLE_POLICY("'self'")
                                  : "default-src 'self'; frame-ancestors 'none'; base-uri 'none'";
}
