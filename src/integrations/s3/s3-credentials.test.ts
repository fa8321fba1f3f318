// Each test constructs its own environment and home directory, and contacts only its own loopback server.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { type Reply, startHttpServer } from "../../../test/kit/http-server.ts";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { ManualClock } from "../../foundation/base/mod.ts";
import { problemOf } from "../../processing/sink/mod.ts";
import { completeSettings } from "../../processing/flow/sinks/mod.ts";
import { type CredentialSettings, credentialsOf } from "./s3-credentials.ts";

const minute = 60_000;

function open(given: Readonly<Record<string, string>>, env: Readonly<Record<string, string>> = {}) {
  const { connection } = completeSettings("s3", { connection: given, target: {} });
  const clock = new ManualClock();
  clock.setWallTime(Date.UTC(2026, 0, 1));
  const credentials = credentialsOf(connection as unknown as CredentialSettings, { env, clock });
  return { clock, current: () => credentials.current(new AbortController().signal) };
}

function homeWith(files: Readonly<Record<string, string | Buffer>>): string {
  const home = temporaryFolder("home");
  mkdirSync(join(home, ".aws"));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(home, name), content);
  return home;
}

const issued = { accessKeyId: "id", secretAccessKey: "se/cret", sessionToken: "to+ken" };
const metadata = JSON.stringify({ AccessKeyId: "id", SecretAccessKey: "se/cret", Token: "to+ken" });

/** Credentials that expire an hour after the clock's start. */
function stsResponse(id: string): Reply {
  const secrets = "<SecretAccessKey>se/cret</SecretAccessKey><SessionToken>\n to&#43;ken\n</SessionToken>";
  return { body: `<AccessKeyId>${id}</AccessKeyId>${secrets}<Expiration>2026-01-01T01:00:00Z</Expiration>` };
}

describe("S3 credentials", () => {
  it("come from the environment", async () => {
    const env = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "se/cret\r\n", AWS_SESSION_TOKEN: "to+ken" };
    assert.deepEqual(await open({ credentials: "environment" }, env).current(), issued);
  });

  it("come from no other source if the configured source has none", async () => {
    await using server = await startHttpServer(() => ({ body: metadata }));
    const env = {
      HOME: homeWith({}),
      AWS_CONTAINER_CREDENTIALS_FULL_URI: server.url,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: server.url,
    };
    for (const credentials of ["keys", "environment", "profile", "web_identity"]) {
      await assert.rejects(open({ credentials }, env).current(), { name: "SetupError" });
    }
    assert.deepEqual(server.requests, []);
  });

  it("come from a profile in both shared files, whatever their encoding and spacing", async () => {
    const config =
      "[lake]\naws_session_token=no\n[ profile  lake ] ; c\n aws_session_token=to+ken\n s3 =\n  aws_session_token = no";
    const credentials =
      "\uFEFF[default]\r\naws_access_key_id=no\r\n" +
      "[lake]\r\nAWS_ACCESS_KEY_ID = id # c\r\naws_secret_access_key\t=se/cret\r\n";
    const HOME = homeWith({ ".aws/config": config, ".aws/credentials": Buffer.from(credentials, "utf16le") });
    assert.deepEqual(await open({ credentials: "profile" }, { HOME, AWS_PROFILE: "lake" }).current(), issued);
  });

  it("follow a replaced credentials file within a minute", async () => {
    const text = (id: string): string => `[default]\naws_access_key_id=${id}\naws_secret_access_key=s`;
    const file = join(homeWith({ keys: text("old") }), "keys");
    const { clock, current } = open({ credentials: "profile", credentials_file: file });
    await current();
    writeFileSync(file, text("new"));
    clock.advance(minute);
    assert.equal((await current()).accessKeyId, "new");
  });

  it("are not a profile's own keys if the profile names a role", async () => {
    const HOME = homeWith({ ".aws/config": "[default]\nrole_arn=r\naws_access_key_id=a\naws_secret_access_key=s" });
    await assert.rejects(open({ credentials: "profile" }, { HOME }).current(), /role_arn is not supported/);
  });

  it("come from a web identity, and are refreshed with the current token before they expire", async () => {
    await using sts = await startHttpServer(({ body }) =>
      stsResponse(new URLSearchParams(body).get("WebIdentityToken") ?? ""),
    );
    const file = join(homeWith({ token: "id\n" }), "token");
    const env = { AWS_ROLE_ARN: "arn:role", AWS_WEB_IDENTITY_TOKEN_FILE: file };
    const { clock, current } = open({ credentials: "web_identity", sts_url: sts.url }, env);
    assert.deepEqual(await current(), issued);
    assert.match(sts.requests[0]?.body ?? "", /^Action=AssumeRoleWithWebIdentity&.*RoleArn=arn%3Arole&/);
    writeFileSync(file, "rotated");
    clock.advance(54 * minute);
    assert.deepEqual(await current(), issued);
    clock.advance(2 * minute);
    assert.equal((await current()).accessKeyId, "rotated");
  });

  it("stay in use while a refresh fails, until they expire", async () => {
    const replies = [stsResponse("id")];
    await using sts = await startHttpServer(() => replies.shift() ?? { status: 503, body: "" });
    const HOME = homeWith({ token: "t" });
    writeFileSync(join(HOME, ".aws/config"), `[default]\nrole_arn=r\nweb_identity_token_file=${HOME}/token`);
    const { clock, current } = open({ credentials: "profile", sts_url: sts.url }, { HOME });
    await current();
    clock.advance(59 * minute);
    assert.deepEqual(await current(), issued);
    clock.advance(minute);
    await assert.rejects(current(), { name: "Error", message: /HTTP 503/ });
  });

  for (const [code, isPermanent] of [
    ["InvalidIdentityToken", true],
    ["Throttling", false],
  ] as const) {
    it(`fail ${isPermanent ? "permanently" : "temporarily"} on ${code}, without quoting the token`, async () => {
      await using sts = await startHttpServer(({ body }) => ({ status: 400, body: `<Code>${code}</Code>${body}` }));
      const file = join(homeWith({ token: "CANARY" }), "token");
      const { current } = open({
        credentials: "web_identity",
        sts_url: sts.url,
        role_arn: "r",
        web_identity_token_file: file,
      });
      const text = `sts_url: the request for credentials failed with HTTP 400 (${code})`;
      assert.deepEqual(await current().catch(problemOf), { text, summary: text, isPermanent });
    });
  }

  it("come from a container endpoint, with its authorization token", async () => {
    await using server = await startHttpServer(({ headers }) => ({
      body: headers.authorization === "pod" ? metadata : "",
    }));
    const env = { AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: join(homeWith({ token: "pod\n" }), "token") };
    assert.deepEqual(await open({ credentials: "container", metadata_url: server.url }, env).current(), issued);
  });

  it("come from instance metadata, with a session token", async () => {
    const roles = "GET session /latest/meta-data/iam/security-credentials/";
    const bodies = new Map([
      ["PUT none /latest/api/token", "session"],
      [roles, "writer\n"],
      [`${roles}writer`, metadata],
    ]);
    await using server = await startHttpServer(({ method, path, headers }) => ({
      body: bodies.get(`${method} ${String(headers["x-aws-ec2-metadata-token"] ?? "none")} ${path}`) ?? "",
    }));
    assert.deepEqual(await open({ credentials: "instance", metadata_url: server.url }).current(), issued);
  });
});
