/* counters.h - the counters of the core and the daemon, and latency histograms. `weftctl node
 * stats` shows the counters under these names. The daemon reports its own with MESH_COUNTED. */
#ifndef WEFT_MESH_COUNTERS_H
#define WEFT_MESH_COUNTERS_H

#include <stdint.h>

/* X(name, "help"). The help text appears on /metrics and in docs/reference/metrics.md.
 * The outcomes from requests_ok to requests_other must stay adjacent. */
/* clang-format off */
#define COUNTER_LIST(X)                                                                            \
    X(memory_bytes, "Resident memory of the process, in bytes.")                                   \
    X(descriptors, "Open file descriptors.")                                                       \
    X(descriptors_max, "Limit on open file descriptors.")                                          \
    X(cpu_ms, "CPU time used by the process, in milliseconds.")                                    \
    X(uptime_s, "Seconds since the node started.")                                                 \
    X(client_frames_in, "Frames received from clients.")                                           \
    X(client_frames_out, "Frames sent to clients.")                                                \
    X(client_messages_in, "Messages received from clients.")                                       \
    X(client_messages_out, "Messages sent to clients.")                                            \
    X(client_bytes_in, "Bytes received from clients.")                                             \
    X(client_bytes_out, "Bytes sent to clients.")                                                  \
    X(gossip_frames_in, "Frames received on the gossip channel.")                                  \
    X(gossip_frames_out, "Frames sent on the gossip channel.")                                     \
    X(gossip_messages_in, "Messages received on the gossip channel.")                              \
    X(gossip_messages_out, "Messages sent on the gossip channel.")                                 \
    X(gossip_bytes_in, "Bytes received on the gossip channel.")                                    \
    X(gossip_bytes_out, "Bytes sent on the gossip channel.")                                       \
    X(forward_frames_in, "Frames received on the forward channel.")                                \
    X(forward_frames_out, "Frames sent on the forward channel.")                                   \
    X(forward_messages_in, "Messages received on the forward channel.")                            \
    X(forward_messages_out, "Messages sent on the forward channel.")                               \
    X(forward_bytes_in, "Bytes received on the forward channel.")                                  \
    X(forward_bytes_out, "Bytes sent on the forward channel.")                                     \
    X(requests_forwarded, "Requests forwarded to another node.")                                   \
    X(responses_forwarded, "Responses sent to the caller's node.")                                 \
    X(commands_forwarded, "Session control commands forwarded to another node.")                   \
    X(sessions_opened, "New sessions opened on this node.")                                        \
    X(sessions_closed, "Sessions closed on this node, for any reason.")                            \
    X(sessions_refused, "Attempts to open or resume a session that were refused.")                 \
    X(sessions_lost, "Sessions closed because their connection was lost.")                         \
    X(sessions_disconnected,                                                                       \
      "Times that a session lost its connection and began waiting for its client.")                \
    X(sessions_resumed, "Sessions resumed by a reconnecting client.")                              \
    X(sessions_not_resumed, "Resume attempts for a session that was not found.")                   \
    X(sessions_expired, "Sessions closed because their login expired.")                            \
    X(sessions_revoked, "Sessions closed because their credentials were revoked.")                 \
    X(sessions_suspended, "Named sessions whose user disappeared from the users file.")            \
    X(renewals_asked, "Requests sent to clients to refresh their login.")                          \
    X(sessions_unrecovered,                                                                        \
      "Resumed sessions whose unacknowledged messages could not be recovered.")                    \
    X(sessions_max, "The limit sessions.max.")                                                     \
    X(sessions_refused_full, "New sessions refused by sessions.max.")                              \
    X(sessions_refused_address, "Clients refused by sessions.per_address.")                        \
    X(sessions_refused_rate, "Clients refused by sessions.connects_per_address.")                  \
    X(limit_refusals, "Calls refused at a limit other than a rate limit, and logins at a quota.")  \
    X(quota_refusals, "Logins, calls and deliveries refused by quotas or topics.quotas.")          \
    X(sessions_over_limit, "Sessions that exceeded their rate limit.")                             \
    X(calls_over_limit, "Calls that exceeded their session's rate limit.")                         \
    X(sessions_taken, "Sessions taken over from another node.")                                    \
    X(sessions_failed_over,                                                                        \
      "Sessions taken over from a replica because their node was unreachable.")                    \
    X(sessions_given, "Sessions handed over to another node.")                                     \
    X(takeovers_refused, "Attempts to move a session to this node that were refused.")             \
    X(filter_indexes, "Property keys that have an index for filters on this node.")                \
    X(filter_index_bytes, "Memory reserved for property indexes, in bytes.")                       \
    X(copies_held, "Replicas of other nodes' unnamed sessions held by this node.")                 \
    X(copies_due, "Replicas of this node's sessions waiting to be sent.")                          \
    X(copies_refused,                                                                              \
      "Session replicas that could not be stored, usually because of memory.copies.")              \
    X(copies_edited, "Changes by filter stored on replicas of sessions whose node is lost.") \
    X(sessions_replaced, "Connections ended by another login with the same session name.")         \
    X(sessions_adopted, "Named sessions adopted from a lost node or from the sessions file.")      \
    X(sessions_merged, "Named sessions that existed on two nodes and were merged on this one.")    \
    X(sessions_offline, "Named sessions on this node that have no connection.")                    \
    X(sessions_unreplicated,                                                                       \
      "Durable sessions, and sessions with a will, that have no replica or await adoption.")       \
    X(sessions_overdue, "Durable sessions past their expiry that wait for all nodes to answer.")   \
    X(nodes_absent, "Lost nodes that are expected back, and for which overdue sessions wait.")     \
    X(nodes_forgotten, "Expected nodes that were forgotten because 1,024 others are absent.")      \
    X(sessions_unhosted, "Sessions of lost nodes that this node keeps but has no room to host.")   \
    X(sessions_migrated, "Offline sessions that this node has pushed to another one.")             \
    X(capacity_permille, "Use of sessions.max or of memory.inboxes, whichever is higher.")         \
    X(links_paced, "1 while the node is so busy that `emit.link_delay` applies, otherwise 0.") \
    X(rebalance_active, "1 while a rebalancing round is running, otherwise 0.")                    \
    X(rebalance_evictions, "Clients that this node has asked to move in rebalancing rounds.")      \
    X(wills_emitted, "Wills that this node emitted.")                                              \
    X(wills_postponed, "Wills that were postponed because their client awaited authentication.")   \
    X(wills_unreported, "Wills that an absent node will not learn of, because too many wait.")     \
    X(wills_denied, "Wills that were due but not permitted or not valid.")                         \
    X(addresses_announced, "Address lists sent to connected clients because a member joined.")     \
    X(drain_cut, "Requests aborted because drain.limit expired.")                                  \
    X(updates_merged, "Topic updates conflated with an older queued update.")                      \
    X(subscriptions_ended, "Subscriptions ended to relieve a full queue.")                         \
    X(queues_extended, "Conflated queues extended beyond their limits for a burst of topics.")     \
    X(replies_dropped, "Responses and results replaced by an error because a queue was full.")     \
    X(queues_given_up, "Queues discarded to stay within memory.queues.")                           \
    X(output_held_bytes, "Output that connections hold for their clients; see memory.queues.")     \
    X(clients_slow, "Updates that found the queue of their session full.")                         \
    X(clients_too_slow, "Sessions closed as slow consumers.")                                      \
    X(authentications_begun, "Logins and token refreshes started.")                                \
    X(authentications_allowed, "Logins that were allowed.")                                        \
    X(authentications_denied, "Logins that were denied.")                                          \
    X(authentications_undecided, "Denied logins that may be retried: no handler could decide.")    \
    X(authentications_refused, "Logins refused without a decision, for example at a limit.")       \
    X(authentications_refused_address, "Logins refused by auth.failures_per_address.")             \
    X(authentications_abandoned, "Logins that the client abandoned before the decision.")          \
    X(known_logins_forgotten, "Known logins that a full table forgot to admit another one.")       \
    X(authenticators_asked, "Logins sent to an authentication handler.")                           \
    X(authenticators_silent, "Logins that an authentication handler did not answer in time.")      \
    X(authenticators_lost, "Logins whose authentication handler was lost before it answered.")     \
    X(authentication_answers_late,                                                                 \
      "Authentication results that arrived when no login was waiting.")                            \
    X(logins_pending, "Logins that await a password check, a token check or a handler.")           \
    X(logins_queued, "Logins that waited because all authentication handlers were busy.")          \
    X(logins_shed, "Logins not sent to a handler, because none was free in time.")                 \
    X(passwords_checked, "Passwords submitted for verification.")                                  \
    X(passwords_hashed, "Passwords that were hashed because the cache did not have them.")         \
    X(tokens_checked, "JWTs submitted for verification.")                                          \
    X(tokens_deferred, "JWT logins answered with NOT_READY because their key was unavailable.")    \
    X(jwks_fetches, "Attempts to fetch `jwt.jwks_url`.")                                           \
    X(jwks_fetches_failed, "Attempts to fetch `jwt.jwks_url` that failed.")                        \
    X(jwks_age_s, "Seconds since `jwt.jwks_url` was last fetched or set; 0 if it is not set.")     \
    X(handler_move_waits, "Requests, logins and notifications that waited for a moving handler.")  \
    X(handler_move_timeouts, "Waits for a moving handler that ended before it had returned.")      \
    X(request_recipients_denied, "Requests withheld from a session that lacks read_topic.")        \
    X(missing_topics_told, "Missing-topic notifications delivered to a handler on this node.")     \
    X(missing_topics_coalesced, "Missing-topic notifications merged with a recent one.")           \
    X(missing_topics_forwarded, "Missing-topic notifications forwarded to another node.")          \
    X(missing_topics_deferred, "Times that a missing-topic notification waited for its handler.")  \
    X(missing_topics_unheard,                                                                      \
      "Missing-topic notifications that found no handler, or no queue space.")                 \
    X(session_events_told, "Session events delivered to listeners on this node.")                  \
    X(session_event_resyncs, "Times that a feed of session events was resynchronized.")            \
    X(session_listeners_ended, "Session listeners that the node ended with an error.")             \
    X(requests_received, "Requests received from clients of this node.")                           \
    X(requests_ok, "Requests that succeeded.")                                                     \
    X(requests_rejected, "Requests that ended with REJECTED.")                                     \
    X(requests_handler_error, "Requests that ended with HANDLER_ERROR.")                           \
    X(requests_no_handler, "Requests that ended with NO_HANDLER.")                                 \
    X(requests_unhandled, "Requests that ended with UNHANDLED.")                                   \
    X(requests_no_such_session, "Requests that ended with NO_SUCH_SESSION.")                       \
    X(requests_denied, "Requests that ended with DENIED.")                                         \
    X(requests_overloaded, "Requests that ended with OVERLOADED.")                                 \
    X(requests_handler_lost, "Requests that ended with HANDLER_LOST.")                             \
    X(requests_timeout, "Requests that ended with TIMEOUT.")                                       \
    X(requests_cancelled, "Requests that ended with CANCELLED.")                                   \
    X(requests_other, "Requests that ended with any other error.")                                 \
    X(requests_handed_over, "Requests delivered to a session on this node.")                       \
    X(requests_rerouted,                                                                           \
      "Requests routed again because their handler or session had moved or gone.")                 \
    X(handlers_unresponsive, "Times that this node found a handler session unresponsive.")         \
    X(handlers_failing, "Times that this node found a handler failing far more than others.")      \
    X(requests_queued, "Requests that waited on this node because all their handlers were busy.")  \
    X(requests_shed, "Requests refused with OVERLOADED because all their handlers were busy.")     \
    X(requests_prefetched, "Requests sent to a busy handler here, to hide the round trip.") \
    X(handlers_limited, "Times that this node gave a concurrency to an overloaded handler.") \
    X(requests_handed_back, "Requests that a busy handler here has returned unstarted.")    \
    X(requests_packed, "Requests that this node has joined into packs.")                    \
    X(responses_late, "Responses that arrived when their request was no longer in flight.")        \
    X(requests_withdrawn,                                                                          \
      "Requests withdrawn from their handler, or expired on arrival from a peer.")                 \
    X(requests_retried, "Requests retried on another handler.")                                    \
    X(requests_not_copied, "Requests that cannot be retried because no copy could be kept.")       \
    X(streams_started, "Streamed responses whose first piece went to a client of this node.")      \
    X(streams_incomplete, "Those of them that ended with an error other than CANCELLED.")          \
    X(stream_pieces, "Pieces of streamed responses for clients of this node.")                     \
    X(stream_pauses, "Times that the window of such a stream was full.")                           \
    X(stream_messages_held, "Messages with pieces that waited for a congested connection.")        \
    X(streams_overflowed, "Streams that this node ended because too many pieces were waiting.")    \
    X(parts_sent, "Sessions addressed by requests to a filter.")                                   \
    X(parts_answered, "Responses to requests to a filter.")                                        \
    X(parts_failed, "Sessions addressed by requests to a filter that yielded no response.")        \
    X(parts_followed, "Moving sessions that requests to a filter addressed by their ID.")          \
    X(parts_overdue, "Sessions that took over 0.2 to 0.4 s to answer a request to a filter.")      \
    X(filter_requests_limited,                                                                     \
      "Times that a limit refused or delayed a request to a filter, or one of its parts.")         \
    X(commands_received,                                                                           \
      "Session control commands and queries received from clients of this node.")                  \
    X(commands_applied, "Times that a command was applied to a session on this node.")             \
    X(backups_failed, "Cluster backups that this node abandoned.")                                 \
    X(commands_incomplete, "Commands by filter whose result was incomplete.")                      \
    X(command_pauses_expired,                                                                      \
      "Times that this node stopped waiting for a close or a removal of roles that it missed.")    \
    X(commands_unordered, "Commands that ran before earlier topic writes had arrived.")            \
    X(traces_started, "Traces, and samples of `weftctl topic top`, that began on this node.")      \
    X(traces_ended, "Traces and samples that their caller stopped, or no longer polled.")          \
    X(traces_refused, "Traces and samples refused because 16 were running.")                       \
    X(trace_events_lost, "Events that a trace selected, but that did not fit between two polls.")  \
    X(tls_handshakes_failed, "TLS handshakes on the web and MQTT ports that failed.")              \
    X(certificate_ends_s, "Earliest expiry of a server certificate; 0 without one.") \
    X(client_ca_ends_s, "Earliest expiry of an authority in mqtt.client_ca; 0 without one.")       \
    X(revocation_list_ends_s, "Earliest expiry of a CRL in mqtt.client_ca; 0 without one.")        \
    X(emit_drop_age_seconds, "Time since a message of level 1 or 2 was dropped; 0 if none was.")   \
    X(session_inbox_messages_max, "The value of sessions.inbox_messages.")                         \
    X(session_inbox_bytes_max, "The value of sessions.inbox_bytes.")                               \
    X(commands_refused, "Commands refused because too many were waiting for other nodes.")         \
    X(session_overrides_dropped,                                                                   \
      "Controllers' changes that could not be merged, or kept for a lost node, at a limit.")    \
    X(session_tombstones_evicted,                                                                  \
      "Records of ended sessions that were dropped early or not kept, at their limit.")       \
    X(unsubscriptions_forgotten,                                                                   \
      "Unsubscriptions that a session dropped at its limit while a node was absent.")              \
    X(topic_updates, "Topic updates and messages sequenced by this node.")                         \
    X(topic_updates_forwarded, "Topic updates forwarded to their sequencer.")                      \
    X(topic_updates_parked, "Topic updates held in a queue until they could be sequenced.")        \
    X(replica_timeouts, "Times that commits stopped waiting for a silent replica.")                \
    X(emit_left_behind, "Messages still being routed when their session left this node.")          \
    X(writes_unreplicated, "Writes acknowledged while this node had no peer.")                     \
    X(writes_discarded, "Writes and retained values that the end of a partition discarded.")       \
    X(writes_restored, "Writes repeated after a partition, because they were the later ones.")     \
    X(writes_refused_smaller_side,                                                                 \
      "Conditional writes and appends refused because this node was not on the larger side.")      \
    X(topics_file_syncs, "Batches of changes synced to topics.file or its sessions file.")         \
    X(writes_deduplicated, "Repeated writes that received their original result.")                 \
    X(receipts_evicted, "Deduplication records dropped early at their limit.")                     \
    X(dedup_gaps_joined, "Ranges of messages that a session missed, joined at their limit.")       \
    X(dedup_gaps_dropped, "Ranges of messages that a session missed, forgotten at their limit.")   \
    X(dedup_retries_trimmed, "Times that the older half of 4,096 retried messages was forgotten.") \
    X(dedup_origins_evicted, "Origins that duplicate detection forgot at its limit of 1,024.")     \
    X(session_ends_unrecorded, "Session ends that were not recorded for other nodes at a limit.")  \
    X(topic_searches_abandoned, "Searches for a selector's topic that ended after 16,384 steps.")  \
    X(topic_values_unreadable,                                                                     \
      "Values with invalid UTF-8 or JSON, sampled at most once per millisecond.")                  \
    X(topic_updates_told, "Topic updates and messages delivered to subscribers on this node.")     \
    X(topic_deltas_computed, "Changes of large values that this node encoded as a delta.") \
    X(topic_deltas_sent, "Topic updates delivered as a delta instead of the whole value.") \
    X(topic_deltas_throttled, "Searches for a delta skipped at the limit of 32 MiB per second.") \
    X(topics_adopted, "Topic entries that this node copied into its own replication log.")         \
    X(views_installed, "Views that this node has installed, with writes.min_members above 1.")     \
    X(view_quorum, "Members that must confirm a topic write in the serving view; 0 without one.")  \
    X(topic_collects_cut,                                                                          \
      "Sequencer takeovers that stopped waiting for other nodes after a timeout.")                 \
    X(topic_collectors_silent, "Times that a sequencer takeover gave up on a silent collector.") \
