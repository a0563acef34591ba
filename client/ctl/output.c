#include "client/ctl/output.h"

#include <cjson/cJSON.h>
#include <libsmartcols/libsmartcols.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/ctl/values.h"

/* Tables (libsmartcols) and plain lines escape control characters, because session properties can
 * contain any bytes. */

enum { CELL_BYTES = 48 }; /* of a number in a table */

static const char *const format_names[] = {
    [OUTPUT_TABLE] = "table", [OUTPUT_WIDE] = "wide", [OUTPUT_JSON] = "json",
    [OUTPUT_JSONL] = "jsonl", [OUTPUT_CSV] = "csv",
};

bool output_parse_format(const char *name, enum output_format *format)
{
    for (int i = OUTPUT_TABLE; i <= OUTPUT_CSV; i++) {
        if (strcmp(name, format_names[i]) == 0) {
            *format = (enum output_format)i;
            return true;
        }
    }
    return false;
}

bool output_is_json(const struct output *output)
{
    return output->format == OUTPUT_JSON || output->format == OUTPUT_JSONL;
}

bool output_is_rows_only(const struct output *output)
{
    return output->format == OUTPUT_JSONL || output->format == OUTPUT_CSV;
}

/* ---- cells ---- */

static const cJSON *cell_of(const cJSON *row, const struct output_column *column)
{
    const cJSON *holder =
        column->inside == NULL ? row : cJSON_GetObjectItemCaseSensitive(row, column->inside);
    return cJSON_GetObjectItemCaseSensitive(holder, column->name);
}

/* Writes a time in microseconds as three digits and a unit, or as whole days, hours or minutes. */
static const char *format_us(double us, char text[CELL_BYTES])
{
    static const struct {
        double us;
        const char *unit;
    } units[] = {{1, "us"}, {1e3, "ms"}, {1e6, "s"}},
      whole[] = {{86400e6, "d"}, {3600e6, "h"}, {60e6, "m"}};
    for (size_t i = 0; i < sizeof whole / sizeof whole[0]; i++) {
        if (us >= whole[i].us && fmod(us, whole[i].us) == 0) {
            (void)snprintf(text, CELL_BYTES, "%.0f%s", us / whole[i].us, whole[i].unit);
            return text;
        }
    }
    size_t unit = us < 1e3 ? 0 : us < 1e6 ? 1 : 2;
    double number = us / units[unit].us;
    int decimals = unit > 0 && number < 10 ? 1 : 0;
    (void)snprintf(text, CELL_BYTES, "%.*f%s", decimals, number, units[unit].unit);
    return text;
}

/* Rounds milliseconds to days, hours or minutes, where that leaves at least two digits. */
static double round_ms(double ms)
{
    static const double units_ms[] = {86400e3, 3600e3, 60e3};
    for (size_t i = 0; i < sizeof units_ms / sizeof units_ms[0]; i++) {
        if (ms >= 10 * units_ms[i])
            return round(ms / units_ms[i]) * units_ms[i];
    }
    return ms;
}

/* Returns the cell as it is, as a text. */
static const char *plain_text(const cJSON *cell, char text[CELL_BYTES])
{
    static_assert((int)VALUES_DOUBLE_BYTES <= (int)CELL_BYTES, "a double fits in a cell");
    if (cell == NULL || cJSON_IsNull(cell))
        return "";
    if (cJSON_IsString(cell))
        return cell->valuestring;
    if (cJSON_IsBool(cell))
        return cJSON_IsTrue(cell) ? "true" : "false";
    if (cJSON_IsNumber(cell))
        return values_format_double(cell->valuedouble, text);
    return cJSON_IsRaw(cell) ? cell->valuestring : "";
}

