/* direct_target.h - decides whether a local session can receive a request that is addressed to it.
 *
 * A native client must have registered the path. An MQTT device registers nothing: on the paths of
 * mqtt.requests, its subscription counts instead, and its front end translates the request. Both
 * may also need a permission (request_access.h). */
#ifndef WEFT_MESH_REQUESTS_DIRECT_TARGET_H
#define WEFT_MESH_REQUESTS_DIRECT_TARGET_H

#include "mesh/requests/requests.h"

/* Sets *handler for dispatch_to_session. Otherwise returns ERROR_UNHANDLED or ERROR_OFFLINE, and
 * writes the reason to `text`. */
enum error direct_target_find(struct requests *requests, const struct session *session,
                              struct span path, struct local_handler **handler,
                              struct strbuf *text);

/* Returns whether the session has the permission to receive the request, and logs a refusal. */
bool direct_target_authorize(struct requests *requests, const struct session *session,
                             struct span path);

/* Returns whether the session must look absent to the caller of a request to its ID. */
bool direct_target_is_hidden(const struct requests *requests, const struct inflight *inflight,
                             const struct payload *payload, const struct session *session);

/* Returns whether a device must begin no more requests or calls, because a drain or a rebalancing
 * round has waited in vain for a gap between them. */
bool direct_target_is_leaving(const struct requests *requests, const struct session *session);

/* Returns whether requests on the path reach MQTT devices. */
bool direct_target_is_for_devices(const struct requests *requests, struct span path);

#endif
