#include "daemon/http/api_emit.h"

#include "daemon/http/api_headers.h"
#include "daemon/http/api_values.h"
#include "daemon/http/json_write.h"
#include "proto/value.h"

const char *api_emit_encode(const struct api_params *params, struct api_message *message)
{
    struct emit *emit = &message->of.emit;
    message->kind = KIND_EMIT;
    message->schema = &emit_schema;
    *emit = (struct emit){.path = params->path,
                          .delivery = EMIT_AT_LEAST_ONCE,
                          .ttl_ms = params->ttl_ms,
                          .retain = params->retain,
                          .clears = !api_params_have(params, PARAM_VALUE)};
    if (emit->clears && !emit->retain)
        return "this call also needs: value; only `retain` without one clears the topic";
    if (params->delivery >= EMIT_LEVELS)
        return "delivery must be 0, 1 or 2";
    if (api_params_have(params, PARAM_DELIVERY))
        emit->delivery = (uint8_t)params->delivery;
    const char *problem = api_headers_encode(params, message, &emit->headers);
    emit->with_sender = params->with_sender;
    return problem != NULL ? problem : api_values_encode(params, &emit->type, message);
}

void api_emit_render(struct bytebuf *out, const struct message *reply,
                     const struct api_params *params)
{
    struct emit_result result;
    (void)params;
    if (schema_decode(&emit_result_schema, reply->fields, &result) == ERROR_OK)
        json_write_number(out, "dropped", result.dropped);
}

void api_emit_add_delivery(struct bytebuf *out, const struct emit_delivery *delivery,
                           struct span value)
{
    json_write_open(out, NULL, '{');
    json_write_text(out, "path", delivery->path);
    if (!delivery->clears)
        api_values_add(out, "value", delivery->type, value);
    api_headers_add(out, delivery->headers);
    if (delivery->principal.bytes > 0)
        json_write_text(out, "principal", delivery->principal);
    if (delivery->is_retained)
        json_write_bool(out, "isRetained", true);
    json_write_close(out, "}");
}
