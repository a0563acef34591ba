/* All files are composed in memory first, so the directory gets a complete result or nothing. */
#include "client/ctl/cmd_migrate.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/ctl/cmd_init.h"
#include "client/ctl/cmd_key.h"
#include "client/ctl/mosquitto_acl.h"
#include "client/ctl/mosquitto_listeners.h"
#include "common/json_scan.h"
#include "common/keystore.h"

#define OPERATOR "weft-admin" /* many brokers already have a user `admin` */

/* ---- the cluster ---- */

/* Adopts a setting, unless it is for MQTT, and copies the file that it names. */
static void adopt_setting(struct conversion *conversion, const char *folder, const char *key,
                          const cJSON *value)
{
    static const char *const files[] = {"curve.cluster_key_file", "curve.client_key_file",
                                        "web.token_file", "web.certificate", "web.certificate_key"};
    const struct source_line whole = {.file = folder};
    const char *name = cJSON_GetStringValue(value);
    if (strncmp(key, "mqtt.", 5) != 0)
        conversion_set(conversion, key, cJSON_Duplicate(value, true));
    for (size_t i = 0; name != NULL && i < sizeof files / sizeof files[0]; i++) {
        if (strcmp(key, files[i]) == 0 && strchr(name, '/') == NULL)
            conversion_set_file(
                conversion, name,
                conversion_load(conversion, &whole,
                                conversion_format(conversion, "%s/%s", folder, name)));
    }
}

/* Adopts the node directory of `weftctl init`. Returns the hash of its administrator. */
static const char *adopt_cluster(struct conversion *conversion, const char *folder)
{
    char errmsg[256];
    const struct source_line whole = {.file =
                                          conversion_format(conversion, "%s/weft.json", folder)};
    cJSON *root =
        json_scan_parse(conversion_load(conversion, &whole, whole.file), errmsg, sizeof errmsg);
    char *users =
        conversion_load(conversion, &whole, conversion_format(conversion, "%s/users", folder));
    unsigned number = 0;
    char *line = conversion_next_line(&users, &number);
    if (root == NULL || cJSON_GetArraySize(cJSON_GetObjectItem(root, "permissions")) != 1 ||
        line == NULL || strcmp(conversion_next_word(&line), "admin") != 0 ||
        conversion_next_line(&users, &number) != NULL) {
        conversion_fail(conversion, &whole,
                        "--cluster needs the node directory of `weftctl init`, with a valid "
                        "weft.json and without further users or roles; add those afterwards");
        cJSON_Delete(root);
        return "";
    }
    for (const cJSON *item = root->child; item != NULL; item = item->next) {
        if (!cJSON_IsObject(item) || strcmp(item->string, "permissions") == 0 ||
            strcmp(item->string, "limits") == 0) {
            adopt_setting(conversion, folder, item->string, item);
            continue;
        }
        for (const cJSON *inner = item->child; inner != NULL; inner = inner->next)
            adopt_setting(conversion, folder,
                          conversion_format(conversion, "%s.%s", item->string, inner->string),
                          inner);
    }
    cJSON_Delete(root);
    return conversion_next_word(&line);
}

/* Generates the administrator's password for a single node. Returns its hash. */
static const char *generate_password(struct conversion *conversion)
{
    char secret[CMD_KEY_SECRET_BYTES] = "";
    char *hash = conversion_allocate(conversion, CMD_KEY_HASH_BYTES);
    if (!cmd_key_generate_secret(secret) || !cmd_key_hash_secret(secret, hash))
        conversion->error = "libsodium failed to create the password";
    conversion_set_file(conversion, "admin-password",
                        conversion_format(conversion, "%s\n", secret));
    return hash;
}

/* ---- access ---- */

static cJSON *list_words(struct conversion *conversion, const char *words)
{
    cJSON *list = cJSON_CreateArray();
    for (char *rest = conversion_format(conversion, "%s", words); *rest != '\0';)
        cJSON_AddItemToArray(list, cJSON_CreateString(conversion_next_word(&rest)));
    return list;
}

