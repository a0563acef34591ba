/* api_admin.h - HTTP API routes that list nodes, handlers and sessions, and modify sessions.
 * See api_routes.h. */
#ifndef WEFT_DAEMON_HTTP_API_ADMIN_H
#define WEFT_DAEMON_HTTP_API_ADMIN_H

#include "daemon/http/api_routes.h"

const char *api_admin_encode_members(const struct api_params *params, struct api_message *message);
void api_admin_render_members(struct bytebuf *out, const struct message *reply,
                              const struct api_params *params);

const char *api_admin_encode_handlers(const struct api_params *params, struct api_message *message);
void api_admin_render_handlers(struct bytebuf *out, const struct message *reply,
                               const struct api_params *params);

const char *api_admin_encode_sessions(const struct api_params *params, struct api_message *message);
void api_admin_render_sessions(struct bytebuf *out, const struct message *reply,
                               const struct api_params *params);

/* These target one session by ID, or all that match a filter. */
const char *api_admin_encode_close(const struct api_params *params, struct api_message *message);
const char *api_admin_encode_disconnect(const struct api_params *params,
                                        struct api_message *message);
const char *api_admin_encode_conflate(const struct api_params *params, struct api_message *message);
const char *api_admin_encode_properties(const struct api_params *params,
                                        struct api_message *message);
const char *api_admin_encode_roles(const struct api_params *params, struct api_message *message);
const char *api_admin_encode_subscribe(const struct api_params *params,
                                       struct api_message *message);
const char *api_admin_encode_unsubscribe(const struct api_params *params,
                                         struct api_message *message);
void api_admin_render_changed(struct bytebuf *out, const struct message *reply,
                              const struct api_params *params);

/* Adjusts the result of api_routes_error_of for a call that may have reached only some sessions.
 * errmsg: a buffer for the message. */
void api_admin_check_result(const struct api_route *route, const struct api_params *params,
                            const struct message *reply, struct api_error *failure,
                            char errmsg[PARAMS_ERRMSG_BYTES]);

#endif
