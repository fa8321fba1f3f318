/**
 * Classifies every option of mosquitto.conf in mosquitto 2.0 and 2.1. An option that is missing from this table is
 * treated as a restriction of the whole broker.
 */

/**
 * The part of the configuration that an option applies to. `security` is the current listener with
 * `per_listener_settings true`, and otherwise all listeners. `plugin` is the plugin that was loaded last.
 */
export type OptionScope = "global" | "listener" | "security" | "bridge" | "plugin";

interface OptionBase {
  readonly scope: OptionScope;
}

/** Akasa has an equivalent. The converter reports values that it cannot express. */
interface Translated extends OptionBase {
  readonly kind: "translated";
  /** The valid values. Default: any non-empty text. */
  readonly syntax?: RegExp;
}

/** Ignoring the option grants nothing. */
interface Harmless extends OptionBase {
  readonly kind: "harmless";
  /** Printed unless the value is `false` or `0`. */
  readonly note?: string;
}

/** Ignoring the option would grant more than mosquitto does. */
interface Restricting extends OptionBase {
  readonly kind: "restricting";
  readonly consequence: string;
  /** Values that restrict nothing. */
  readonly neutral?: RegExp;
}

/** How the import treats an option. */
export type OptionClass = Translated | Harmless | Restricting;

const boolean = /^(true|false|1|0)$/i;
const integer = /^[-+]?\d+$/;
const off = /^(false|0)$/i;
const on = /^(true|1)$/i;

function translated(scope: OptionScope, syntax?: RegExp): OptionClass {
  return { kind: "translated", scope, ...(syntax === undefined ? {} : { syntax }) };
}

function harmless(scope: OptionScope, note?: string): OptionClass {
  return { kind: "harmless", scope, ...(note === undefined ? {} : { note }) };
}

function restricting(scope: OptionScope, consequence: string, neutral?: RegExp): OptionClass {
  return { kind: "restricting", scope, consequence, ...(neutral === undefined ? {} : { neutral }) };
}

const generatedIds = "client identifiers that Akasa assigns do not get this prefix";
const engineKeys = "Akasa reads private keys from PEM files only, so the key would not be protected by the engine";
const bridgeCiphers = "the bridge could use ciphers that this list excludes";
const bridgePsk = "flows do not support TLS-PSK, so the remote broker would not be authenticated by the key";

