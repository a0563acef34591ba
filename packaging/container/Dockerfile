# An image with the package `weft` alone. From the top folder of the sources:
#
#     DOCKER_BUILDKIT=1 docker build -t weft -f packaging/container/Dockerfile .
#     docker run --rm weft                                          # a node by itself
#     docker run -v "$PWD/weft.json:/etc/weft/weft.json" weft       # with a configuration

FROM mambaorg/micromamba:debian12-slim AS build
USER root
WORKDIR /weft
COPY . .
RUN packaging/toolchain.sh /toolchain && PATH=/toolchain/bin:$PATH packaging/build.sh

# libcurl and the CA certificates are for jwt.jwks_url. New volumes inherit the owner of their
# directory in the image.
FROM debian:12-slim
RUN --mount=type=bind,from=build,source=/weft/build/release/packages,target=/packages \
    apt-get update && \
    apt-get install -y --no-install-recommends /packages/weft_*.deb libcurl4 ca-certificates && \
    rm -rf /var/lib/apt/lists/* && \
    install -d -o 7310 -g 7310 -m 700 /var/lib/weft /keys
USER 7310:7310
# For a configuration that does not set topics.file.
ENV STATE_DIRECTORY=/var/lib/weft
VOLUME /var/lib/weft
# Clients, nodes (two ports), HTTP (health checks, metrics, the dashboard), and MQTT without and with
# TLS if the configuration enables it.
EXPOSE 7310 7311 7312 8310 1883 8883
# The node has 5 s to answer. Docker's own timeout includes starting the check, which can take
# longer than that on a busy machine.
HEALTHCHECK --interval=10s --timeout=30s --start-period=30s CMD ["/bin/bash", "-c", "\
    exec 3<>/dev/tcp/127.0.0.1/8310 && \
    printf 'GET /healthz HTTP/1.1\\r\\nHost: localhost\\r\\nConnection: close\\r\\n\\r\\n' >&3 && \
    timeout 5 grep -q '^HTTP/1.1 200' <&3"]
ENTRYPOINT ["weftd"]
CMD ["-c", "/etc/weft/weft.json"]
