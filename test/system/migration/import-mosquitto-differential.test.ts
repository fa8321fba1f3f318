/** Runs the same clients against mosquitto and against Akasa with the imported configuration, and compares. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import { after } from "node:test";
import type { ConnectionOptions } from "node:tls";

import { freePort, SkipTest, temporaryFolder, TestAuthority, type TestCertificate } from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { compare, hashOf, importConf, inputFile, passwordLines, salt, type Setup } from "./mosquitto-comparison.ts";
import {
  bridgeProbe,
  defaultRestrictions,
  type Entrance,
  everyPair,
  extremes,
  tryConnect,
  willsAndRetained,
} from "./mosquitto-probes.ts";
import { scenario } from "../kit/scenario.ts";

const dynamicSecurityPlugin = "/usr/lib/x86_64-linux-gnu/mosquitto_dynamic_security.so";

const users = (...names: readonly string[]): string => `password_file ${inputFile(passwordLines(...names))}`;
const rules = (...lines: readonly string[]): string => `acl_file ${inputFile(`${lines.join("\n")}\n`)}`;
const included = (text: string): string => `include_dir ${dirname(inputFile(`${text}\n`, "more.conf"))}`;
const listener = (index: number): string => `listener PORT${index} 127.0.0.1`;
const open = `${listener(0)}\nallow_anonymous true`;

/** One loopback listener for each entry, with its own settings. */
function perListener(...settings: readonly string[]): string {
  return `per_listener_settings true\n${settings.map((own, index) => `${listener(index)}\n${own}`).join("\n")}`;
}

const household = rules(
  "topic read public/#",
  "user ann\ntopic readwrite #\ntopic deny secret/#",
  "user bob\ntopic write w/#\ntopic read 50%/#\ntopic $vendor/#",
  "pattern home/%u/#\npattern read ids/%c\npattern read public/#\npattern deny w/%u",
);

/** On a listener without users, each named client costs Akasa a slow decoy hash. */
const few: Entrance = { only: ["anonymous", "ann"] };

const authority = new TestAuthority();
const foreign = new TestAuthority("Foreign Authority");
after(() => {
  for (const one of [authority, foreign]) one[Symbol.dispose]();
});
const server = authority.server();
const certificates = {
  ann: authority.issue("ann", { subject: "/CN=ann" }),
  nameless: authority.issue("nameless", { subject: "/O=Example" }),
  revoked: authority.issue("revoked", { subject: "/CN=eve" }),
  foreign: foreign.issue("foreign", { subject: "/CN=ann" }),
};
const serverTls = `cafile ${authority.caFile}\ncertfile ${server.certFile}\nkeyfile ${server.keyFile}`;
const tls: ConnectionOptions = { ca: authority.caPem };
const withCertificate = ({ certFile, keyFile }: TestCertificate): Entrance => ({
  ...few,
  port: 0,
  tls: { ...tls, cert: readFileSync(certFile), key: readFileSync(keyFile) },
});
/** Entrance 0 has a valid certificate for ann. */
const everyCertificate = everyPair(...Object.values(certificates).map(withCertificate), { ...few, port: 0, tls });

const key = "00112233445566778899aabbccddeeff";
const pskFile = `psk_file ${inputFile(`# devices\nann:${key}\nhall/3:${key}00\n`)}`;
const withKey = (identity: string, hex: string, maxVersion: "TLSv1.2" | "TLSv1.3" = "TLSv1.3"): Entrance => ({
  ...few,
  port: 0,
  tls: {
    maxVersion,
    ciphers: "TLS_AES_128_GCM_SHA256:PSK-AES128-CBC-SHA",
    checkServerIdentity: () => undefined,
    pskCallback: () => ({ identity, psk: Buffer.from(hex, "hex") }),
  },
});

const noSharedBelowMountPoint = { outcome: /subscribes to \$share/, printed: /shared subscriptions are refused/ };

const up = `${open}\nconnection up\naddress 127.0.0.1:PORT1`;

