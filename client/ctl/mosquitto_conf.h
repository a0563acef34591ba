/* mosquitto_conf.h - reads mosquitto.conf and its includes. Lookups mark a directive as translated
 * and all others are reported, so none is dropped silently.
 * Memory: the conversion's. */
#ifndef WEFT_CLIENT_CTL_MOSQUITTO_CONF_H
#define WEFT_CLIENT_CTL_MOSQUITTO_CONF_H

#include "client/ctl/conversion.h"

enum {
    MOSQUITTO_LISTENERS_MAX = 64,
    MOSQUITTO_GLOBAL = MOSQUITTO_LISTENERS_MAX, /* in place of a listener: anywhere */
};

struct directive {
    struct directive *next;
    struct source_line line;
    const char *key, *value;
    unsigned listener; /* the preceding one in its file, from 1; 0: the default listener */
    bool is_translated;
};

struct mosquitto_conf {
    struct conversion *conversion;
    struct directive *first, *last;
    unsigned listeners;
};

/* Appends the directives of a text, which it modifies, without following includes. */
void mosquitto_conf_parse(struct mosquitto_conf *conf, const char *file, char *text);

/* Reads the conversion's main file and its includes. */
void mosquitto_conf_read(struct mosquitto_conf *conf);

/* Returns the last directive with that key, or NULL. */
const struct directive *mosquitto_conf_find(struct mosquitto_conf *conf, unsigned listener,
                                            const char *key);
bool mosquitto_conf_is_on(struct mosquitto_conf *conf, unsigned listener, const char *key,
                          bool fallback);

/* Returns the text of the file that a directive names. */
char *mosquitto_conf_load(struct mosquitto_conf *conf, const struct directive *directive);

/* Translates limits and persistence, and reports the directives that remain. Call it last. */
void mosquitto_conf_finish(struct mosquitto_conf *conf);

#endif
