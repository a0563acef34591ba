/* timeline_chart.h - draws the timeline of a JSON result as SVG, on its own background. */
#ifndef WEFT_BENCH_TIMELINE_CHART_H
#define WEFT_BENCH_TIMELINE_CHART_H

#include <cjson/cJSON.h>

/* Returns the chart, which the caller frees, or NULL without memory. */
char *timeline_chart_draw(const cJSON *timeline);

#endif