const setups: Readonly<Record<string, Setup>> = {
  "the quick start for containers": {
    conf: `${open}\npersistence true\npersistence_location ${temporaryFolder("data")}/\nautosave_interval 60`,
    probe: everyPair({}),
    works: ["0:stranger > $vendor/a > 0:anonymous"],
  },
  "no limits": {
    conf: open,
    probe: extremes,
    works: ["a 20 MB message", "150 topic levels", "a long client identifier", "a session for one year"],
  },
  "the default restrictions, with persistence and a payload limit": {
    conf: [
      `${open}\n${users("ann")}\nmessage_size_limit 100`,
      `persistence true\npersistence_location ${temporaryFolder("data")}/`,
    ].join("\n"),
    probe: defaultRestrictions,
    works: ["1000 queued messages", "connects with a will of 100 bytes", "connects with an empty user name"],
  },
  "a packet size limit and fewer topic aliases": {
    conf: `${open}\nmax_packet_size 1000\nmax_topic_alias 3`,
    probe: extremes,
    works: ["150 topic levels", "3 topic aliases"],
  },
  "a router with little memory": {
    conf: `${open}\nmemory_limit 20000000\nmax_queued_messages 200\nmax_inflight_messages 5\nmax_connections 50`,
    probe: everyPair(few),
    works: ["0:ann > w/a > 0:anonymous"],
  },
  "passwords in conf.d, as on Debian": {
    conf: `${included(`allow_anonymous false\n${users("ann", "bob")}`)}\n${listener(0)}`,
    probe: everyPair({}),
    works: ["0:ann > secret/a > 0:bob"],
  },
  "the port and bind_address of version 1.6": {
    conf: `port PORT0\nbind_address 127.0.0.1\nallow_anonymous true\n${users("ann")}`,
    probe: everyPair({}),
    works: ["0:anonymous > w/a > 0:ann"],
  },
  "passwords, an ACL file and a payload limit": {
    conf: `${open}\n${users("ann", "bob", "eve")}\n${household}\nmessage_size_limit 100`,
    probe: everyPair({}),
    works: ["0:bob > w/a > 0:ann", "0:ann > public/a > 0:anonymous"],
  },
  "a user name with a slash in a pattern": {
    conf: `${listener(0)}\n${users("ann", "hall/3")}\n${rules("pattern readwrite home/%u/#")}`,
    probe: everyPair({}),
    works: ["0:hall/3 > home/hall/3/t > 0:hall/3"],
  },
  "an ACL file without passwords": {
    conf: `${open}\n${household}`,
    probe: everyPair({}),
    works: ["0:bob > w/a > 0:ann-wrong-password"],
  },
  "MQTT and WebSocket with the same users": {
    conf: `${listener(0)}\n${listener(1)}\nprotocol websockets\n${users("ann", "bob")}\n${household}`,
    probe: everyPair({}, { ...few, kind: "websocket" }),
    works: ["0:bob > w/a > 1:ann"],
  },
  "an open listener, and a second one with its own ACL file": {
    conf: perListener("allow_anonymous true", `${users("ann", "bob")}\n${household}`),
    probe: everyPair(few, {}),
    works: ["0:anonymous > $vendor/a > 0:ann", "1:bob > w/a > 0:anonymous"],
  },
  "a private listener, and a public one that can only read": {
    conf: perListener(users("ann"), `allow_anonymous true\n${rules("pattern read public/#")}`),
    probe: everyPair({}, {}),
    works: ["0:ann > public/a > 1:stranger"],
  },
  "two listeners with different users and ACL files": {
    conf: perListener(
      `${users("ann", "bob")}\n${household}\nallow_anonymous true`,
      `${users("eve", "ann")}\n${rules("user eve\ntopic read w/#", "user ann\ntopic secret/#")}`,
    ),
    probe: everyPair({}, {}),
    works: ["0:bob > w/a > 1:eve", "1:ann > secret/a > 1:ann"],
  },
  "a listener without users, which an included file cannot open": {
    conf: perListener("allow_anonymous true", included("allow_anonymous true")),
    probe: everyPair(few, few),
    works: ["0:ann connects"],
  },
  "a Unix socket for local programs": (() => {
    const socket = join(temporaryFolder("socket"), "mqtt.sock");
    return {
      conf: `${perListener(users("ann"))}\nlistener 0 ${socket}\nallow_anonymous true`,
      probe: everyPair(few, { ...few, host: `unix:${socket}` }),
      works: ["1:anonymous > w/a > 0:ann"],
    };
  })(),
  "a listener on an interface": {
    conf: "listener PORT0\nbind_interface lo\nsocket_domain ipv4\nallow_anonymous true",
    probe: everyPair(few, { ...few, port: 0, host: "127.0.0.2" }),
    works: ["0:ann connects"],
  },
  "a prefix for client identifiers": {
    conf: `${open}\nclientid_prefixes id-`,
    probe: everyPair({}),
    works: ["0:ann connects"],
  },
  "no empty client identifiers and a lower QoS on one listener": {
    conf: perListener("allow_anonymous true", "allow_anonymous true\nallow_zero_length_clientid false\nmax_qos 0"),
    probe: everyPair({ only: ["bob-empty-id"] }, { only: ["bob-empty-id", "ann"] }),
    works: ["0:bob-empty-id connects", "1:ann subscribes to # (QoS 0)"],
  },
  "user names as client identifiers": {
    conf: `${open}\nuse_username_as_clientid true\n${users("ann", "bob")}\n${rules("pattern ids/%c")}`,
    probe: everyPair({}),
    works: ["0:ann is taken over", "0:ann-wildcard-id > ids/ann > 0:ann-wildcard-id"],
  },
  "a listener with a mount point": {
    conf: `${open}\n${listener(1)}\nmount_point guests/`,
    probe: everyPair(few, few),
    mountPoints: { 1: "guests/" },
    lost: [noSharedBelowMountPoint],
    works: ["1:ann > guests/w/a > 0:ann", "1:ann > w/a > 1:ann"],
  },
  "two customers with mount points, and an ACL file": {
    conf: perListener(
      `mount_point w/\n${users("ann", "bob")}\n${rules("user ann\ntopic w/w/#", "user bob\ntopic read w/#")}`,
      "mount_point secret/\nallow_anonymous true",
      "allow_anonymous true",
    ),
    probe: everyPair({}, few, few),
    mountPoints: { 0: "w/", 1: "secret/" },
    lost: [noSharedBelowMountPoint],
    works: ["0:ann > w/a > 0:bob", "0:ann > w/w/a > 2:ann", "1:ann > secret/w/a > 2:ann"],
  },
  "a listener with a mount point that Akasa cannot express": {
    conf: `${open}\n${listener(1)}\nmount_point $vendor/`,
    probe: everyPair(few, few),
    works: ["1:ann > $vendor/w/a > 0:ann"],
    lost: [{ outcome: /1:/, printed: /mount_point: a mount point cannot begin with \$/ }],
    isIncomplete: true,
  },
  "wills and retained messages below a mount point": {
    conf: perListener("allow_anonymous true", `mount_point site/\n${users("ann")}`),
    probe: willsAndRetained(["a", "b"], "site/b"),
    works: ["live site/a", "retained site/a/kept"],
  },
  "a will that the ACL file denies": {
    conf: perListener("allow_anonymous true", `${users("ann")}\n${household}`),
    probe: willsAndRetained(["secret/a", "w/a"], "w/a"),
    works: ["retained w/a/kept", "connects with a will for secret/a"],
  },
  "TLS with passwords and a list of ciphers": {
    conf: `${listener(0)}\n${serverTls}\ntls_version tlsv1.2\nciphers EECDH+AES256+AESGCM\n${users("ann")}`,
    probe: everyPair(
      { ...few, tls },
      { ...few, port: 0, tls: { ...tls, maxVersion: "TLSv1.2", ciphers: "AES256" } },
      { ...few, port: 0, tls: { ...tls, maxVersion: "TLSv1.2", ciphers: "AES128" } },
      { ...few, port: 0 },
    ),
    works: ["0:ann > w/a > 1:ann"],
  },
  "TLS 1.3 only, with one suite": {
    conf: `${open}\n${serverTls}\ntls_version tlsv1.3\nciphers_tls1.3 TLS_AES_256_GCM_SHA384`,
    probe: everyPair(
      { ...few, tls },
      { ...few, port: 0, tls: { ...tls, maxVersion: "TLSv1.2" } },
      { ...few, port: 0, tls: { ...tls, ciphers: "TLS_AES_128_GCM_SHA256" } },
    ),
    works: ["0:ann connects"],
  },
  "client certificates with a revocation list": {
    conf: `${open}\n${serverTls}\nrequire_certificate true\ncrlfile ${authority.revoke("list", certificates.revoked)}`,
    probe: everyCertificate,
    works: ["0:anonymous > w/a > 1:ann"],
  },
  "user names from certificates": {
    conf: `${open}\n${serverTls}\nrequire_certificate true\nuse_identity_as_username true\n${household}`,
    probe: everyCertificate,
    works: ["0:anonymous > public/a > 2:ann"],
  },
  "pre-shared keys whose identities are user names": {
    conf: `${listener(0)}\npsk_hint plant\n${pskFile}\nuse_identity_as_username true\n${household}`,
    probe: everyPair(
      withKey("ann", key),
      withKey("hall/3", `${key}00`, "TLSv1.2"),
      withKey("hall/3", key),
      withKey("bob", key, "TLSv1.2"),
      { ...few, port: 0 },
    ),
    works: ["1:anonymous > home/hall/3/t > 0:anonymous"],
  },
  "pre-shared keys in addition to passwords": {
    conf: perListener(`psk_hint plant\n${pskFile}\n${users("ann")}`, "allow_anonymous true"),
    probe: everyPair(withKey("hall/3", `${key}00`, "TLSv1.2"), few, withKey("ann", `${key}00`)),
    works: ["0:ann > w/a > 1:anonymous"],
  },
  "a bridge with default settings": {
    conf: `${up}\ntopic line/# out`,
    ...bridgeProbe({ out: [["line/1"], ["line/1"]], state: `$SYS/broker/connection/${hostname()}.up/state` }),
    works: [`bridge as ${hostname()}.up (p2, c0, k60)`],
  },
  "a bridge in both directions with prefixes": {
    conf: `${up}\nremote_clientid pump7\nnotification_topic sites/7/online\ntopic # both 1 line/ sites/7/line/`,
    ...bridgeProbe({
      out: [["line/1"], ["sites/7/line/1"]],
      in: [["sites/7/line/2"], ["line/2"]],
      state: "sites/7/online",
    }),
    works: ["bridge as pump7 (p2, c0, k60)"],
  },
  "a bridge to a cloud service": {
    conf: [
      `${open}\nconnection cloud\naddress localhost:PORT2\nclientid thing1\nbridge_protocol_version mqttv311`,
      "bridge_insecure false\ncleansession true\nstart_type automatic\nnotifications false\ntry_private false",
      `keepalive_interval 30\nbridge_alpn x-amzn-mqtt-ca\nbridge_cafile ${authority.caFile}`,
      `bridge_certfile ${certificates.ann.certFile}\nbridge_keyfile ${certificates.ann.keyFile}`,
      "topic up/# out 1\ntopic down/# in 1",
    ].join("\n"),
    ...bridgeProbe({
      remote: `${listener(2)}\n${serverTls}\nrequire_certificate true\nuse_identity_as_username true`,
      out: [["down/x", "up/1"], ["up/1"]],
      in: [["up/x", "down/1"], ["down/1"]],
    }),
    works: ["client as thing1 (p2, c1, k30, u'ann')"],
  },
  "a bridge with MQTT 5.0 and a password": {
    conf:
      `${up}\nremote_clientid edge\nbridge_protocol_version mqttv50\n` +
      "remote_username ann\nremote_password ann\nnotifications false\ntopic a/# both 2",
    ...bridgeProbe({ remote: users("ann"), out: [["a/1"], ["a/1"]], in: [["a/2"], ["a/2"]] }),
    works: ["client as edge (p5, c0, k60, u'ann')"],
  },
  "a bridge with MQTT 3.1": {
    conf:
      `${up}\nremote_clientid old\nbridge_protocol_version mqttv31\n` +
      'notifications false\ntopic "" in 0 clock site/time',
    ...bridgeProbe({ in: [["site/time"], ["clock"]] }),
    works: ["bridge as old (p1, c0, k60)"],
  },
  "a bridge whose first address is down": {
    conf:
      `${open}\nconnection up\naddresses 127.0.0.1:PORT2 127.0.0.1:PORT1\nround_robin true\n` +
      "restart_timeout 1\nremote_clientid edge\nnotifications false\ntopic a/# out 1",
    ...bridgeProbe({ out: [["a/1"], ["a/1"]] }),
    works: ["out live a/1"],
  },
  "two bridges in a chain": {
    conf: [
      `${up}\nremote_clientid edge\nnotifications false\ntopic # in 1 relay/ a/`,
      "connection on\naddress 127.0.0.1:PORT1\nremote_clientid probe-2\nnotifications false\ntopic # out 1 relay/ b/",
    ].join("\n"),
    ...bridgeProbe({ in: [["a/1"], ["relay/1"]], out: [["relay/2"], ["b/2"]], returning: "b/1" }),
    works: ["in live relay/1"],
  },
};

