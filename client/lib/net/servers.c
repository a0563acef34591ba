/* servers.c - parses the server list and keys, and selects the next server. */
#include "client/lib/net/servers.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zmq.h>

#include "client/lib/net/comma_list.h"

static bool add_key(struct keys *keys, const char *key, char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    for (uint32_t i = 0; i < keys->count; i++) {
        if (strcmp(keys->servers[i], key) == 0)
            return true;
    }
    char(*servers)[KEYFILE_KEY_BYTES] =
        keys->count == KEYS_SERVERS_MAX
            ? NULL
            : realloc(keys->servers, (keys->count + 1) * sizeof *servers);
    if (servers == NULL) {
        (void)snprintf(errmsg, KEYSTORE_ERRMSG_BYTES,
                       "more server keys than %d, or no memory for them", KEYS_SERVERS_MAX);
        return false;
    }
    keys->servers = servers;
    memcpy(servers[keys->count++], key, KEYFILE_KEY_BYTES);
    return true;
}

static bool add_folder(struct keys *keys, const char *path, char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    struct keystore store;
    if (!keystore_read_directory(&store, path, errmsg))
        return false;
    bool is_added = store.count > 0;
    if (!is_added)
        (void)snprintf(errmsg, KEYSTORE_ERRMSG_BYTES, "%.450s contains no .key file%s%s", path,
                       store.misnamed.names[0] == '\0' ? "" : "; rename ", store.misnamed.names);
    for (size_t i = 0; is_added && i < store.count; i++)
        is_added = add_key(keys, store.list[i].public_key, errmsg);
    keystore_clear(&store);
    return is_added;
}

/* Adds an entry of server_keys: a key, a folder or a file. */
static bool add_entry(struct keys *keys, const char *text, size_t bytes,
                      char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    char path[KEYSTORE_PATH_BYTES];
    struct stat status;
    struct keyfile keyfile;
    if (bytes == 0 || bytes >= sizeof path) {
        (void)snprintf(errmsg, KEYSTORE_ERRMSG_BYTES,
                       "the list of server keys has an entry of %zu bytes", bytes);
        return false;
    }
    memcpy(path, text, bytes);
    path[bytes] = '\0';
    if (stat(path, &status) == 0 && S_ISDIR(status.st_mode))
        return add_folder(keys, path, errmsg);
    if (access(path, F_OK) != 0 && keyfile_validate_key(span_of(text, bytes)) == KEYFILE_OK)
        return add_key(keys, path, errmsg);
    return keystore_read(path, KEYSTORE_PUBLIC, &keyfile, errmsg) &&
           add_key(keys, keyfile.public_key, errmsg);
}

static bool read_own(struct keys *keys, const char *path, char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    struct keyfile keyfile;
    if (path == NULL) {
        bool is_made = zmq_curve_keypair(keys->public_key, keys->secret_key) == 0;
        if (!is_made)
            (void)snprintf(errmsg, KEYSTORE_ERRMSG_BYTES, "this libzmq was built without CURVE");
        return is_made;
    }
    if (!keystore_read(path, KEYSTORE_SECRET, &keyfile, errmsg))
        return false;
    memcpy(keys->public_key, keyfile.public_key, sizeof keys->public_key);
    memcpy(keys->secret_key, keyfile.secret_key, sizeof keys->secret_key);
    keyfile_wipe(&keyfile, sizeof keyfile);
    return true;
}

bool servers_keys_init(struct keys *keys, const struct weft_options *options,
                       char errmsg[KEYSTORE_ERRMSG_BYTES])
{
    *keys = (struct keys){.count = 0};
    const char *at = options->server_keys;
    if (at == NULL && options->key_file == NULL)
        return true;
    if (at == NULL) {
        (void)snprintf(errmsg, KEYSTORE_ERRMSG_BYTES,
                       "a client key requires the node's public key too (--server-key)");
        return false;
    }
    bool is_valid = read_own(keys, options->key_file, errmsg);
    while (is_valid && at != NULL) {
        struct span entry = comma_list_next(&at);
        is_valid = add_entry(keys, (const char *)entry.data, entry.bytes, errmsg);
    }
    if (!is_valid)
        servers_keys_clear(keys);
    return is_valid;
}