X(fetches_refused, "Fetches refused at the limit of concurrent fetches.")                      \
    X(topics_refused, "Topic updates refused at the limit of topic count or memory.")              \
    X(topic_bytes, "Bytes counted against memory.topics, equal on every node.")                    \
    X(topic_bytes_max, "The smallest memory.topics in the cluster.")                               \
    X(topics_file_unsaved_seconds,                                                                 \
      "Age of the oldest unsaved change while topics.file fails or lags by 10 s; otherwise 0.")    \
    X(topics_file_copies, "Damaged, changed or outdated files set aside next to topics.file.")     \
    X(restored_shard, "The I of --shard I/N, in the first run after a restore.")                   \
    X(restored_shards, "The N of --shard I/N, in the first run after a restore; otherwise 0.")     \
    X(history_eviction_age_seconds,                                                                \
      "Seconds since messages were last evicted at memory.history; 0 if none were.")               \
    X(topics_expired, "Values that this node removed because their TTL ran out.")                  \
    X(amendments_over_limit, "Amendments beyond 10,000 of a path, which count toward `last`.")     \
    X(messages_amended, "Messages that this node erased or replaced as their sequencer.")          \
    X(history_bytes, "Bytes of messages counted against memory.history.")                          \
    X(history_bytes_max, "The value of memory.history.")                                           \
    X(history_evicted, "History entries that this node evicted at memory.history.")                \
    X(history_paths_forgotten, "Paths whose whole history this node dropped at memory.history.")   \
    X(emit_accepted, "Emitted messages accepted from this node's sessions.")                       \
    X(emit_refused, "Emitted messages refused as invalid, denied or at a limit.")                  \
    X(emit_forwarded, "Emitted messages sent to other nodes, counted once per node.")              \
    X(emit_arrived, "Emitted messages received from other nodes.")                                 \
    X(emit_delivered, "Emitted messages and replayed values queued for subscribers.")              \
    X(emit_dropped_queue, "Level 0 deliveries dropped because a session's queue was half full.")   \
    X(emit_dropped_link, "Level 0 messages dropped because a link was congested or reset.")     \
    X(emit_dropped_inbox, "Deliveries dropped because an inbox was full.")                         \
    X(emit_dropped_dormant, "The part of emit_dropped_inbox that dormant sessions have lost at "   \
                            "their own limits.")                                                   \
    X(emit_evicted, "Deliveries dropped from an inbox to make space for others.")                  \
    X(emit_expired, "Emitted messages discarded because their TTL ran out.")                       \
    X(emit_denied, "Deliveries omitted because the subscriber lacks read_topic.")                  \
    X(emit_unreached, "Acknowledged messages whose interested node or session was lost.")          \
    X(hints, "Messages that this node keeps for durable sessions that cannot be reached.")         \
    X(hints_dropped, "Such messages that were dropped at a limit, or refused by the session.")     \
    X(hint_gaps, "Times that such a session may have missed an unknown number of messages.")       \
    X(emit_retransmitted, "Emitted messages sent to a node again.")                                \
    X(emit_deduplicated, "Repeated emitted messages that were recognized and not delivered.")      \
    X(emit_reassigned, "Emitted messages passed on to another member of their group.")             \
    X(emit_timeouts, "Emitted messages answered with OUTCOME_UNKNOWN at emit.timeout.")            \
    X(emit_retain_failed, "Retained messages that were routed but could not be stored.")           \
    X(emit_retained_forgotten, "Retained messages that a partition could now repeat as values.")   \
    X(emit_barriers, "Rounds in which this node confirmed its subscriptions with all members.")    \
    X(emit_barrier_timeouts, "Such rounds that ended after a second without every confirmation.")  \
    X(emit_subscriptions_refused, "Subscriptions to emitted messages refused at a limit.")         \
    X(emit_subscriptions, "Subscriptions to emitted messages on this node.")                       \
    X(emit_interests, "Selectors of other nodes, and durable and group subscriptions of all.")     \
    X(emit_window_messages, "Emitted messages counted against emit.window.")                       \
    X(subscription_bytes, "Memory of subscriptions, including those of other nodes, in bytes.")    \
    X(subscription_bytes_max, "The value of memory.subscriptions.")                                \
    X(inbox_messages, "Unacknowledged deliveries in all inboxes.")                                 \
    X(inbox_bytes, "Memory of all inboxes and the window, in bytes.")                              \
    X(inbox_fullest_permille, "Use of its own limit by the fullest inbox that is not dormant.")    \
    X(inboxes_nearly_full, "Inboxes at 80% of their limit or more, without dormant ones.")         \
    X(inboxes_dormant, "Inboxes at 80% of their limit or more whose sessions have been offline "   \
                       "for sessions.dormant_after.")                                              \
    X(inbox_bytes_max, "The value of memory.inboxes.")                                             \
    X(grant_records, "Grant records on this node.")                                                \
    X(grant_bytes, "Bytes counted against memory.grants.")                                         \
    X(grant_bytes_max, "This node's memory.grants.")                                               \
    X(grants_suspended, "1 while this node ignores all grants for lack of members, otherwise 0.")  \
    X(grant_records_written, "Grant records written by clients of this node.")                     \
    X(grant_writes_refused, "Grant writes refused with LIMIT_REACHED.")                            \
    X(grant_writes_unconfirmed, "Grant writes that ended with OUTCOME_UNKNOWN.")                   \
    X(room_changes, "Room entries and data changes accepted from sessions on this node.")          \
    X(room_calls_refused, "Room entries, data changes and watches refused at a limit.")            \
    X(filter_lookups, "Filters that found their sessions on this node through an index.")          \
    X(filter_scans, "Filters that were tested against every session of this node.")                \
    X(filter_indexes_built, "Property indexes built for filters.")                                 \
    X(filter_indexes_refused, "Scans whose key got no index because of the limits on indexes.")    \
    X(filter_matches_limited, "Pattern matches in filters that exceeded their work limit.")        \
    X(filter_scan_ms, "Time that filters and listings have spent scanning, in milliseconds.") \
    X(filter_scans_delayed, "Commands and requests that waited for their turn to scan.") \
    X(filter_scans_expired, "Waiting scans that were given up before their timeout.") \
    X(filter_scans_refused, "Scans refused because their queue was full, or the node stopped.") \
    X(probes_sent, "Failure detection probes started.")                                            \
    X(probes_failed, "Probes that received no direct or indirect acknowledgment.")                 \
    X(probes_indirect, "Requests to other members to probe a node indirectly.")                    \
    X(suspicions, "Times that this node marked a member as suspect.")                              \
    X(deaths, "Times that this node marked a member as dead.")                                     \
    X(departures, "Times that this node marked a member as dead or as having left.")               \
    X(refutations, "Times that this node refuted a report that it was suspect or dead.")           \
    X(joins_refused, "Join attempts of other nodes that this node refused.")                       \
    X(sync_active, "1 while this node joins or catches up with the other members.")                \
    X(sync_behind, "1 while the members keep writing faster than this node catches up.")           \
    X(sync_received_bytes, "Bytes received in the current synchronization; otherwise 0.")          \
    X(sync_receive_rate, "Bytes per second that this node receives while it synchronizes.")        \
    X(sync_write_rate, "Bytes per second that the members write while this node synchronizes.")    \
    X(links_up, "Outgoing links to other nodes that were established.")                            \
    X(links_lost, "Outgoing links to other nodes that were lost.")                                 \
    X(timer_stretch, "Factor by which overload stretches retries and probes; 1 without overload.") \
 X(joins_deferred, "Join requests that had to wait because admissions are paced.") \
