/* timeline_chart.c - draws the timeline of a JSON result as SVG. */
#include "bench/timeline_chart.h"

/* One panel for each figure, above a common axis of time. Every axis is linear and begins at zero.
 * Joins and departures are lines through all panels, and moves are dots above them. */

#include <math.h>
#include <string.h>

#include "bench/result.h"

enum { WIDTH = 720, HEIGHT = 590, LEFT = 64, RIGHT = 696, TOP = 76, BOTTOM = 550 };
enum { TIME_STEPS_MAX = 12, LABEL_TOP = 20, LABEL_HEIGHT = 13, CHARACTER_WIDTH = 7 };
enum { LABEL_ROWS = 3, LABEL_ROWS_MAX = 16 }; /* that fit above TOP; that the picture grows to */

#define BLUE "#0b6bcb"
#define RED "#c62828"

static const struct panel {
    const char *title; /* NULL: the unit per second */
    const char *key, *lower_key;
    double factor;
    int top, bottom, steps_max;
    const char *color;
} panels[] = {
    {NULL, "per_s", NULL, 1, TOP, 216, 5, BLUE},
    {"p99 and p50 (dashed), ms", "p99_us", "p50_us", 1e-3, 246, 316, 3, BLUE},
    {"failed", "failed", NULL, 1, 346, 386, 2, RED},
    {"members", "members", NULL, 1, 416, 466, 3, BLUE},
    {"busiest node, % of a core", "busiest_node_share", NULL, 100, 496, BOTTOM, 3, BLUE},
};

struct plot {
    FILE *out;
    const cJSON *timeline, *seconds;
    double end_s;
};

struct label {
    int row;        /* LABEL_ROWS_MAX: there is no room */
    bool is_before; /* its line, because of the right edge */
};

static double x_of(const struct plot *plot, double at_s)
{
    return LEFT + (RIGHT - LEFT) * at_s / plot->end_s;
}

/* Returns a round step of which at most steps_max reach `highest`. */
static double choose_step(double highest, int steps_max)
{
    double least = highest / steps_max, unit = pow(10, floor(log10(least)));
    return unit * (least <= unit ? 1 : least <= 2 * unit ? 2 : least <= 5 * unit ? 5 : 10);
}

/* Returns the highest value of a key, but at least `least`. */
static double find_highest(const cJSON *entries, const char *key, double least)
{
    const cJSON *entry;
    cJSON_ArrayForEach(entry, entries)
    {
        if (result_number(entry, key) > least)
            least = result_number(entry, key);
    }
    return least;
}

/* Node names come from the cluster, so anything that could be markup is replaced. */
static void draw_string(FILE *out, const cJSON *object, const char *key)
{
    const char *text = cJSON_GetStringValue(result_item(object, key));
    for (; text != NULL && *text != '\0'; text++)
        fputc(*text < ' ' || *text > '~' || *text == '<' || *text == '>' || *text == '&' ? '?'
                                                                                         : *text,
              out);
}

static void draw_curve(const struct plot *plot, const struct panel *panel, const char *key,
                       double top_value)
{
    const cJSON *second;
    char command = 'M';
    fprintf(plot->out,
            "<path fill='none' stroke='%s' stroke-width='2' stroke-linecap='round' %sd='",
            panel->color, key == panel->key ? "" : "stroke-dasharray='3 4' ");
    cJSON_ArrayForEach(second, plot->seconds)
    {
        double value = result_number(second, key) * panel->factor;
        if (!isnan(value)) /* "h0" makes a single point visible */
            fprintf(plot->out, "%c%.1f %.1f%s", command, x_of(plot, result_number(second, "at_s")),
                    panel->bottom - (panel->bottom - panel->top) * value / top_value,
                    command == 'M' ? "h0" : "");
        command = isnan(value) ? 'M' : 'L';
    }
    fputs("'/>\n", plot->out);
}

static void draw_panel(const struct plot *plot, const struct panel *panel)
{
    /* Counts get whole steps. */
    double least = panel->lower_key == NULL ? panel->steps_max / panel->factor : 1;
    double highest = find_highest(plot->seconds, panel->key, least) * panel->factor;
    double step = choose_step(highest, panel->steps_max);
    int steps = (int)ceil(highest / step);
    for (int line = 0; line <= steps; line++) {
        int y = panel->bottom - (panel->bottom - panel->top) * line / steps;
        bool is_large = step >= 1000 && line > 0;
        fprintf(plot->out,
                "<path d='M%d %dH%d' stroke='%s'/><text x='%d' y='%d' text-anchor='end'>%g%s"
                "</text>\n",
                LEFT, y, RIGHT, line == 0 ? "#888" : "#ddd", LEFT - 8, y + 4,
                line * step / (is_large ? 1000 : 1), is_large ? "k" : "");
    }
    fprintf(plot->out, "<text x='%d' y='%d' font-weight='bold' fill='#111'>", LEFT, panel->top - 7);
    if (panel->title == NULL)
        draw_string(plot->out, plot->timeline, "unit");
    fprintf(plot->out, "%s</text>\n", panel->title == NULL ? "s per second" : panel->title);
    draw_curve(plot, panel, panel->key, step * steps);
    if (panel->lower_key != NULL)
        draw_curve(plot, panel, panel->lower_key, step * steps);
}