void servers_keys_clear(struct keys *keys)
{
    free(keys->servers);
    keyfile_wipe(keys, sizeof *keys);
}

/* A round tries each address once. The first starts at once, so a dead server costs only a refused
 * connection. Later rounds use exponential backoff, with jitter over the upper half of the delay so
 * that the clients of a lost node do not all return together. */

static bool servers_add(struct servers *servers, char *address, bool is_given)
{
    if (address == NULL)
        return false;
    struct server *list = realloc(servers->list, (servers->count + 1) * sizeof *list);
    if (list == NULL) {
        free(address);
        return false;
    }
    list[servers->count++] = (struct server){.address = address, .is_given = is_given};
    servers->list = list;
    return true;
}

static bool is_port(const char *text, size_t bytes)
{
    unsigned port = 0;
    for (size_t i = 0; i < bytes; i++) {
        if (text[i] < '0' || text[i] > '9' || i == 5)
            return false;
        port = port * 10 + (unsigned)(text[i] - '0');
    }
    return port > 0 && port <= UINT16_MAX;
}

static bool is_host(const char *text, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        bool is_word = (text[i] >= '0' && text[i] <= '9') || (text[i] >= 'a' && text[i] <= 'z') ||
                       (text[i] >= 'A' && text[i] <= 'Z');
        if (!is_word && strchr("-._[]:%", text[i]) == NULL)
            return false;
    }
    return true;
}

static bool is_v6(const char *text, size_t bytes)
{
    char host[INET6_ADDRSTRLEN];
    struct in6_addr address;
    if (bytes >= sizeof host)
        return false;
    memcpy(host, text, bytes);
    host[bytes] = '\0';
    return inet_pton(AF_INET6, host, &address) == 1;
}

/* Returns an IPv6 address that has no brackets as [host]:port, for free(); NULL if it is none. A
 * last group of four or five digits is taken for a port if the rest is an address: ::1:7310. */
static char *address_from_v6(const char *text, size_t bytes, int default_port)
{
    size_t host_bytes = bytes;
    while (host_bytes > 0 && text[host_bytes - 1] != ':')
        host_bytes--;
    const char *port = text + host_bytes;
    size_t port_bytes = bytes - host_bytes;
    char *address = malloc(ADDRESS_BYTES_MAX + 16);
    if (address != NULL && host_bytes > 0 && port_bytes >= 4 && is_port(port, port_bytes) &&
        is_v6(text, host_bytes - 1)) {
        (void)snprintf(address, ADDRESS_BYTES_MAX + 16, "[%.*s]:%.*s", (int)host_bytes - 1, text,
                       (int)port_bytes, port);
        return address;
    }
    if (address != NULL && is_v6(text, bytes)) {
        (void)snprintf(address, ADDRESS_BYTES_MAX + 16, "[%.*s]:%d", (int)bytes, text,
                       default_port);
        return address;
    }
    free(address);
    return NULL;
}

/* Returns host[:port] as host:port, for free(); NULL if it is something else. */
static char *address_from(const char *text, size_t bytes, int default_port)
{
    char defaults[8];
    int host_bytes = (int)bytes;
    const char *port = defaults;
    (void)snprintf(defaults, sizeof defaults, "%d", default_port);
    int port_bytes = (int)strlen(defaults);
    for (size_t i = bytes; i > 0 && text[i - 1] != ']'; i--) {
        if (text[i - 1] != ':')
            continue;
        host_bytes = (int)i - 1;
        port = text + i;
        port_bytes = (int)(bytes - i);
        break;
    }
    bool has_brackets = host_bytes > 0 && text[0] == '[';
    if (!has_brackets && memchr(text, ':', (size_t)host_bytes) != NULL)
        return address_from_v6(text, bytes, default_port);
    if (bytes == 0 || bytes > ADDRESS_BYTES_MAX || !is_port(port, (size_t)port_bytes) ||
        !is_host(text, (size_t)host_bytes))
        return NULL;
    char *address = malloc(ADDRESS_BYTES_MAX + 16);
    if (address == NULL)
        return NULL;
    if (host_bytes == 0)
        (void)snprintf(address, ADDRESS_BYTES_MAX + 16, "127.0.0.1:%.*s", port_bytes, port);
    else
        (void)snprintf(address, ADDRESS_BYTES_MAX + 16, "%.*s:%.*s", host_bytes, text, port_bytes,
                       port);
    return address;
}

