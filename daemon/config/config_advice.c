/* config_advice.c - prints the settings that --check-config recommends. The lines have dotted keys,
 * because the file may already have their section, and a second section of the same name is an
 * error. */
#include "daemon/config/config_advice.h"

#include <string.h>

#include "common/deployment_settings.h"

enum { COMMENT_COLUMNS = 75 };

static bool is_clustered(const struct config *config)
{
    return config->seeds[0] != '\0' || config->mesh.expect > 1 || config->mesh.min_members > 1;
}

static void print_comment(const char *text, FILE *out)
{
    size_t column = strlen(" If unset:");
    fputs("  // If unset:", out);
    for (struct span rest = span_text(text); rest.bytes > 0;) {
        struct span word = span_split(&rest, ' ');
        if (column + word.bytes > COMMENT_COLUMNS) {
            fputs("\n  //", out);
            column = 0;
        }
        fprintf(out, " %.*s", (int)word.bytes, (const char *)word.data);
        column += word.bytes + 1;
    }
    fputc('\n', out);
}

void config_advice_print(const struct config *config, FILE *out)
{
    unsigned printed = 0;
    if (!is_clustered(config))
        return;
    for (const struct deployment_setting *row = deployment_settings; row->key != nullptr; row++) {
        enum config_key key = config_find(row->key);
        if (key == CONFIG_KEYS || config->origins[key] != CONFIG_DEFAULT)
            continue;
        if (printed++ == 0)
            fputs("weftd: advice: if they suit the deployment, add these lines after the first { "
                  "of each node's configuration file; to decline one, set its default "
                  "explicitly:\n",
                  out);
        print_comment(row->consequence, out);
        fprintf(out, "  \"%s\": %s,\n", row->key, row->json);
    }
}