/* Returns the cell as a table shows it. */
static const char *shown_text(const cJSON *cell, enum output_style style, char text[CELL_BYTES])
{
    if (style == OUTPUT_MARK)
        return cJSON_IsTrue(cell) ? "*" : "";
    const char *plain = plain_text(cell, text);
    if (*plain == '\0')
        return "-";
    switch (style) {
    case OUTPUT_YES:
        return cJSON_IsTrue(cell) ? "yes" : "no";
    case OUTPUT_US:
        return cJSON_IsNumber(cell) ? format_us(cell->valuedouble, text) : plain;
    case OUTPUT_MS:
        return format_us(cell->valuedouble * 1000, text);
    case OUTPUT_TTL:
        return format_us(round_ms(cell->valuedouble) * 1000, text);
    case OUTPUT_PERCENT:
        (void)snprintf(text, CELL_BYTES, "%g%%", cell->valuedouble * 100);
        return text;
    case OUTPUT_TEXT:
    case OUTPUT_NUMBER:
    case OUTPUT_MARK:
    case OUTPUT_STATE:
        break;
    }
    return plain;
}

/* Returns the colour of a state: red needs attention now, yellow soon. */
static const char *color_of(const char *word)
{
    static const struct {
        const char *word, *color;
    } colors[] = {{"alive", "green"},
                  {"active", "green"},
                  {"yes", "green"},
                  {"OK", "green"},
                  {"suspect", "yellow"},
                  {"disconnected", "yellow"},
                  {"alive,no-link", "yellow"},
                  {"dead", "red"},
                  {"silent", "red"},
                  {"no", "red"},
                  {"left", "darkgray"}};
    for (size_t i = 0; i < sizeof colors / sizeof colors[0]; i++)
        if (strcmp(colors[i].word, word) == 0)
            return colors[i].color;
    return NULL;
}

/* ---- tables ---- */

static bool is_shown(const struct output *output, const struct output_column *column)
{
    return !column->is_wide || output->format != OUTPUT_TABLE;
}

static bool is_right_aligned(enum output_style style)
{
    return style == OUTPUT_NUMBER || style == OUTPUT_US || style == OUTPUT_MS ||
           style == OUTPUT_TTL || style == OUTPUT_PERCENT;
}

static bool table_add_row(const struct output *output, struct libscols_table *table,
                          const cJSON *row, const struct output_view *view)
{
    struct libscols_line *line = scols_table_new_line(table, NULL);
    size_t at = 0;
    for (size_t i = 0; line != NULL && i < view->columns_count; i++) {
        const struct output_column *column = &view->columns[i];
        char text[CELL_BYTES];
        if (!is_shown(output, column))
            continue;
        const char *shown = shown_text(cell_of(row, column), column->style, text);
        if (scols_line_set_data(line, at, shown) != 0)
            return false;
        struct libscols_cell *cell = scols_line_get_cell(line, at++);
        if (column->style == OUTPUT_STATE || column->style == OUTPUT_YES)
            (void)scols_cell_set_color(cell, color_of(shown));
    }
    return line != NULL;
}

static struct libscols_table *table_new(const struct output *output, const struct output_view *view)
{
    struct libscols_table *table = scols_new_table();
    if (table == NULL)
        return NULL;
    bool has_colors = !output->is_plain && isatty(STDOUT_FILENO);
    (void)scols_table_enable_colors(table, has_colors);
    (void)scols_table_set_column_separator(table, "  ");
    for (size_t i = 0; i < view->columns_count; i++) {
        const struct output_column *column = &view->columns[i];
        int flags = is_right_aligned(column->style) ? SCOLS_FL_RIGHT : 0;
        if (is_shown(output, column) &&
            scols_table_new_column(table, column->title, 0, flags) == NULL) {
            scols_unref_table(table);
            return NULL;
        }
    }
    return table;
}