/* Returns where the host begins in the address of a WebSocket; 0: it is none. */
static size_t scheme_bytes(const char *text, size_t bytes)
{
    if (bytes >= 5 && strncasecmp(text, "ws://", 5) == 0)
        return 5;
    return bytes >= 6 && strncasecmp(text, "wss://", 6) == 0 ? 6 : 0;
}

/* Returns whether the path is safe in an HTTP request line. */
static bool is_path(const char *text, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        if (text[i] <= ' ' || text[i] > '~' || text[i] == '#')
            return false;
    }
    return bytes <= SERVERS_PATH_BYTES_MAX;
}

/* Returns an entry of the list, complete, for free(); NULL if it is no address. */
static char *address_complete(struct span entry)
{
    const char *text = (const char *)entry.data;
    size_t scheme = scheme_bytes(text, entry.bytes), end = scheme;
    size_t tcp = entry.bytes >= 6 && strncasecmp(text, "tcp://", 6) == 0 ? 6 : 0;
    if (scheme == 0)
        return address_from(text + tcp, entry.bytes - tcp, SERVERS_DEFAULT_PORT);
    while (end < entry.bytes && text[end] != '/' && text[end] != '?')
        end++;
    const char *path = text + end;
    size_t path_bytes = entry.bytes - end;
    if (path_bytes > 0 && *path == '/' && (path_bytes == 1 || path[1] == '?')) {
        path++;
        path_bytes--;
    }
    bool has_path = path_bytes > 0 && *path == '/';
    char *host = is_path(path, path_bytes)
                     ? address_from(text + scheme, end - scheme, scheme == 5 ? 80 : 443)
                     : NULL;
    char *address = NULL;
    if (host != NULL && asprintf(&address, "%s://%s%s%.*s", scheme == 5 ? "ws" : "wss", host,
                                 has_path ? "" : "/weft", (int)path_bytes, path) < 0)
        address = NULL;
    free(host);
    return address;
}

struct server_parts servers_parts(const char *address)
{
    size_t scheme = scheme_bytes(address, strlen(address));
    const char *host = address + scheme;
    size_t bytes = strcspn(host, "/"), host_bytes = bytes;
    while (host[host_bytes - 1] != ':')
        host_bytes--;
    return (struct server_parts){
        .host = span_of(host, host_bytes - 1),
        .port = span_of(host + host_bytes, bytes - host_bytes),
        .path = scheme == 0 ? NULL : host + bytes,
        .is_secure = scheme == 6,
    };
}

bool servers_init(struct servers *servers, const char *text)
{
    *servers = (struct servers){0};
    while (text != NULL) {
        struct span entry = comma_list_next(&text);
        if (servers->count == SERVERS_MAX || !servers_add(servers, address_complete(entry), true)) {
            servers_clear(servers);
            return false;
        }
    }
    return true;
}

void servers_clear(struct servers *servers)
{
    for (uint32_t i = 0; i < servers->count; i++)
        free(servers->list[i].address);
    free(servers->list);
    *servers = (struct servers){0};
}

bool servers_copy(struct servers *servers, const struct servers *from)
{
    *servers = *from;
    servers->count = 0;
    servers->list = calloc(from->count, sizeof *servers->list);
    for (uint32_t i = 0; servers->list != NULL && i < from->count; i++) {
        servers->list[i] = from->list[i];
        servers->list[i].address = strdup(from->list[i].address);
        if (servers->list[i].address == NULL)
            break;
        servers->count++;
    }
    if (servers->count == from->count)
        return true;
    servers_clear(servers);
    return false;
}

