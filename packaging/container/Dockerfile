# Container image for Akasa. Run `npm run release -- deb` first, then from the repository root:
#   docker build -f packaging/container/Dockerfile -t akasa .
ARG BASE=debian:bookworm-slim
FROM $BASE
# An image that lacks the current etcd cannot run an existing cluster, so it is built only on request.
ARG WITHOUT_ETCD=false
# Akasa's package includes the current etcd. Debian's etcd 3.4 is for clusters that have not upgraded etcd yet.
# policy-rc.d keeps the packages from starting their services.
RUN --mount=type=bind,source=release,target=/release \
    useradd --system --user-group --uid 1883 --home-dir /var/lib/akasa --shell /usr/sbin/nologin akasa && \
    install -d -o akasa /var/cache/akasa && \
    printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d && \
    apt-get update && \
    apt-get install -y --no-install-recommends etcd-server /release/akasa_*_$(dpkg --print-architecture).deb && \
    if [ "$WITHOUT_ETCD" != true ] && ! ls /usr/lib/akasa/etcd-3.* >/dev/null 2>&1; then \
      echo "The package has no etcd. Build it with Go or, for a single node, add --build-arg WITHOUT_ETCD=true" >&2; \
      exit 1; \
    fi && \
    ln -s akasa-entry-point /usr/local/bin/akasa && \
    rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/log/*.log /var/log/apt /var/cache/ldconfig/aux-cache
COPY packaging/container/akasa.yaml /etc/akasa/akasa.yaml
COPY packaging/container/akasa.yaml /usr/share/akasa/container.yaml
COPY --chmod=755 packaging/container/entry-point.sh /usr/local/bin/akasa-entry-point
USER 1883:1883
# Warm the compile cache so that the container starts quickly even with a read-only file system.
ENV NODE_COMPILE_CACHE=/var/cache/akasa
# Use separate ports: the build may share the network of a host that already runs a broker.
RUN mkfifo /tmp/log && { \
      AKASA_AUTH_ENABLE=false AKASA_DATA_DIR=/tmp/data \
      AKASA_LISTENERS_MQTT_ADDR=127.0.0.1:0 AKASA_LISTENERS_HTTP_ADDR=127.0.0.1:0 \
      akasa start --config /etc/akasa/akasa.yaml >/tmp/log & \
    } && { timeout 300 grep -q 'listening.*listener=http' && kill $! && cat; } </tmp/log && wait $! && \
    rm -rf /tmp/data /tmp/log
WORKDIR /etc/akasa
VOLUME /var/lib/akasa
EXPOSE 1883
HEALTHCHECK --interval=30s --timeout=5s --start-period=10s \
    CMD ["akasa-entry-point", "health", "--config", "/etc/akasa/akasa.yaml"]
ENTRYPOINT ["akasa-entry-point"]
CMD ["start", "--config", "/etc/akasa/akasa.yaml"]
