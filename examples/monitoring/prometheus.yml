# Prometheus reads the metrics of all nodes, and tries the alerts.
#
#     prometheus --config.file prometheus.yml --web.listen-address 127.0.0.1:9090

global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: weft
    static_configs:
      - targets: ["127.0.0.1:8310"] # the web port of each node
    # Nodes from `weftctl init` need the following lines. Copy ca.crt and metrics-token from its
    # directory `admin` next to this file, and replace live.example.org with your --dns-name.
    # scheme: https
    # tls_config:
    #   ca_file: ca.crt
    #   server_name: live.example.org # the certificate does not list nodes that were added later
    # Every node that requires logins names the paths of its handlers only to a reader with a token
    # from its web.token_file.
    # authorization:
    #   credentials_file: metrics-token
