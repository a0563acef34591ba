/* metrics_text.h - writes the elements of Prometheus' text format. Names get the prefix weft_. */
#ifndef WEFT_DAEMON_HTTP_METRICS_TEXT_H
#define WEFT_DAEMON_HTTP_METRICS_TEXT_H

#include "daemon/base/bytebuf.h"
#include "mesh/mesh.h"

/* Writes the lines HELP and TYPE, which precede all series of a metric. */
void metrics_text_start(struct bytebuf *out, const char *name, const char *type, const char *help);

/* Writes a label, escaping backslashes, quotes and line breaks. */
void metrics_text_label(struct bytebuf *out, const char *name, struct span value);

/* Writes the series of one histogram. labels: as written, without braces; may be empty. */
void metrics_text_histogram(struct bytebuf *out, const char *name, struct span labels,
                            const struct histogram *durations);

#endif
