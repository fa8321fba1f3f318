#!/bin/sh
# The entry point of the image, and its `akasa` command, so that `docker exec` sees the configuration of the broker.
# While no file is mounted over the image's configuration, that configuration stands for:
#   1. the file that `akasa init` has written to the data volume, or else
#   2. itself with authentication and the dashboard, unless AKASA_AUTH_ENABLE is set. There is no default password:
#      `akasa dashboard` prints a login link.
program=/usr/bin/akasa
config=/etc/akasa/akasa.yaml
data=${AKASA_DATA_DIR:-/var/lib/akasa}
initialized=$data/managed/akasa.yaml
cmp -s "$config" /usr/share/akasa/container.yaml || exec "$program" "$@"

add_defaults() {
  [ -z "${AKASA_AUTH_ENABLE+set}" ] || return
  # A broker without the image's public listener needs no decision about authentication, and keeps its defaults.
  case "${AKASA_LISTENERS_MQTT+replaced}:${AKASA_LISTENERS_MQTT_ADDR-}" in
  replaced:* | :127.* | :localhost:* | ":[::1]":* | :unix:*) return ;;
  esac
  export AKASA_AUTH_ENABLE=true AKASA_MANAGED_FILES="${AKASA_MANAGED_FILES:-true}"
  if [ -z "${AKASA_LISTENERS_HTTP+set}${AKASA_LISTENERS_HTTP_ADDR+set}" ]; then
    # A published port cannot reach the container's loopback address. Publish this port only on the host's.
    export AKASA_LISTENERS_HTTP_ADDR=0.0.0.0:8881
    export AKASA_LISTENERS_HTTP_ALLOW_PLAINTEXT="${AKASA_LISTENERS_HTTP_ALLOW_PLAINTEXT:-true}"
  fi
}

# Prints the configuration file of the running broker, or nothing.
running_config() {
  sed -n 's/.*"configFile":"\([^"]*\)".*/\1/p' "$data/control.key" 2>/dev/null
}

if [ "${1-}" = init ]; then
  # The caller has chosen another place for the file, or the broker uses another file, as in the Helm chart.
  for word; do
    case "$word" in -o* | --output | --output=* | -h | --help) exec "$program" "$@" ;; esac
  done
  [ akasa.yaml -ef "$config" ] || exec "$program" "$@"
  case "$(running_config)" in "" | "$config" | "$initialized") ;; *) exec "$program" "$@" ;; esac
  if [ "${AKASA_AUTH_ENABLE:-true}" != true ]; then
    echo "akasa: AKASA_AUTH_ENABLE would disable the passwords of the new configuration; remove that variable first" >&2
    exit 64
  fi
  shift
  # The container is the service.
  for word; do
    shift
    [ "$word" = --service ] || set -- "$@" "$word"
  done
  (umask 077 && mkdir -p "$data/managed") && "$program" init --output "$initialized" --data-dir "$data" "$@" || exit
  echo "The container uses this configuration from its next start. Publish its TLS ports, such as -p 8883:8883." >&2
  exit
fi

# Between `akasa init` and the restart, the health check must still probe the old listeners.
if [ "${1-}" = health ] && [ "$(running_config)" = "$config" ]; then
  initialized=
  case " $*" in *" -c"* | *" --config"*) ;; *) set -- "$@" --config "$config" ;; esac
fi

for word; do
  shift
  case "$word" in --config=*) flag=--config= ;; -c?*) flag=-c ;; *) flag= ;; esac
  # Any other argument, such as a payload, is data.
  case "${flag:-${previous-}}" in
  check-config | --config | --config= | -c)
    if [ "${word#"$flag"}" -ef "$config" ]; then
      if [ -e "$initialized" ]; then word=$flag$initialized; else add_defaults; fi
    fi
    ;;
  esac
  previous=$word
  set -- "$@" "$word"
done
exec "$program" "$@"