static bool write_table(const struct output *output, const cJSON *document, const cJSON *rows,
                        const struct output_view *view)
{
    struct libscols_table *table = table_new(output, view);
    bool is_made = table != NULL;
    if (rows == NULL)
        is_made = is_made && table_add_row(output, table, document, view);
    for (const cJSON *row = rows == NULL ? NULL : rows->child; row != NULL; row = row->next)
        is_made = is_made && table_add_row(output, table, row, view);
    if (is_made && scols_table_is_empty(table)) { /* an empty table still has its heading */
        for (size_t i = 0, shown = 0; i < view->columns_count; i++)
            if (is_shown(output, &view->columns[i]))
                printf("%s%s", shown++ == 0 ? "" : "  ", view->columns[i].title);
        (void)putchar('\n');
    } else if (is_made) {
        is_made = scols_print_table(table) == 0;
    }
    scols_unref_table(table);
    if (is_made && view->footer != NULL) {
        values_write(stdout, view->footer, strlen(view->footer));
        (void)putchar('\n');
    }
    return is_made;
}

/* ---- CSV, RFC 4180 but for the line's end ---- */

/* Depending on its locale, a spreadsheet also starts a cell after these, even within quotes. */
static const char csv_breaks[] = ";\t\r\n";

/* Returns whether a spreadsheet would evaluate a cell with the text up to the next break. */
static bool is_formula(const char *text)
{
    char *end = NULL;
    text += strspn(text, " ");
    size_t bytes = strcspn(text, csv_breaks);
    if (bytes < 2 || strchr("=+-@", text[0]) == NULL)
        return false;
    (void)strtod(text, &end); /* it also accepts words and hexadecimal numbers */
    return end != text + bytes || strspn(text, "0123456789+-.eE") < bytes;
}

/* Writes a field. Unless it is raw, an apostrophe before each formula makes that a text. */
static void write_csv_text(const char *text, bool is_raw)
{
    const char *quote = text[strcspn(text, ",\"\r\n")] == '\0' ? "" : "\"";
    (void)fputs(quote, stdout);
    for (bool is_start = true; *text != '\0';) {
        size_t bytes = strcspn(text, "\";\t\r\n");
        char last = text[bytes];
        bytes += last != '\0';
        if (is_start && !is_raw && is_formula(text))
            (void)putchar('\'');
        if (is_raw)
            (void)fwrite(text, 1, bytes, stdout);
        else
            values_write(stdout, text, bytes);
        is_start = last != '"';
        (void)fputs(is_start ? "" : "\"", stdout);
        text += bytes;
    }
    (void)fputs(quote, stdout);
}

/* Writes a row, or the heading if `row` is NULL. Column names can come from clients too. */
static void write_csv_row(const struct output *output, const cJSON *row,
                          const struct output_view *view)
{
    for (size_t i = 0; i < view->columns_count; i++) {
        const struct output_column *column = &view->columns[i];
        char text[CELL_BYTES];
        (void)fputs(i == 0 ? "" : ",", stdout);
        write_csv_text(row == NULL ? column->name : plain_text(cell_of(row, column), text),
                       output->is_raw);
    }
    (void)putchar('\n');
}

static void write_csv(const struct output *output, const cJSON *document, const cJSON *rows,
                      const struct output_view *view)
{
    write_csv_row(output, NULL, view);
    if (rows == NULL)
        write_csv_row(output, document, view);
    for (const cJSON *row = rows == NULL ? NULL : rows->child; row != NULL; row = row->next)
        write_csv_row(output, row, view);
}

/* ---- JSON ---- */

static bool write_json_lines(const cJSON *document, const cJSON *rows)
{
    bool is_written = true;
    if (rows == NULL)
        return values_write_json(stdout, document, true);
    for (const cJSON *row = rows->child; row != NULL && is_written; row = row->next)
        is_written = values_write_json(stdout, row, true);
    return is_written;
}

/* ---- documents and streams ---- */

static bool is_used(const cJSON *document, const cJSON *rows, const struct output_column *column)
{
    for (const cJSON *row = rows == NULL ? NULL : rows->child; row != NULL; row = row->next) {
        if (cell_of(row, column) != NULL)
            return true;
    }
    return rows == NULL && cell_of(document, column) != NULL;
}

