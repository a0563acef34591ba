#include "daemon/config/state_folder.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define REMEDIES                                                                                   \
    "set topics.file to a file in a directory that the node can write, or pass --memory for a "    \
    "node that keeps nothing on disk"

enum { ESCAPED_BYTES = 3 * CONFIG_TEXT_BYTES };

/* ---- the paths ---- */

/* The XDG specification says to ignore a relative path. */
static const char *absolute_variable(const char *name)
{
    const char *value = getenv(name);
    return value != nullptr && value[0] == '/' ? value : nullptr;
}

/* A base that is cut off here is also too long for the paths in it, which are checked. */
static bool find_base(char base[CONFIG_TEXT_BYTES])
{
    const char *service = absolute_variable("STATE_DIRECTORY");
    const char *state = absolute_variable("XDG_STATE_HOME"), *home = absolute_variable("HOME");
    if (service != nullptr) /* systemd separates several directories with colons */
        snprintf(base, CONFIG_TEXT_BYTES, "%.*s", (int)strcspn(service, ":"), service);
    else if (state != nullptr)
        snprintf(base, CONFIG_TEXT_BYTES, "%s/weft", state);
    else if (home != nullptr)
        snprintf(base, CONFIG_TEXT_BYTES, "%s/.local/state/weft", home);
    return service != nullptr || state != nullptr || home != nullptr;
}

/* Percent-encodes all characters but letters, digits and those in `kept`. */
static const char *escape_name(const char *name, const char *kept, char escaped[ESCAPED_BYTES])
{
    size_t used = 0;
    for (const unsigned char *at = (const unsigned char *)name; *at != '\0'; at++) {
        if (isalnum(*at) || strchr(kept, *at) != nullptr)
            escaped[used++] = (char)*at;
        else
            used += (size_t)snprintf(escaped + used, ESCAPED_BYTES - used, "%%%02X", *at);
    }
    escaped[used] = '\0';
    return escaped;
}

static bool join_path(char path[CONFIG_TEXT_BYTES], const char *start, const char *end)
{
    return snprintf(path, CONFIG_TEXT_BYTES, "%s%s", start, end) < CONFIG_TEXT_BYTES;
}

/* The host's underscores are escaped, so that no two nodes get the same name. */
static bool resolve_topics_file(struct config *config, struct config_error *error)
{
    char base[CONFIG_TEXT_BYTES], cluster[ESCAPED_BYTES], host[ESCAPED_BYTES];
    char name[2 * ESCAPED_BYTES + 16];
    if (!find_base(base))
        return config_fail(error, "the node has no folder for its data, because neither HOME, "
                                  "XDG_STATE_HOME nor STATE_DIRECTORY is set; " REMEDIES);
    snprintf(name, sizeof name, "/%s_%s_%u", escape_name(config->cluster, ".-_", cluster),
             escape_name(config->host, ".-:", host), config->port);
    return (join_path(config->state_folder, base, name) &&
            join_path(config->topics_file, config->state_folder, "/topics")) ||
           config_fail(error, "the folder for the node's data, %s%.300s, is too long; " REMEDIES,
                       base, name);
}

static bool resolve_shared_file(struct config *config, struct config_error *error)
{
    if (config->state_folder[0] != '\0')
        return join_path(config->shared_file, config->state_folder, "/shared");
    return join_path(config->shared_file, config->topics_file, ".shared") ||
           config_fail_key(config, CONFIG_TOPICS_FILE, error,
                           "topics.file is too long to name the shared file after it; set "
                           "shared.file, or make it empty to ignore the shared configuration");
}

bool state_folder_resolve(struct config *config, struct config_error *error)
{
    bool needs_topics = config->origins[CONFIG_TOPICS_FILE] == CONFIG_DEFAULT;
    bool needs_shared = config->origins[CONFIG_SHARED_FILE] == CONFIG_DEFAULT;
    config->state_folder[0] = '\0';
    if (needs_topics)
        config->topics_file[0] = '\0';
    if (needs_shared)
        config->shared_file[0] = '\0';
    /* A node on free ports would never find its folder again. */
    if (needs_topics && config->port != 0 && !resolve_topics_file(config, error))
        return false;
    return !needs_shared || config->topics_file[0] == '\0' || !config_allows_shared_file(config) ||
           resolve_shared_file(config, error);
}

/* ---- the folder ---- */

static bool fail_to_write(const struct config *config, const char *path, struct config_error *error)
{
    bool is_parent = strcmp(path, config->state_folder) != 0;
    return config_fail(error, "cannot keep the node's data in %s: %s%s%s; " REMEDIES,
                       config->state_folder, is_parent ? path : "", is_parent ? ": " : "",
                       strerror(errno));
}

static bool is_writable_folder(const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0)
        return false;
    errno = ENOTDIR;
    return S_ISDIR(status.st_mode) && access(path, W_OK | X_OK) == 0;
}

bool state_folder_check(const struct config *config, struct config_error *error)
{
    char path[CONFIG_TEXT_BYTES];
    if (config->state_folder[0] == '\0')
        return true;
    memcpy(path, config->state_folder, sizeof path);
    while (!is_writable_folder(path)) {
        char *slash = strrchr(path, '/');
        if (errno != ENOENT || strcmp(path, "/") == 0)
            return fail_to_write(config, path, error);
        slash[slash == path] = '\0';
    }
    return true;
}

/* Syncs the parent too, because a power cut could otherwise take the folder with its synced files.
 * Some file systems cannot sync a folder. */
static bool create_folder(const char *path)
{
    char parent[CONFIG_TEXT_BYTES + sizeof "/.."];
    if (mkdir(path, S_IRWXU) != 0)
        return errno == EEXIST;
    snprintf(parent, sizeof parent, "%s/..", path);
    int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)fsync(fd);
        close(fd);
    }
    return true;
}

bool state_folder_create(const struct config *config, struct config_error *error)
{
    const char *folder = config->state_folder;
    char path[CONFIG_TEXT_BYTES];
    if (!state_folder_check(config, error))
        return false;
    for (size_t end = 0; folder[end] != '\0';) {
        end += 1 + strcspn(folder + end + 1, "/");
        snprintf(path, sizeof path, "%.*s", (int)end, folder);
        if (access(path, F_OK) != 0 && !create_folder(path))
            return fail_to_write(config, path, error);
    }
    return true;
}

bool state_folder_is_missing(const struct config *config)
{
    return config->state_folder[0] != '\0' && access(config->state_folder, F_OK) != 0;
}

bool state_folder_is_in_use(const struct config *config)
{
    int fd = config->state_folder[0] == '\0'
                 ? -1
                 : open(config->topics_file, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (fd < 0)
        return false;
    bool is_locked = flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    close(fd);
    return is_locked;
}
