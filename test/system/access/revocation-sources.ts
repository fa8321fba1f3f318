/** The sources of credentials for revocation.test.ts. Each knows the users `ann`, who is revoked, and `bob`. */
import assert from "node:assert/strict";
import { pbkdf2Sync, randomBytes } from "node:crypto";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type { ConnectionOptions } from "node:tls";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { insertScramUser, newCredential, removeUser } from "../../../src/security/authentication/mod.ts";
import type { ConfigSettings } from "../../../src/foundation/config/mod.ts";
import { type Reply, startHttpServer } from "../../kit/http-server.ts";
import { Mariadb } from "../../kit/mariadb.ts";
import {
  connectByScram,
  type ConnectOptions,
  RawClient,
  type Target,
  temporaryFolder,
  TestAuthority,
  type TestCertificate,
  uniqueName,
} from "../../kit/mod.ts";
import { Postgresql } from "../../kit/postgresql.ts";
import { passwordLine } from "./password-file.ts";

export type User = "ann" | "bob";
type Entry = NonNullable<ConfigSettings["authenticators"]>[number];

/** How a source fails. A server is down unless the fault is `cut off`, which only files have. */
export type Fault = "cut off" | "empty" | "unreadable";

/** One row of the table. */
export interface Source {
  /** The time in which the guide promises the disconnect, with `auth.recheck_seconds: 1`. */
  readonly seconds: number;
  /** The authenticators of the source's listener. Default: `anyone`. */
  readonly authenticators?: readonly Entry[];
  readonly listener?: object;
  readonly isTls?: boolean;
  /** Resolves to the client, or rejects if the broker refuses it. */
  connect(target: Target, user: User, overTls?: ConnectOptions): Promise<RawClient>;
  fail(fault: Fault): Promise<void> | void;
  /** Ends the fault, and revokes `ann`. */
  revoke(): Promise<void> | void;
}

/** Creates a source, and registers its servers for disposal. */
type OpenSource = (stack: AsyncDisposableStack) => Promise<Source> | Source;

/** Replaces a file atomically, so that the broker sees no state but the intended one. */
export function replace(file: string, content: string | Buffer): void {
  writeFileSync(`${file}.new`, content);
  renameSync(`${file}.new`, file);
}

/**
 * A file that has `before` at first, and `after` once `ann` is revoked.
 * @param cut the length at which the file can be cut off and still be valid
 */
function watched(
  before: string | Buffer,
  after: string | Buffer,
  cut: number | null = null,
): Pick<Source, "seconds" | "fail" | "revoke"> & { readonly file: string } {
  const file = join(temporaryFolder("revocation"), "file");
  writeFileSync(file, before);
  return {
    file,
    seconds: 3,
    fail(fault) {
      if (fault === "unreadable") rmSync(file);
      else if (fault === "empty") replace(file, "");
      else if (cut !== null) replace(file, Buffer.from(before).subarray(0, cut));
    },
    revoke: () => replace(file, after),
  };
}

const byPassword: Source["connect"] = (target, userName) =>
  RawClient.connected(target, 5, { userName, password: "pw" });
const passwords = (...names: readonly string[]): string =>
  names.map((name) => `${passwordLine(name, "pw", "sha256")}\n`).join("");

const passwordFile: OpenSource = () => {
  const file = watched(passwords("ann", "bob"), passwords("bob"));
  return { ...file, authenticators: [{ password_file: { file: file.file } }], connect: byPassword };
};

/** A line of mosquitto that has no hash is ignored. */
const mosquittoFile: OpenSource = () => {
  const [ann, bob] = [`ann:${hash}\r\n`, `bob:${hash}\r\n`];
  const file = watched(`\ufeff${ann}${bob}`, `\ufeff${bob}`, 3 + ann.length + 2);
  return { ...file, authenticators: [{ password_file: { file: file.file } }], connect: byPassword };
};

/** The API and `akasa users remove` edit the file with `removeUser`. */
const lastUser: OpenSource = () => {
  const [own, other] = [watched(passwords("ann"), passwords("ann")), watched(passwords("bob"), "")];
  return {
    ...own,
    authenticators: [own, other].map(({ file }) => ({ password_file: { file } })),
    connect: byPassword,
    async revoke() {
      await own.revoke();
      assert.ok(removeUser(own.file, "ann"));
    },
  };
};

