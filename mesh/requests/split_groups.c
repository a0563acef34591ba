/* split_groups.c - keeps the groups sorted by version, and then by descending share. */
#include "mesh/requests/split_groups.h"

#include "proto/hash.h"

static bool is_replica(uint64_t share, uint64_t other)
{
    return handler_value_version(share) == 0
               ? share == other
               : handler_value_version(share) == handler_value_version(other);
}

static bool sorts_before(uint64_t share, uint64_t other)
{
    return handler_value_version(share) == handler_value_version(other)
               ? share > other
               : handler_value_version(share) < handler_value_version(other);
}

uint8_t split_groups_find(const struct split_groups *groups, uint64_t share)
{
    if (share == 0)
        return SPLIT_PLAIN;
    for (uint8_t i = 0; i < groups->count && !handler_value_is_standby(share); i++) {
        if (is_replica(share, groups->shares[i]))
            return i;
    }
    return SPLIT_STANDBY;
}

void split_groups_add(struct split_groups *groups, uint64_t share)
{
    groups->has_plain |= share == 0;
    if (share == 0 || handler_value_is_standby(share))
        return;
    size_t at = split_groups_find(groups, share);
    if (at < groups->count) {
        groups->shares[at] = share > groups->shares[at] ? share : groups->shares[at];
        return;
    }
    for (at = groups->count; at > 0 && sorts_before(share, groups->shares[at - 1]); at--) {
        if (at < SPLIT_GROUPS_MAX)
            groups->shares[at] = groups->shares[at - 1];
    }
    if (at < SPLIT_GROUPS_MAX)
        groups->shares[at] = share;
    if (groups->count < SPLIT_GROUPS_MAX)
        groups->count++;
}

void split_groups_weigh(struct split_groups *groups)
{
    uint32_t total = 0;
    uint8_t largest = 0;
    for (uint8_t i = 0; i < groups->count; i++) {
        groups->weights[i] = handler_value_parts(groups->shares[i]);
        total += groups->weights[i];
        largest = groups->weights[i] > groups->weights[largest] ? i : largest;
    }
    if (groups->has_plain && total < REGISTRATION_SHARE_ALL) {
        groups->main = SPLIT_PLAIN;
        return;
    }
    groups->main = total == 0 ? SPLIT_STANDBY : largest;
    for (uint8_t i = 0; total > 0 && i < groups->count; i++)
        groups->weights[i] =
            (uint16_t)((uint32_t)groups->weights[i] * REGISTRATION_SHARE_ALL / total);
}

uint8_t split_groups_of_key(const struct split_groups *groups, uint64_t hash)
{
    uint64_t left = REGISTRATION_SHARE_ALL;
    for (uint8_t i = 0; i < groups->count; i++) {
        /* Neither the share nor a session is part of the salt, because a restart changes them. */
        uint32_t version = handler_value_version(groups->shares[i]);
        uint64_t salt = hash_mix((uint64_t)version << 8 | (version == 0 ? i + 1U : 0));
        if ((hash_mix(hash + salt) >> 32) * left >> 32 < groups->weights[i])
            return i;
        left -= groups->weights[i];
    }
    return groups->main;
}