for (const [name, setup] of Object.entries(setups)) scenario(`the import keeps: ${name}`, () => compare(setup));

scenario("imported dynamic security never allows more than the plugin", async () => {
  if (!existsSync(dynamicSecurityPlugin)) {
    throw new SkipTest(`${dynamicSecurityPlugin} is not installed (Debian package mosquitto)`);
  }
  const acl = (acltype: string, topic: string, more: object = {}): object => ({ acltype, topic, allow: true, ...more });
  const user = (username: string, more: object): object => {
    return { username, password: hashOf(username), salt: salt.toString("base64"), iterations: 101, ...more };
  };
  const plugin = (defaultACLAccess: object, acls: readonly object[]): string => {
    const roles = [{ rolename: "staff" }];
    const content = {
      defaultACLAccess: { unsubscribe: true, ...defaultACLAccess },
      clients: [user("ann", { roles, clientid: "id-ann.1" }), user("bob", {}), user("eve", { roles, Disabled: true })],
      groups: [
        { groupname: "guests", roles: [{ rolename: "guest" }], clients: [{ username: "bob", priority: 2 }] },
        { groupname: "all", roles, clients: [{ username: "bob" }] },
      ],
      anonymousGroup: "guests",
      roles: [
        { rolename: "staff", acls },
        {
          rolename: "guest",
          acls: [acl("subscribeLiteral", "w/a"), acl("publishClientSend", "w/#", { allow: false })],
        },
      ],
    };
    return `allow_anonymous true\nplugin ${dynamicSecurityPlugin}\nplugin_opt_config_file ${inputFile(JSON.stringify(content))}`;
  };
  const expressible = plugin({}, [
    acl("publishClientSend", "#"),
    acl("PUBLISHCLIENTSEND", "secret/#", { allow: false, priority: 5 }),
    acl("subscribePattern", "w/#"),
    acl("subscribePattern", "public/#"),
    acl("publishClientReceive", "w/#"),
  ]);
  // The plugin can be loaded only once per process.
  await compare({
    conf: perListener("allow_anonymous true", expressible),
    probe: everyPair(few, {}),
    works: ["0:anonymous > w/a > 1:ann"],
  });
  const shared = plugin({ publishClientReceive: true }, [acl("subscribePattern", "$share/g/w/#")]);
  await compare({
    conf: perListener("allow_anonymous true", shared),
    probe: everyPair(few, {}),
    works: ["1:ann connects"],
    lost: [{ outcome: /1:/, printed: /Disabled:\s+listener/ }],
    isIncomplete: true,
  });
});

