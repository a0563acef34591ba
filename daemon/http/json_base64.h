/* json_base64.h - binary values in JSON, as standard base64 with padding. libsodium's functions
 * take constant time, which makes them ten times slower, and is needed only for secrets. */
#ifndef WEFT_DAEMON_HTTP_JSON_BASE64_H
#define WEFT_DAEMON_HTTP_JSON_BASE64_H

#include "daemon/base/bytebuf.h"
#include "proto/span.h"

/* Writes the bytes as a string, after a comma if one is needed. */
void json_base64_write(struct bytebuf *out, struct span bytes);

/* Decodes the text into `to`, which has room for as many bytes, and may be the text itself. Returns
 * false unless it is canonical base64. */
bool json_base64_decode(struct span text, uint8_t *to, struct span *decoded);

#endif
