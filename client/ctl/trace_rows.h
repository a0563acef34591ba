/* trace_rows.h - converts the nodes' trace rows (proto/trace.h) to JSON, and prints events. */
#ifndef WEFT_CLIENT_CTL_TRACE_ROWS_H
#define WEFT_CLIENT_CTL_TRACE_ROWS_H

#include "client/ctl/ctl.h"

/* Returns an array with the rows of all nodes (caller frees); NULL if out of memory. */
cJSON *trace_rows_read(const struct weft_result *result, bool is_reversed);

/* Sorts an array stably by a member: numbers descending, texts ascending. */
void trace_rows_sort(cJSON *rows, const char *name);

/* Writes one event of a stream. Returns false if out of memory. */
bool trace_rows_write_event(struct output *output, const cJSON *event);

/* Adds a text, unless it is empty. */
void trace_rows_add_text(cJSON *object, const char *name, struct span text);

/* Adds "payload" as a string, unless the type is 0; for binary data also "encoding":"base64". */
void trace_rows_add_payload(cJSON *object, uint8_t type, struct span payload);

/* Return a member; "" and 0 if it is absent. */
const char *trace_rows_text(const cJSON *object, const char *name);
double trace_rows_number(const cJSON *object, const char *name);

#endif
