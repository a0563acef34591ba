/* fuzz_mosquitto.c - reads the input as each of mosquitto's files. A node must accept the
 * permissions and users that the converter makes of it. */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "client/ctl/mosquitto_acl.h"
#include "client/ctl/mosquitto_listeners.h"
#include "common/permission_hint.h"
#include "daemon/auth/users.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_users_file(const char *text)
{
    struct users users = {.count = 0};
    struct config_error error;
    char path[32];
    int fd = memfd_create("users", 0);
    if (fd < 0 || sodium_init() < 0 || write(fd, text, strlen(text)) < 0)
        abort();
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    bool is_valid = users_read(&users, path, &error);
    users_clear(&users);
    close(fd);
    return is_valid;
}

static void convert_settings(struct conversion *conversion, char *text)
{
    struct mosquitto_conf conf = {.conversion = conversion};
    bool opens_files = strstr(text, "keyfile") != NULL;
    mosquitto_conf_parse(&conf, "conf", text);
    if (!opens_files)
        (void)mosquitto_listeners_translate(&conf);
    mosquitto_conf_finish(&conf);
}

static void convert_access(struct conversion *conversion, const char *text)
{
    static struct config_permissions parsed;
    char errmsg[CONFIG_ERRMSG_BYTES];
    const struct mosquitto_clients clients = {
        .users =
            mosquitto_users_parse(conversion, "users", conversion_format(conversion, "%s", text)),
        .has_anonymous = true,
        .has_other_names = true,
        .may_retain = true};
    cJSON *permissions = cJSON_AddObjectToObject(conversion->settings, "permissions");
    mosquitto_acl_translate(conversion, &clients, "acl", conversion_format(conversion, "%s", text),
                            permissions);
    char *json = cJSON_PrintUnformatted(permissions);
    if (!config_permissions_read(&parsed, json, errmsg) ||
        !is_users_file(conversion_format(conversion, "#\n%s",
                                         mosquitto_users_format(conversion, &clients.users))))
        abort();
    free(json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char hint[PERMISSION_HINT_BYTES];
    struct conversion conversion;
    conversion_init(&conversion, "conf");
    char *text = conversion_allocate(&conversion, size + 1);
    for (size_t i = 0; i < size; i++)
        text[i] = (char)(data[i] == '\r' ? '\n' : data[i]); /* as text_file_load does */
    (void)permission_hint_format("*", text, true, hint);
    (void)is_users_file(text);
    convert_access(&conversion, text);
    convert_settings(&conversion, text);
    conversion_clear(&conversion);
    return 0;
}
