# A single broker. In a fresh clone, run `npm ci && npm run release -- deb` to build the package for the image,
# then `docker compose up`. Local clients connect to port 1883 without a password.
services:
  akasa:
    image: akasa
    build: { context: ../.., dockerfile: packaging/container/Dockerfile, args: { WITHOUT_ETCD: "true" } }
    # Use the local image if it exists, otherwise build it. Never pull from a registry.
    pull_policy: never
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      # Remove this variable to require passwords and to serve the dashboard; see docs/guide/service.md. Do that before
      # you remove "127.0.0.1:" from the MQTT port. For the dashboard, also publish "127.0.0.1:8881:8881".
      AKASA_AUTH_ENABLE: "false"
    ports: ["127.0.0.1:1883:1883"]
    volumes: ["data:/var/lib/akasa"]

volumes:
  data:
