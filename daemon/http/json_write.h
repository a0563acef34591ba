/* json_write.h - writes JSON into a buffer, and inserts the commas. Each function adds one value:
 * a member with that name, which must need no escaping, or an element if the name is NULL. The
 * buffer's last byte shows whether a comma is needed, so the writer has no state of its own. */
#ifndef WEFT_DAEMON_HTTP_JSON_WRITE_H
#define WEFT_DAEMON_HTTP_JSON_WRITE_H

#include "daemon/base/bytebuf.h"
#include "proto/span.h"

/* Adds only the comma and the name. The caller appends the value. */
void json_write_name(struct bytebuf *out, const char *name);

/* Adds a name of any valid UTF-8. The next value, added without a name, belongs to it. */
void json_write_key(struct bytebuf *out, struct span key);

/* Begin an object or an array with '{' or '[', and end any number of them, as in "]}". */
void json_write_open(struct bytebuf *out, const char *name, char bracket);
void json_write_close(struct bytebuf *out, const char *brackets);

void json_write_text(struct bytebuf *out, const char *name, struct span text); /* valid UTF-8 */
void json_write_number(struct bytebuf *out, const char *name, uint64_t number);
void json_write_bool(struct bytebuf *out, const char *name, bool value);

#endif
