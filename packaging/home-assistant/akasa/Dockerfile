FROM debian:bookworm-slim
COPY akasa.deb /
RUN apt-get update && apt-get install -y --no-install-recommends /akasa.deb && rm -rf /akasa.deb /var/lib/apt/lists/*
COPY run.sh prepare.mjs announce.mjs users.mjs /opt/
CMD ["/opt/run.sh"]