X(links_failed, "Live members to which this node's link has failed.")                          \
    X(links_replaced, "Forward connections replaced because the member confirmed no frames.") \
    X(stepped_out, "1 while this node has stepped out because of broken links, and otherwise 0.") \
    X(step_outs, "Times that this node has stepped out because of broken links.") \
    X(links_full, "Times that a link to another node blocked because its buffer was full.")        \
    X(log_entries_in, "Replication log entries applied from other nodes.")                         \
    X(log_entries_out, "Replication log entries sent to other nodes.")                             \
    X(log_gaps, "Gaps detected in the replication logs of other nodes.")                           \
    X(log_pulled_bytes, "Bytes of replication logs and snapshots pulled from other nodes.") \
    X(log_pulls_repeated, "Pulls of a replication log whose answer was overdue.") \
    X(log_snapshots_in, "Replication snapshots received completely.")                              \
    X(log_snapshots_out, "Replication snapshots sent completely.")                                 \
    X(log_rejected, "Replication data rejected as invalid or for lack of memory.")                 \
    X(client_frames_bad, "Malformed frames from clients.")                                         \
    X(gossip_frames_bad, "Malformed frames on the gossip channel.")                                \
    X(forward_frames_bad, "Malformed frames on the forward channel.")                              \
    X(kinds_unknown, "Messages of an unknown kind, for example from a newer version.")             \
    X(client_messages_invalid, "Client messages that violated the protocol.")                      \
    X(peer_strikes, "Protocol violations by other nodes.")                                         \
    X(peer_frames_struck,                                                                          \
      "Frames dropped because their sender is banned for protocol violations.")                    \
    X(frames_superseded, "Frames dropped because their sender has since reconnected.")             \
    X(frames_wrong_mesh, "Frames dropped because they belong to another cluster.")                 \
    X(frames_not_ours,                                                                             \
      "Frames dropped because they were for another instance or from a non-member.")               \
    X(frames_wrong_owner, "Frames dropped because the sender's name did not match its CURVE key.") \
    X(connections_accepted, "Incoming ZeroMQ connections and web client connections accepted.")    \
    X(connections_closed, "Incoming connections that ended.")                                      \
    X(connections_cut, "ZeroMQ connections that the node closed at a limit or for a violation.")   \
    X(connections_silent, "ZeroMQ connections closed because they sent nothing in time.")          \
    X(connections_failed, "Incoming ZeroMQ connections whose handshake failed.")                   \
    X(frames_multipart, "Multipart or oversized ZeroMQ messages that were rejected.")              \
    X(frames_routing_id, "Frames rejected because the sender set its own ZeroMQ routing ID.")      \
    X(accept_failures,                                                                             \
      "Failed accept calls on the ZeroMQ ports, usually for lack of descriptors.")                 \
    X(sends_refused, "Frames that could not be sent because the connection was full or closed.")   \
    X(seeds_resolved, "Successful lookups of seed names.")                                         \
    X(seeds_failed, "Failed lookups of seed names.")                                               \
    X(log_lines_dropped, "Log lines dropped because standard error did not accept them.")          \
    X(connections_refused_address, "ZeroMQ connections refused by the per-address limits.")        \
    X(keys_refused, "Handshakes refused because the CURVE key is unknown.")                        \
    X(keys_revoked, "Connections closed because their CURVE key was revoked.")                     \
    X(shared_pushes, "Versions of the shared configuration pushed through this node.")             \
    X(shared_pulls, "Versions of the shared configuration received from other nodes.")             \
    X(shared_conflicts, "Conflicts detected between versions of the shared configuration.")        \
    X(shared_merges, "Merges of concurrent versions of the shared configuration by this node.")    \
    X(shared_merges_forced, "Merges of conflicting versions, of which one would have been lost.")  \
    X(shared_refused, "Versions of the shared configuration that this node could not apply.")      \
    X(shared_not_kept, "Failed attempts to write shared.file.")                                    \
    X(shared_file_unsaved_seconds,                                                                 \
      "Age of the oldest unsaved change while shared.file fails or lags by 10 s; otherwise 0.")    \
    X(shared_versions,                                                                             \
      "Active versions of the shared configuration; more than one is a conflict.")                 \
    X(config_errors, "Configuration and certificates whose last reload has failed.")               \
    X(reloads_failed, "Configuration reloads that failed and changed nothing.")                    \
    X(web_requests, "HTTP requests received on the web port.")                                     \
    X(web_refused, "Requests and connections that the web port refused.")                          \
    X(web_cut, "Connections that the web port closed at a limit.")                                 \
    X(mqtt_clients, "Connected MQTT clients.")                                                     \
    X(mqtt_connects, "MQTT connections that were accepted.")                                       \
    X(mqtt_refused, "MQTT connections that were refused before they had a session.")               \
    X(mqtt_evicted, "MQTT connections closed at a limit of time, memory or descriptors.")          \
    X(mqtt_packets_invalid, "Malformed, oversized or disallowed MQTT packets.")                    \
    X(mqtt_keepalive_timeouts, "MQTT connections closed because their keepalive expired.")         \
    X(messages_too_large, "Messages above 1 MiB that the cluster or a receiver could not take.")   \
    X(emit_ack_overdue, "Deliveries that were still unacknowledged 65,535 messages later.")        \
    X(emit_limits_raised, "Times that a client was sent more messages after acknowledging none.") \
    X(emit_slow_clients, "Connections whose messages in flight were limited to their pace.")       \
    X(mqtt_read_ahead_full, "Times that the read-ahead for a throttled MQTT client was full.")     \
    X(mqtt_bytes_received, "Bytes of packets received from MQTT clients.")                         \
    X(mqtt_bytes_sent, "Bytes of packets sent to MQTT clients.")                                   \
    X(mqtt_messages_received, "PUBLISH packets received from MQTT clients.")                       \
    X(mqtt_messages_sent, "PUBLISH packets sent to MQTT clients.")                                 \
    X(mqtt_messages_rejected, "MQTT publishes that failed. Those at QoS 0 are sampled.")           \
    X(mqtt_requests, "Requests that were sent to MQTT clients (mqtt.requests).") \
