/* name_reservation.c - reserves a session's name in the directory during its first login. A
 * reservation is a STUB_RESERVED with the value of the future name. */
#include "mesh/durable/host/name_reservation.h"

#include "mesh/emit/api/lost_sessions.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/will_state.h"

enum { ROUNDING_MS = 2 }; /* a login's number is the difference of two rounded times */

static struct directory_entry entry_of(const struct named_login *login,
                                       uint8_t path[SESSION_NAMES_STUB_BYTES])
{
    return (struct directory_entry){
        .session = login->id,
        .handler_kind = OWNERSHIP_KIND_NAME,
        .path = session_names_stub_path(STUB_RESERVED, name_key_span(&login->key), path)};
}

static bool is_honored_by_all(const struct durable *durable)
{
    return lost_nodes_first_expected(&durable->env) == 0;
}

void name_reservation_make(struct durable *durable, struct named_login *login, uint64_t number)
{
    struct directory *directory = durable->env.directory;
    const struct session *session = login->session;
    /* Concurrent logins share their barriers, so that more entries would cost more than they save.
     * A will needs the second barrier in any case. Its entry cancels identical wills on other
     * nodes, which must happen before WELCOME, and not for a login that may still fail. */
    if (durable->logins.all.count > 1 || !session->is_durable ||
        will_state_of(session) != WILL_NONE || !is_honored_by_all(durable) ||
        directory_session_opened(directory, login->id) != ERROR_OK)
        return;
    const struct durable_name name = {.number = number,
                                      .is_served = true,
                                      .is_durable = true,
                                      .is_certified = session_terms_is_certified(session)};
    uint8_t path[SESSION_NAMES_STUB_BYTES], value[OWNERSHIP_VALUE_BYTES_MAX];
    struct directory_entry entry = entry_of(login, path);
    entry.value = session_names_encode(name, (struct span){0}, (struct span){0}, value);
    login->reserved_number = number;
    if (directory_put(directory, &entry) != ERROR_OK)
        name_reservation_withdraw(durable, login);
    else if (!context_is_large(durable->env.context)) /* a paced barrier takes the entries along */
        durable_push_with_flush(durable);
}

static bool has_reached_all(const struct durable *durable, uint64_t barrier)
{
    return barrier_has_passed(durable->emitter, barrier) &&
           barrier > durable->emitter->barrier.incomplete;
}

bool name_reservation_holds(const struct durable *durable, const struct named_login *login,
                            uint64_t number)
{
    /* The barrier may have brought a tombstone or a later clock, which the name must outrank. After
     * a stall here, fresh logins on other nodes may have stopped waiting for this one. */
    bool is_current = login->reserved_number > login->gone_number &&
                      number <= login->reserved_number + ROUNDING_MS &&
                      durable_now_ns(durable) - login->doubt_ns < LOGIN_SILENT_MS * MS_NS;
    return is_current && has_reached_all(durable, login->barrier) && is_honored_by_all(durable);
}

void name_reservation_fulfill(struct durable *durable, struct named_login *login)
{
    uint8_t path[SESSION_NAMES_STUB_BYTES];
    const struct directory_entry entry = entry_of(login, path);
    directory_delete(durable->env.directory, &entry);
    login->reserved_number = 0;
    durable_push_with_flush(durable); /* no replica or transfer may arrive ahead of the name */
}

void name_reservation_withdraw(struct durable *durable, struct named_login *login)
{
    if (login->reserved_number != 0)
        directory_session_closed(durable->env.directory, login->id);
    login->reserved_number = 0;
}

struct name_holders name_reservation_find_holders(const struct durable *durable,
                                                  const struct named_login *login)
{
    uint8_t path[SESSION_NAMES_STUB_BYTES];
    struct name_holders holders = name_index_find(durable, &login->key, login->id);
    name_index_add_holders(durable, entry_of(login, path).path, login->id, &holders);
    return holders;
}