const scram: OpenSource = async () => {
  const path = join(temporaryFolder("scram"), "users");
  const add = async (userName: User): Promise<Buffer> => {
    const credential = await newCredential("SCRAM-SHA-256", Buffer.from("pw"), 4096);
    insertScramUser(path, { userName, credential, mode: "create" });
    return readFileSync(path);
  };
  const [after, before] = [await add("bob"), await add("ann")];
  const file = watched(before, after);
  return {
    ...file,
    authenticators: [{ scram: { file: file.file } }],
    async connect(target, userName) {
      const client = await RawClient.open(target, 5);
      assert.equal(
        (
          await connectByScram(
            client,
            { mechanism: "SCRAM-SHA-256", userName, password: "pw" },
            { clientId: uniqueName("scram") },
          )
        ).reasonCode,
        0,
      );
      return client;
    },
  };
};

const salt = Buffer.from("0123456789abcdef");
const hash = `PBKDF2$sha512$10$${salt.toString("base64")}$${pbkdf2Sync("pw", salt, 10, 32, "sha512").toString("base64")}`;
const accounts = [
  "CREATE TABLE account (name VARCHAR(64), pass VARCHAR(200))",
  `INSERT INTO account VALUES ('ann', '${hash}'), ('bob', '${hash}')`,
];
const deleteAnn = "DELETE FROM account WHERE name = 'ann'";
const lookup = { password_query: "SELECT pass FROM account WHERE name = $1", timeout_milliseconds: 20_000 };

async function sqlServer(server: Postgresql | Mariadb, entry: Entry): Promise<Source> {
  for (const sql of accounts) await server.query(sql, "plant");
  return {
    seconds: 2,
    authenticators: [entry],
    connect: byPassword,
    fail: (fault) => (fault === "empty" ? server.kill() : undefined),
    async revoke() {
      await server.run();
      await server.query(deleteAnn, "plant");
    },
  };
}

const postgresql: OpenSource = async (stack) => {
  const server = stack.use(await Postgresql.start());
  return sqlServer(server, { postgresql: { url: `postgres://akasa@127.0.0.1:${server.port}/postgres`, ...lookup } });
};

const mariadb: OpenSource = async (stack) => {
  const server = stack.use(await Mariadb.start());
  const login = { port: server.port, user: "akasa", password: "it's secret", database: "plant" };
  return sqlServer(server, { mysql: { ...login, ...lookup } });
};

const sqlite: OpenSource = () => {
  const path = join(temporaryFolder("sqlite"), "users.db");
  const after = (sql: string): Buffer => {
    using database = new DatabaseSync(path);
    database.exec(sql);
    return readFileSync(path);
  };
  const file = watched(after(accounts.join(";")), after(deleteAnn));
  return { ...file, authenticators: [{ sqlite: { file: file.file, ...lookup } }], connect: byPassword };
};

/** An HTTP server that responds with an empty body, then with status 503, and finally without `ann`. */
async function service(
  stack: AsyncDisposableStack,
  reply: (request: { readonly path: string; readonly body: string }, isRevoked: boolean) => Reply,
): Promise<Pick<Source, "fail" | "revoke"> & { readonly url: string }> {
  let state: Fault | "normal" | "revoked" = "normal";
  const { url } = stack.use(
    await startHttpServer((request) => {
      if (state === "empty" || state === "unreadable") return { status: state === "empty" ? 200 : 503, body: "" };
      // A recheck that carries the password is refused, which disconnects the bystander.
      if (request.path === "/recheck" && request.body.includes("password"))
        return reply({ ...request, body: '"ann"' }, true);
      return reply(request, state === "revoked");
    }),
  );
  return {
    url,
    fail: (fault) => void (state = fault === "cut off" ? state : fault),
    revoke: () => void (state = "revoked"),
  };
}

const callOut: OpenSource = async (stack) => {
  const { url, ...faults } = await service(stack, ({ body }, isRevoked) => ({
    body: JSON.stringify({ result: isRevoked && body.includes('"ann"') ? "deny" : "allow" }),
  }));
  const http = { url, recheck_url: `${url}recheck`, timeout_milliseconds: 20_000 };
  return { ...faults, seconds: 2, authenticators: [{ http }], connect: byPassword };
};

