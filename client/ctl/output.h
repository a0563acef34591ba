/* output.h - prints results as a table, JSON, JSON lines or CSV, and errors with their exit codes.
 *
 * A result is a document: a JSON object with named cells and usually one list of rows, which are
 * objects too. JSON output is the document itself; the other formats show its rows in the columns
 * of a view, so scripts and humans see the same data. The whole document is in memory, which is why
 * listings have a limit. Documents are owned by the caller. */
#ifndef WEFT_CLIENT_CTL_OUTPUT_H
#define WEFT_CLIENT_CTL_OUTPUT_H

#include <cjson/cJSON.h>
#include <stddef.h>

#include "client/weft.h"

enum output_format { OUTPUT_TABLE, OUTPUT_WIDE, OUTPUT_JSON, OUTPUT_JSONL, OUTPUT_CSV };

/* How a table shows a cell. CSV and JSON have it as it is. */
enum output_style {
    OUTPUT_TEXT,
    OUTPUT_NUMBER,  /* aligned to the right */
    OUTPUT_US,      /* microseconds, with a unit that fits */
    OUTPUT_MS,      /* milliseconds, the same */
    OUTPUT_TTL,     /* the same, but long times are rounded */
    OUTPUT_PERCENT, /* a fraction: 0.1 is 10% */
    OUTPUT_YES,     /* yes, no */
    OUTPUT_MARK,    /* an asterisk, or nothing */
    OUTPUT_STATE,   /* a word with a colour */
};

struct output_column {
    const char *name;   /* of the cell */
    const char *title;  /* in a table; CSV uses the name */
    const char *inside; /* the object in the row that has the cell; NULL: the row itself */
    enum output_style style;
    bool is_wide; /* only in wide tables and CSV */
};

enum { OUTPUT_COLUMNS_MAX = 160 };

struct output_view {
    const char *list;  /* the name of the rows in the document; NULL: the document is a row */
    const cJSON *rows; /* shown in tables and CSV instead of the list; NULL: the list */
    const struct output_column *columns;
    size_t columns_count;
    /* This many of the last columns appear only in tables, and only if a row has their cell, so
     * that scripts keep the columns that they know. Not for streams. */
    size_t optional_count;
    const char *footer; /* below a table; NULL: nothing */
};

/* Initializes a view with all columns of an array. */
#define OUTPUT_COLUMNS(array) .columns = (array), .columns_count = sizeof(array) / sizeof(array)[0]

struct output {
    enum output_format format;
    bool is_plain;  /* no colours, although it is a terminal */
    bool is_raw;    /* CSV has the exact text, even if a spreadsheet would execute it */
    bool has_begun; /* a stream's heading is written */
};

/* Reads "table", "wide", "json", "jsonl" or "csv". Returns false for anything else. */
bool output_parse_format(const char *name, enum output_format *format);

/* Returns whether the format is json or jsonl. */
bool output_is_json(const struct output *output);

/* Returns whether the format has only rows. No total then shows that rows are missing, so a listing
 * must be complete. */
bool output_is_rows_only(const struct output *output);

/* Writes a whole result on stdout. Returns false if out of memory. */
bool output_write(const struct output *output, const cJSON *document,
                  const struct output_view *view);

/* Does the same, and frees the document. Returns the exit code. */
int output_finish(const struct output *output, cJSON *document, const struct output_view *view);

/* Writes one object of a stream on stdout at once. Returns false if out of memory. */
bool output_stream(struct output *output, const cJSON *object, const struct output_view *view);

/* Clears the terminal, if stdout is one, for the next of a repeated listing. */
void output_restart(const struct output *output);

/* Errors have one format for scripts and humans. */

enum output_exit {
    EXIT_COMPLETE = 0,
    EXIT_ERROR = 1,
    EXIT_USAGE = 2,
    EXIT_NOTHING = 3, /* nothing matched */
    EXIT_PARTIAL = 4, /* a node did not answer, or a session did not take a change */
};

/* Sets whether the error that ends the program is also written on stdout, as {"error":..}. */
void output_error_use_json(bool is_json);

/* Returns the start of the last error written, as "CODE: message". */
const char *output_error_last(void);

/* Writes "weftctl: CODE: message" on stderr, always as one line. */
void output_error_note(const char *code, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Likewise for the error that ends the program; also as JSON if enabled. Returns EXIT_ERROR. */
int output_error_report(const char *code, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Reports an error in the command line, with the code USAGE. Returns EXIT_USAGE. */
int output_error_usage(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Reports an error of a node or the library. text: its message; if empty, the generic one is used.
 * line, column: position in a filter, from 1; 0: none. Returns the exit code. */
int output_error_weft(enum weft_error error, struct weft_text text, uint32_t line, uint32_t column);

/* An error in a text and its position, from 1; line 0: no position. */
struct output_diagnostic {
    struct weft_text text;
    uint32_t line, column;
};

/* Reports all errors of one text, at least one, each on its own line. Returns EXIT_ERROR. */
int output_error_diagnostics(const char *code, const struct output_diagnostic *diagnostics,
                             size_t count);

/* Reports a result's error. Returns the exit code. */
int output_error_result(const struct weft_result *result);

#endif
