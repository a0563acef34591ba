# Generated from packaging/helm with its default values by tests/install/chart.py. Do not edit.
# Create the keys as packaging/helm/README.md describes, then:
#
#     kubectl apply -f packaging/container/kubernetes.yaml
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "weft"
  labels:
    app.kubernetes.io/name: weft
    app.kubernetes.io/instance: "weft"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: weft
      app.kubernetes.io/instance: "weft"
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: "weft"
  labels:
    app.kubernetes.io/name: weft
    app.kubernetes.io/instance: "weft"
data:
  weft.json: |
    {
      "auth": {
        "chain": [
          "users"
        ],
        "users_file": "/keys/secret/users"
      },
      "curve": {
        "clients": "any",
        "group_reads_key": true,
        "peers": "/keys/peers"
      },
      "drain": {
        "limit": "25s"
      },
      "expect": 3,
      "host": "0.0.0.0",
      "memory": {
        "copies": "128MiB",
        "grants": "64MiB",
        "history": "128MiB",
        "inboxes": "128MiB",
        "properties": "64MiB",
        "queues": "256MiB",
        "topics": "256MiB"
      },
      "permissions": {
        "admin": [
          "*"
        ]
      },
      "shared": {
        "file": "/var/lib/weft/shared"
      },
      "stop": {
        "delay": "5s"
      },
      "topics": {
        "file": "/var/lib/weft/topics"
      },
      "web": {
        "host": "0.0.0.0"
      },
      "writes": {
        "min_members": 2
      }
    }
---
# Resolves to all nodes, including those that are not ready: they become ready by joining.
apiVersion: v1
kind: Service
metadata:
  name: weft-nodes
  labels:
    app.kubernetes.io/name: weft
    app.kubernetes.io/instance: "weft"
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: weft
    app.kubernetes.io/instance: "weft"
  ports:
    - { name: gossip, port: 7311 }
    - { name: forward, port: 7312 }
    - { name: http, port: 8310 }
---
# Clients connect here.
apiVersion: v1
kind: Service
metadata:
  name: "weft"
  labels:
    app.kubernetes.io/name: weft
    app.kubernetes.io/instance: "weft"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: weft
    app.kubernetes.io/instance: "weft"
  ports:
    - { name: clients, port: 7310 }
    - { name: http, port: 8310 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "weft"
  labels:
    app.kubernetes.io/name: weft
    app.kubernetes.io/instance: "weft"
spec:
  serviceName: weft-nodes
  replicas: 3
  podManagementPolicy: Parallel # no node is ready before it has met others
  selector:
    matchLabels:
      app.kubernetes.io/name: weft
      app.kubernetes.io/instance: "weft"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: weft
        app.kubernetes.io/instance: "weft"
      annotations:
        checksum/config: "019d6c4a62655dcbe2f854532565ff565380ac4c9791e6b0cbee1d57e42b7e46"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # stop.delay and drain.limit, plus 30 s to leave the cluster and write the files.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 7310
        runAsGroup: 7310
        fsGroup: 7310
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: weft
                    app.kubernetes.io/instance: "weft"
      initContainers:
        # fsGroup can make the data files group-accessible, and weftd refuses such files.
        - name: file-modes
          image: "weft:latest"
          imagePullPolicy: IfNotPresent
          command: [find, /var/lib/weft, -maxdepth, "1", -type, f, -exec, chmod, "600", "{}", "+"]
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/weft }
      containers:
        - name: weftd
          image: "weft:latest"
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -c
            - |
              case "$POD_IP" in *:*)
                export WEFT_HOST="${WEFT_HOST:-::}"
                export WEFT_WEB_HOST="${WEFT_WEB_HOST:-::}"
              esac
              exec weftd -c /etc/weft/weft.json
          env:
            - name: WEFT_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: WEFT_ADVERTISE
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: WEFT_SEEDS
              value: weft-nodes
            - name: WEFT_CURVE_KEY_FILE
              value: /keys/secret/$(WEFT_NAME).key_secret
            - name: WEFT_SERVER_KEY
              value: /keys/peers
            - name: WEFT_MEMORY_HINTS
              value: 64MiB
            - name: WEFT_MEMORY_SUBSCRIPTIONS
              value: 256MiB
            - name: WEFT_RELOAD_INTERVAL
              value: 10s
          ports:
            - { name: clients, containerPort: 7310 }
            - { name: gossip, containerPort: 7311 }
            - { name: forward, containerPort: 7312 }
            - { name: http, containerPort: 8310 }
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
          startupProbe: # allows ten minutes for reading the topics file
            httpGet: { path: /healthz, port: http }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/weft }
            - { name: config, mountPath: /etc/weft, readOnly: true }
            - { name: secret, mountPath: /keys/secret, readOnly: true }
            - { name: peers, mountPath: /keys/peers, readOnly: true }
      volumes: # the mode 288 is 0440
        - name: config
          configMap: { name: "weft" }
        - name: secret
          secret: { secretName: "weft", defaultMode: 288 }
        - name: peers
          configMap: { name: "weft-peers" }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: "5Gi" }
