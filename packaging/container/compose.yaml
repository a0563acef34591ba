# Three nodes and a load balancer on one machine, configured like the Helm chart. The first start
# creates the keys and the user `admin`; later starts keep them.
#
#     export WEFT_ADMIN_PASSWORD=$(openssl rand -hex 16)
#     docker compose -f packaging/container/compose.yaml up --build --detach
#     docker compose -f packaging/container/compose.yaml cp a:/keys/peers peers
#     echo $WEFT_ADMIN_PASSWORD |
#         weftctl -t 60s --server-key peers --user admin --password-file - check cluster --nodes 3
#
# The nodes listen on IPv4. On a network that has only IPv6, add WEFT_HOST: "::" and
# WEFT_WEB_HOST: "::" to their environment, and change `bind` in haproxy.cfg to `:::7310 v4v6`.
name: weft

x-container: &container
  image: weft
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  depends_on:
    keys: { condition: service_completed_successfully }
  restart: unless-stopped
  stop_grace_period: 60s # exceeds stop.delay plus drain.limit
  mem_limit: 2g

services:
  keys:
    <<: *container
    build: { context: ../.., dockerfile: packaging/container/Dockerfile }
    network_mode: none
    environment: { WEFT_ADMIN_PASSWORD: "${WEFT_ADMIN_PASSWORD:-}" }
    volumes: ["keys:/keys"]
    entrypoint: [sh, -ec]
    command:
      - |
        cd /keys
        [ ! -e secret/users ] || exit 0
        : "$${WEFT_ADMIN_PASSWORD:?set it to the password for the user admin}"
        rm -rf secret peers
        mkdir -m 700 secret peers
        for node in a b c; do weftctl key new $$node --folder secret; done
        mv secret/*.key peers
        umask 077
        printenv WEFT_ADMIN_PASSWORD | weftctl passwd admin --role admin >secret/users.new
        mv secret/users.new secret/users
  a:
    <<: *node
    environment: { WEFT_NAME: a, WEFT_SEEDS: "b,c", WEFT_CURVE_KEY_FILE: /keys/secret/a.key_secret }
    volumes:
      - ./weft.json:/etc/weft/weft.json:ro
      - keys:/keys:ro
      - { type: volume, source: a, target: /var/lib/weft } # "a:/var" would be a Windows drive
  b:
    <<: *node
    environment: { WEFT_NAME: b, WEFT_SEEDS: "a,c", WEFT_CURVE_KEY_FILE: /keys/secret/b.key_secret }
    volumes:
      - ./weft.json:/etc/weft/weft.json:ro
      - keys:/keys:ro
      - { type: volume, source: b, target: /var/lib/weft }
  c:
    <<: *node
    environment: { WEFT_NAME: c, WEFT_SEEDS: "a,b", WEFT_CURVE_KEY_FILE: /keys/secret/c.key_secret }
    volumes:
      - ./weft.json:/etc/weft/weft.json:ro
      - keys:/keys:ro
      - { type: volume, source: c, target: /var/lib/weft }
  balancer:
    image: haproxy:2.8
    restart: unless-stopped
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    ports: ["127.0.0.1:7310:7310"]
    depends_on:
      a: { condition: service_healthy }
      b: { condition: service_healthy }
      c: { condition: service_healthy }

volumes: { keys: {}, a: {}, b: {}, c: {} }
