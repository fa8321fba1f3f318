import assert from "node:assert/strict";
import { createSecretKey, generateKeyPairSync, type KeyObject } from "node:crypto";
import { createReadStream, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { SignJWT } from "jose";
import { readRuleFile } from "../src/security/authorization/mod.ts";
import { exportText, importLines } from "../src/storage/archive/mod.ts";
import {
  AuthenticationCounters,
  countUsers,
  openJwtAuthenticator,
  readScramFile,
  type TokenKeySource,
} from "../src/security/authentication/mod.ts";
import { ManualClock, readPemFile, silentLogger } from "../src/foundation/base/mod.ts";
import { loadConfig } from "../src/foundation/config/mod.ts";
import { readFlowFolder } from "../src/processing/flow/mod.ts";
import { payloadSchema } from "../src/processing/builtins/mod.ts";
import { readApiKeys } from "../src/admin/http/mod.ts";
import { temporaryFolder } from "./kit/mod.ts";

const folder = temporaryFolder("saved-files");
const services = { clock: new ManualClock(), logger: silentLogger };
const base64 = Buffer.alloc(32, 1).toString("base64");
const hash = base64.replace("=", "");
const secret = "a secret that is long enough, and not a short one";
const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const pem = publicKey.export({ format: "pem", type: "spki" });

const source = { secret_file: null, keys_file: null, keys_url: null, keys_cache_seconds: 0 };
const tokenOptions = {
  from: "password",
  algorithms: [],
  issuer: null,
  audience: null,
  user_name_claim: "sub",
  client_id_claim: null,
  groups_claim: "groups",
  acl_claim: "acl",
  limits_claim: "limits",
  require_expiry: false,
  tolerance_seconds: 0,
} as const;

/** What becomes of a client with a token that these keys have signed. */
async function judge(keys: Partial<TokenKeySource>, algorithm: string, key: KeyObject): Promise<unknown> {
  const token = await new SignJWT({ sub: "ann" }).setProtectedHeader({ alg: algorithm }).sign(key);
  const opening = { ...services, limits: { concurrentMax: 1, waitingMax: 1 }, counters: new AuthenticationCounters() };
  const authenticator = await openJwtAuthenticator({ ...source, ...keys, ...tokenOptions }, opening);
  const peer = { address: "192.0.2.7", port: 1, proxy: null, tls: null, certificate: null, identity: null };
  const password = Buffer.from(token);
  const { kind } = await authenticator.authenticate({ clientId: "c", userName: "", password, peer, listener: "mqtt" });
  authenticator.close();
  assert.equal(kind, "accepted");
  return kind;
}

/** Every kind of file that people write: its text, and what is read from it, in a form that can be compared. */
const readers: Readonly<Record<string, readonly [text: string, read: (file: string) => unknown]>> = {
  "akasa.yaml": [
    "# Köln\nacl:\n  file: regeln-ü.acl\nmax_sessions: 7\n",
    (file) => loadConfig({ file, env: {} }).config,
  ],
  "rules.acl": [
    "# Köln\nallow publish halle/ü user=Jörg\ndeny all secret/#\n",
    (file) => bound(readRuleFile(file, { format: "akasa", fallback: null })),
  ],
  "mosquitto.acl": [
    "# Köln\nuser Jörg\ntopic write halle/ü\n",
    (file) => bound(readRuleFile(file, { format: "mosquitto", fallback: null })),
  ],
  passwords: [`# Köln\nann:sha256,${hash},${hash}\nJörg:sha256,${hash},${hash}\n`, countUsers],
  "scram-users": [`# Köln\nann:SCRAM-SHA-256$4096:${base64}$${base64}:${base64}\n`, readScramFile],
  secret: [`${secret}\n`, (secret_file) => judge({ secret_file }, "HS256", createSecretKey(Buffer.from(secret)))],
  "keys.json": [
    `${JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), name: "Köln" }] }, null, 2)}\n`,
    (keys_file) => judge({ keys_file }, "ES256", privateKey),
  ],
  "keys.pem": [pem, (keys_file) => judge({ keys_file }, "ES256", privateKey)],
  "certificate.pem": [pem, (file) => readPemFile(file).replaceAll("\r", "").trimEnd()],
  "api-keys": [`# Köln\nann:admin:${"ab".repeat(32)}\n`, readApiKeys],
  "schema.json": [
    '{\n  "title": "Köln",\n  "type": "object"\n}\n',
    (file) => Object.keys(payloadSchema({ schemas: [{ filter: "#", schema: file }] })),
  ],
  "export.ndjson": [
    '{"kind":"akasa-export","version":1}\n{"kind":"end"}\n',
    (file) => importLines(`${file}.data`, exportText(createReadStream(file))),
  ],
  "flows/archive.yaml": [
    '# Köln\nfrom: ["halle/ü"]\nto:\n  topic: "\'archiv\'"\n',
    (file) => readFlowFolder(dirname(file)).flows.map(({ from }) => from),
  ],
};

function bound(rules: ReturnType<typeof readRuleFile>): unknown {
  const subject = { clientId: "c", userName: "Jörg", groups: [], address: "192.0.2.7", listener: "mqtt" };
  return rules.bind(subject).map(({ rule: { line, effect }, pattern }) => ({ line, effect, pattern }));
}

const forms: Readonly<Record<string, (text: string) => Buffer>> = {
  "with a byte-order mark": (text) => Buffer.from(`\uFEFF${text}`),
  "in UTF-16, as Windows PowerShell writes it": (text) =>
    Buffer.from(`\uFEFF${text.replaceAll("\n", "\r\n")}`, "utf16le"),
  "in big-endian UTF-16": (text) => Buffer.from(`\uFEFF${text}`, "utf16le").swap16(),
  "with the line ends of Windows": (text) => Buffer.from(text.replaceAll("\n", "\r\n")),
  "with empty lines and blanks at the end": (text) => Buffer.from(`${text}\n  \n`),
  "without an end of the last line": (text) => Buffer.from(text.trimEnd()),
};

describe("a file is read as it was meant", () => {
  for (const [name, [text, read]] of Object.entries(readers)) {
    it(name, async () => {
      const saved = async (form: string, bytes: Buffer): Promise<unknown> => {
        const file = join(folder, form, name);
        mkdirSync(dirname(file), { recursive: true });
        writeFileSync(file, bytes);
        return read(file);
      };
      const expected = await saved("clean", Buffer.from(text));
      for (const [form, bytesOf] of Object.entries(forms)) {
        assert.deepEqual(await saved(form, bytesOf(text)), expected, form);
      }
    });
  }

  it("with the line ends of old Macs, which would otherwise make everything one comment", () => {
    const file = join(folder, "mac.yaml");
    writeFileSync(file, "# Köln\rmax_sessions: 7\r");
    assert.equal(loadConfig({ file, env: {} }).config.max_sessions, 7);
  });
});