/* Sets the authentication chain, and returns whom it admits. */
static struct mosquitto_clients translate_logins(struct mosquitto_conf *conf,
                                                 const struct mosquitto_policy *policy)
{
    struct conversion *conversion = conf->conversion;
    const struct source_line whole = {.file = conversion->path, .text = "allow_anonymous"};
    const struct directive *passwords = policy->password_file;
    bool admits_anyone = policy->allows_anonymous && passwords == NULL;
    if (admits_anyone && policy->uses_name_as_id) {
        conversion_report(conversion, &whole, FINDING_OMITTED,
                          "weft cannot demand a user name without verifying it; add password_file");
        admits_anyone = false;
    }
    struct mosquitto_clients clients = {
        .has_anonymous = policy->allows_anonymous && !policy->uses_name_as_id,
        .has_other_names = admits_anyone || policy->uses_identity,
        .uses_name_as_id = policy->uses_name_as_id,
        .may_retain = mosquitto_conf_is_on(conf, MOSQUITTO_GLOBAL, "retain_available", true),
    };
    if (passwords != NULL) {
        conversion_report(conversion, &passwords->line, FINDING_NOTE,
                          "copied into users; mosquitto_passwd can edit that file, but truncates "
                          "it at any line without a colon");
        clients.users = mosquitto_users_parse(conversion, passwords->value,
                                              mosquitto_conf_load(conf, passwords));
    } else if (!clients.has_other_names && policy->has_listener) {
        conversion_report(conversion, &whole, FINDING_NOTE,
                          "no MQTT client can log in; since mosquitto 2 this defaults to false");
    }
    if (policy->uses_name_as_id)
        conversion_report(
            conversion,
            &(struct source_line){.file = whole.file, .text = "use_username_as_clientid"},
            FINDING_NOTE, "%c is read as %u, but a user can have several sessions");
    if (clients.has_anonymous)
        conversion_set(conversion, "auth.anonymous_roles",
                       list_words(conversion, MOSQUITTO_ANONYMOUS_ROLE));
    /* The other protocols would bypass the listeners' addresses and certificates. */
    conversion_set(conversion, "auth.non_mqtt_roles", list_words(conversion, "admin"));
    conversion_set_text(conversion, "auth.users_file", "users");
    conversion_set(
        conversion, "auth.chain",
        list_words(conversion, conversion_format(conversion, "%susers%s%s",
                                                 policy->uses_identity ? "certificate " : "",
                                                 clients.has_anonymous ? " anonymous" : "",
                                                 admits_anyone ? " allow" : "")));
    return clients;
}

/* Removes the chain if weftd derives the same steps. It would not derive `allow`, or `anonymous`
 * without roles, and would take a certificate that must only accompany a password for a login. */
static void omit_default_chain(cJSON *settings)
{
    const cJSON *step = NULL;
    bool has_certificate = false, has_anonymous = false, has_allow = false;
    cJSON_ArrayForEach(step, cJSON_GetObjectItem(settings, "auth.chain"))
    {
        has_certificate |= strcmp(step->valuestring, "certificate") == 0;
        has_anonymous |= strcmp(step->valuestring, "anonymous") == 0;
        has_allow |= strcmp(step->valuestring, "allow") == 0;
    }
    if (!has_allow && has_certificate == (bool)cJSON_HasObjectItem(settings, "mqtt.client_ca") &&
        has_anonymous == (bool)cJSON_HasObjectItem(settings, "auth.anonymous_roles") &&
        !cJSON_HasObjectItem(settings, "jwt.keys") &&
        !cJSON_HasObjectItem(settings, "jwt.jwks_url"))
        cJSON_DeleteItemFromObject(settings, "auth.chain");
}

static cJSON *translate_permissions(struct mosquitto_conf *conf,
                                    const struct mosquitto_policy *policy,
                                    const struct mosquitto_clients *clients)
{
    struct conversion *conversion = conf->conversion;
    cJSON *permissions = cJSON_CreateObject();
    cJSON_AddItemToObject(permissions, "admin", list_words(conversion, "*"));
    cJSON_AddItemToObject(permissions, "bridge", list_words(conversion, "read update modify"));
    if (policy->acl_file != NULL)
        mosquitto_acl_translate(conversion, clients, policy->acl_file->value,
                                mosquitto_conf_load(conf, policy->acl_file), permissions);
    else if (!policy->has_obstacle)
        cJSON_AddItemToObject(permissions, "*",
                              list_words(conversion, clients->may_retain
                                                         ? "read update modify view_stats"
                                                         : "read update view_stats"));
    if (!cJSON_HasObjectItem(permissions, MOSQUITTO_ANONYMOUS_ROLE)) /* weftd would warn of it */
        cJSON_DeleteItemFromObject(conversion->settings, "auth.anonymous_roles");
    return permissions;
}

