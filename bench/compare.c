#include "bench/compare.h"

#include <stdlib.h>
#include <string.h>

enum { FILE_BYTES_MAX = 1 << 20, KEY_BYTES = 64 }; /* a result is a few KiB */

/* The metrics of all subcommands; those missing from a result are skipped. `better` gives the
 * direction. */
static const struct {
    const char *path, *name, *better;
} metrics[] = {
    {"rate_done", "done a second", "more"},
    {"latency_us.mean", "latency mean, us", "less"},
    {"latency_us.p50", "latency p50, us", "less"},
    {"latency_us.p90", "latency p90, us", "less"},
    {"latency_us.p99", "latency p99, us", "less"},
    {"latency_us.p99_9", "latency p99.9, us", "less"},
    {"latency_us.max", "latency max, us", "less"},
    {"cost.cpu_us_per_request", "nodes' CPU a request, us", "less"},
    {"receipts.per_s", "receipts a second", "more"},
    {"cost.cpu_us_per_receipt", "nodes' CPU a receipt, us", "less"},
    {"cost.messages_per_frame.clients", "messages a frame, clients", "more"},
    {"cost.messages_per_frame.peers", "messages a frame, peers", "more"},
};

static const char *const settings[] = {
    "settings.loop",       "settings.rate",       "settings.clients",      "settings.handlers",
    "settings.procs",      "settings.pipeline",   "settings.route",        "settings.size_bytes",
    "settings.transport",  "settings.duration_s", "settings.warmup_s",     "settings.check",
    "receipts.publishers", "receipts.topics",     "receipts.conflate",     "receipts.shape",
    "receipts.qos",        "receipts.persistent", "receipts.mqtt_version",
};

enum {
    METRICS = sizeof metrics / sizeof metrics[0],
    SETTINGS = sizeof settings / sizeof settings[0],
};

static char *read_whole(FILE *file)
{
    char *text = malloc(FILE_BYTES_MAX + 1);
    size_t bytes = text == NULL ? 0 : fread(text, 1, FILE_BYTES_MAX + 1, file);
    if (text == NULL || bytes > FILE_BYTES_MAX) {
        free(text);
        return NULL;
    }
    text[bytes] = '\0';
    return text;
}

cJSON *compare_load(const char *file, const char *subcommand)
{
    FILE *in = fopen(file, "re");
    char *text = in == NULL ? NULL : read_whole(in);
    cJSON *result = text == NULL ? NULL : cJSON_Parse(text);
    if (in != NULL)
        (void)fclose(in);
    free(text);
    const cJSON *measured = cJSON_GetObjectItemCaseSensitive(result, "bench");
    if (cJSON_IsString(measured) && strcmp(measured->valuestring, subcommand) == 0)
        return result;
    fprintf(stderr, "weftbench: %s contains no result of `%s --json`\n", file, subcommand);
    cJSON_Delete(result);
    return NULL;
}

/* The item at a path of keys with dots between; NULL: there is none. */
static const cJSON *item_at(const cJSON *object, const char *path)
{
    while (object != NULL && *path != '\0') {
        char key[KEY_BYTES];
        size_t bytes = strcspn(path, ".");
        if (bytes >= sizeof key)
            return NULL;
        memcpy(key, path, bytes);
        key[bytes] = '\0';
        object = cJSON_GetObjectItemCaseSensitive(object, key);
        path += bytes + (path[bytes] == '.');
    }
    return object;
}

bool compare_ratio(const cJSON *older, const cJSON *newer, const char *path, double *ratio)
{
    const cJSON *before = item_at(older, path), *after = item_at(newer, path);
    if (!cJSON_IsNumber(before) || !cJSON_IsNumber(after) || before->valuedouble <= 0)
        return false;
    *ratio = after->valuedouble / before->valuedouble;
    return true;
}

static void print_setting(FILE *out, const cJSON *older, const cJSON *newer, const char *path)
{
    const cJSON *before = item_at(older, path), *after = item_at(newer, path);
    if (before == NULL || after == NULL || cJSON_Compare(before, after, true))
        return;
    char *was = cJSON_PrintUnformatted(before), *is = cJSON_PrintUnformatted(after);
    if (was != NULL && is != NULL)
        fprintf(out, "           asked differently: %s was %s, is %s\n", strchr(path, '.') + 1, was,
                is);
    cJSON_free(was);
    cJSON_free(is);
}

void compare_print(FILE *out, const cJSON *older, const cJSON *newer)
{
    const cJSON *time = item_at(older, "time");
    fprintf(out, "compared   with the run of %s\n",
            cJSON_IsString(time) ? time->valuestring : "(unknown)");
    fprintf(out, "           %-26s %12s %12s %8s\n", "", "old", "new", "new:old");
    for (unsigned i = 0; i < SETTINGS; i++)
        print_setting(out, older, newer, settings[i]);
    for (unsigned i = 0; i < METRICS; i++) {
        double ratio;
        if (!compare_ratio(older, newer, metrics[i].path, &ratio))
            continue;
        fprintf(out, "           %-26s %12.1f %12.1f %8.2f  (%s is better)\n", metrics[i].name,
                item_at(older, metrics[i].path)->valuedouble,
                item_at(newer, metrics[i].path)->valuedouble, ratio, metrics[i].better);
    }
}
