/* event_sender.h - streams the events of local sessions to the listeners of the whole cluster.
 * Their filters are evaluated here, where the properties are.
 *
 *     a listener in the directory -> STARTING --LISTEN, slice 0--> ON
 *     ON --a queue is full, a link is lost--> STARTING
 *     its filter cannot be evaluated -> REFUSED       no longer in the directory -> released
 *
 * Memory: a fixed table, touched as used. Each stream that is ON has its filter, its keys and a bit
 * per session slot in MEMORY_TABLES. */
#ifndef WEFT_MESH_EVENTS_EVENT_SENDER_H
#define WEFT_MESH_EVENTS_EVENT_SENDER_H

#include "mesh/events/events.h"
#include "proto/event.h"

enum {
    EVENT_SENDER_MAX = 1024,       /* as EVENT_SUBSCRIPTIONS_MESH_MAX */
    EVENT_SENDER_CLOSED_MAX = 1024 /* sessions that closed last, with their reasons */
};

bool event_sender_init(struct event_service *events); /* false: no memory */
void event_sender_clear(struct event_service *events);

/* Starts and ends streams, if the directory's listeners have changed. Called between two inputs. */
void event_sender_update(struct event_service *events);

/* Handles LISTEN from any node, including this one: restarts the stream, or sends the next
 * slice. */
void event_sender_listen(struct event_service *events, uint64_t instance,
                         const struct listen *listen);

/* Send a local session's event, after the directory update. `changes`: bits of session_change. */
void event_sender_session_opened(struct event_service *events, const struct session *session);
void event_sender_session_changed(struct event_service *events, const struct session *session,
                                  unsigned changes);
void event_sender_session_ended(struct event_service *events, const struct session *session);

/* Makes that node restart its streams, because events on the link may be lost. */
void event_sender_link_lost(struct event_service *events, uint64_t instance);

void event_sender_check(const struct event_service *events);

#endif