scenario("after the import of an authentication plugin, Akasa starts only with --allow-untranslated", async () => {
  const port = await freePort();
  const conf = `listener ${port} 127.0.0.1\nallow_anonymous true\nauth_plugin /usr/lib/auth.so\n`;
  const refused = await importConf(inputFile(conf));
  assert.equal(refused.exitCode, 78);
  assert.match(refused.output, /:3: auth_plugin: .* without the plugin's checks/);
  const started = await akasa("start", "--config", refused.config).finished;
  assert.equal(started.exitCode, 78);
  assert.match(started.errors, /listeners/);

  const forced = await importConf(inputFile(conf), "--allow-untranslated");
  assert.equal(forced.exitCode, 0, forced.errors);
  assert.match(forced.output, /without the plugin's checks/);
  await using broker = akasa("start", "--config", forced.config);
  await broker.line(/listening/);
  assert.equal(await tryConnect({ port }, { userName: "stranger" }), null);
  await ((await tryConnect({ port }, {})) ?? assert.fail("the listener is closed")).disconnect();
});

scenario("an imported bridge that trusts the system's authorities starts with a TLS handshake", async () => {
  await using remote = createServer().listen(0, "127.0.0.1");
  await once(remote, "listening");
  const firstBytes = new Promise<Buffer>((resolve) => {
    remote.on("connection", (socket: Socket) =>
      socket
        .on("error", () => {})
        .once("data", (bytes: Buffer) => {
          resolve(bytes);
          socket.destroy();
        }),
    );
  });
  const bridge = `connection up\naddress 127.0.0.1:${(remote.address() as AddressInfo).port}\ntopic # in`;
  const secure = "remote_username ann\nremote_password secret\nbridge_tls_use_os_certs true";
  const result = await importConf(inputFile(`listener ${await freePort()} 127.0.0.1\n${bridge}\n${secure}\n`));
  assert.equal(result.exitCode, 0, result.errors);
  await using broker = akasa("start", "--config", result.config);
  await broker.line(/listening/);
  const handshakeRecord = 0x16;
  assert.equal((await firstBytes)[0], handshakeRecord);
});
