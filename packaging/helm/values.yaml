# Settings of the chart. README.md has the installation commands.

# The name of all objects. Nodes are named NAME-0, NAME-1 and so on. Default: the release name.
fullnameOverride: ""
# The size without autoscaling. With three or more nodes, writes require a majority.
replicas: 3
# With `majority`, writes and messages to durable sessions are acknowledged only when most nodes
# have them on disk. It requires 3 to 7 replicas, and no autoscaling.
safety: available
# Requires keys.clusterKey. Writes then require only config.writes.min_members nodes, by default 1.
autoscaling:
  enabled: false
  minReplicas: 3
  maxReplicas: 8
  metrics: [] # of the HorizontalPodAutoscaler; default: 60% of the requested CPU
  behavior: {} # default: scales down after 15 minutes, by one pod per minute
# Starts the pods without weftd, so that a backup can be restored onto their volumes.
maintenance: false

image:
  repository: weft # built from packaging/container/Dockerfile
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

keys:
  # An existing Secret, mounted at /keys/secret, with the secret keys and the file `users`. Settings
  # in `config`, such as jwt.keys, can name its other files. Default: NAME.
  secret: ""
  # With KEY, all nodes use the Secret's KEY.key_secret. Otherwise each needs its NODE.key_secret.
  clusterKey: ""
  # With KEY, nodes present KEY.key_secret to clients. Default: the node's or the cluster's key.
  # weftctl in the pods needs the public KEY.key of a shared key in the Secret too.
  serverKey: ""
  # An existing ConfigMap with NODE.key for each node. Default: NAME-peers, or none with clusterKey.
  peers: ""

# Settings of weftd as nested objects. They override those that the chart generates. Helm sorts
# the keys of objects, so write `quotas` as a list: [{ role: member, sessions: 100 }].
config:
  # Running pods reload this section before an upgrade replaces them, and would admit anonymous
  # clients instead of users if their release does not derive the chain.
  auth: { chain: [users] }
  permissions: { admin: ["*"] }
  # These budgets fit into resources.limits.memory as long as only some of them are full. The bound
  # in docs/reference/limits.md, for all at once, is 2.6 GiB plus connections and sessions.
  memory:
    queues: 256MiB
    inboxes: 128MiB
    properties: 64MiB
    topics: 256MiB
    history: 128MiB
    grants: 64MiB
    copies: 128MiB

# Further environment variables of weftd, as in a pod specification. They replace the chart's own of
# the same name, and WEFT_ variables override `config`.
extraEnv: []

# The web port always serves health checks. It accepts WebSocket sessions and HTTP API calls only
# if they are encrypted, which requires tlsSecret or proxies.
web:
  tlsSecret: "" # a Secret of type kubernetes.io/tls, with which the nodes terminate TLS
  proxies: [] # addresses or networks of the proxies that terminate TLS
  names: [] # host names in URLs, besides those of the Service and the Ingress

# Either value enables MQTT. Further settings, such as client_ca, go into config.mqtt.
mqtt:
  tlsSecret: "" # a Secret of type kubernetes.io/tls; opens port 8883
  proxies: [] # load balancers that send the PROXY header; opens the unencrypted port 1883

service:
  type: ClusterIP
  annotations: {}
  # Restricts the Service to some of clients, http, mqtt and mqtts. NAME-internal then has all.
  ports: []

# Closes the gossip and forward ports to all but the nodes.
networkPolicy:
  enabled: false
  from: [] # NetworkPolicy peers that may reach the other ports, including Prometheus; default: all

# Routes /weft, /weft.js and /api. Requires the ingress controller's network in web.proxies.
ingress:
  enabled: false
  mqtt: false # enables MQTT over WebSocket, at /mqtt
  className: ""
  host: ""
  tlsSecret: "" # default: the controller's certificate
  annotations: {}

# For the Prometheus operator. Requires a metrics token in the file `tokens` of keys.secret.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  tlsConfig: {} # required with web.tlsSecret, such as { serverName: live.example.org }

# One volume per node for topics and the shared configuration. Compaction needs up to three times
# the size of the data.
persistence:
  size: 5Gi
  storageClass: "" # default: the cluster's default class

# There is no CPU limit, because peers suspect a throttled node of having failed.
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 2Gi }

shutdown:
  delaySeconds: 5 # for load balancers to detect that the node is not ready
  drainSeconds: 25 # for clients to move to other nodes

# Of the StatefulSet. With { type: OnDelete }, an upgrade restarts no pod, so that
# examples/rolling-restart.sh can. Default: Kubernetes' rolling update.
updateStrategy: {}

# Spreads the pods over zones, and sets each node's `zone`, so that sessions have their replicas in
# other zones. Kubernetes gives pods the label from 1.35 on; before, an admission webhook must.
zones:
  enabled: false
  label: topology.kubernetes.io/zone # of machines and pods
  spread: preferred # or required; topologySpreadConstraints replaces this

# Whether separate machines for the nodes are `preferred` or `required`. `affinity` replaces this.
antiAffinity: preferred
affinity: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
podAnnotations: {}
podLabels: {}

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1
