/* core.h - struct mesh, private to mesh/loop and to mesh/mesh.c, which owns it. */
#ifndef WEFT_MESH_LOOP_CORE_H
#define WEFT_MESH_LOOP_CORE_H

#include "mesh/directory/directory.h"
#include "mesh/loop/backlog.h"
#include "mesh/loop/client_moves.h"
#include "mesh/loop/conditions.h"
#include "mesh/loop/default_round.h"
#include "mesh/loop/drain.h"
#include "mesh/loop/lifecycle.h"
#include "mesh/loop/minority.h"
#include "mesh/loop/reload.h"
#include "mesh/loop/services.h"
#include "mesh/loop/shutdown.h"
#include "mesh/loop/step_out.h"
#include "mesh/loop/sync_progress.h"
#include "mesh/membership/membership.h"
#include "mesh/mesh.h"
#include "mesh/node/admission.h"
#include "mesh/node/context.h"
#include "mesh/sessions/sessions.h"
#include "mesh/shared_config/shared_config.h"
#include "mesh/topics/topics.h"

/* The sweep over the session slots that sends clients the nodes' addresses (report.c). */
struct announcement {
    struct deadline deadline;
    uint32_t slot, slots, left;
};

struct mesh {
    struct memory birth; /* accounts for this struct only, which contains the context's allocator */
    struct context context;
    struct admission *admission;
    struct membership *membership;
    struct directory *directory;
    struct sessions *sessions;
    struct services *services;
    struct topics *topics;
    struct cluster_backup *backup; /* NULL: none is running */
    struct shared_config *shared;
    struct announcement announcement;
    struct minority minority;
    struct step_out step_out;
    struct survey_table *survey; /* NULL: this node is nobody's deputy */
    struct reload reload;
    struct backlog backlog;
    bool has_run_timers; /* since the last pull ended */
    struct drain drain;
    struct shutdown shutdown;
    struct sync_progress sync;
    enum mesh_stage stage;
    bool is_startup_over;                  /* it has been ready, and its files are confirmed */
    uint64_t started_ns;                   /* when the stage became JOINING */
    uint64_t joined_ns;                    /* when the stage became SYNCING */
    uint64_t synced_ns;                    /* when the stage became EXPECTING */
    uint64_t few_next_ns;                  /* when the next warning of too few members is due */
    uint64_t slow_next_ns;                 /* the same of a long synchronization */
    uint64_t awaited_next_ns;              /* the same of last_members.h; 0: none was logged */
    bool awaits_members;                   /* those keep it unready */
    uint32_t synced_topics;                /* as last logged */
    enum mesh_address_limit address_limit; /* address limit of the client frame being read */
    uint32_t lag_us;                       /* event loop lag, as last reported by the daemon */
    bool has_new_addresses;     /* membership changed since sessions got the address list */
    uint64_t drops, dropped_ns; /* for report_inboxes: the last sum, and when it changed */
    struct client_moves moves;
    struct default_round round;
    struct conditions conditions;
};

#endif