const goAuth: OpenSource = async (stack) => {
  const { url, ...faults } = await service(stack, ({ body }, isRevoked) => ({
    body: JSON.stringify({ ok: !(isRevoked && body.includes('"ann"')) }),
  }));
  const settings = {
    user_url: url,
    recheck_url: `${url}recheck`,
    response_mode: "json",
    timeout_milliseconds: 20_000,
  } as const;
  return { ...faults, seconds: 2, authenticators: [{ go_auth_http: settings }], connect: byPassword };
};

/** Each user's token is signed by its own key. */
async function tokens(): Promise<Pick<Source, "connect"> & { readonly before: string; readonly after: string }> {
  const pairs = { ann: await generateKeyPair("ES256"), bob: await generateKeyPair("ES256") };
  const [ann, bob] = [await exportJWK(pairs.ann.publicKey), await exportJWK(pairs.bob.publicKey)];
  return {
    before: JSON.stringify({
      keys: [
        { ...ann, kid: "ann" },
        { ...bob, kid: "bob" },
      ],
    }),
    after: JSON.stringify({ keys: [{ ...bob, kid: "bob" }] }),
    async connect(target, sub) {
      const token = new SignJWT({ sub }).setProtectedHeader({ alg: "ES256", kid: sub }).setExpirationTime("1h");
      return RawClient.connected(target, 5, { password: await token.sign(pairs[sub].privateKey) });
    },
  };
}

const keysFile: OpenSource = async () => {
  const { before, after, connect } = await tokens();
  const file = watched(before, after);
  return { ...file, authenticators: [{ jwt: { keys_file: file.file } }], connect };
};

const jwks: OpenSource = async (stack) => {
  const { before, after, connect } = await tokens();
  const { url, ...faults } = await service(stack, (_, isRevoked) => ({ body: isRevoked ? after : before }));
  return { ...faults, seconds: 11, authenticators: [{ jwt: { keys_url: url, keys_cache_seconds: 10 } }], connect };
};

const secretFile: OpenSource = () => {
  const secret = (): string => randomBytes(32).toString("hex");
  const secrets = { ann: secret(), bob: secret() };
  const files = { ann: watched(secrets.ann, secret()), bob: watched(secrets.bob, "") };
  return {
    ...files.ann,
    authenticators: Object.entries(files).map(([issuer, { file }]) => ({ jwt: { secret_file: file, issuer } })),
    async connect(target, sub) {
      const token = new SignJWT({ sub, iss: sub }).setProtectedHeader({ alg: "HS256" }).setExpirationTime("1h");
      return RawClient.connected(target, 5, { password: await token.sign(Buffer.from(secrets[sub])) });
    },
  };
};

function overTls(target: Target, secure: ConnectionOptions, options?: ConnectOptions): Promise<RawClient> {
  return RawClient.connected({ ...target, kind: "tls", secure }, 5, options);
}

const psk: OpenSource = () => {
  const keys = { ann: "00a1b2c3d4e5f60718293a4b5c6d7e8f", bob: "fedcba9876543210fedcba9876543210" };
  const file = watched(`ann:${keys.ann}\nbob:${keys.bob}\n`, `bob:${keys.bob}\n`, 6);
  return {
    ...file,
    isTls: true,
    listener: { psk_file: file.file },
    connect: (target, identity, options) =>
      overTls(
        target,
        {
          ciphers: "PSK",
          checkServerIdentity: () => undefined,
          pskCallback: () => ({ identity, psk: Buffer.from(keys[identity], "hex") }),
        },
        options,
      ),
  };
};

const text = (...files: readonly string[]): string => files.map((file) => readFileSync(file, "utf8")).join("");

