/* shared_versions.c - computes, compares, formats and parses versions. */
#include "mesh/shared_config/shared_versions.h"

#include "proto/hash.h"

enum { HASH_DIGITS = 8, NUMBER_DIGITS_MAX = 10 };

uint64_t shared_versions_at(struct span versions, size_t index)
{
    uint64_t version = 0;
    for (size_t i = SHARED_VERSION_BYTES; i > 0; i--)
        version = version << 8 | versions.data[index * SHARED_VERSION_BYTES + i - 1];
    return version;
}

uint64_t shared_versions_make(struct span ancestors, struct span text)
{
    size_t count = shared_versions_count(ancestors);
    uint64_t highest = count == 0 ? 0 : shared_versions_at(ancestors, count - 1);
    uint64_t hash = hash_fnv1a(hash_fnv1a(HASH_FNV1A_SEED, ancestors), text);
    return ((highest >> 32) + 1) << 32 | (hash & UINT32_MAX);
}

bool shared_versions_have(struct span versions, uint64_t version)
{
    for (size_t i = 0; i < shared_versions_count(versions); i++) {
        if (shared_versions_at(versions, i) == version)
            return true;
    }
    return false;
}

size_t shared_versions_rank(struct span ascending, uint64_t version)
{
    size_t low = 0, high = shared_versions_count(ascending);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (shared_versions_at(ascending, middle) < version)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns whether the list consists of whole versions in strict order. */
static bool is_ordered(struct span versions, bool ascends)
{
    for (size_t i = 1; i < shared_versions_count(versions); i++) {
        uint64_t before = shared_versions_at(versions, i - 1),
                 here = shared_versions_at(versions, i);
        if (before == here || (before < here) != ascends)
            return false;
    }
    return versions.bytes % SHARED_VERSION_BYTES == 0;
}

bool shared_versions_ascend(struct span versions)
{
    return is_ordered(versions, true);
}

bool shared_versions_descend(struct span versions)
{
    return is_ordered(versions, false);
}

const char *shared_versions_print(uint64_t version, char printed[SHARED_VERSION_PRINTED_BYTES])
{
    static const char digits[] = "0123456789abcdef";
    char number[NUMBER_DIGITS_MAX];
    size_t count = 0, at = 0;
    for (uint64_t left = version >> 32; left > 0 || count == 0; left /= 10)
        number[count++] = digits[left % 10];
    while (count > 0)
        printed[at++] = number[--count];
    if (version != 0) {
        printed[at++] = '-';
        for (int i = HASH_DIGITS - 1; i >= 0; i--)
            printed[at++] = digits[version >> (4 * i) & 15];
    }
    printed[at] = '\0';
    return printed;
}

/* Returns the value of a digit; 16: it is none. */
static uint64_t digit_of(uint8_t character)
{
    if (character >= '0' && character <= '9')
        return character - (uint64_t)'0';
    return character >= 'a' && character <= 'f' ? character - (uint64_t)'a' + 10 : 16;
}

bool shared_versions_read(struct span printed, uint64_t *version)
{
    uint64_t number = 0, hash = 0;
    size_t at = 0;
    for (; at < printed.bytes && at < NUMBER_DIGITS_MAX && digit_of(printed.data[at]) < 10; at++)
        number = number * 10 + digit_of(printed.data[at]);
    *version = 0;
    if (at == 0 || number > UINT32_MAX || (printed.bytes == at && number != 0))
        return false;
    if (printed.bytes == at)
        return true; /* "0": no document */
    if (printed.data[at] != '-' || printed.bytes != at + 1 + HASH_DIGITS)
        return false;
    for (at++; at < printed.bytes; at++) {
        if (digit_of(printed.data[at]) > 15)
            return false;
        hash = hash << 4 | digit_of(printed.data[at]);
    }
    *version = number << 32 | hash;
    return number > 0;
}
