/* config_exchange.h - pulls and pushes the shared configuration, and reports the result. */
#ifndef WEFT_CTL_CONFIG_EXCHANGE_H
#define WEFT_CTL_CONFIG_EXCHANGE_H

#include "client/ctl/config_text.h"
#include "client/ctl/ctl.h"

/* Attempts at a change that other pushes overtake. They take about 5 s, which outlasts a merge. */
enum { CONFIG_TRIES = 100 };

/* The current versions, the highest first. Memory: the struct owns what they point to;
 * config_exchange_clear frees it. */
struct config_pulled {
    struct weft_config_row configs[WEFT_CONFIG_VERSIONS_MAX];
    void *memory[WEFT_CONFIG_VERSIONS_MAX];
    size_t count; /* 0: there is no shared configuration yet */
};

/* Gets all current versions, or the highest alone. Returns EXIT_COMPLETE; or an exit code, after
 * reporting the error, with nothing to clear. */
int config_exchange_pull_current(struct ctl *ctl, bool all, struct config_pulled *pulled);
void config_exchange_clear(struct config_pulled *pulled);

/* Copies the text of the highest version, or an empty one if there is none (caller frees). *base:
 * what a change of that text replaces. Returns NULL if out of memory. */
char *config_exchange_copy_highest(const struct config_pulled *pulled, struct config_base *base);

/* Warns of the users that the text lacks, as after a bad merge, because their sessions wait only
 * for auth.users_grace. Returns the exit code of the pull that this needs. */
int config_exchange_check_deletions(struct ctl *ctl, const char *text);

/* A text to push. */
struct config_change {
    const char *text;
    const struct config_base *base; /* which versions it replaces */
    const char *file;               /* for errors: where the text is from; NULL: from no file */
    const char *comment;            /* without --message; NULL: none */
    const char *typed;              /* the lines whose roles are checked; NULL: all of `text` */
};

/* Pushes a text, prints the result and returns the exit code. With may_retry, returns -1 without
 * output if another push came first. */
int config_exchange_push_text(struct ctl *ctl, const struct config_change *change, bool may_retry);

#endif