/** @param clients each user's certificate, and the intermediate CAs that its client sends */
function certified(
  root: TestAuthority,
  listener: object,
  clients: Readonly<Record<User, readonly [TestCertificate, ...TestAuthority[]]>>,
): Pick<Source, "isTls" | "listener" | "connect"> {
  const { certFile: cert_file, keyFile: key_file } = root.server();
  return {
    isTls: true,
    listener: { cert_file, key_file, ca_file: root.caFile, verify_peer: true, ...listener },
    connect(target, user, options) {
      const [{ certFile, keyFile }, ...chain] = clients[user];
      const cert = text(certFile, ...chain.map(({ caFile }) => caFile));
      return overTls(target, { ca: root.caPem, cert, key: text(keyFile) }, options);
    },
  };
}

const issue = (authority: TestAuthority, user: User): TestCertificate =>
  authority.issue(user, { subject: `/CN=${user}` });

function revokedCertificate(more: object): OpenSource {
  return (stack) => {
    const root = stack.use(new TestAuthority());
    const [ann, bob] = [issue(root, "ann"), issue(root, "bob")];
    const file = watched(text(root.revoke("none")), text(root.revoke("some", ann)));
    return { ...file, ...certified(root, { crl_file: file.file, ...more }, { ann: [ann], bob: [bob] }) };
  };
}

/** Both users have the same serial number, from different CAs. */
const revokedIntermediate: OpenSource = (stack) => {
  const root = stack.use(new TestAuthority());
  const [one, two] = [stack.use(new TestAuthority("One", root)), stack.use(new TestAuthority("Two", root))];
  const own = [one.revoke("none"), two.revoke("none")];
  const file = watched(text(root.revoke("none"), ...own), text(root.revoke("some", one), ...own));
  const clients = { ann: [issue(one, "ann"), one], bob: [issue(two, "bob"), two] } as const;
  return { ...file, ...certified(root, { crl_file: file.file }, clients) };
};

const removedAuthority: OpenSource = (stack) => {
  const [one, two] = [stack.use(new TestAuthority("One")), stack.use(new TestAuthority("Two"))];
  const file = watched(one.caPem + two.caPem, two.caPem, one.caPem.length + 100);
  return { ...file, ...certified(two, { ca_file: file.file }, { ann: [issue(one, "ann")], bob: [issue(two, "bob")] }) };
};

/** The CA stays trusted, because the root has signed it. */
const unboundIssuer: OpenSource = (stack) => {
  const root = stack.use(new TestAuthority());
  const [one, two] = [stack.use(new TestAuthority("One", root)), stack.use(new TestAuthority("Two", root))];
  const file = watched(one.caPem + two.caPem, two.caPem, one.caPem.length + 100);
  const inTenant = (authority: TestAuthority, user: User) =>
    [authority.issue(user, { subject: `/O=acme/CN=${user}` }), authority] as const;
  const listener = { tenant_from_certificate: "o", tenant_issuers: { acme: file.file } };
  return { ...file, ...certified(root, listener, { ann: inTenant(one, "ann"), bob: inTenant(two, "bob") }) };
};

const accessRule: OpenSource = () => {
  const file = watched("deny connect user=eve\nallow all #\n", "deny connect user=ann\nallow all #\n", 12);
  return { ...file, listener: { trust_user_name: true, acl: { file: file.file } }, connect: byPassword };
};

/** The sources of MQTT credentials, by what revokes `ann`. */
export const sources: Readonly<Record<string, OpenSource>> = {
  "a user removed from a password file": passwordFile,
  "a user removed from a file of mosquitto with a BOM and CRLF": mosquittoFile,
  "the last user removed by a command or the API": lastUser,
  "a user removed from a SCRAM file": scram,
  "an account deleted from PostgreSQL": postgresql,
  "an account deleted from MariaDB": mariadb,
  "an account deleted from SQLite": sqlite,
  "a denial by an HTTP authenticator": callOut,
  "a denial by a mosquitto-go-auth service": goAuth,
  "a key removed from keys_file": keysFile,
  "a key removed from a JWKS": jwks,
  "a replaced secret for tokens": secretFile,
  "a removed pre-shared key": psk,
  "a certificate on a CRL": revokedCertificate({}),
  "a certificate on a CRL with crl_check leaf": revokedCertificate({ crl_check: "leaf" }),
  "an intermediate CA on a CRL": revokedIntermediate,
  "a CA removed from ca_file": removedAuthority,
  "a CA removed from tenant_issuers": unboundIssuer,
  "a new deny connect rule": accessRule,
};
