/** Process-wide keys: storage, shards, telemetry and logging. */
export const processKeys = {
  node_id: {
    type: "string",
    pattern: "^[A-Za-z0-9._-]{1,64}$",
    expects: "1 to 64 letters, digits, dots, hyphens or underscores",
    default: "akasa",
    description: "Name of this broker in logs and metrics.",
  },
  durability: {
    anyOf: [
      { enum: ["local", "quorum", "interval", "memory"] },
      {
        type: "array",
        items: {
          type: "object",
          properties: { filter: { type: "string" }, level: { enum: ["local", "quorum", "interval", "memory"] } },
          required: ["filter", "level"],
          additionalProperties: false,
        },
      },
    ],
    expects: "local, quorum, interval, memory, or a list of {filter, level}",
    default: "local",
    description: [
      "What an acknowledgement guarantees. local: sessions, queued and retained messages survive a restart,",
      "including kill -9 and power failures. quorum: the same in a cluster, where they also survive the loss of a",
      "machine. interval: they are written every flush_interval_seconds, and a crash loses the changes since then.",
      "memory: they are lost when the process ends. Or a list of {filter: ..., level: ...}: the first filter that",
      "matches the topic of a message decides, and local (or quorum) applies if none does.",
    ],
  },
  flush_interval_seconds: {
    type: "integer",
    minimum: 1,
    maximum: 86400,
    default: 300,
    unit: "seconds",
    description: [
      "With durability interval, the longest time until a change is on disk. A crash or power failure loses the",
      "changes of this time, even acknowledged ones.",
    ],
  },
  data_dir: {
    type: "string",
    pattern: "^[^\\0]+$",
    expects: "a path",
    default: "./akasa-data",
    description: [
      "Directory of the durable store. Only one process can use it at a time. With durability memory, only",
      "managed_files and acme use it.",
    ],
  },
  relative_paths: {
    type: "string",
    enum: ["working_directory", "config_file"],
    default: "working_directory",
    description: [
      "Where data_dir and the relative paths of files in this configuration start. config_file: at the folder of this",
      "file instead of the working directory, so that the folder can be moved.",
    ],
  },
  managed_files: {
    type: "boolean",
    default: false,
    description: [
      "Keep users, access rules, bans, API keys, dashboard logins, flows and rules in data_dir/managed, unless their own",
      "keys name another place. True for `akasa start` without a configuration file. See docs/guide/configuration.md.",
    ],
  },
  anonymous_file: {
    type: ["string", "null"],
    default: null,
    description: [
      "File with the word allow or deny, which the dashboard and `akasa users anonymous` change. While it says allow,",
      "clients that no authenticator knows connect anonymously although auth.enable is true. null: no such file.",
    ],
  },
  flows_dir: {
    type: ["string", "null"],
    default: null,
    description: [
      "Directory with the flows that write messages to databases and other servers, relative to this file. null: none. See",
      "docs/guide/flows.md.",
    ],
  },
  rules_dir: {
    type: ["string", "null"],
    default: null,
    description: [
      "Directory with one YAML file per rule, relative to this file. The rules run after `hooks`, in the order of their",
      "names. The API and the dashboard create rules here. null: none. See docs/guide/rules.md.",
    ],
  },
  api_offers: {
    type: "array",
    items: {
      type: "object",
      description: "One offer.",
      properties: {
        env: { type: ["string", "null"], default: null, description: "Name of an environment variable." },
        path: {
          type: ["string", "null"],
          pattern: "^[^\\0]+$",
          expects: "a path",
          default: null,
          description: "A file, or a directory with everything in it, relative to flows_dir.",
        },
        hosts: {
          type: "array",
          items: { type: "string", description: "A host, host:port, or the path of a Unix socket." },
          default: [],
          description: "The servers that may receive it. Not needed for CA certificates and output directories.",
        },
      },
      additionalProperties: false,
    },
    default: [],
    description: [
      "Environment variables and local paths that a connection may use if it is created or changed through the API. See",
      "docs/guide/flows-api.md.",
    ],
  },
  shards: {
    anyOf: [{ enum: ["auto"] }, { type: "integer", minimum: 1, maximum: 64 }],
    expects: "auto, or an integer from 1 to 64",
    default: 1,
    description: [
      "Number of event loops that share the work, each in its own thread. auto: one per CPU core, as far as",
      "memory allows. See docs/guide/shards.md.",
    ],
  },
  transport: {
    enum: ["auto", "io_uring", "epoll", "node"],
    default: "auto",
    description: [
      "I/O backend of the MQTT listeners: auto (the best that this system supports), io_uring, epoll or node.",
      "See docs/reference/topics/transport.md.",
    ],
  },
  gather_microseconds: {
    type: "integer",
    minimum: 0,
    maximum: 1000,
    default: 200,
    unit: "microseconds",
    description: [
      "Maximum time to wait for more messages in order to process them as a batch, while the broker is busy for more",
      "than 70 % of the time. Saves CPU time and adds a little latency. 0: off.",
    ],
  },
  sys_interval_seconds: {
    type: "integer",
    minimum: 0,
    maximum: 86_400,
    default: 10,
    unit: "seconds",
    description: [
      "How often changed statistics are published to $SYS/broker/..., as retained messages with mosquitto's topic",
      "names. 0: never.",
    ],
  },
  otlp_url: {
    type: ["string", "null"],
    pattern: "^https?://[^@\\s]+$",
    expects: "an http or https URL without credentials",
    secret: true,
    default: null,
    description: [
      "OTLP/HTTP endpoint for metrics, such as http://127.0.0.1:4318/v1/metrics. They are sent as",
      "JSON. null: nowhere.",
    ],
  },
  otlp_interval_seconds: {
    type: "integer",
    minimum: 1,
    maximum: 3600,
    default: 60,
    unit: "seconds",
    description: "How often metrics are sent to otlp_url.",
  },
  otlp_traces_url: {
    type: ["string", "null"],
    pattern: "^https?://[^@\\s]+$",
    expects: "an http or https URL without credentials",
    secret: true,
    default: null,
    description: [
      "OTLP/HTTP endpoint for traces, such as http://127.0.0.1:4318/v1/traces. A message is traced if it has a",
      "traceparent User Property with the sampled flag. null: no tracing.",
    ],
  },
  otlp_headers: {
    type: ["object", "null"],
    additionalProperties: {
      type: "string",
      pattern: "^[ -~]*$",
      expects: "printable ASCII text",
      secret: true,
      description: "Header value.",
    },
    secret: true,
    default: null,
    description: "HTTP headers of requests to otlp_url and otlp_traces_url, by name, such as authorization.",
  },
  shutdown_timeout_seconds: {
    type: "integer",
    minimum: 0,
    maximum: 3600,
    default: 4,
    unit: "seconds",
    description: "Shutdown timeout. Connections that are still open when it expires are closed.",
  },
  log_level: {
    enum: ["debug", "info", "warn", "error"],
    default: "info",
    description: "Minimum severity of log entries.",
  },
  log_connections: {
    type: "boolean",
    default: false,
    description: [
      "Log connects and disconnects at level info instead of debug. Each shard logs bursts of up to 200 entries,",
      "then 10 per second, and counts the rest.",
    ],
  },
  log_format: {
    enum: ["text", "json"],
    default: "text",
    description: "text (human-readable) or json (one object per line, for log collectors).",
  },
  log_to: {
    type: "string",
    pattern:
      "^(stdout|syslog|syslog://(\\[[0-9A-Fa-f:.]+\\]|[^\\s/:\\[\\]]+)(:\\d{1,5})?|syslog:///\\S+|(?!syslog:)[^\\0]*[./][^\\0]*)$",
    expects: "stdout, syslog, syslog://HOST:PORT, or the path of a file (such as ./akasa.log)",
    default: "stdout",
    description: [
      "Log destination: stdout; syslog (the local daemon); syslog://HOST:PORT (RFC 5424 over UDP); or a file,",
      "which is reopened on SIGHUP. See docs/guide/service.md.",
    ],
  },
  max_log_file_bytes: {
    type: "integer",
    minimum: 0,
    maximum: 1099511627776,
    default: 104857600,
    unit: "bytes",
    description: [
      "Size at which the log file is rotated: it is renamed with the suffix `.1`, and the previous `.1` file is",
      "deleted. 0: no rotation, for use with logrotate.",
    ],
  },
} as const;
