#include "daemon/http/metrics_text.h"

#include <inttypes.h>

void metrics_text_start(struct bytebuf *out, const char *name, const char *type, const char *help)
{
    bytebuf_printf(out, "# HELP weft_%s %s\n# TYPE weft_%s %s\n", name, help, name, type);
}

void metrics_text_label(struct bytebuf *out, const char *name, struct span value)
{
    bytebuf_printf(out, "%s=\"", name);
    for (size_t i = 0; i < value.bytes; i++) {
        uint8_t byte = value.data[i];
        if (byte == '\n' || byte == '"' || byte == '\\')
            bytebuf_printf(out, "\\%c", byte == '\n' ? 'n' : byte);
        else
            bytebuf_append(out, &byte, 1);
    }
    bytebuf_printf(out, "\"");
}

void metrics_text_histogram(struct bytebuf *out, const char *name, struct span labels,
                            const struct histogram *durations)
{
    const int bytes = (int)labels.bytes;
    const char *text = bytes > 0 ? (const char *)labels.data : "";
    const char *comma = bytes > 0 ? "," : "", *open = bytes > 0 ? "{" : "",
               *close = bytes > 0 ? "}" : "";
    uint64_t count = 0;
    for (unsigned i = 0; i < HISTOGRAM_BOUNDS; i++) {
        count += durations->counts[i];
        bytebuf_printf(out, "weft_%s_bucket{%.*s%sle=\"%g\"} %" PRIu64 "\n", name, bytes, text,
                       comma, (double)histogram_bounds_ns[i] / 1e9, count);
    }
    count += durations->counts[HISTOGRAM_BOUNDS];
    bytebuf_printf(out, "weft_%s_bucket{%.*s%sle=\"+Inf\"} %" PRIu64 "\n", name, bytes, text, comma,
                   count);
    bytebuf_printf(out, "weft_%s_sum%s%.*s%s %.9g\n", name, open, bytes, text, close,
                   (double)durations->sum_ns / 1e9);
    bytebuf_printf(out, "weft_%s_count%s%.*s%s %" PRIu64 "\n", name, open, bytes, text, close,
                   count);
}
