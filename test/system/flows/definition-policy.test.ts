// A definition from the API cannot reach local files, variables or stored secrets. Every address and path in this file
// belongs to a mock or a folder that the test has created.
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { type HttpServer, startHttpServer } from "../../kit/http-server.ts";
import { RawClient, temporaryFolder } from "../../kit/mod.ts";
import { until } from "./bridge-site.ts";

const canary = "CANARY7";
const mask = "********";
const folder = temporaryFolder("definition-policy");
const [flows_dir, secretFile, offered] = [join(folder, "flows"), join(folder, "secret.proto"), join(folder, "offered")];
const variables = { TEST_SECRET: canary, TEST_OFFERED: "offered-token", PGPASSWORD: canary, PGHOST: "127.0.0.1" };

let api: TestApi;
/** The server of the existing connections, and a server that must never get their secrets. */
let trusted: HttpServer;
let other: HttpServer;

/** A PostgreSQL server that asks for the password in plain text, records it, and hangs up. */
let databaseInput = "";
const database = createServer((socket) => {
  socket.on("error", () => {});
  socket.on("data", (bytes: Buffer) => {
    databaseInput += bytes.toString("latin1");
    if (bytes[0] === 0) socket.write(Buffer.from([0x52, 0, 0, 0, 8, 0, 0, 0, 3]));
    else socket.destroy();
  });
});
const login = (): object => ({ port: (database.address() as AddressInfo).port, user: "ann", database: "db" });

async function send(request: string, body?: object): Promise<{ readonly status: number; readonly text: string }> {
  const [method = "", path = ""] = request.split(" ");
  const response = await api.request(path, { method, body });
  const text = await response.text();
  assert.ok(!text.includes(canary), `${request} has returned the secret: ${text}`);
  return { status: response.status, text };
}

/** Testing and saving must both fail for the expected reason, before anything is contacted or written. */
async function expectRefusal(name: string, values: object, reason: RegExp): Promise<void> {
  const path = join(flows_dir, `connections/${name}.yaml`);
  const state = (): unknown[] => [existsSync(path) && readFileSync(path, "utf8"), other.requests.length, databaseInput];
  const earlier = state();
  assert.match((await send("POST /connections/try", { name, values })).text, reason, JSON.stringify(values));
  const saved = await (existsSync(path)
    ? send(`PUT /connections/${name}/definition`, { values })
    : send("POST /connections", { name, values }));
  assert.equal(saved.status, 422, saved.text);
  assert.match(saved.text, reason);
  assert.deepEqual(state(), earlier);
}

