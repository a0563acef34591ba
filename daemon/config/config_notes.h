/* config_notes.h - the notes of --check-config on the access rules that apply by default. */
#ifndef WEFT_DAEMON_CONFIG_CONFIG_NOTES_H
#define WEFT_DAEMON_CONFIG_CONFIG_NOTES_H

#include <stdio.h>

#include "daemon/config/config.h"

/* Prints a line for each rule that no setting of a checked configuration spells out, and that can
 * refuse its clients, nodes or monitoring. Each says what applies, and what to do about it. */
void config_notes_print(const struct config *config, FILE *out);

#endif
