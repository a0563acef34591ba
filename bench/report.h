/* report.h - the parts of the result table and the JSON result that all subcommands share. */
#ifndef WEFT_BENCH_REPORT_H
#define WEFT_BENCH_REPORT_H

#include <cjson/cJSON.h>

#include "bench/tally.h"

/* Prints the line with the machine and "; N nodes", without an end of line. */
void report_print_machine(const struct bench_settings *settings);

/* Prints the line with the quantiles of a latency. */
void report_print_latency(const struct bench_settings *settings, const struct histogram *latency);

/* Prints a line for each outcome other than OK. */
void report_print_failures(const struct tally *tally);

/* Prints the line with the failed checks.
 *   lost  what checks->lost counts */
void report_print_checks(const struct bench_checks *checks, const char *lost);

/* Creates the JSON object with version, time, machine, placement and settings. report_json_end
 * frees it.
 *   names  of the nodes, in the order of the servers */
cJSON *report_json_begin(const struct bench_settings *settings,
                         char names[BENCH_NODES_MAX][BENCH_NAME_BYTES]);

/* The same for a mode that combines several runs, which have the details. */
cJSON *report_json_begin_series(const struct bench_settings *settings, const char *mode);

void report_json_latency(cJSON *to, const struct bench_settings *settings,
                         const struct histogram *latency);

/* Adds "sent", "outcomes" and "checks". */
void report_json_tally(cJSON *to, const struct tally *tally);

/* Adds the verdict and frees the object. Before that, writes it to settings->json_file ("-":
 * stdout), draws its timeline in settings->svg_file and compares it with settings->compare_file,
 * if they are set. Returns false and prints a line on stderr if that fails. */
bool report_json_end(cJSON *object, const struct bench_settings *settings, bool has_passed);

/* Writes the text and a newline to a file ("-": stdout). Returns false after printing an error. */
bool report_write_file(const char *name, const char *text);

/* Prints a table's verdict line, which notes if a signal ended the run early. */
void report_print_verdict(bool has_passed);

/* Returns whether standard output is for humans. It is not with `--json -`. */
bool report_table_is_wanted(const struct bench_settings *settings);

#endif
