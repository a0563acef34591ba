#include "daemon/auth/keyring.h"

#include <stdio.h>
#include <stdlib.h>
#include <zmq.h>

static bool add_cluster_key(struct keyring *keyring, struct span text,
                            char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    char key[KEYFILE_KEY_BYTES];
    uint8_t decoded[32];
    snprintf(key, sizeof(key), "%.*s", (int)text.bytes, (const char *)text.data);
    const struct keyfile *known = keystore_find(&keyring->peers, key);
    if (keyfile_validate_key(text) != KEYFILE_OK || zmq_z85_decode(decoded, key) == NULL)
        snprintf(errmsg, KEYSTORE_ERRMSG_BYTES,
                 "curve.cluster_keys has '%s', which is not a public key; list the 40 characters "
                 "after `public-key` in the key's file",
                 key);
    else if (known != NULL && known->name[0] != '\0')
        snprintf(errmsg, KEYSTORE_ERRMSG_BYTES,
                 "a cluster key is also in curve.peers, which binds it to the name %s; remove that "
                 "file",
                 known->name);
    else
        return keystore_add_unnamed(&keyring->peers, key);
    return false;
}

/* Reads this node's key, and those that it accepts from other nodes. */
static bool read_node_keys(struct keyring *keyring, const struct config *config,
                           enum keystore_side side, enum config_key *key,
                           char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    bool is_shared = config->curve_cluster_key_file[0] != '\0';
    const char *path = is_shared ? config->curve_cluster_key_file : config->curve_key_file;
    *key = is_shared ? CONFIG_CURVE_CLUSTER_KEY_FILE : CONFIG_CURVE_KEY_FILE;
    if (!keystore_read(path, side, &keyring->own, errmsg))
        return false;
    if (is_shared) {
        keyring->own.name[0] = '\0';
    } else if (keyring->own.name[0] == '\0') {
        snprintf(errmsg, KEYSTORE_ERRMSG_BYTES,
                 "%s has no name; `weftctl key new NAME` creates named keys", path);
        return false;
    }
    *key = CONFIG_CURVE_PEERS;
    if (config->curve_peers[0] != '\0' &&
        !keystore_read_directory(&keyring->peers, config->curve_peers, errmsg))
        return false;
    if (is_shared && !add_cluster_key(keyring, span_text(keyring->own.public_key), errmsg))
        return false;
    *key = CONFIG_CURVE_CLUSTER_KEYS;
    for (struct span rest = span_text(config->curve_cluster_keys); rest.bytes > 0;) {
        if (!add_cluster_key(keyring, span_split(&rest, ','), errmsg))
            return false;
    }
    return true;
}

/* Reads all files. If one is refused, *key is the setting that names it. */
static bool keyring_fill(struct keyring *keyring, const struct config *config, enum config_key *key,
                         char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    keyring->accepts_any_client = strcmp(config->curve_clients, "any") == 0;
    enum keystore_side side =
        config->curve_group_reads_key ? KEYSTORE_GROUP_SECRET : KEYSTORE_SECRET;
    if (!read_node_keys(keyring, config, side, key, errmsg))
        return false;
    *key = CONFIG_CURVE_CLIENT_KEY_FILE;
    if (config->curve_client_key_file[0] != '\0' &&
        !keystore_read(config->curve_client_key_file, side, &keyring->shared, errmsg))
        return false;
    *key = CONFIG_CURVE_CLIENTS;
    return keyring->accepts_any_client ||
           keystore_read_directory(&keyring->clients, config->curve_clients, errmsg);
}

struct keyring *keyring_read(const struct config *config, struct config_error *error)
{
    char errmsg[KEYSTORE_ERRMSG_BYTES] = "no memory for keys";
    enum config_key key = CONFIG_CURVE_KEY_FILE;
    struct keyring *keyring = calloc(1, sizeof(*keyring));
    if (keyring != NULL && keyring_fill(keyring, config, &key, errmsg))
        return keyring;
    keyring_destroy(&keyring);
    config_fail_key(config, key, error, "curve: %s", errmsg);
    return NULL;
}

