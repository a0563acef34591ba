#include "client/ctl/req_error.h"

#include "client/ctl/ctl.h"
#include "client/weft_requests.h"

void req_error_add_app_code(cJSON *object, const struct weft_client *client)
{
    const char *code = weft_received_app_code(client);
    if (*code != '\0')
        cJSON_AddStringToObject(object, "app_code", code);
}

int req_error_report(const struct weft_client *client, enum weft_error outcome,
                     struct weft_text message)
{
    const char *code = weft_received_app_code(client);
    output_error_note(weft_error_name(outcome), "%s%s%.*s", code, *code == '\0' ? "" : ": ",
                      (int)message.bytes, message.data);
    return EXIT_ERROR;
}
