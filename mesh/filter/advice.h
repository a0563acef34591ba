/* advice.h - finds likely mistakes in a valid filter. web/dashboard/advice.js follows the same
 * rules. Both functions take a text that filter_parse has accepted, and are O(text). */
#ifndef WEFT_MESH_FILTER_ADVICE_H
#define WEFT_MESH_FILTER_ADVICE_H

#include "mesh/filter/filter.h"

/* Returns true, with one diagnostic, if the filter negates a misspelled fixed key. No session has
 * that key, so the term would spare none of the sessions that it was meant to spare. */
bool advice_find_negated_typo(struct span text, struct diagnostics *errors);

/* Lists the terms with an unknown $ key, with a fixed key that lacks its $, or with a value that
 * $Roles or $ClientIP cannot have been meant to have. */
void advice_list_warnings(struct span text, struct diagnostics *warnings);

#endif
