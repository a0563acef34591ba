/* missing_topics.h - delivers notices to missing-topic handlers, which handlers.h registers.
 * Memory: none of its own. */
#ifndef WEFT_CLIENT_LIB_API_MISSING_TOPICS_H
#define WEFT_CLIENT_LIB_API_MISSING_TOPICS_H

#include "client/weft.h"
#include "proto/envelope.h"

/* Delivers MISSING_TOPIC to the most specific handler, if there still is one. */
void missing_topics_on_notice(struct weft_client *client, const struct message *message);

#endif
