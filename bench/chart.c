/* chart.c - draws capacity against cluster size as SVG. */
#include "bench/chart.h"

#include <math.h>
#include <stdio.h>

enum { WIDTH = 640, HEIGHT = 360, LEFT = 64, RIGHT = 600, TOP = 84, BOTTOM = 304 };
enum { GRID_STEPS_MAX = 5, LABEL_WIDTH = 32 };

#define COLOR "#0b6bcb"

/* Both axes are linear and begin at zero, so that proportional growth is a straight line. */
struct chart {
    FILE *out;
    const struct chart_texts *texts;
    double nodes_max, step;
    int steps;
};

static double x_of(const struct chart *chart, uint32_t nodes)
{
    return LEFT + (RIGHT - LEFT) * nodes / chart->nodes_max;
}

static double y_of(const struct chart *chart, double capacity)
{
    return BOTTOM - (BOTTOM - TOP) * capacity / (chart->step * chart->steps);
}

/* Returns a round step of which at most GRID_STEPS_MAX reach `highest`. */
static double choose_step(double highest)
{
    double least = highest / GRID_STEPS_MAX, unit = pow(10, floor(log10(least)));
    return unit * (least <= 2 * unit ? 2 : least <= 5 * unit ? 5 : 10);
}

static void draw_number(FILE *out, double x, double y, const char *anchor, double value)
{
    static const char *const prefixes[] = {"", "k", "M", "G"};
    int prefix = 0;
    for (; prefix < 3 && value >= 999.5; prefix++)
        value /= 1000;
    fprintf(out,
            "<text x='%.0f' y='%.0f' text-anchor='%s' stroke='#fff' stroke-width='3' "
            "paint-order='stroke'>%.3g%s</text>\n",
            x, y, anchor, value, prefixes[prefix]);
}

static void draw_frame(const struct chart *chart)
{
    const struct chart_texts *texts = chart->texts;
    fprintf(
        chart->out,
        "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 %d %d' width='%d' role='img' "
        "font-family='sans-serif' font-size='11' fill='#444'>\n<title>%s</title>\n"
        "<rect width='100%%' height='100%%' rx='6' fill='#fff'/>\n"
        "<text x='20' y='30' font-size='15' font-weight='bold' fill='#111'>%s</text>\n"
        "<text x='20' y='50'>%s</text>\n<text x='%d' y='%d' text-anchor='middle'>Nodes</text>\n",
        WIDTH, HEIGHT, WIDTH, texts->title, texts->title, texts->subtitle, (LEFT + RIGHT) / 2,
        BOTTOM + 42);
    for (int line = 0; line <= chart->steps; line++) {
        double y = y_of(chart, line * chart->step);
        fprintf(chart->out, "<path d='M%d %.0fH%d' stroke='%s'/>\n", LEFT, y, RIGHT,
                line == 0 ? "#888" : "#ddd");
        draw_number(chart->out, LEFT - 8, y + 4, "end", line * chart->step);
    }
}

static void draw_points(const struct chart *chart, const struct chart_point *points, uint32_t count)
{
    double labeled_x = 0;
    bool is_doubtful = false;
    fputs("<polyline fill='none' stroke='" COLOR "' stroke-width='2.5' points='", chart->out);
    for (uint32_t i = 0; i < count; i++)
        fprintf(chart->out, "%.1f,%.1f ", x_of(chart, points[i].nodes),
                y_of(chart, points[i].capacity));
    fputs("'/>\n", chart->out);
    for (uint32_t i = 0; i < count; i++) {
        double x = x_of(chart, points[i].nodes), y = y_of(chart, points[i].capacity);
        is_doubtful = is_doubtful || points[i].is_doubtful;
        fprintf(chart->out,
                "<circle cx='%.1f' cy='%.1f' r='4' stroke='" COLOR
                "' stroke-width='2' fill='%s'/>\n",
                x, y, points[i].is_doubtful ? "#fff" : COLOR);
        if (x - labeled_x < LABEL_WIDTH)
            continue;
        draw_number(chart->out, x, BOTTOM + 20, "middle", points[i].nodes);
        draw_number(chart->out, x, y - 12, "middle", points[i].capacity);
        labeled_x = x;
    }
    if (is_doubtful)
        fprintf(chart->out, "<text x='20' y='66'>%s</text>\n", chart->texts->doubt);
}

char *chart_draw(const struct chart_texts *texts, const struct chart_point *points, uint32_t count)
{
    char *svg = NULL;
    size_t bytes = 0;
    struct chart chart = {.out = open_memstream(&svg, &bytes), .texts = texts};
    if (chart.out == NULL)
        return NULL;
    double highest = 1;
    for (uint32_t i = 0; i < count; i++) {
        highest = fmax(highest, points[i].capacity);
        chart.nodes_max = points[i].nodes;
    }
    chart.step = choose_step(highest);
    chart.steps = (int)ceil(highest / chart.step);
    draw_frame(&chart);
    draw_points(&chart, points, count);
    fputs("</svg>", chart.out);
    fclose(chart.out);
    return svg;
}
