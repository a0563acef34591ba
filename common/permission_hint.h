/* permission_hint.h - recognizes permissions that are written in an MQTT broker's syntax, or with a
 * misspelled variable. They are valid, but mean something else, so they cause only a warning. */
#ifndef WEFT_COMMON_PERMISSION_HINT_H
#define WEFT_COMMON_PERMISSION_HINT_H

enum { PERMISSION_HINT_BYTES = 400 };

/* Returns whether the entry looks like that, and then writes a warning that names the right form.
 * Slashes at the ends of a selector count only with has_mqtt, because native paths ignore them. */
bool permission_hint_format(const char *role, const char *entry, bool has_mqtt,
                            char hint[PERMISSION_HINT_BYTES]);

#endif