/* Returns the view without the optional columns that this output does not show. `kept` holds its
 * columns then. */
static struct output_view drop_optional(const struct output *output, const cJSON *document,
                                        const cJSON *rows, struct output_view view,
                                        struct output_column kept[OUTPUT_COLUMNS_MAX])
{
    size_t count = 0;
    if (view.optional_count == 0)
        return view;
    for (size_t i = 0; i < view.columns_count && count < OUTPUT_COLUMNS_MAX; i++) {
        if (i + view.optional_count < view.columns_count ||
            (output->format != OUTPUT_CSV && is_used(document, rows, &view.columns[i])))
            kept[count++] = view.columns[i];
    }
    view.columns = kept;
    view.columns_count = count;
    return view;
}

bool output_write(const struct output *output, const cJSON *document,
                  const struct output_view *view)
{
    const cJSON *list =
        view->list == NULL ? NULL : cJSON_GetObjectItemCaseSensitive(document, view->list);
    const cJSON *shown = view->rows != NULL ? view->rows : list;
    struct output_column kept[OUTPUT_COLUMNS_MAX];
    const struct output_view used = drop_optional(output, document, shown, *view, kept);
    bool is_written = true;
    switch (output->format) {
    case OUTPUT_JSON:
        is_written = values_write_json(stdout, document, false);
        break;
    case OUTPUT_JSONL:
        is_written = write_json_lines(document, list);
        break;
    case OUTPUT_CSV:
        write_csv(output, document, shown, &used);
        break;
    case OUTPUT_TABLE:
    case OUTPUT_WIDE:
        is_written = write_table(output, document, shown, &used);
        break;
    }
    (void)fflush(stdout);
    return is_written;
}

int output_finish(const struct output *output, cJSON *document, const struct output_view *view)
{
    bool is_written = output_write(output, document, view);
    cJSON_Delete(document);
    return is_written ? EXIT_COMPLETE : output_error_report("INTERNAL", "out of memory");
}

static void write_line(const cJSON *object, const struct output_view *view)
{
    for (size_t i = 0; i < view->columns_count; i++) {
        char text[CELL_BYTES];
        const char *shown =
            shown_text(cell_of(object, &view->columns[i]), view->columns[i].style, text);
        (void)fputs(i == 0 ? "" : "  ", stdout);
        values_show(stdout, shown);
    }
    (void)putchar('\n');
}

bool output_stream(struct output *output, const cJSON *object, const struct output_view *view)
{
    bool is_written = true;
    switch (output->format) {
    case OUTPUT_JSON:
    case OUTPUT_JSONL:
        is_written = values_write_json(stdout, object, true);
        break;
    case OUTPUT_CSV:
        if (!output->has_begun)
            write_csv_row(output, NULL, view);
        write_csv_row(output, object, view);
        break;
    case OUTPUT_TABLE:
    case OUTPUT_WIDE: /* no table: the width of later lines is not known */
        write_line(object, view);
        break;
    }
    output->has_begun = true;
    (void)fflush(stdout);
    return is_written;
}

void output_restart(const struct output *output)
{
    bool is_for_people = output->format == OUTPUT_TABLE || output->format == OUTPUT_WIDE;
    if (is_for_people && isatty(STDOUT_FILENO))
        fputs("\033[H\033[J", stdout);
}

/* Errors: messages from nodes and handlers can contain any bytes. Control characters are escaped,
 * so that a message cannot control the terminal or forge a second line. */

static bool is_json_wanted;
static char last_problem[512];

void output_error_use_json(bool is_json)
{
    is_json_wanted = is_json;
}

const char *output_error_last(void)
{
    return last_problem;
}

static void write_error_line(const char *code, const char *message)
{
    (void)snprintf(last_problem, sizeof last_problem, "%s: %s", code, message);
    fprintf(stderr, "weftctl: %s: ", code);
    values_show(stderr, message);
    (void)fputc('\n', stderr);
}

