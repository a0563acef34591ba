#include "client/ctl/cmd_key.h"

#include <cjson/cJSON.h>
#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/ctl/values.h"
#include "common/keystore.h"
#include "proto/client.h"
#include "proto/span.h"

static const struct output_column columns[] = {
    {"name", "NAME", NULL, OUTPUT_TEXT, false},
    {"secret_file", "SECRET", NULL, OUTPUT_TEXT, false},
    {"public_file", "PUBLIC", NULL, OUTPUT_TEXT, false},
    {"public_key", "PUBLIC KEY", NULL, OUTPUT_TEXT, false},
};

static const struct output_view view = {
    OUTPUT_COLUMNS(columns),
    .footer = "Keep SECRET here: only its owner can read it. Copy PUBLIC to all nodes, and a "
              "node's also to its clients.",
};

static int write_result(const struct ctl *ctl, const struct keyfile *keyfile, const char *folder)
{
    char path[KEYSTORE_PATH_BYTES + 16];
    bool is_here = strcmp(folder, ".") == 0;
    cJSON *document = cJSON_CreateObject();
    cJSON_AddStringToObject(document, "name", keyfile->name);
    cJSON_AddStringToObject(document, "public_key", keyfile->public_key);
    (void)snprintf(path, sizeof path, "%s%s%s.key", is_here ? "" : folder, is_here ? "" : "/",
                   keyfile->name);
    cJSON_AddStringToObject(document, "public_file", path);
    (void)snprintf(path, sizeof path, "%s%s%s.key_secret", is_here ? "" : folder,
                   is_here ? "" : "/", keyfile->name);
    cJSON_AddStringToObject(document, "secret_file", path);
    bool is_written = document != NULL && output_write(&ctl->output, document, &view);
    cJSON_Delete(document);
    return is_written ? EXIT_COMPLETE : output_error_report("INTERNAL", "out of memory");
}

int cmd_key_new(struct ctl *ctl)
{
    const char *name = ctl->words[0];
    const char *roles = ctl_flag(ctl, FLAG_ROLES), *folder = ctl_flag(ctl, FLAG_FOLDER);
    struct keyfile keyfile = {.public_key = ""};
    char errmsg[KEYSTORE_ERRMSG_BYTES];
    folder = folder == NULL ? "." : folder;
    if (!keyfile_is_name(span_text(name)))
        return output_error_usage("invalid key name '%s': expected 1 to 128 bytes without spaces, "
                                  "quotes, commas and slashes, not beginning with a dot",
                                  name);
    if (roles != NULL && !keyfile_is_roles(span_text(roles)))
        return output_error_usage("--roles takes comma-separated roles, at most %d bytes, not '%s'",
                                  KEYFILE_ROLES_BYTES - 1, roles);
    (void)snprintf(keyfile.name, sizeof keyfile.name, "%s", name);
    (void)snprintf(keyfile.roles, sizeof keyfile.roles, "%s", roles == NULL ? "" : roles);
    int code = keystore_create(&keyfile, folder, errmsg)
                   ? write_result(ctl, &keyfile, folder)
                   : output_error_report("INVALID_ARGUMENT", "%s", errmsg);
    keyfile_wipe(&keyfile, sizeof keyfile);
    return code;
}

/* passwd: hashes with libsodium's INTERACTIVE cost: 64 MiB and two passes, about 80 ms of CPU.
 * MODERATE costs ten times as much and would limit a node to one login per second. Nodes read the
 * cost from the line, so changing it needs new lines but no upgrade. */

static const struct output_column passwd_columns[] = {
    {"line", "LINE", NULL, OUTPUT_TEXT, false},
};

/* Returns whether a line can hold the name: spaces separate words, and # begins a comment. */
static bool is_name(const char *name)
{
    for (const char *c = name; *c != '\0'; c++) {
        if ((unsigned char)*c <= ' ' || *c == 127)
            return false;
    }
    return name[0] != '\0' && name[0] != '#' && strlen(name) <= PRINCIPAL_BYTES_MAX &&
           span_is_text(span_text(name));
}

/* Returns whether a node accepts the roles: one bad line makes it refuse the whole file. */
static bool are_roles(const char *roles)
{
    for (size_t count = 1; count <= ROLES_MAX; count++) {
        size_t bytes = strcspn(roles, ",");
        if (!client_role_is_valid(span_of(roles, bytes)))
            return false;
        if (roles[bytes] == '\0')
            return true;
        roles += bytes + 1;
    }
    return false;
}

