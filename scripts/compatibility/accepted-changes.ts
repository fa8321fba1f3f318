const receiveMaximum = { "config.max_inflight_server: lost default 32768": "Paho Java could not publish with it" };

const handshakeTimeouts = Object.fromEntries(
  ["mqtts", "mqtts[]", "wss", "wss[]"].map((listener) => [
    `config.listeners.${listener}.handshake_timeout_seconds: lost default 10`,
    "slow devices could not finish their TLS handshakes",
  ]),
);

const httpHandshakeTimeout = {
  "config.listeners.http.handshake_timeout_seconds: lost default 10": "a longer timeout lets a burst of callers finish",
};

const webSocketPaths = Object.fromEntries(
  ["ws", "ws[]", "wss", "wss[]"].map((listener) => [
    `config.listeners.${listener}.path: lost default "/mqtt"`,
    "every path is accepted, including /mqtt",
  ]),
);

/**
 * Differences from a release that are accepted, each with its reason. The keys are the lines that the check reports.
 * See docs/reference/topics/compatibility.md before you add one.
 */
export const acceptedChanges: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "354b24a": {
    ...handshakeTimeouts,
    ...webSocketPaths,
    ...httpHandshakeTimeout,
    'config.authenticators[].password_file.format: lost default "akasa"': "d8ace9a0 detects the format",
    'config.acl.format: lost default "akasa"': "d8ace9a0 detects the format",
    "config.max_inflight_server: lost default 1024": "d8ace9a0 raised it",
    "config.max_sessions: lost default 1000000": "d8ace9a0 derives it from the available memory",
    "config.max_queued_bytes: lost default 1073741824": "d8ace9a0 derives it from the available memory",
    "config.max_retained_bytes: lost default 1073741824": "d8ace9a0 derives it from the available memory",
    'command akasa explain --address: lost default "127.0.0.1"': "the command applies the same default itself",
    "command akasa pub -p: lost default 1883": "the command applies it itself, unless TLS is used",
    "command akasa pub --port: lost default 1883": "the command applies it itself, unless TLS is used",
    "command akasa sub -p: lost default 1883": "the command applies it itself, unless TLS is used",
    "command akasa sub --port: lost default 1883": "the command applies it itself, unless TLS is used",
  },
  d8ace9a0: {
    ...receiveMaximum,
    ...handshakeTimeouts,
    ...webSocketPaths,
    ...httpHandshakeTimeout,
    'command akasa api-key --role: lost default "viewer"': "create applies the same default itself",
    "route POST /api/v1/messages body: now requires topic": "the single-message form is now documented",
    "route GET /api/v1/events 200: now requires handling type object": "the unchanged events now have a schema",
  },
  "690a1324": {
    ...receiveMaximum,
    ...handshakeTimeouts,
    ...webSocketPaths,
    ...httpHandshakeTimeout,
    ...Object.fromEntries(
      ["tenant", "url", "key", "cafile", "json"].map((flag) => [
        `command akasa tenants --${flag}: removed`,
        "list, the default subcommand, takes the flag",
      ]),
    ),
  },
  "4927181d": {
    ...receiveMaximum,
    ...handshakeTimeouts,
    ...webSocketPaths,
    ...httpHandshakeTimeout,
  },
  cb751d19: {
    ...webSocketPaths,
    ...httpHandshakeTimeout,
  },
  d57727ec: {
    'command akasa ca renew --key-type: lost default "ecdsa"': "a renewal gave an RSA device a key that it cannot use",
    "command akasa ca renew --days: lost default 3650": "a renewal extended a short lifetime to ten years",
  },
};
