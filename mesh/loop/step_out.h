/* step_out.h - self-fencing of a node whose links to most members are broken.
 *
 * As a member, such a node keeps its share of the paths and sessions, and so harms the others more
 * than its crash would. It therefore withdraws (minority.h). The states are enum withdrawal:
 *
 *     NONE --verdicts of link_survey.h--> LINKS --trials pass, or nobody serves--> RETURNING
 *       ^                                                                              |
 *       +--------------------- it has a majority again, or finds none -----------------+
 *
 * A returning node serves nobody yet, so it goes back to LINKS without a verdict if the members
 * that it meets are out of reach too. A *trial* tests new connections to a few former members. See
 * docs/internals/membership.md.
 *
 * A node that is out also raises its own writes.min_members to a majority. That keeps it from
 * acknowledging, adopting, expiring or removing anything in default mode. It announces nothing,
 * so the others see a silent node, and their leases and timeouts hold as they do after a power
 * cut.
 * Memory: part of struct mesh. */
#ifndef WEFT_MESH_LOOP_STEP_OUT_H
#define WEFT_MESH_LOOP_STEP_OUT_H

#include "mesh/base/timer_wheel.h"
#include "mesh/loop/link_survey.h"

struct trial_target {
    uint64_t instance;
    bool has_answered, has_echoed; /* in this trial, on gossip and on the forward channel */
    bool is_member;                /* according to any answer */
};

struct step_out {
    struct deadline timer; /* set while a link is in trouble, and until the node is back */
    uint64_t changed_ns;   /* when the state last changed */
    uint64_t out_ns;       /* when it last stepped out */
    uint32_t relapses;     /* times in a row that it has stepped out soon after its return */
    bool is_repaired;      /* its trials have passed, rather than ended for another reason */
    struct {
        uint64_t deputy;
        uint64_t asked_ns; /* the correlation of the unanswered ASK; 0: there is none */
        uint32_t reviews;  /* in a row that found most links broken */
        uint32_t verdicts; /* in a row that told it to step out */
    } survey;
    struct {
        struct trial_target targets[LINK_SURVEY_WITNESSES + 1];
        uint32_t count;
        uint64_t began_ns;           /* also its correlation; 0: none is running */
        uint32_t passed, unanswered; /* in a row */
        bool has_server;             /* a target has answered that it serves */
        bool is_needed;              /* members have answered, but only this node could serve */
    } trial;
};

/* Starts the timer if a link is in trouble. Call it after each input. */
void step_out_update(struct mesh *mesh);

/* Handle LINK_SURVEY and LINK_TEST, or pass them on. */
enum error step_out_receive_survey(struct mesh *mesh, const struct survey_origin *origin,
                                   struct span encoded);
void step_out_receive_test(struct mesh *mesh, uint64_t sender, const struct message *message);

#endif