static int write_line(const struct ctl *ctl, const char *hash, const char *roles)
{
    static const struct output_view passwd_view = {OUTPUT_COLUMNS(passwd_columns)};
    char *line = NULL;
    bool has_roles = roles != NULL && *roles != '\0';
    if (asprintf(&line, "%s %s%s%s", ctl->words[0], hash, has_roles ? " " : "",
                 has_roles ? roles : "") < 0)
        return output_error_report("INTERNAL", "out of memory");
    bool is_written = true;
    if (output_is_json(&ctl->output)) {
        cJSON *document = cJSON_CreateObject();
        cJSON_AddStringToObject(document, "line", line);
        is_written = output_write(&ctl->output, document, &passwd_view);
        cJSON_Delete(document);
    } else {
        is_written = puts(line) >= 0;
    }
    free(line);
    return is_written ? EXIT_COMPLETE : output_error_report("INTERNAL", "it can't be written");
}

/* Validates the name and the roles of a new line. */
static int validate_user(const struct ctl *ctl)
{
    const char *roles = ctl_flag(ctl, FLAG_ROLE);
    if (!is_name(ctl->words[0]))
        return output_error_usage("invalid principal '%s' for the users file: expected 1 to 256 "
                                  "bytes without spaces, not beginning with #",
                                  ctl->words[0]);
    if (roles != NULL && *roles != '\0' && !are_roles(roles))
        return output_error_usage("--role takes at most %d comma-separated roles, each of 1 to %d "
                                  "bytes without spaces, quotes and brackets, not '%s'",
                                  ROLES_MAX, ROLE_BYTES_MAX, roles);
    return EXIT_COMPLETE;
}

int cmd_key_passwd(struct ctl *ctl)
{
    char password[CREDENTIALS_BYTES_MAX], hash[crypto_pwhash_STRBYTES];
    size_t bytes = 0;
    int code = validate_user(ctl);
    if (code == EXIT_COMPLETE)
        code = values_read_password("-", password, &bytes);
    if (code == EXIT_COMPLETE && bytes == 0)
        code = output_error_usage("the password is empty; give one on standard input");
    if (code == EXIT_COMPLETE && bytes > PASSWORD_BYTES_MAX)
        code = output_error_usage("a password has at most %d bytes", PASSWORD_BYTES_MAX);
    bool is_hashed = code == EXIT_COMPLETE && sodium_init() >= 0 &&
                     crypto_pwhash_str(hash, password, bytes, crypto_pwhash_OPSLIMIT_INTERACTIVE,
                                       crypto_pwhash_MEMLIMIT_INTERACTIVE) == 0;
    sodium_memzero(password, sizeof password);
    if (code != EXIT_COMPLETE)
        return code;
    return is_hashed ? write_line(ctl, hash, ctl_flag(ctl, FLAG_ROLE))
                     : output_error_report("INTERNAL", "no memory for the hash: it needs 64 MiB");
}

bool cmd_key_generate_secret(char digits[CMD_KEY_SECRET_BYTES])
{
    uint8_t secret[CMD_KEY_SECRET_BYTES / 2];
    if (sodium_init() < 0)
        return false;
    randombytes_buf(secret, sizeof secret);
    sodium_bin2hex(digits, CMD_KEY_SECRET_BYTES, secret, sizeof secret);
    sodium_memzero(secret, sizeof secret);
    return true;
}

bool cmd_key_hash_secret(const char *secret, char hash[CMD_KEY_HASH_BYTES])
{
    static_assert(CMD_KEY_HASH_BYTES == crypto_pwhash_STRBYTES, "the header has no sodium.h");
    return crypto_pwhash_str(hash, secret, strlen(secret), crypto_pwhash_OPSLIMIT_MIN,
                             crypto_pwhash_MEMLIMIT_MIN) == 0;
}

int cmd_key_apikey(struct ctl *ctl)
{
    char digits[CMD_KEY_SECRET_BYTES], hash[CMD_KEY_HASH_BYTES], *key = NULL;
    int code = validate_user(ctl);
    if (code != EXIT_COMPLETE)
        return code;
    if (!cmd_key_generate_secret(digits))
        return output_error_report("INTERNAL", "libsodium failed to initialize");
    if (asprintf(&key, "weft_%s_%s", ctl->words[0], digits) < 0)
        return output_error_report("INTERNAL", "out of memory");
    bool is_hashed = cmd_key_hash_secret(key, hash);
    code = is_hashed ? write_line(ctl, hash, ctl_flag(ctl, FLAG_ROLE))
                     : output_error_report("INTERNAL", "no memory for the hash");
    if (code == EXIT_COMPLETE)
        fprintf(stderr, "weftctl: the key, which is shown only now: %s\n", key);
    sodium_memzero(digits, sizeof digits);
    sodium_memzero(key, strlen(key));
    free(key);
    return code;
}
