#!/bin/sh
# Runs akasa. A container that has neither its own configuration file nor AKASA_AUTH_ENABLE admits only the users that
# an operator adds, and serves the dashboard. It has no default password: `akasa dashboard` prints a login link.
config=/etc/akasa/akasa.yaml
# A broker without the image's public listener needs no decision about authentication, and keeps its defaults.
case "${AKASA_LISTENERS_MQTT+replaced}:${AKASA_LISTENERS_MQTT_ADDR-}" in
replaced:* | :127.* | :localhost:* | ":[::1]":* | :unix:*) exec akasa "$@" ;;
esac
case "$*" in
*" $config")
  if [ -z "${AKASA_AUTH_ENABLE+set}" ] && cmp -s "$config" /usr/share/akasa/container.yaml; then
    export AKASA_AUTH_ENABLE=true AKASA_MANAGED_FILES="${AKASA_MANAGED_FILES:-true}"
    if [ -z "${AKASA_LISTENERS_HTTP+set}${AKASA_LISTENERS_HTTP_ADDR+set}" ]; then
      # A published port cannot reach the container's loopback address. Publish this port only on the host's.
      export AKASA_LISTENERS_HTTP_ADDR=0.0.0.0:8881
      export AKASA_LISTENERS_HTTP_ALLOW_PLAINTEXT="${AKASA_LISTENERS_HTTP_ALLOW_PLAINTEXT:-true}"
    fi
  fi
  ;;
esac
exec akasa "$@"