void servers_learn_begin(struct servers *servers)
{
    uint32_t kept = 0, next = 0, current = 0;
    for (uint32_t i = 0; i < servers->count; i++) {
        struct server *server = &servers->list[i];
        server->was_advertised = server->was_advertised || server->is_advertised;
        server->is_advertised = false;
        if (i != servers->current && !server->is_given) {
            free(server->address);
            continue;
        }
        if (i == servers->current)
            current = kept;
        servers->list[kept++] = *server;
        if (i < servers->next)
            next = kept;
    }
    servers->count = kept;
    servers->next = next;
    servers->current = current;
}

uint32_t servers_find(const struct servers *servers, const char *address)
{
    uint32_t at = 0;
    while (at < servers->count && strcmp(servers->list[at].address, address) != 0)
        at++;
    return at;
}

void servers_learn(struct servers *servers, struct span address)
{
    if (address.bytes == 0)
        return;
    char *copy = address_from((const char *)address.data, address.bytes, SERVERS_DEFAULT_PORT);
    if (copy == NULL)
        return;
    uint32_t at = servers_find(servers, copy);
    if (at < servers->count)
        servers->list[at].is_advertised = true;
    if (at < servers->count || servers->count >= SERVERS_MAX)
        free(copy);
    else if (servers_add(servers, copy, false))
        servers->list[servers->count - 1].is_advertised = true;
}

static uint32_t wait_ms_of(const struct servers *servers, uint64_t random)
{
    if (servers->next > 0)
        return 0;
    if (servers->rounds == 0)
        return servers->is_return ? (uint32_t)(random % SERVERS_RETURN_MS) : 0;
    uint32_t doublings = servers->rounds < 8 ? servers->rounds - 1 : 7;
    uint32_t most = (uint32_t)SERVERS_BACKOFF_MS << doublings;
    uint32_t limit = servers->is_moving ? SERVERS_MOVING_BACKOFF_MAX_MS : SERVERS_BACKOFF_MAX_MS;
    if (most > limit)
        most = limit;
    return most / 2 + (uint32_t)(random % (most / 2 + 1));
}

const char *servers_next(struct servers *servers, uint64_t random, uint32_t *wait_ms)
{
    if (servers->next >= servers->count) {
        servers->next = 0;
        servers->rounds++;
    }
    servers->guesses = 0;
    *wait_ms = wait_ms_of(servers, random);
    if (*wait_ms < servers->pause_min_ms)
        *wait_ms = servers->pause_min_ms;
    servers->pause_min_ms = 0;
    servers->current = servers->next++;
    return servers_current(servers);
}

void servers_set_keys(struct servers *servers, uint32_t keys)
{
    servers->keys = keys;
}

/* Returns whether the address dialled last is a node's own, not that of a load balancer. */
static bool servers_is_node(const struct servers *servers)
{
    return servers->list[servers->current].is_advertised;
}

/* Returns how many keys are tried at the current server before moving on. */
static uint32_t key_tries(const struct servers *servers)
{
    uint32_t tries = servers->keys * SERVERS_KEY_ROUNDS;
    if (tries > SERVERS_KEY_TRIES_MAX)
        tries = SERVERS_KEY_TRIES_MAX;
    return servers_is_node(servers) || tries < servers->keys ? servers->keys : tries;
}

bool servers_key_failed(struct servers *servers, uint64_t random)
{
    if (servers->keys < 2)
        return false;
    struct server *server = &servers->list[servers->current];
    servers->guesses++;
    /* With a fixed key order, a round-robin load balancer could mismatch every attempt. */
    uint32_t step = servers->guesses < servers->keys ? 1 : (uint32_t)(random % servers->keys);
    server->key = (server->key + step) % servers->keys;
    if (servers->guesses < key_tries(servers))
        return true;
    servers->guesses = 0;
    return false;
}

uint32_t servers_key(const struct servers *servers)
{
    return servers->list[servers->current].key;
}

