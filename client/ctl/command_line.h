/* command_line.h - parses the command line, prints help, and suggests corrections for typos.
 * Memory: struct ctl points into argv and owns what is copied. */
#ifndef WEFT_CLIENT_CTL_COMMAND_LINE_H
#define WEFT_CLIENT_CTL_COMMAND_LINE_H

#include <stddef.h>
#include <stdio.h>

#include "client/ctl/ctl.h"

/* Fills a zeroed struct ctl from the arguments, defaults and environment. Options may precede or
 * follow the subcommand. Returns EXIT_COMPLETE, or EXIT_USAGE after reporting the error. */
int command_line_read(int count, char **words, struct ctl *ctl);

/* Writes the help of the subcommand, or of the program if it is NULL. */
void command_line_help(const struct subcommand *subcommand, FILE *file);

/* Lists the subcommands with that first word. */
void command_line_help_noun(const char *noun, FILE *file);

/* Reports an unknown subcommand and suggests similar ones. Returns EXIT_USAGE. */
int command_line_suggest(char **words, size_t count);

#endif
