# The manual as a static site with search: `mkdocs build` writes build/site, `mkdocs serve` previews
# it. The pages are plain Markdown, and the site loads nothing from other hosts.
site_name: weft
site_description: A clustered real-time messaging server
site_dir: build/site
theme:
  name: material
  font: false
  features: [search.highlight, navigation.top]
plugins: [search]
markdown_extensions:
  - toc: {permalink: true}
nav:
  - Home: README.md
  - Installation: install.md
  - Migrating: migrating.md
  - Tutorials:
      - Web page: tutorials/web-page.md
      - Service: tutorials/service.md
      - Cluster: tutorials/cluster.md
      - MQTT: tutorials/mqtt.md
  - Concepts:
      - concepts/overview.md
      - concepts/membership.md
      - concepts/request-reply.md
      - concepts/workers.md
      - concepts/streaming.md
      - concepts/sessions.md
      - concepts/session-control.md
      - concepts/broadcasts.md
      - concepts/scaling.md
      - concepts/failures.md
      - concepts/choosing.md
      - concepts/topics.md
      - concepts/messages.md
      - concepts/emit.md
      - concepts/durable-sessions.md
      - concepts/presence.md
      - concepts/backpressure.md
  - Guides:
      - guides/javascript.md
      - guides/typescript.md
      - guides/react.md
      - guides/python.md
      - guides/python-sync.md
      - guides/clients.md
      - guides/testing.md
      - guides/c.md
      - guides/http-api.md
      - guides/mqtt.md
      - guides/devices.md
      - guides/fleet.md
      - guides/accounts.md
      - guides/bridge.md
      - guides/mqtt-migration.md
      - guides/webhooks.md
      - guides/archive.md
      - guides/multi-tenancy.md
      - guides/opentelemetry.md
      - guides/load-testing.md
  - Operations:
      - operations/deployment.md
      - operations/production-checklist.md
      - operations/scaling.md
      - operations/load-balancing.md
      - operations/encryption.md
      - operations/authentication.md
      - operations/authorization.md
      - operations/rate-limiting.md
      - operations/shared-configuration.md
      - operations/persistence.md
      - operations/monitoring.md
      - operations/upgrading.md
      - operations/tracing.md
      - operations/troubleshooting.md
  - Reference:
      - reference/configuration.md
      - reference/cli.md
      - reference/weftctl-scripting.md
      - reference/metrics.md
      - reference/log-events.md
      - reference/guarantees.md
      - reference/delivery.md
      - reference/sessions.md
      - reference/clients.md
      - reference/mqtt.md
      - reference/weftbench.md
      - reference/security.md
      - reference/limits.md
      - reference/known-limitations.md
      - reference/errors.md
      - reference/filters.md
      - reference/benchmarks.md
      - Client protocol:
          - reference/protocol/framing.md
          - reference/protocol/sessions.md
          - reference/protocol/connecting.md
          - reference/protocol/requests.md
          - reference/protocol/topics.md
          - reference/protocol/emit.md
          - reference/protocol/login.md
          - reference/protocol/control.md
          - reference/protocol/grants.md
          - reference/protocol/checklist.md
  - Internals:
      - internals/architecture.md
      - internals/membership.md
      - internals/replication.md
      - internals/sessions.md
      - internals/emit.md
      - internals/named-sessions.md
      - internals/testing.md
      - internals/node-protocol.md
      - internals/workarounds.md
