/* core.h - what mesh/emit offers to every file of mesh/durable: read access to struct emitter,
 * messages, the hooks through which it reports changes, and the gate that holds back deliveries and
 * replies until their changes are replicated. */
#ifndef WEFT_MESH_EMIT_API_CORE_H
#define WEFT_MESH_EMIT_API_CORE_H

#include "mesh/emit/commit_gate.h"  /* holds and the routing lease */
#include "mesh/emit/emit_hooks.h"   /* the callbacks that mesh/durable implements */
#include "mesh/emit/emit_message.h" /* decoding, holding and releasing messages */
#include "mesh/emit/emitter.h"      /* opening the gate, and running the work that follows */
#include "mesh/emit/state.h"        /* reading its parts; peers, stamps and subscriptions by id */

#endif
