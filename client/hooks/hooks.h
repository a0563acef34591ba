/* hooks.h - registers the configured hooks. Each request, login and missing topic becomes an HTTP
 * POST, whose response is returned to the mesh.
 * Memory: the struct owns the deliveries in flight. */
#ifndef WEFT_CLIENT_HOOKS_HOOKS_H
#define WEFT_CLIENT_HOOKS_HOOKS_H

#include "client/hooks/http_client.h"
#include "client/hooks/settings.h"
#include "client/weft.h"

struct hooks;

/* Registers all hooks with the client. The caller keeps ownership of the settings and the HTTP
 * client. Returns NULL after logging the error. */
struct hooks *hooks_new(const struct settings *settings, struct weft_client *client,
                        struct http_client *http);
void hooks_destroy(struct hooks **hooks);

/* Retries the events that the server has not accepted, and the registrations that the node has
 * withdrawn. Call it in each loop iteration. */
void hooks_progress(struct hooks *hooks);

/* Releases the leases of rooms, and begins weft_shutdown. Deliveries in flight continue. */
void hooks_stop(struct hooks *hooks, int timeout_ms);

#endif