/* Composes all files. Returns the name of the administrator. */
static const char *translate_all(struct conversion *conversion, const char *cluster)
{
    struct mosquitto_conf conf = {.conversion = conversion};
    const char *hash =
        cluster != NULL ? adopt_cluster(conversion, cluster) : generate_password(conversion);
    mosquitto_conf_read(&conf);
    struct mosquitto_policy policy = mosquitto_listeners_translate(&conf);
    if (policy.has_obstacle)
        policy = (struct mosquitto_policy){.has_obstacle = true};
    const struct mosquitto_clients clients = translate_logins(&conf, &policy);
    cJSON *permissions = translate_permissions(&conf, &policy, &clients);
    mosquitto_conf_finish(&conf);
    conversion_set(conversion, "permissions", permissions);
    omit_default_chain(conversion->settings);
    const char *admin = OPERATOR;
    while (mosquitto_users_contain(&clients.users, admin))
        admin = conversion_format(conversion, "%s_", admin);
    conversion_set_file(conversion, "users",
                        conversion_format(conversion, "%s:%s admin\n%s", admin, hash,
                                          mosquitto_users_format(conversion, &clients.users)));
    char *json = cJSON_Print(conversion->settings);
    conversion_set_file(conversion, "weft.json", conversion_format(conversion, "%s\n", json));
    free(json);
    return admin;
}

/* ---- output ---- */

static int write_files(struct conversion *conversion, const char *folder)
{
    if (!cmd_init_claim_folder(folder))
        return output_error_report("INVALID_ARGUMENT",
                                   "cannot use %s: %s; --out needs a new or empty directory",
                                   folder, strerror(errno));
    for (const cJSON *file = conversion->files->child; file != NULL; file = file->next) {
        const char *path = conversion_format(conversion, "%s/%s", folder, file->string);
        if (keystore_write_text(path, 0600, file->valuestring, strlen(file->valuestring)))
            continue;
        int code = output_error_report("INTERNAL", "cannot write %s: %s", path, strerror(errno));
        for (const cJSON *done = conversion->files->child; done != file; done = done->next)
            (void)remove(conversion_format(conversion, "%s/%s", folder, done->string));
        return code;
    }
    return EXIT_COMPLETE;
}

static int print_findings(const struct ctl *ctl, struct conversion *conversion, const char *admin)
{
    static const struct output_column columns[] = {
        {"result", "RESULT", NULL, OUTPUT_TEXT, false}, {"file", "FILE", NULL, OUTPUT_TEXT, false},
        {"line", "LINE", NULL, OUTPUT_NUMBER, false},   {"text", "TEXT", NULL, OUTPUT_TEXT, false},
        {"why", "WHY", NULL, OUTPUT_TEXT, false},
    };
    const char *folder = ctl_flag(ctl, FLAG_FOLDER);
    bool is_cluster = ctl_flag(ctl, FLAG_CLUSTER_FOLDER) != NULL;
    bool has_file = cJSON_HasObjectItem(conversion->settings, "topics.file"); /* the service's */
    const char *next =
        is_cluster
            ? conversion_format(
                  conversion,
                  "copy %s/* to /etc/weft on every host, owned by weft, and start weftd", folder)
            : conversion_format(conversion, "cd %s; weftd -c weft.json%s", folder,
                                has_file ? " --set topics.file=topics" : "");
    const char *password = is_cluster
                               ? "from `weftctl init`"
                               : conversion_format(conversion, "in %s/admin-password", folder);
    const struct output_view view = {
        .list = "findings",
        OUTPUT_COLUMNS(columns),
        .footer = conversion_format(conversion,
                                    "%u omitted or narrowed. Next: %s\n"
                                    "Run weftctl with WEFT_USER=%s and the password %s.",
                                    conversion->losses, next, admin, password)};
    cJSON *document = cJSON_CreateObject();
    cJSON_AddStringToObject(document, "administrator", admin);
    cJSON_AddItemReferenceToObject(document, "findings", conversion->findings);
    return output_finish(&ctl->output, document, &view);
}

int cmd_migrate_mosquitto(struct ctl *ctl)
{
    struct conversion conversion;
    const char *folder = ctl_flag(ctl, FLAG_FOLDER);
    if (folder == NULL)
        return output_error_usage("--out must name a new or empty directory for the result");
    conversion_init(&conversion, ctl->words[0]);
    const char *admin = translate_all(&conversion, ctl_flag(ctl, FLAG_CLUSTER_FOLDER));
    int code = conversion.error != NULL
                   ? output_error_report("INVALID_ARGUMENT", "%s", conversion.error)
                   : write_files(&conversion, folder);
    if (code == EXIT_COMPLETE)
        code = print_findings(ctl, &conversion, admin);
    conversion_clear(&conversion);
    return code;
}