const char *servers_current(const struct servers *servers)
{
    return servers->list[servers->current].address;
}

bool servers_is_name(const char *address)
{
    struct span host = servers_parts(address).host;
    return host.data[0] != '[' && strspn((const char *)host.data, "0123456789.") < host.bytes;
}

static void swap_servers(struct servers *servers, uint32_t a, uint32_t b)
{
    struct server server = servers->list[a];
    servers->list[a] = servers->list[b];
    servers->list[b] = server;
}

/* Puts the addresses from `first` to before `end` into random order. */
static void shuffle_range(struct servers *servers, uint32_t first, uint32_t end, uint64_t random)
{
    for (uint32_t left = end - first; left > 1; left--) {
        random = random * 6364136223846793005U + 1442695040888963407U;
        swap_servers(servers, first + left - 1, first + (uint32_t)((random >> 33) % left));
    }
}

enum rank { RANK_GIVEN, RANK_ADVERTISED, RANK_DEPARTED };

static enum rank rank_of(const struct server *server)
{
    if (server->was_advertised && !server->is_advertised)
        return RANK_DEPARTED;
    return server->is_given ? RANK_GIVEN : RANK_ADVERTISED;
}

/* Gathers the addresses of a rank from `first` on, in random order. Returns where they end. */
static uint32_t place_rank(struct servers *servers, enum rank rank, uint32_t first, uint64_t random)
{
    uint32_t end = first;
    for (uint32_t i = first; i < servers->count; i++) {
        if (rank_of(&servers->list[i]) == rank)
            swap_servers(servers, i, end++);
    }
    shuffle_range(servers, first, end, random);
    return end;
}

void servers_restart(struct servers *servers, bool is_stopping, uint64_t random)
{
    const char *address = servers_current(servers);
    uint32_t given = place_rank(servers, RANK_GIVEN, 0, random);
    (void)place_rank(servers, RANK_ADVERTISED, given, ~random);
    uint32_t at = servers_find(servers, address);
    struct server lost = servers->list[at];
    if (is_stopping) {
        uint32_t last = (at < given && !lost.is_advertised ? given : servers->count) - 1;
        memmove(&servers->list[at], &servers->list[at + 1], (last - at) * sizeof lost);
        servers->list[last] = lost;
    } else {
        memmove(&servers->list[1], &servers->list[0], at * sizeof lost);
        servers->list[0] = lost;
    }
    servers->rounds = 0;
    servers->next = 0;
    servers->is_return = true;
    servers->is_home_first = !is_stopping;
    servers->is_moving = false;
    servers->current = 0;
}

uint32_t servers_promote(struct servers *servers, struct span address, uint32_t placed,
                         uint64_t random)
{
    servers_learn(servers, address);
    char *copy = address_from((const char *)address.data, address.bytes, SERVERS_DEFAULT_PORT);
    uint32_t at = copy == NULL ? servers->count : servers_find(servers, copy);
    free(copy);
    if (at == servers->count || at < placed)
        return placed;
    swap_servers(servers, at, placed);
    swap_servers(servers, placed, (uint32_t)(random % (placed + 1)));
    return placed + 1;
}

uint32_t servers_promote_unknown(struct servers *servers, uint32_t placed)
{
    for (uint32_t i = placed; i < servers->count; i++) {
        if (rank_of(&servers->list[i]) == RANK_GIVEN && !servers->list[i].is_advertised)
            swap_servers(servers, i, placed++);
    }
    return placed;
}

bool servers_has_several(const struct servers *servers)
{
    const char *first = NULL;
    for (uint32_t i = 0; i < servers->count; i++) {
        if (!servers->list[i].is_given)
            continue;
        if (first != NULL && strcmp(first, servers->list[i].address) != 0)
            return true;
        first = servers->list[i].address;
    }
    return servers->names_several;
}

void servers_shuffle(struct servers *servers, uint64_t random)
{
    (void)place_rank(servers, RANK_GIVEN, 0, random);
    servers->rounds = 0;
    servers->next = 0;
    servers->current = 0;
}