static void write_error_json(const char *code, const char *message,
                             const struct output_diagnostic *diagnostics, size_t count)
{
    cJSON *document = cJSON_CreateObject();
    cJSON *error = cJSON_AddObjectToObject(document, "error");
    cJSON_AddStringToObject(error, "code", code);
    values_add_text(error, "message", (struct weft_text){message, strlen(message)});
    cJSON *errors = cJSON_AddArrayToObject(error, "errors");
    for (size_t i = 0; i < count && diagnostics[i].line > 0; i++) {
        cJSON *entry = values_add_row(errors);
        values_add_text(entry, "message", diagnostics[i].text);
        cJSON_AddNumberToObject(entry, "line", diagnostics[i].line);
        cJSON_AddNumberToObject(entry, "column", diagnostics[i].column);
    }
    (void)values_write_json(stdout, document, true);
    cJSON_Delete(document);
}

static char *format_message(const char *format, va_list rest) __attribute__((format(printf, 1, 0)));

static char *format_message(const char *format, va_list rest)
{
    char *message = NULL;
    return vasprintf(&message, format, rest) < 0 ? NULL : message;
}

static void write_error(const char *code, char *message, bool is_result)
{
    const char *formatted = message == NULL ? "out of memory" : message;
    write_error_line(code, formatted);
    if (is_result && is_json_wanted)
        write_error_json(code, formatted, NULL, 0);
    free(message);
}

void output_error_note(const char *code, const char *format, ...)
{
    va_list rest;
    va_start(rest, format);
    write_error(code, format_message(format, rest), false);
    va_end(rest);
}

int output_error_report(const char *code, const char *format, ...)
{
    va_list rest;
    va_start(rest, format);
    write_error(code, format_message(format, rest), true);
    va_end(rest);
    return EXIT_ERROR;
}

int output_error_usage(const char *format, ...)
{
    va_list rest;
    va_start(rest, format);
    write_error("USAGE", format_message(format, rest), true);
    va_end(rest);
    return EXIT_USAGE;
}

/* Formats the diagnostic with its position (caller frees). */
static char *format_diagnostic(const struct output_diagnostic *diagnostic)
{
    char *message = NULL;
    int bytes = (int)diagnostic->text.bytes;
    int written = diagnostic->line > 0 ? asprintf(&message, "%u:%u: %.*s", diagnostic->line,
                                                  diagnostic->column, bytes, diagnostic->text.data)
                                       : asprintf(&message, "%.*s", bytes, diagnostic->text.data);
    return written < 0 ? NULL : message;
}

int output_error_diagnostics(const char *code, const struct output_diagnostic *diagnostics,
                             size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char *message = format_diagnostic(&diagnostics[i]);
        const char *formatted = message == NULL ? "out of memory" : message;
        write_error_line(code, formatted);
        if (i == 0 && is_json_wanted)
            write_error_json(code, formatted, diagnostics, count);
        free(message);
    }
    return EXIT_ERROR;
}

int output_error_weft(enum weft_error error, struct weft_text text, uint32_t line, uint32_t column)
{
    struct output_diagnostic diagnostic = {.text = text, .line = line, .column = column};
    if (text.bytes == 0 && error == WEFT_INVALID_FILTER) /* found by the library */
        diagnostic.text =
            values_text("a filter must be 1 byte to 16 KiB of UTF-8; `all` matches every session");
    else if (text.bytes == 0)
        diagnostic.text = values_text(weft_error_sentence(error));
    (void)output_error_diagnostics(weft_error_name(error), &diagnostic, 1);
    return error == WEFT_NO_SUCH_SESSION ? EXIT_NOTHING : EXIT_ERROR;
}

int output_error_result(const struct weft_result *result)
{
    return output_error_weft(result->error, result->text, result->line, result->column);
}
