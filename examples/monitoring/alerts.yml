# Alerts for a weft mesh. Each says what to do. "node stats", "node ls" and so on are commands of
# weftctl. If you scrape several meshes, give each a job of its own.

groups:
  - name: weft
    rules:
      - alert: WeftNodeDown
        expr: up{job="weft"} == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          todo: "Does the process run? The last line of its log says why it ended. Its clients have moved to other nodes."

      - alert: WeftNodeNotReady
        expr: weft_ready == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} serves no clients"
          todo: "curl http://{{ $labels.instance }}/readyz says what it waits for. 'expecting': start the missing nodes, or lower `expect`. 'joining': check `seeds` and the gossip ports. 'stepped out': repair the links that `link-failed` in its log names."

      - alert: WeftNodeCannotCatchUp
        expr: weft_sync_behind == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} receives less than the members write"
          todo: "`sync-behind` in its log has both rates. Give it a link that carries twice the write rate, or reduce the writes. It needs no restart."

      - alert: WeftMemberDead
        # During a split, each part holds the other one dead: WeftMeshSplit tells of that.
        expr: |
          max by (job) (weft_members{state="dead"}) > 0
            and max by (job) (weft_members{state="alive"}) == min by (job) (weft_members{state="alive"})
            unless count by (job) (weft_ready == 1) > max by (job) (weft_members{state="alive"})
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} nodes of the mesh are dead"
          todo: "`weftctl node ls --all` names them. Start them again, or run `weftctl node remove NAME` for one that is gone for good. Stop nodes with TERM, so that they leave."

      - alert: WeftMeshSplit
        # A node can withdraw because of its disk, which WeftTopicsNotSaved reports. Equal parts
        # agree on their number, but more nodes are ready than any of them knows to be alive.
        expr: |
          max by (job) (weft_members{state="alive"}) != min by (job) (
            weft_members{state="alive"} unless on (job, instance) weft_topics_file_unsaved_seconds > 0)
          or count by (job) (weft_ready == 1) > max by (job) (weft_members{state="alive"})
            and max by (job) (weft_members{state="dead"}) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "nodes disagree about who is alive"
          todo: "Run `weftctl node ls` on two nodes, and compare. Look for `link-failed` in their logs: a firewall or a route between the machines. The parts merge by themselves when they reach each other."

      - alert: WeftLinkFailed
        expr: weft_links_failed > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has no working link to {{ $value }} live members"
          todo: "`link-failed` in its log names the member, the port and the direction. Repair the firewall or route, or stop one of the two nodes. Until then, writes and messages that need both nodes fail."

      - alert: WeftNodeBehind
        expr: weft_log_behind_entries > 1000
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} lacks {{ $value }} entries of other nodes"
          todo: "Its answers about topics and handlers are old. Look for `paused` and `link-failed` in its log, and for `links_full` in node stats."

      - alert: WeftLoopSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(weft_loop_turn_seconds_bucket[5m]))) > 0.05
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} keeps its clients waiting"
          todo: "The node's core is busy, or its machine is. Move clients to other nodes, or add one. Above 0.25 s the others begin to suspect it."

      - alert: WeftRequestsFail
        expr: |
          sum by (job) (rate(weft_request_outcomes_total{outcome=~"timeout|handler_lost|overloaded|no_handler|unhandled"}[5m]))
            / sum by (job) (rate(weft_request_outcomes_total[5m])) > 0.01
            and sum by (job) (increase(weft_request_outcomes_total[5m])) > 100
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests fail"
          todo: "The dashboard shows the path and the outcome (Errors by path). timeout, overloaded: `weftctl handler stats` shows the slow handler; start more. no_handler: `weftctl handler ls`. handler_lost: look at the handlers' own logs."

      - alert: WeftWorkersOverloaded
        expr: sum by (job, kind, path) (rate(weft_handler_requests_refused_total[2m])) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize }} requests a second to {{ $labels.path }} are refused, because its workers are busy"
          todo: "`weftctl handler load` shows the workers and the waiting requests of each path. Start more workers, or raise their concurrency if they have spare capacity."

      - alert: WeftRequestsSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(weft_request_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "one request in a hundred takes {{ $value | humanizeDuration }}"
          todo: "`weftctl handler stats` shows which handler is slow. Start more of them."

      - alert: WeftMemoryNearLimit
        expr: weft_memory_bytes / weft_memory_limit_bytes > 0.8
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory for {{ $labels.kind }}"
          todo: "queues: `weftctl session ls -o wide` shows clients that read too slowly. Otherwise raise memory.{{ $labels.kind }}, if there is such a key, or spread the clients over more nodes."

      - alert: WeftTopicsNearLimit
        expr: weft_topic_bytes / weft_topic_limit_bytes > 0.8
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "topics use {{ $value | humanizePercentage }} of their memory"
          todo: "Remove topics, or raise memory.topics on every node: the smallest value holds."

      - alert: WeftDescriptorsNearLimit
        expr: process_open_fds{job="weft"} / process_max_fds > 0.8
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its descriptors"
          todo: "At 90 % new clients are cut. Raise `ulimit -n` or LimitNOFILE=, and restart the node. Or move clients to other nodes."

      - alert: WeftLoginsFail
        expr: sum by (job) (rate(weft_authentication_decisions_total{decision="denied"}[5m])) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize }} logins a second are denied"
          todo: "`login-denied` lines in the log have the addresses. A program with an old password, or somebody who guesses: auth.failures_per_address limits them."

      - alert: WeftNodeRestarts
        expr: changes(process_start_time_seconds{job="weft"}[15m]) > 2
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} starts again and again"
          todo: "The last line of its log says why it ended; the operator's manual explains the exit codes."

      - alert: WeftConfigConflict
        expr: max by (job) (weft_shared_versions) > 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "two versions of the shared configuration are in force"
          todo: "Both were pushed at the same time, or during a split. Until somebody decides, only rights that both give hold. `weftctl config pull`, decide, `weftctl config push`."

      - alert: WeftConfigNotKept
        expr: increase(weft_shared_not_kept_total[15m]) > 0 or weft_shared_file_unsaved_seconds > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} can't write the shared configuration to its disk"
          todo: "`shared-not-kept` in its log says why. The node follows the mesh meanwhile, but would start with an old version."

      - alert: WeftUsersMissing
        expr: increase(weft_sessions_suspended_total[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "users with sessions have disappeared from the users file of {{ $labels.instance }}"
          todo: "`users-missing` in its log names one. If that was an accident, restore the former file and reload before `auth.users_grace` ends their sessions."

      - alert: WeftReloadFailed
        expr: increase(weft_reloads_failed_total[15m]) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} refused a changed configuration, and goes on with the old one"
          todo: "`reload-failed` in its log names file, line and column, and `certificate-refused` the certificate. Mend that, then reload again: the node would not start with it."

      - alert: WeftCertificateEnds
        # certbot renews one of 90 days when 30 are left.
        expr: >
          weft_web_certificate_expiry_timestamp_seconds - time() < 10 * 86400 or
          weft_mqtt_certificate_expiry_timestamp_seconds - time() < 10 * 86400
        labels: { severity: ticket }
        annotations:
          summary: "the certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          todo: "`certbot renew --dry-run` says why it was not renewed. If it was, its files did not reach the node: `certificate-refused` in the node's log says why. Afterwards browsers and devices can't connect."

      - alert: WeftClientAuthorityEnds
        expr: (weft_mqtt_client_ca_expiry_timestamp_seconds > 0) - time() < 30 * 86400
        labels: { severity: ticket }
        annotations:
          summary: "an authority in mqtt.client_ca of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          todo: "Renew it, or remove it if no device needs it. Afterwards its devices cannot connect."

      - alert: WeftRevocationListEnds
        # Lower this for lists that are issued daily.
        expr: (weft_mqtt_crl_expiry_timestamp_seconds > 0) - time() < 2 * 86400
        labels: { severity: page }
        annotations:
          summary: "a revocation list of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          todo: "Put a new list into mqtt.client_ca. An expired one locks out all devices of its authority."

      - alert: WeftHandshakesFail
        expr: rate(weft_tls_handshakes_failed_total[5m]) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize }} TLS handshakes per second fail on {{ $labels.instance }}"
          todo: "`weftctl trace --past` shows the clients and the reasons."

  # One alert for each condition; see docs/operations/monitoring.md. `weftctl check cluster` prints
  # the details.
  - name: weft-conditions
    rules:
      - alert: WeftInboxNearlyFull
        expr: weft_condition{name="inbox-nearly-full"} == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "an inbox is nearly full on {{ $labels.instance }}"
          todo: "`inbox-nearly-full` in the log names the session. Start or speed up its client, or raise inbox_messages or inbox_bytes for its role in limits, and reload."

      - alert: WeftMessagesDropped
        # WeftInboxFull and WeftHintsDropped page for its two causes.
        expr: weft_condition{name="messages-dropped"} == 1
        labels: { severity: ticket }
        annotations:
          summary: "acknowledged messages are dropped on {{ $labels.instance }}"
          todo: "Find the sessions in the log events inbox-full and hints-dropped, bring their clients or nodes back or raise the limit, and resend what they need."

      - alert: WeftSessionsStranded
        expr: max by (job) (weft_condition{name="sessions-stranded"}) == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "durable sessions are stranded"
          todo: "`condition-raised` in the logs names the nodes. Keep the volumes of those nodes and start them again, or give the sessions up with `weftctl node remove NAME`."

      - alert: WeftSessionsLost
        expr: max by (job) (weft_condition{name="sessions-lost"}) == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "durable sessions were lost"
          todo: "`condition-raised` in the logs names the nodes. Start their node with its former files if those still exist; otherwise the clients must subscribe again, and their queued messages must be resent."

      - alert: WeftQuorumTooSmall
        expr: max by (job) (weft_condition{name="quorum-too-small"}) == 1
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "the write quorum is no majority"
          todo: "Raise writes.min_members as `weftctl cluster plan --nodes N` describes, or run `weftctl node remove NAME` for an absent node that is gone for good."

      - alert: WeftExpectTooHigh
        expr: max by (job) (weft_condition{name="expect-too-high"}) == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "the cluster has fewer nodes than expected"
          todo: "Start the missing nodes, or run `weftctl cluster expect N`. With majority writes or without shared.file, follow `weftctl cluster plan --nodes N`."

      - alert: WeftExpectTooLow
        expr: max by (job) (weft_condition{name="expect-too-low"}) == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "the cluster has more nodes than expected"
          todo: "Run `weftctl cluster expect N`. With majority writes or without shared.file, follow `weftctl cluster plan --nodes N`."

      - alert: WeftAuthHandlerMissing
        expr: max by (job) (weft_condition{name="auth-handler-missing"}) == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "an authentication handler is missing"
          todo: "Start the handler's program, preferably on two nodes, or remove its step from auth.chain."

      - alert: WeftLoginsRefused
        expr: max by (job) (weft_condition{name="logins-refused"}) == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "logins keep being refused for a temporary reason"
          todo: "Find the reason with `weftctl events --past`. Repair the authentication handlers, or add more if they are overloaded."

      - alert: WeftInboxQuotaNearlyFull
        expr: weft_condition{name="inbox-quota-nearly-full"} == 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "a tenant's inboxes are near its quota on {{ $labels.instance }}"
          todo: "`weftctl check cluster` names a session of the tenant. Start or speed up its clients, close its abandoned sessions, or raise inbox_bytes in quotas, and reload."

      - alert: WeftInboxMemoryNearlyFull
        expr: weft_condition{name="inbox-memory-nearly-full"} == 1
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "the memory for inboxes is nearly full on {{ $labels.instance }}"
          todo: "Start or speed up the clients with the longest inboxes, close abandoned sessions, raise memory.inboxes, or add nodes."

      - alert: WeftConfigInvalid
        # WeftReloadFailed reports the failure at once, but ends although the error remains.
        expr: weft_condition{name="config-invalid"} == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} may not start again with its configuration"
          todo: "`reload-failed` or `certificate-refused` in its log has the error. Correct it, and reload before you restart the node."

      - alert: WeftSafetySettingsDiffer
        expr: max by (job) (weft_condition{name="safety-settings-differ"}) == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "only some nodes have a safety setting"
          todo: "`weftctl check cluster --strict` names the setting. Give all nodes the same value. writes.min_members and sessions.safety take effect with a reload, and topics.file with a restart."

      - alert: WeftNodeTooOld
        expr: max by (job) (weft_condition{name="node-too-old"}) == 1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "a node's release is too old for this cluster"
          todo: "`weftctl check cluster` names the node and its version. Stop or upgrade it, because it may be serving clients apart from the others."

      - alert: WeftSmallerSide
        expr: max by (job) (weft_condition{name="smaller-side"}) == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "a node refuses conditional writes and appends"
          todo: "It has lost half of its cluster or more. Restore the connection, or start the lost nodes. For a machine that is gone for good, run `weftctl node remove NAME`."

  - name: weft-storage
    rules:
      - alert: WeftTopicsNotSaved
        expr: weft_topics_file_unsaved_seconds >= 60
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has not saved its topics for {{ $value | humanizeDuration }}"
          todo: "`topics-not-kept` in its log gives the cause. Free space or replace the disk, and do not restart all nodes until then."

      - alert: WeftTopicsFileSetAside
        expr: weft_topics_file_copies > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has set aside {{ $value }} damaged, changed or outdated topics files"
          todo: "Inspect the copies next to topics.file with `weftd --verify`, and check the disk. Delete them when no data is missing."

      - alert: WeftWritesUnreplicated
        expr: increase(weft_writes_unreplicated_total[5m]) > 0 and weft_members_expected > 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} acknowledges writes that no other node holds"
          todo: "Restore its peers or the network. Set writes.min_members to refuse such writes instead."

      - alert: WeftSessionsUnreplicated
        # A single node has no replicas. A cluster may leave `expect` at 1.
        expr: >
          weft_sessions_unreplicated > 0 and on (job, instance)
          (weft_members_expected > 1 or sum by (job, instance) (weft_members) > 1)
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} sessions on {{ $labels.instance }} have no replica"
          todo: "Their queued messages and wills would be lost with this node. Restore its peers or the network, and check that copies.number is not 0."

      - alert: WeftSessionsUnhosted
        expr: weft_sessions_unhosted > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} keeps {{ $value }} sessions that no node has room for"
          todo: "Their clients cannot connect. Add a node, or raise sessions.max."

      - alert: WeftNodeNearCapacity
        expr: weft_capacity_ratio > 0.8
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is at {{ $value | humanizePercentage }} of its capacity"
          todo: "Add a node and run weftctl node rebalance, or raise sessions.max and memory.inboxes."

      - alert: WeftInboxesNearLimit
        expr: weft_inbox_bytes / weft_inbox_limit_bytes > 0.8
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "inboxes use {{ $value | humanizePercentage }} of memory.inboxes on {{ $labels.instance }}"
          todo: "`weftctl session ls -o wide --sort '$Inbox'` lists the longest inboxes. Close abandoned sessions, or raise memory.inboxes. At the limit, acknowledged messages are dropped."

      - alert: WeftInboxFull
        # Dormant sessions do not count.
        expr: |
          increase(weft_emit_dropped_inbox_total[15m]) > 0
            unless weft_emit_dropped_inbox_total - weft_emit_dropped_dormant_total
              == weft_emit_dropped_inbox_total offset 15m - weft_emit_dropped_dormant_total offset 15m
            unless weft_emit_dropped_inbox_total == weft_emit_dropped_dormant_total
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} drops acknowledged messages because an inbox is full"
          todo: "`inbox-full` in its log names a session, and `weftctl session ls -o wide --sort '$Inbox'` lists the longest inboxes. Bring those clients back or close their sessions, or raise inbox_messages or inbox_bytes for their role in `limits`, or memory.inboxes."

      - alert: WeftHintsDropped
        expr: increase(weft_hints_dropped_total[15m]) > 0
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} drops acknowledged messages for sessions that were unreachable"
          todo: "`hints-dropped` in its log names the clients and the reason. Bring the lost nodes back, or raise the limit that it names."

      # A gap often follows a restart so closely that no scrape has seen the counter at 0.
      - alert: WeftHintGaps
        expr: weft_hint_gaps_total > 0 unless weft_hint_gaps_total == weft_hint_gaps_total offset 15m
        labels: { severity: ticket }
        annotations:
          summary: "durable sessions may have missed messages that {{ $labels.instance }} acknowledged"
          todo: "`hints-dropped` with messages=0 in its log names the clients and the reason. Resend what they need."

      - alert: WeftHistoryNearLimit
        expr: weft_history_bytes / weft_history_limit_bytes > 0.8
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "message histories use {{ $value | humanizePercentage }} of memory.history on {{ $labels.instance }}"
          todo: "Tighten the rules in `weftctl topic rules`, or raise memory.history on every node."

      - alert: WeftHistoryEvicted
        expr: |
          increase(weft_history_evicted_total[15m])
            + increase(weft_history_paths_forgotten_total[15m]) > 0
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} drops messages that retention rules should keep"
          todo: "memory.history is full. Raise it on every node, or tighten the rules of the busiest paths. Evicted messages can be recovered only from a backup."

  - name: weft-access
    rules:
      - alert: WeftJwksStale
        expr: weft_jwks_age_seconds > 3600
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has not fetched jwt.jwks_url for {{ $value | humanizeDuration }}"
          todo: "`jwks-failed` in its log gives the cause. The cached keys expire after 24 hours, and a restart discards them."

      - alert: WeftTokensDeferred
        expr: |
          increase(weft_tokens_deferred_total[5m]) > 0
            and increase(weft_jwks_fetches_failed_total[5m]) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} cannot verify tokens, because their signing key is unavailable"
          todo: "`jwks-failed` in its log gives the cause. Restore access to the identity provider; clients retry by themselves."

      - alert: WeftSessionsExpire
        expr: sum by (job) (rate(weft_sessions_expired_total[5m])) > 0.5
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize }} sessions per second end because their token expired"
          todo: "Clients do not refresh their tokens. Check the application's token endpoint, and `login-denied` in the logs."

      - alert: WeftGrantsSuspended
        expr: weft_grants_suspended == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} ignores all grants"
          todo: "It reaches fewer nodes than writes.min_members. Restore the missing nodes or the network; access then returns by itself."

      - alert: WeftGrantsNearLimit
        expr: weft_grant_bytes / weft_grant_limit_bytes > 0.8
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "grants use {{ $value | humanizePercentage }} of memory.grants on {{ $labels.instance }}"
          todo: "Raise memory.grants on every node. At the limit, only revocations succeed."

      - alert: WeftGrantWritesFail
        expr: |
          increase(weft_grant_writes_unconfirmed_total[5m])
            + increase(weft_grant_writes_refused_total[5m]) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "grant writes keep failing on {{ $labels.instance }}"
          todo: "The backend's errors name the node that does not confirm, or the limit. A revocation is guaranteed only once a retry succeeds."

      - alert: WeftPresenceLimited
        expr: sum by (job) (rate(weft_room_calls_refused_total[5m])) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize }} room calls per second are refused at a limit"
          todo: "The clients' LIMIT_REACHED errors name the limit. Enter fewer rooms, move fast-changing data to topics, or add nodes."

      - alert: WeftSessionsFull
        expr: weft_sessions >= weft_sessions_limit or increase(weft_sessions_refused_full_total[5m]) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} refuses new sessions at sessions.max"
          todo: "`sessions-full` in the logs counts the offline sessions. Close unused ones with `weftctl session close`, add nodes, or raise sessions.max."

      - alert: WeftCallsThrottled
        expr: sum by (job) (rate(weft_calls_over_limit_total[5m])) > 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanize }} calls per second exceed a rate limit"
          todo: "`over-limit` in the logs names the sessions. Fix those clients, or raise their role's entry in `limits`."

      - alert: WeftClientsRefused
        expr: |
          rate(weft_sessions_refused_address_total[5m])
            + rate(weft_sessions_refused_rate_total[5m]) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} refuses clients at its per-address limits"
          todo: "If a proxy hides client addresses, list it in web.proxies. Otherwise raise sessions.per_address or sessions.connects_per_address, or block the address."
