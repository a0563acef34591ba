#include "client/hooks/failure_log.h"

#include <stdio.h>

#include "client/hooks/timing.h"

enum { PERIOD_MS = 10000 };

/* FNV-1a. A collision only suppresses a line. */
static uint64_t hash_message(const char *text)
{
    uint64_t hash = 0xcbf29ce484222325;
    for (; *text != '\0'; text++)
        hash = (hash ^ (unsigned char)*text) * 0x100000001b3;
    return hash;
}

/* Returns whether the message may be logged now, and if so records that. */
static bool admit_line(struct failure_log *failures, const char *errmsg)
{
    uint64_t now = timing_now_ms(), hash = hash_message(errmsg);
    if (failures->begin_ms == 0 || now - failures->begin_ms >= PERIOD_MS) {
        failures->begin_ms = now;
        failures->lines = 0;
    }
    for (unsigned i = 0; i < failures->lines; i++) {
        if (failures->hashes[i] == hash)
            return false;
    }
    if (failures->lines == FAILURE_LOG_LINES_MAX)
        return false;
    failures->hashes[failures->lines++] = hash;
    return true;
}

void failure_log_record(struct failure_log *failures, const char *errmsg)
{
    if (!admit_line(failures, errmsg)) {
        failures->suppressed++;
        return;
    }
    fprintf(stderr, "weft-hooks: %s%s: %s: %s", settings_kind(failures->hook->kind),
            failures->hook->name, failures->hook->url, errmsg);
    if (failures->suppressed > 0)
        fprintf(stderr, " (and %u more since the last line)", failures->suppressed);
    fputc('\n', stderr);
    failures->suppressed = 0;
}
