import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { assertYields } from "../../../../test/kit/count-work.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { RuleAuthorizer } from "../../../security/authorization/mod.ts";
import { BanList } from "../../../mqtt/admission/mod.ts";
import {
  AuthenticationCounters,
  openJwtAuthenticator,
  openScram,
  PasswordFileAuthenticator,
} from "../../../security/authentication/mod.ts";
import { ManualClock, silentLogger } from "../../../foundation/base/mod.ts";
import { OperatorBans } from "../access/kept-bans.ts";

/** Something that reads a file again, until it is closed. */
interface Reader {
  reload(): Promise<void>;
  close(): void;
}

const folder = temporaryFolder("reload-files");
const services = { clock: new ManualClock(), logger: silentLogger };
const limits = { concurrentMax: 1, waitingMax: 1 };
const base64 = Buffer.alloc(32, 1).toString("base64");
const password = `sha256,${base64.replace("=", "")},${base64.replace("=", "")}`;
const scram = `SCRAM-SHA-256$4096:${base64}$${base64}:${base64}`;

function openRules(file: string): Promise<Reader> {
  return RuleAuthorizer.open({ file, format: "auto", fallback: null }, services);
}

function openBans(file: string): Promise<Reader> {
  const list = new BanList(() => 0);
  return Promise.resolve({
    reload: async () => void (await new OperatorBans(list, () => {}).read(file)),
    close: () => {},
  });
}

const kinds: readonly (readonly [what: string, line: (user: number) => string, open: typeof openRules])[] = [
  ["rules of access", (user) => `allow publish devices/${user}/# user=user${user}`, openRules],
  ["rules in mosquitto's format", (user) => `user user${user}\ntopic write devices/${user}/#`, openRules],
  [
    "users with passwords",
    (user) => `user${user}:${password}`,
    (file) => PasswordFileAuthenticator.open(file, { ...services, limits }),
  ],
  [
    "users of SCRAM",
    (user) => `user${user}:${scram}`,
    (path) => openScram(["SCRAM-SHA-256"], { kind: "file", path }, services),
  ],
  ["banned clients", (user) => `client user${user} until 2030-01-31T12:00:00Z`, openBans],
  ["banned ranges of addresses", (user) => `address 10.${user >> 8}.${user & 255}.0/24`, openBans],
];

const counters = new AuthenticationCounters();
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

describe("clients are served while a file is replaced", () => {
  for (const [what, lineOf, open] of kinds) {
    it(`with 30,000 ${what}`, async () => {
      const file = join(folder, "lines");
      const write = (first: number): void => {
        writeFileSync(file, Array.from({ length: 30_000 }, (_, index) => lineOf(first + index)).join("\n"));
      };
      write(0);
      const reader = await open(file);
      write(15_000);
      await assertYields(() => reader.reload());
      reader.close();
    });
  }

  it("with the keys of an issuer of tokens", async () => {
    const file = join(folder, "keys.json");
    const keys = Array.from({ length: 100 }, (_, index) => {
      const { publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
      return { ...publicKey.export({ format: "jwk" }), kid: `${index}` };
    });
    writeFileSync(file, JSON.stringify({ keys: keys.slice(1) }));
    const source = { secret_file: null, keys_file: file, keys_url: null, keys_cache_seconds: 0 };
    const reader = await openJwtAuthenticator({ ...source, ...tokenOptions }, { ...services, limits, counters });
    writeFileSync(file, JSON.stringify({ keys }));
    await assertYields(async () => reader.reload?.());
    reader.close();
  });
});
