/* config_advice.c - prints the settings that --check-config recommends. The lines have dotted keys,
 * because the file may already have their section, and a second section of the same name is an
 * error. */
#include "daemon/config/config_advice.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/safety_settings.h"

enum { COMMENT_COLUMNS = 75 };

static bool is_clustered(const struct config *config)
{
    return config->seeds[0] != '\0' || config->mesh.expect > 1 || config->mesh.min_members > 1;
}

static bool needs_advice(const struct config *config, const struct safety_setting *setting)
{
    enum config_key key = config_find(setting->key);
    if (key == CONFIG_KEYS || config->origins[key] != CONFIG_DEFAULT)
        return false;
    return key != CONFIG_SHARED_FILE || address_is_loopback(config->host) ||
           config_has_curve(config);
}

/* Estimates low, because a node that expects too many members does not become ready. */
static unsigned estimate_nodes(const struct config *config)
{
    unsigned nodes = 0, least = config->mesh.min_members > 2 ? config->mesh.min_members : 2;
    for (struct span rest = span_text(config->seeds); rest.bytes > 0;)
        nodes += span_split(&rest, ',').bytes > 0;
    nodes = nodes > least ? nodes : least;
    return nodes < config->mesh.gossip.members_max ? nodes : config->mesh.gossip.members_max;
}

/* Names new files after `path`: in place of its `ending`, or else after a dot. Returns false if the
 * path is empty or too long. */
static bool place_beside(struct safety_site *site, const char *path, const char *ending)
{
    size_t bytes = strlen(path), cut = strlen(ending);
    bool has_ending = bytes >= cut && strcmp(path + bytes - cut, ending) == 0;
    return bytes > 0 && snprintf(site->file_prefix, sizeof site->file_prefix, "%.*s%s",
                                 (int)(has_ending ? bytes - cut : bytes), path,
                                 has_ending ? "" : ".") < (int)sizeof site->file_prefix;
}

/* Chooses a place that the node can probably write to, and that other nodes on this machine do not
 * use. SAFETY_DATA_DIR exists only where weft is installed. */
static void place_files(const struct config *config, struct safety_site *site)
{
    char path[PATH_MAX];
    if (place_beside(site, config->topics_file, "topics") ||
        place_beside(site, config->shared_file, "shared"))
        return;
    bool has_file = config->file != NULL && realpath(config->file, path) != NULL;
    if (has_file && strncmp(path, "/etc/", strlen("/etc/")) == 0)
        (void)snprintf(site->file_prefix, sizeof site->file_prefix, SAFETY_DATA_DIR "/");
    else if (!has_file || !place_beside(site, path, "json"))
        (void)snprintf(site->file_prefix, sizeof site->file_prefix, "weft-%u.", config->port);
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
    static const char *const remarks[] = {
        [SAFETY_LITERAL] = "",
        [SAFETY_TEXT] = "",
        [SAFETY_FILE] = " // each node needs its own",
        [SAFETY_NODES] = " // an estimate: write the number of your nodes",
    };
    struct safety_site site = {.nodes = estimate_nodes(config)};
    char json[SAFETY_VALUE_BYTES];
    unsigned printed = 0;
    if (!is_clustered(config))
        return;
    place_files(config, &site);
    for (const struct safety_setting *setting = safety_settings; setting->key != NULL; setting++) {
        if (!needs_advice(config, setting))
            continue;
        if (printed++ == 0)
            fputs("weftd: advice: a cluster is safer with these lines after the first { of each "
                  "node's configuration file; to decline one, set its default explicitly:\n",
                  out);
        print_comment(setting->consequence, out);
        fprintf(out, "  \"%s\": %s,%s\n", setting->key,
                safety_settings_format(setting, &site, json), remarks[setting->kind]);
    }
}