X(mqtt_calls, "Requests that MQTT clients sent to handlers (mqtt.calls).") \
X(mqtt_messages_withheld, "Deliveries skipped because their topic is in mqtt.requests.") \
X(mqtt_messages_missed, "Messages that MQTT clients have missed, as `weft-missed` reports them.") \
X(mqtt_messages_oversized, "Messages skipped because of a client's Maximum Packet Size.")      \
    X(longest_turn_cpu_us, "Most CPU time that one event loop iteration took, in microseconds.")   \
    X(longest_turn_us, "Longest event loop iteration since the start, in microseconds.")
/* clang-format on */

enum counter {
#define COUNTER_ENUM(name, help) COUNTER_##name,
    COUNTER_LIST(COUNTER_ENUM)
#undef COUNTER_ENUM
        COUNTERS
};

/* Returns the counter's name, or "unknown_counter" for an invalid number. */
const char *counters_name(enum counter counter);

/* Returns one sentence that describes a valid counter. */
const char *counters_help(enum counter counter);

/* Latency histogram. Its bounds are round, so "how many took less than 100 ms" is exact. */

enum { HISTOGRAM_BOUNDS = 20 };

struct histogram {
    uint64_t counts[HISTOGRAM_BOUNDS + 1]; /* per upper bound; the last one is unbounded */
    uint64_t sum_ns;
};

/* Upper bounds of the buckets: 50 us to 100 s, in steps of 1, 2 and 5. */
extern const uint64_t histogram_bounds_ns[HISTOGRAM_BOUNDS];

/* Records `count` samples of took_ns. Costs a dozen instructions below one millisecond. */
void counters_histogram_add(struct histogram *histogram, uint64_t took_ns, uint64_t count);

#endif
