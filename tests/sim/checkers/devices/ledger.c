#include "tests/sim/checkers/devices/ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"

enum { LARGE_ONE_IN = 97, FILLER_BYTES_MAX = 40 };

/* The first and last segment; the device's number is between them. */
static const char *const paths[PATHS][2] = {
    [PATH_A] = {"t", "a"},       [PATH_B] = {"t", "b"},         [PATH_STATUS] = {"t", "s"},
    [PATH_DOLLAR] = {"$t", "b"}, [PATH_SECRET] = {"x", "b"},    [PATH_SECRET_JOB] = {"x", "c"},
    [PATH_JOB] = {"j", "a"},     [PATH_OTHER_JOB] = {"j", "c"},
};

/* The matches are written out, so that they do not depend on the product's matching. */
static const struct {
    const char *selector, *group;
    unsigned paths;
} slots[SLOTS] = {
    [SLOT_ALL] = {"t/**", "", 1 << PATH_A | 1 << PATH_B | 1 << PATH_STATUS},
    [SLOT_A] = {"t/+/a", "", 1 << PATH_A},
    [SLOT_B] = {"+/+/b", "", 1 << PATH_B | 1 << PATH_SECRET},
    [SLOT_NEIGHBOR] = {NULL, "", 1 << PATH_A | 1 << PATH_B | 1 << PATH_STATUS},
    [SLOT_STATUS] = {"t/+/s", "", 1 << PATH_STATUS},
    [SLOT_DOLLAR] = {"$t/**", "", 1 << PATH_DOLLAR},
    [SLOT_JOBS] = {"j/+/a", "", 1 << PATH_JOB},
    [SLOT_GROUP] = {"j/+/a", "g", 1 << PATH_JOB},
    [SLOT_EXACT_GROUP] = {"j/**", "g", 1 << PATH_JOB | 1 << PATH_OTHER_JOB},
    [SLOT_SECRET_GROUP] = {"x/+/c", "h", 1 << PATH_SECRET_JOB},
};

struct entry *ledger_add(struct ledger *ledger, struct entry entry)
{
    if (ledger->count == ledger->capacity) {
        ledger->capacity = ledger->capacity == 0 ? 2048 : 2 * ledger->capacity;
        ledger->entries = realloc(ledger->entries, ledger->capacity * sizeof entry);
        require(ledger->entries != NULL);
    }
    entry.number = ledger->count + 1;
    ledger->entries[ledger->count] = entry;
    return &ledger->entries[ledger->count++];
}

void ledger_clear(struct ledger *ledger)
{
    free(ledger->entries);
}

struct span ledger_payload(const struct entry *entry)
{
    static char text[LEDGER_PAYLOAD_BYTES_MAX];
    if (entry->clears)
        return span_of(text, 0);
    size_t at = (size_t)snprintf(text, sizeof text, "%u:", entry->number);
    size_t filler =
        entry->number % LARGE_ONE_IN == 0 ? sizeof text - at : entry->number % FILLER_BYTES_MAX;
    memset(text + at, 'a' + (int)(entry->number % 26), filler);
    return span_of(text, at + filler);
}

struct entry *ledger_find(const struct ledger *ledger, struct span payload)
{
    uint32_t number = 0;
    for (size_t i = 0; i < payload.bytes && payload.data[i] >= '0' && payload.data[i] <= '9'; i++)
        number = number * 10 + (uint32_t)(payload.data[i] - '0');
    if (number == 0 || number > ledger->count)
        return NULL;
    struct entry *entry = &ledger->entries[number - 1];
    return span_equal(payload, ledger_payload(entry)) ? entry : NULL;
}

struct span ledger_path(const struct entry *entry, char text[LEDGER_TEXT_BYTES])
{
    snprintf(text, LEDGER_TEXT_BYTES, "%s/%u/%s", paths[entry->path][0], entry->device,
             paths[entry->path][1]);
    return span_text(text);
}

struct span ledger_selector(uint32_t device, uint32_t slot, char text[LEDGER_TEXT_BYTES])
{
    if (slot == SLOT_NEIGHBOR)
        snprintf(text, LEDGER_TEXT_BYTES, "t/%u/+", device ^ 1);
    else
        snprintf(text, LEDGER_TEXT_BYTES, "%s", slots[slot].selector);
    return span_text(text);
}

const char *ledger_group(uint32_t slot)
{
    return slots[slot].group;
}

bool ledger_matches(uint32_t device, uint32_t slot, const struct entry *entry)
{
    return (slots[slot].paths >> entry->path & 1) != 0 &&
           (slot != SLOT_NEIGHBOR || entry->device == (device ^ 1));
}
