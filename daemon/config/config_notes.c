/* config_notes.c - a right configuration gets these notes too, so they are no warnings, and a node
 * does not log them. */
#include "daemon/config/config_notes.h"

#include <string.h>
#include <unistd.h>

#define NOTE "weftd: note: "

/* The caller has checked that the folder can be written. */
static void note_default_files(const struct config *config, FILE *out)
{
    if (config->state_folder[0] != '\0')
        fprintf(out,
                NOTE "the node keeps its data in %s, which this user can write. To choose another "
                     "place, set topics.file; for none, pass --memory\n",
                config->state_folder);
    if (config->shared_file[0] != '\0' && !config_names_shared_file(config) &&
        access(config->shared_file, F_OK) != 0)
        fprintf(out,
                NOTE "the cluster's shared configuration, if it has one, will begin to apply to "
                     "this node, and be stored in %s. To ignore it, set shared.file to \"\"\n",
                config->shared_file);
}

static void note_chain(const struct config *config, FILE *out)
{
    const struct mesh_config *mesh = &config->mesh;
    if (!config_derives_chain(config) || strcmp(mesh->auth_chain, "anonymous") == 0)
        return;
    fprintf(out,
            NOTE "auth.chain follows from the other settings, and is %s. %s. To choose other "
                 "steps, list them in auth.chain\n",
            mesh->auth_chain,
            mesh_config_has_step(mesh, "anonymous")
                ? "Only clients that none of the earlier steps identifies, and that give no user "
                  "name, get auth.anonymous_roles"
                : "Anonymous clients are refused unless you set auth.anonymous_roles");
}

/* The setting matters only if a step after the handler can admit somebody. */
static void note_missing_handler(const struct config *config, FILE *out)
{
    const char *handler = strstr(config->mesh.auth_chain, "handler:");
    if (handler == nullptr || config->mesh.auth_on_missing != MESH_MISSING_AUTO)
        return;
    struct span rest = span_text(handler);
    const struct span step = span_split(&rest, ','), next = span_split(&rest, ',');
    if (next.bytes > 0 && !span_equal(next, span_text("deny")))
        fprintf(out,
                NOTE "while no program has registered %.*s, the later steps admit only logins with "
                     "the permission authenticate or configure. If that handler is optional, set "
                     "auth.on_missing to abstain\n",
                (int)step.bytes, (const char *)step.data);
}

static bool may_everyone_read(const struct mesh_config *mesh)
{
    static const char *const entries[] = {"*", "read", "read:**", "read_topic", "read_topic:**"};
    for (uint32_t i = 0; i < mesh->permissions_count; i++) {
        for (size_t j = 0; j < sizeof entries / sizeof entries[0]; j++) {
            if (strcmp(mesh->permissions[i].role, "*") == 0 &&
                strcmp(mesh->permissions[i].entry, entries[j]) == 0)
                return true;
        }
    }
    return false;
}

static bool may_anyone_send_to_sessions(const struct mesh_config *mesh)
{
    for (uint32_t i = 0; i < mesh->permissions_count; i++) {
        struct span entry = span_text(mesh->permissions[i].entry);
        const struct span name = span_split(&entry, ':');
        if (span_equal(name, span_text("*")) || span_equal(name, span_text("send_to_session")))
            return true;
    }
    return false;
}

static void note_recipients(const struct config *config, FILE *out)
{
    if (config->origins[CONFIG_REQUIRE_READ] == CONFIG_DEFAULT &&
        may_anyone_send_to_sessions(&config->mesh) && !may_everyone_read(&config->mesh))
        fputs(NOTE "a session receives a request to its ID or to a filter only if it may read the "
                   "path (requests.require_read). Give read:PATH to the roles that answer such "
                   "requests; the log event recipient-denied names those that lack it\n",
              out);
}

/* A condition on the token's type already decides about refresh tokens. */
static bool requires_token_type(const struct config *config)
{
    for (struct span rest = span_text(config->jwt_require); rest.bytes > 0;) {
        struct span values = span_split(&rest, ',');
        const struct span name = span_split(&values, '=');
        if (values.bytes > 0 &&
            (span_equal(name, span_text("token_type")) || span_equal(name, span_text("typ")) ||
             span_equal(name, span_text("token_use")) || span_equal(name, span_text("type"))))
            return true;
    }
    return false;
}

static void note_credentials(const struct config *config, FILE *out)
{
    if (mesh_config_has_step(&config->mesh, "users") && config->users_file[0] != '\0')
        fputs(NOTE "a reload of auth.users_file also changes the roles of open sessions. Keep a "
                   "role in the file for as long as they need it\n",
              out);
    if (mesh_config_has_step(&config->mesh, "jwt") && !requires_token_type(config))
        fputs(NOTE "tokens that are marked as refresh or offline tokens are denied. If clients "
                   "must log in with them, name the value in jwt.require, as in "
                   "token_type=access|refresh, which every token must then meet\n",
              out);
}

static void note_required_logins(const struct config *config, FILE *out)
{
    if (config->mesh.lacks_auth && config->seeds[0] != '\0')
        fputs(NOTE "this node has no auth, so it cannot join a cluster that requires logins. To "
                   "join one, give it the auth and permissions of the other nodes\n",
              out);
    if (mesh_config_requires_logins(&config->mesh))
        fputs(NOTE "this node requires logins, so it refuses a new node that has no auth. Start "
                   "further nodes with the same auth and permissions\n",
              out);
}

/* With a token file, every reader has a token. */
static void note_metrics(const struct config *config, FILE *out)
{
    if (config->web_on && config->web_token_file[0] == '\0' &&
        !mesh_config_has_public_paths(&config->mesh))
        fputs(NOTE "clients lack view_mesh without a login, so /metrics omits the series that name "
                   "paths. To collect them, set web.token_file and let the scraper send that "
                   "token\n",
              out);
}

void config_notes_print(const struct config *config, FILE *out)
{
    note_default_files(config, out);
    note_chain(config, out);
    note_missing_handler(config, out);
    note_recipients(config, out);
    note_credentials(config, out);
    note_required_logins(config, out);
    note_metrics(config, out);
}
