/* result.c - reads values from the JSON result of a run. */
#include "bench/result.h"

#include <math.h>
#include <string.h>

#include "bench/cost.h"
#include "common/text_file.h"

enum { FILE_BYTES_MAX = 16 << 20, KEY_BYTES = 64 }; /* a full timeline has a few MiB */

/* Above this load, threads often wait for a core, and then handle several messages per wake-up. */
static const double MACHINE_SHARE_MAX = 0.8;

cJSON *result_read(int fd)
{
    struct text_file file;
    char errmsg[TEXT_FILE_ERRMSG_BYTES];
    if (!text_file_read(fd, "the result", FILE_BYTES_MAX, &file, errmsg))
        return NULL;
    cJSON *result = cJSON_Parse(file.text);
    text_file_clear(&file);
    return result;
}

const cJSON *result_item(const cJSON *result, const char *path)
{
    while (result != NULL && *path != '\0') {
        char key[KEY_BYTES];
        size_t bytes = strcspn(path, ".");
        snprintf(key, sizeof key, "%.*s", (int)bytes, path);
        result = cJSON_GetObjectItemCaseSensitive(result, key);
        path += bytes + (path[bytes] == '.');
    }
    return result;
}

double result_number(const cJSON *result, const char *path)
{
    const cJSON *item = result_item(result, path);
    return cJSON_IsNumber(item) ? item->valuedouble : (double)NAN;
}

bool result_has_passed(const cJSON *result)
{
    const cJSON *verdict = result_item(result, "verdict");
    return cJSON_IsString(verdict) && strcmp(verdict->valuestring, "PASS") == 0;
}

static bool is_failure(const cJSON *count)
{
    return count->valuedouble > 0 && strcmp(count->string, "OK") != 0;
}

double result_failures(const cJSON *result)
{
    const cJSON *outcomes = result_item(result, "outcomes"), *count;
    double failures = 0;
    cJSON_ArrayForEach(count, outcomes)
    {
        if (is_failure(count))
            failures += count->valuedouble;
    }
    return failures;
}

bool result_is_saturated(const cJSON *result)
{
    return result_number(result, "cost.machine_busy_share") > MACHINE_SHARE_MAX ||
           result_number(result, "cost.busiest_client_share") > COST_GENERATOR_SHARE_MAX;
}

void result_print_failures(FILE *out, const cJSON *result)
{
    static const char *const paths[] = {"outcomes", "sessions.refused", "checks"};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        const cJSON *counts = result_item(result, paths[i]), *count;
        cJSON_ArrayForEach(count, counts)
        {
            if (is_failure(count))
                fprintf(out, ", %.0f %s", count->valuedouble, count->string);
        }
    }
}
