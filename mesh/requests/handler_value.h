/* handler_value.h - a request handler's value in the directory: its options, and then the property
 * keys that it wants.
 *
 *     [$Shared,][$Sticky,][$Slots=4 hex digits,][$Worker=16 hex digits,][$Share=12 hex digits,]keys
 *
 * A node reads an option that it does not know as the key of a property that no session has.
 *
 * A silent worker (handler_silence.h) has $Slots, also if that is 0, with ! instead of the comma.
 * Nodes of 0.8.0 skip that byte unread. A further option would be one key too many for them if the
 * handler wants as many properties as it may, so a handler with $Share must want one less. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_VALUE_H
#define WEFT_MESH_REQUESTS_HANDLER_VALUE_H

#include "proto/directory_entry.h"
#include "proto/request.h"

enum { HANDLER_VALUE_SHARE_KEYS_BYTES_MAX = 432 }; /* with a share, all options always fit */

struct handler_value {
    struct span keys;
    uint64_t identity; /* of a named session (affinity.h); 0: none */
    bool is_shared, is_sticky, is_silent;
    uint16_t concurrency; /* 0: no limit */
    /* 0: it has none. Otherwise the low 16 bits are its parts of REGISTRATION_SHARE_ALL plus 1, and
     * the next 32 are a hash of its version, or 0 without one. */
    uint64_t share;
};

/* Returns the `share` of a registration. */
uint64_t handler_value_share(const struct registration *registration);

/* Return the two parts of a `share` that is not 0. */
static inline uint16_t handler_value_parts(uint64_t share)
{
    uint16_t parts = (uint16_t)(share - 1);
    return parts < REGISTRATION_SHARE_ALL ? parts : REGISTRATION_SHARE_ALL;
}

static inline uint32_t handler_value_version(uint64_t share)
{
    return (uint32_t)(share >> 16);
}

/* Returns whether a `share` is that of a handler with 0%. */
static inline bool handler_value_is_standby(uint64_t share)
{
    return (uint16_t)share == 1;
}

/* Encodes a value whose keys leave space for the options that it was registered with. A later
 * concurrency or silence is omitted if it does not fit. So is the identity, for which the session
 * ID then stands in. */
struct span handler_value_encode(const struct handler_value *value,
                                 uint8_t text[OWNERSHIP_VALUE_BYTES_MAX]);

/* The slow path of handler_value_decode. */
struct handler_value handler_value_decode_options(struct span text);

static inline struct handler_value handler_value_decode(struct span text)
{
    if (text.bytes == 0 || text.data[0] != '$')
        return (struct handler_value){.keys = text};
    return handler_value_decode_options(text);
}

/* Does the same for is_silent alone, which is faster. $Slots follows 0 to 2 options of 8 bytes. */
static inline bool handler_value_is_silent(struct span text)
{
    for (size_t at = 11; at < text.bytes && at <= 27; at += 8) {
        if (text.data[at] == '!')
            return handler_value_decode(text).is_silent;
    }
    return false;
}

#endif