bool keyring_accept_running_key(struct keyring *keyring, const struct keyring *running)
{
    return running->own.name[0] != '\0' ||
           keystore_add_unnamed(&keyring->peers, running->own.public_key);
}

/* Both are sorted by the text of the key. */
bool keyring_set_shared_clients(struct keyring *keyring, const struct shared_acl *shared)
{
    uint32_t count = shared->keys_count;
    struct keyfile *list = calloc(count + 1, sizeof(*list));
    if (list == NULL)
        return false;
    for (uint32_t i = 0; i < count; i++) { /* these spans are NUL-terminated */
        const struct shared_login *key = &shared->keys[i];
        snprintf(list[i].public_key, sizeof(list[i].public_key), "%s",
                 (const char *)key->name.data);
        if (key->proof.bytes > 0)
            snprintf(list[i].name, sizeof(list[i].name), "%s", (const char *)key->proof.data);
        if (key->roles.bytes > 0)
            snprintf(list[i].roles, sizeof(list[i].roles), "%s", (const char *)key->roles.data);
    }
    keystore_clear(&keyring->named);
    keyring->named = (struct keystore){.list = list, .count = count, .capacity = count + 1};
    return true;
}

/* Gives the copy of a keyring a list of its own. */
static bool keyring_copy_list(struct keystore *store)
{
    const struct keyfile *old = store->list;
    store->capacity = store->count + 1;
    store->list = calloc(store->capacity, sizeof(store->list[0]));
    if (store->list != NULL && store->count > 0)
        memcpy(store->list, old, store->count * sizeof(old[0]));
    return store->list != NULL;
}

struct keyring *keyring_copy(const struct keyring *keyring)
{
    struct keyring *copy = malloc(sizeof(*copy));
    if (copy == NULL)
        return NULL;
    *copy = *keyring;
    bool has_peers = keyring_copy_list(&copy->peers);
    bool has_clients = keyring_copy_list(&copy->clients);
    bool has_named = keyring_copy_list(&copy->named);
    if (!has_peers || !has_clients || !has_named)
        keyring_destroy(&copy);
    return copy;
}

void keyring_destroy(struct keyring **keyring)
{
    struct keyring *gone = *keyring;
    if (gone == NULL)
        return;
    keystore_clear(&gone->peers);
    keystore_clear(&gone->clients);
    keystore_clear(&gone->named);
    keyfile_wipe(gone, sizeof(*gone));
    free(gone);
    *keyring = NULL;
}

bool keyring_accepts(const struct keyring *keyring, enum channel channel, const char *public_key,
                     const struct keyfile **owner)
{
    bool is_client = channel == CHANNEL_CLIENT;
    *owner = is_client ? keystore_find(&keyring->named, public_key) : NULL;
    if (*owner != NULL) {
        bool is_accepted = (*owner)->name[0] != '\0';
        *owner = is_accepted ? *owner : NULL;
        return is_accepted;
    }
    *owner = keystore_find(is_client ? &keyring->clients : &keyring->peers, public_key);
    return *owner != NULL || (is_client && keyring->accepts_any_client);
}

const struct keyfile *keyring_server_key(const struct keyring *keyring, enum channel channel)
{
    bool is_shared = channel == CHANNEL_CLIENT && keyring->shared.secret_key[0] != '\0';
    return is_shared ? &keyring->shared : &keyring->own;
}

bool keyring_name_node(const struct keyring *keyring, struct config *config,
                       struct config_error *error)
{
    const char *name = keyring->own.name;
    if (name[0] == '\0')
        return true;
    if (config->name[0] != '\0' && strcmp(config->name, name) != 0)
        return config_fail_key(config, CONFIG_NAME, error,
                               "name is '%.130s', but curve.key_file is the key of '%.130s'; a "
                               "node takes its name from its key, so omit `name`",
                               config->name, name);
    snprintf(config->name, sizeof(config->name), "%s", name);
    return true;
}
