/* handler_value.h - a request handler's value in the directory: its options, and then the property
 * keys that it wants.
 *
 *     [$Shared,][$Sticky,][$Slots=4 hex digits,][$Worker=16 hex digits,]keys
 *
 * A node reads an option that it does not know as the key of a property that no session has.
 *
 * A silent worker (handler_silence.h) has $Slots, also if that is 0, with ! instead of the comma.
 * Nodes of 0.8.0 skip that byte unread. A further option would be one key too many for them if the
 * handler wants as many properties as it may. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_VALUE_H
#define WEFT_MESH_REQUESTS_HANDLER_VALUE_H

#include "proto/directory_entry.h"

struct handler_value {
    struct span keys;
    uint64_t identity; /* of a named session (affinity.h); 0: none */
    bool is_shared, is_sticky, is_silent;
    uint16_t concurrency; /* 0: no limit */
};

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
