/* chart.h - draws capacity against cluster size as SVG, on its own background. */
#ifndef WEFT_BENCH_CHART_H
#define WEFT_BENCH_CHART_H

#include <stdint.h>

/* None of them contains markup. */
struct chart_texts {
    const char *title, *subtitle;
    const char *doubt; /* explains the hollow points, if there are any */
};

struct chart_point {
    double capacity; /* finite */
    uint32_t nodes;
    bool is_doubtful; /* drawn hollow */
};

/* Returns the chart, which the caller frees, or NULL without memory. The points are in ascending
 * order of nodes. */
char *chart_draw(const struct chart_texts *texts, const struct chart_point *points, uint32_t count);

#endif