static bool is_move(const cJSON *event)
{
    return result_item(event, "sessions") != NULL;
}

static size_t count_characters(const cJSON *object, const char *key)
{
    const char *text = cJSON_GetStringValue(result_item(object, key));
    return text == NULL ? 0 : strlen(text);
}

/* Puts an event's label into the first row in which it is to the right of all earlier ones.
 *   ends  of the last label in each row, which this updates */
static struct label place_label(const struct plot *plot, const cJSON *event,
                                double ends[LABEL_ROWS_MAX])
{
    double x = x_of(plot, result_number(event, "at_s"));
    size_t characters = count_characters(event, "node") + count_characters(event, "event") + 2;
    double width = (double)characters * CHARACTER_WIDTH;
    struct label label = {.is_before = x + width > WIDTH};
    double left = label.is_before ? fmax(x - width, 0) : x;
    while (label.row < LABEL_ROWS_MAX && ends[label.row] > left)
        label.row++;
    if (label.row < LABEL_ROWS_MAX)
        ends[label.row] = left + width;
    return label;
}

/* Returns by how much the picture must grow upward to have room for the labels. */
static int measure_headroom(const struct plot *plot)
{
    const cJSON *events = result_item(plot->timeline, "events"), *event;
    double ends[LABEL_ROWS_MAX] = {0};
    int rows = LABEL_ROWS;
    cJSON_ArrayForEach(event, events)
    {
        int row = is_move(event) ? 0 : place_label(plot, event, ends).row;
        if (row >= rows)
            rows = row + 1;
    }
    return (rows - LABEL_ROWS) * LABEL_HEIGHT;
}

static void draw_events(const struct plot *plot, int headroom)
{
    const cJSON *events = result_item(plot->timeline, "events"), *event;
    double ends[LABEL_ROWS_MAX] = {0};
    int moves = 0, unlabeled = 0;
    cJSON_ArrayForEach(event, events)
    {
        double x = x_of(plot, result_number(event, "at_s"));
        if (is_move(event)) {
            fprintf(plot->out, "<circle cx='%.1f' cy='%d' r='3' fill='#e08a00'/>\n", x, TOP);
            moves++;
            continue;
        }
        struct label label = place_label(plot, event, ends);
        int y = LABEL_TOP - headroom + LABEL_HEIGHT * label.row;
        fprintf(plot->out, "<path d='M%.1f %dV%d' stroke='#999' stroke-dasharray='2 3'/>", x, y - 9,
                BOTTOM);
        if (label.row == LABEL_ROWS_MAX) {
            unlabeled++;
            continue;
        }
        fprintf(plot->out, "<text x='%.1f' y='%d' text-anchor='%s'>",
                x + (label.is_before ? -4 : 4), y, label.is_before ? "end" : "start");
        draw_string(plot->out, event, "node");
        fputc(' ', plot->out);
        draw_string(plot->out, event, "event");
        fputs("</text>\n", plot->out);
    }
    if (unlabeled > 0)
        fprintf(plot->out, "<text x='%d' y='%d' text-anchor='end'>and %d more</text>\n", RIGHT,
                LABEL_TOP - headroom + LABEL_HEIGHT * LABEL_ROWS_MAX, unlabeled);
    if (moves > 0)
        fprintf(plot->out,
                "<text x='%d' y='%d' text-anchor='end'><tspan fill='#e08a00'>&#9679;</tspan> "
                "sessions moved</text>\n",
                RIGHT, TOP - 7);
}

char *timeline_chart_draw(const cJSON *timeline)
{
    char *svg = NULL;
    size_t bytes = 0;
    struct plot plot = {open_memstream(&svg, &bytes), timeline, result_item(timeline, "seconds"),
                        1};
    if (plot.out == NULL)
        return NULL;
    plot.end_s = find_highest(result_item(timeline, "events"), "at_s",
                              find_highest(plot.seconds, "at_s", 1));
    int headroom = measure_headroom(&plot);
    fprintf(plot.out,
            "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 %d %d %d' width='%d' role='img' "
            "font-family='sans-serif' font-size='11' fill='#444'>\n"
            "<title>Timeline of a weftbench run</title>\n"
            "<rect y='%d' width='100%%' height='100%%' rx='6' fill='#fff'/>\n",
            -headroom, WIDTH, HEIGHT + headroom, WIDTH, -headroom);
    for (size_t i = 0; i < sizeof panels / sizeof panels[0]; i++)
        draw_panel(&plot, &panels[i]);
    draw_events(&plot, headroom);
    double step = choose_step(plot.end_s, TIME_STEPS_MAX);
    for (int i = 0; i * step <= plot.end_s; i++)
        fprintf(plot.out, "<text x='%.1f' y='%d' text-anchor='middle'>%g s</text>\n",
                x_of(&plot, i * step), BOTTOM + 20, i * step);
    fputs("</svg>", plot.out);
    fclose(plot.out);
    return svg;
}