/** All options, by name. `plugin_opt_*` stands for every option with that prefix, or with `auth_opt_`. */
export const mosquittoOptions: ReadonlyMap<string, OptionClass> = new Map(
  Object.entries({
    // Authentication and access control.
    per_listener_settings: translated("global", boolean),
    allow_anonymous: translated("security", boolean),
    password_file: translated("security"),
    acl_file: translated("security"),
    clientid_prefixes: translated("global"),
    allow_zero_length_clientid: translated("security", boolean),
    auto_id_prefix: harmless("security", generatedIds),
    psk_file: translated("security"),
    check_retain_source: translated("global", boolean),
    enable_control_api: harmless("global", "Akasa has no $CONTROL topics; use its HTTP API"),

    // Plugins. Any plugin that does not ship with mosquitto is a restriction, except for mosquitto-go-auth.
    plugin: translated("security"),
    auth_plugin: translated("security"),
    global_plugin: translated("global"),
    plugin_load: translated("global"),
    plugin_use: translated("listener"),
    "plugin_opt_*": translated("plugin"),
    auth_plugin_deny_special_chars: harmless("plugin"),

    // Limits.
    global_max_clients: translated("global", integer),
    global_max_connections: translated("global", integer),
    max_inflight_messages: translated("global", integer),
    max_keepalive: translated("global", integer),
    max_packet_size: translated("global", integer),
    max_queued_bytes: translated("global", integer),
    max_queued_messages: translated("global", integer),
    memory_limit: translated("global", integer),
    message_size_limit: translated("global", integer),
    persistent_client_expiration: translated("global", /^\d+[shdwmy]$/),
    retain_available: translated("global", boolean),
    max_inflight_bytes: harmless("global", "max_output_bytes_hard limits the data that waits for a slow client"),

    // Storage, logging and tuning.
    include_dir: translated("global"),
    persistence: translated("global", boolean),
    retained_persistence: translated("global", boolean),
    persistence_file: translated("global"),
    persistence_location: translated("global"),
    log_type: translated("global"),
    log_dest: translated("global"),
    connection_messages: translated("global"),
    sys_interval: translated("global", integer),
    queue_qos0_messages: translated("global", boolean),
    upgrade_outgoing_qos: harmless("global", "Akasa delivers with the lower of the published and the subscribed QoS"),
    user: harmless("global", "Akasa does not switch users; start it as the user that it should run as"),
    allow_duplicate_messages: harmless("global"),
    autosave_interval: harmless("global"),
    autosave_on_changes: harmless("global"),
    log_facility: harmless("global"),
    log_timestamp: harmless("global"),
    log_timestamp_format: harmless("global"),
    packet_buffer_size: harmless("global"),
    pid_file: harmless("global"),
    retain_expiry_interval: harmless("global"),
    retry_interval: harmless("global"),
    set_tcp_nodelay: harmless("global"),
    store_clean_interval: harmless("global"),
    websockets_headers_size: harmless("global"),
    websockets_log_level: harmless("global"),

    // Listeners.
    listener: translated("listener", /^\d+(\s.*)?$/),
    port: translated("listener", /^\d+$/),
    bind_address: translated("listener"),
    protocol: translated("listener", /^(mqtt|websockets|http_api)$/i),
    socket_domain: translated("listener", /^ipv[46]$/i),
    listener_allow_anonymous: translated("listener", boolean),
    max_connections: translated("listener", integer),
    max_qos: translated("listener", /^[012]$/),
    maximum_qos: translated("listener", /^[012]$/),
    max_topic_alias: translated("listener", /^\d+$/),
    websockets_origin: translated("listener"),
    enable_proxy_protocol: translated("listener", /^[12]$/),
    accept_protocol_versions: translated("listener", /^[345]([,\s]+[345])*,?$/),
    bind_interface: translated("listener"),
    mount_point: translated("listener"),
    use_username_as_clientid: translated("listener", boolean),
    proxy_protocol_v2_require_tls: restricting("listener", "clients could reach the proxy without TLS", off),
    http_dir: harmless("listener", "Akasa does not serve files; use a web server"),
    listener_auto_id_prefix: harmless("listener", generatedIds),
    max_topic_alias_broker: harmless("listener"),

    // TLS on listeners.
    cafile: translated("listener"),
    capath: translated("listener"),
    certfile: translated("listener"),
    keyfile: translated("listener"),
    crlfile: translated("listener"),
    require_certificate: translated("listener", boolean),
    tls_version: translated("listener", /^tlsv1(\.[123])?$/i),
    use_identity_as_username: translated("listener", boolean),
    use_subject_as_username: translated("listener", boolean),
    ciphers: translated("listener"),
    "ciphers_tls1.3": translated("listener"),
    psk_hint: translated("listener"),
    tls_engine: restricting("listener", engineKeys),
    tls_engine_kpass_sha1: restricting("listener", engineKeys),
    tls_keyform: restricting("listener", engineKeys, /^pem$/i),
    dhparamfile: harmless("listener"),
    disable_client_cert_date_checks: harmless("listener", "Akasa rejects expired client certificates"),

    // Bridges.
    connection: translated("bridge"),
    address: translated("bridge"),
    addresses: translated("bridge"),
    topic: translated("bridge"),
    clientid: translated("bridge"),
    remote_clientid: translated("bridge"),
    local_clientid: translated("bridge"),
    username: translated("bridge"),
    remote_username: translated("bridge"),
    password: translated("bridge"),
    remote_password: translated("bridge"),
    bridge_protocol_version: translated("bridge", /^mqttv(31|311|50)$/i),
    bridge_bind_address: restricting("bridge", "the bridge could connect through another network interface"),
    bridge_max_packet_size: restricting("bridge", "the bridge would forward larger messages", /^(0|-\d+)$/),
    bridge_outgoing_retain: restricting("bridge", "the remote broker would retain forwarded messages", on),
    start_type: restricting("bridge", "the bridge would connect and reconnect automatically", /^(automatic|lazy)$/i),
    notification_topic: translated("bridge", /^[^#+]+$/),
    // mosquitto exempts its own bridges from authentication and access control, as Akasa exempts flows.
    local_username: harmless("bridge"),
    local_password: harmless("bridge"),
    bridge_attempt_unsubscribe: harmless("bridge"),
    bridge_max_topic_alias: harmless("bridge"),
    bridge_receive_maximum: harmless("bridge"),
    bridge_reload_type: harmless("bridge"),
    bridge_session_expiry_interval: translated("bridge", /^\d+$/),
    bridge_tcp_keepalive: harmless("bridge"),
    bridge_tcp_user_timeout: harmless("bridge"),
    cleansession: translated("bridge", boolean),
    local_cleansession: translated("bridge", boolean),
    idle_timeout: harmless("bridge"),
    keepalive_interval: translated("bridge", /^\d+$/),
    notifications: translated("bridge", boolean),
    notifications_local_only: translated("bridge", boolean),
    restart_timeout: harmless("bridge", "flows reconnect with a backoff of up to 5 seconds"),
    round_robin: translated("bridge", boolean),
    threshold: harmless("bridge"),
    try_private: translated("bridge", boolean),

    // TLS on bridges.
    bridge_cafile: translated("bridge"),
    bridge_capath: translated("bridge"),
    bridge_certfile: translated("bridge"),
    bridge_keyfile: translated("bridge"),
    bridge_tls_use_os_certs: translated("bridge", boolean),
    bridge_ciphers: restricting("bridge", bridgeCiphers),
    "bridge_ciphers_tls1.3": restricting("bridge", bridgeCiphers),
    bridge_identity: restricting("bridge", bridgePsk),
    bridge_psk: restricting("bridge", bridgePsk),
    bridge_require_ocsp: restricting("bridge", "the bridge would accept a revoked server certificate", off),
    bridge_tls_version: restricting("bridge", "the bridge would also accept TLS 1.2", /^tlsv1(\.[12])?$/i),
    bridge_alpn: translated("bridge", /^[!-~]{1,255}$/),
    bridge_insecure: harmless(
      "bridge",
      "flows always verify the host name; set tls.server_name in the connection file to the name in the certificate",
    ),
  }),
);

/** The class of an option; undefined if mosquitto 2.0 and 2.1 have no such option. */
export function classOf(name: string): OptionClass | undefined {
  return mosquittoOptions.get(/^(plugin|auth)_opt_./.test(name) ? "plugin_opt_*" : name);
}