describe("a definition from the API", () => {
  before(async () => {
    Object.assign(process.env, variables, { PGOPTIONS: canary, PGAPPNAME: canary });
    trusted = await startHttpServer(({ path, headers }) =>
      path === "/echo" ? { status: 401, body: JSON.stringify(headers) } : { body: "" },
    );
    other = await startHttpServer(() => ({ body: "" }));
    await once(database.listen(0, "127.0.0.1"), "listening");
    mkdirSync(join(flows_dir, "connections"), { recursive: true });
    mkdirSync(offered);
    writeFileSync(secretFile, canary);
    symlinkSync(folder, join(offered, "link"));
    const files = {
      literal: `# was ${canary}\nhttp: { url: "${trusted.url}", headers: { Authorization: Bearer ${canary} } }`,
      echo: `http: { url: "${trusted.url}echo", headers: { Authorization: Bearer ${canary} } }`,
      reference: `http: { url: "${trusted.url}", signing_key: "\${env:TEST_SECRET}" }`,
      webhook: `http: { url: "${trusted.url}hooks/${canary}" }`,
      typo: `mqtt: { url: "mqtt://ann:${canary}@127.0.0.1", pasword: ${canary} }`,
      database: JSON.stringify({ postgresql: { ...login(), password: canary } }),
      ambient: JSON.stringify({ postgresql: login() }),
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(flows_dir, `connections/${name}.yaml`), text);
    const api_offers = [{ env: "TEST_OFFERED", hosts: [new URL(trusted.url).host] }, { path: offered }];
    api = await startTestApi({ flows_dir, rules_dir: join(folder, "rules"), api_offers });
  });

  after(async () => {
    for (const server of [api, trusted, other]) await server[Symbol.asyncDispose]();
    database.close();
  });

  it("cannot reference a variable or file in any field", async () => {
    const { url } = other;
    for (const reference of ["${env:TEST_SECRET}", `\${file:${secretFile}}`, "${file:../secret.proto}"]) {
      await expectRefusal("new", { http: { url, headers: { Authorization: `Bearer ${reference}` } } }, /api_offers/);
      await expectRefusal("new", { postgresql: { ...login(), password: reference } }, /api_offers/);
      for (const values of [
        { http: { url: `${url}${reference}` } },
        { http: { url, headers: { "X-Note": reference } } },
        { influxdb: { url, database: reference } },
        { postgresql: { ...login(), user: reference } },
        { mqtt: { url: [url.replace("http", "ws") + reference], remote_client_id: "a" } },
      ]) {
        await expectRefusal("new", values, /references only in passwords/);
      }
    }
  });

  it("cannot name a local path", async () => {
    const { href: url, host } = new URL(other.url);
    const socket = join(folder, "socket");
    for (const values of [
      ...["ca_file", "ca_dir", "cert_file", "key_file"].map((key) => ({ http: { url, tls: { [key]: secretFile } } })),
      ...[folder, "out", `${offered}/..`, `${offered}/link/out`, `${offered}-other`].map((directory) => ({
        file: { directory },
      })),
      { postgresql: { ...login(), host: folder } },
      { postgresql: { url: `postgres://ann@/db?host=${folder}` } },
      { postgresql: { url: `postgres://ann@${encodeURIComponent(folder)}/db` } },
      { postgresql: { url: `postgres://ann@${host}/db?sslkey=${secretFile}` } },
      { mysql: { ...login(), socket } },
      { mysql: { url: `mysql://ann@${host}/db?socket=${socket}` } },
      { mysql: { ...login(), server_public_key_file: secretFile } },
      { kafka: { brokers: [host], mechanism: "OAUTHBEARER", oauth_token_file: secretFile } },
      // The offer has no hosts, so no server may receive its files.
      { http: { url, signing_key: `\${file:${offered}/token}` } },
    ]) {
      await expectRefusal("new", values, /api_offers/);
    }
  });

  it("cannot use credentials that a driver discovers automatically", async () => {
    const { url } = other;
    for (const values of [
      { s3: { url, credentials: "environment" } },
      { s3: { url, credentials: "profile", credentials_file: secretFile, config_file: secretFile } },
      { s3: { url, credentials: "web_identity", sts_url: url, web_identity_token_file: secretFile } },
      ...["container", "instance"].map((credentials) => ({ s3: { url, credentials, metadata_url: url } })),
      { postgresql: { ...login(), read_environment: true } },
      { postgresql: { ...login(), user: "" } },
    ]) {
      await expectRefusal("new", values, /cannot use/);
    }
    for (const name of ["new", "ambient"]) {
      databaseInput = "";
      await send("POST /connections/try", { name, values: { postgresql: { ...login(), host: "localhost" } } });
      assert.match(databaseInput, /ann/);
      assert.ok(!databaseInput.includes(canary), databaseInput);
    }
  });

  it("can use an offer, and a secret only for the offer's hosts", async () => {
    const headers = { Authorization: "Bearer ${env:TEST_OFFERED}" };
    await send("POST /connections/try", { values: { http: { url: trusted.url, headers } } });
    assert.equal(trusted.requests.at(-1)?.headers.authorization, "Bearer offered-token");
    const [good, bad] = [new URL(trusted.url).host, new URL(other.url).host];
    for (const url of [other.url, `http://${good}@${bad}/`, `http://${bad}\\@${good}/`]) {
      await expectRefusal("new", { http: { url, headers } }, /offer/);
    }
    await expectRefusal("new", { http: { url: trusted.url, headers: { ...headers, Host: bad } } }, /api_offers/);
    const values = { file: { directory: join(offered, "out") } };
    assert.equal((await send("POST /connections", { name: "archive", values })).status, 201);
  });

  it("cannot move a stored secret to another destination", async () => {
    const headers = { Authorization: mask };
    const again = /enter it again/;
    await expectRefusal("literal", { http: { url: other.url, headers } }, again);
    await expectRefusal("literal", { http: { url: trusted.url, headers: { ...headers, Host: "other" } } }, again);
    await expectRefusal("literal", { http: { url: trusted.url, headers, tls: { server_name: "other" } } }, again);
    await expectRefusal("literal", { http: { url: trusted.url, signing_key: mask } }, /no stored secret/);
    await expectRefusal("webhook", { http: { url: `${other.url}${mask}` } }, /no stored secret/);
    await expectRefusal("new", { http: { url: other.url, headers } }, /no stored secret/);
    await expectRefusal("reference", { http: { url: other.url, signing_key: "${env:TEST_SECRET}" } }, /api_offers/);
    for (const change of [{ host: "localhost" }, { port: Number(new URL(other.url).port) }, { tls: {} }]) {
      await expectRefusal("database", { postgresql: { ...login(), password: mask, ...change } }, again);
    }
  });

  it("keeps a stored secret while the destination stays the same", async () => {
    for (const name of ["literal", "reference", "webhook", "database", "ambient"]) {
      const path = join(flows_dir, `connections/${name}.yaml`);
      const text = readFileSync(path, "utf8");
      const { values } = JSON.parse((await send(`GET /connections/${name}/definition`)).text) as { values: object };
      assert.equal((await send(`PUT /connections/${name}/definition`, { values })).status, 200);
      assert.equal(readFileSync(path, "utf8"), text);
    }
  });

  it("gets no secret from an invalid file or from a server that echoes it", async () => {
    assert.equal((await send("GET /connections/typo/definition")).status, 200);
    const { values } = JSON.parse((await send("GET /connections/echo/definition")).text) as { values: object };
    assert.match((await send("POST /connections/try", { name: "echo", values })).text, /401/);
  });

  it("does not follow a redirect with an existing secret", async () => {
    const redirect = createServer((socket) => {
      socket.on("error", () => {});
      socket.once("data", () =>
        socket.end(`HTTP/1.1 307 Moved\r\nlocation: ${other.url}\r\ncontent-length: 0\r\n\r\n`),
      );
    });
    await once(redirect.listen(0, "127.0.0.1"), "listening");
    await using _closing = redirect;
    const url = `http://127.0.0.1:${(redirect.address() as AddressInfo).port}/`;
    const http = { url, headers: { Authorization: "${env:TEST_SECRET}" } };
    writeFileSync(join(flows_dir, "connections/moved.yaml"), JSON.stringify({ http }));
    await send("POST /connections/try", { name: "moved", values: { http } });
    await send("POST /flows", { name: "moved", values: { from: ["moved"], to: { connection: "moved" } } });
    await (await RawClient.connected(api.admin, 5)).publishAcked("moved", "1");
    await until("the error", async () => (await send("GET /flows")).text.includes("redirects are not followed"));
    assert.deepEqual(other.requests, []);
  });

  it("cannot load a module or schema file in a flow or rule", async () => {
    const decode = { protobuf: secretFile, message: "A" };
    for (const step of [{ module: secretFile }, { wasm: secretFile }, { decode }]) {
      const values = { from: ["a"], steps: [step], to: { topic: "'b'" } };
      for (const request of ["POST /flows/try", "POST /flows"]) {
        assert.match((await send(request, { name: "new", values })).text, /that this flow already uses/);
      }
    }
    await send("POST /flows", { name: "plain", values: { from: ["unused"], to: { topic: "'b'" } } });
    const upload = await fetch(`${api.admin.url}/api/v1/flows/plain/file`, {
      method: "PUT",
      headers: { authorization: `Bearer ${api.keys.admin}`, "content-type": "text/yaml" },
      body: JSON.stringify({ from: ["unused"], steps: [{ decode }], to: { topic: "'b'" } }),
    });
    assert.match(await upload.text(), /that this flow already uses/);
    for (const values of [{ decode }, { wasm: secretFile }, { file: secretFile }]) {
      assert.equal((await send("POST /rules", { name: "new", values })).status, 422);
      assert.doesNotMatch((await send("POST /rules/try", { values, wait: false })).text, /"problem":""/);
    }
  });

  it("cannot redirect a connection or resolve a reference from a flow", async () => {
    const client = await RawClient.connected(api.admin, 5);
    const { host } = new URL(other.url);
    const paths = [`//${host}/`, other.url, `@${host}/`, "/${env:TEST_SECRET}"];
    const earlier = trusted.requests.length;
    for (const [index, path] of paths.entries()) {
      const values = { from: ["a"], to: { connection: "literal", path } };
      assert.equal((await send("POST /flows", { name: `path${index}`, values })).status, 201);
    }
    await client.publishAcked("a", "1");
    await until("the requests", () => trusted.requests.length >= earlier + paths.length);
    assert.ok(trusted.requests.slice(earlier).every(({ path }) => !path.includes(canary)));
    assert.deepEqual(other.requests, []);
    const values = { from: ["a"], to: { connection: "literal", headers: { Host: `'${host}'` } } };
    assert.equal((await send("POST /flows", { name: "host", values })).status, 422);
  });
});
