// Each streaming route of the API survives a stalled client, an aborted client and a failing source, on each kind of
// listener. The broker runs in this process, so an uncaught error fails the file.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { renameSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import { connect as secure } from "node:tls";
import { silentLogger, systemClock } from "../../../src/foundation/base/mod.ts";
import { connectControlChannel, openControlChannel, readControlKey } from "../../../src/admin/daemon/mod.ts";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { RawClient, temporaryFolder, TestAuthority } from "../../kit/mod.ts";

const backup = "/api/v1/backup";
const download = "/api/v1/retained?download=csv";
const routes = [
  backup,
  download,
  "/api/v1/retained?limit=300",
  "/api/v1/events?topic=%23",
  "/api/v5/mqtt/retainer/messages?limit=300",
];

for (const kind of ["local socket", "TCP", "TLS", "PROXY"]) {
  describe(`streaming responses over ${kind}`, () => {
    const stack = new AsyncDisposableStack();
    const authority = stack.use(new TestAuthority());
    const data_dir = join(temporaryFolder("streaming"), "data");
    const problems: string[] = [];
    let api: TestApi;
    let bystander: RawClient;

    before(async () => {
      const { certFile: cert_file, keyFile: key_file } = authority.server();
      const http = {
        emqx_routes: true,
        ...(kind === "TLS" ? { tls: { cert_file, key_file } } : {}),
        ...(kind === "PROXY" ? { proxy_mode: "Normal" as const } : {}),
      };
      const logger = { ...silentLogger, error: (_: string, fields = {}) => void problems.push(JSON.stringify(fields)) };
      api = stack.use(
        await startTestApi({ durability: "local", data_dir, listeners: { http } }, { manualClock: true, logger }),
      );
      const accept = async (socket: Socket): Promise<void> => api.admin.admin.serveLocal?.(socket);
      stack.use(await openControlChannel(data_dir, { configFile: null, clock: systemClock, logger, accept }));
      // More than one page, and more than the socket buffers hold.
      const payload = randomBytes(40_000);
      const topics = Array.from({ length: 300 }, (_, index) => `t/${index}`);
      await Promise.all(topics.map((topic) => api.admin.broker.publish({ topic, payload, qos: 1, retain: true })));
      bystander = await RawClient.connected(api.admin, 5, { keepAlive: 0 });
    });

    after(() => stack.disposeAsync());

    async function open(): Promise<Socket> {
      if (kind === "local socket") return connectControlChannel(readControlKey(data_dir) ?? assert.fail(), systemClock);
      const socket = connect(api.admin.admin.port, "127.0.0.1");
      if (kind === "PROXY")
        await new Promise((resolve) => void socket.write("PROXY TCP4 127.0.0.2 127.0.0.1 1 2\r\n", resolve));
      return kind === "TLS" ? secure({ socket, ca: authority.caPem, servername: "localhost" }) : socket;
    }

    async function request(path: string): Promise<IncomingMessage> {
      const socket = await open();
      const headers = { authorization: `Bearer ${api.keys.admin}` };
      const sent = get({ path, headers, createConnection: () => socket }).on("error", () => {});
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      assert.equal(response.statusCode, 200, path);
      return response;
    }

    async function expectServing(): Promise<void> {
      await bystander.ping();
      assert.equal((await text(await request(download))).trim().split("\n").length, 301);
    }

    it("stalled clients block no other request, and a stalled backup is aborted", async () => {
      const stalled = await Promise.all(routes.map(request));
      await expectServing();
      while (!problems.some((problem) => problem.includes("the client read less"))) await api.admin.advance(5000);
      await assert.rejects(text(stalled[0] ?? assert.fail()));
      for (const response of stalled) response.destroy();
      await expectServing();
    });

    it("clients that abort leave the broker running", async () => {
      for (const path of routes) (await request(path)).destroy();
      await expectServing();
    });

    it("a backup whose source fails is aborted", async () => {
      const checkpoint = join(data_dir, "store/checkpoint.sqlite");
      renameSync(checkpoint, `${checkpoint}.moved`);
      await assert.rejects(async () => text(await request(backup)), { code: "ECONNRESET" });
      renameSync(`${checkpoint}.moved`, checkpoint);
      await expectServing();
    });

    it("a list whose second page fails is aborted", async ({ mock }) => {
      const call = mock.method(api.admin.broker, "call");
      call.mock.mockImplementationOnce(() => Promise.reject(new Error("the shard has failed")), 1);
      await assert.rejects(async () => text(await request(download)), { code: "ECONNRESET" });
      await expectServing();
    });

    it("an event stream whose source fails leaves the broker running", async ({ mock }) => {
      const streams = await Promise.all(["/api/v1/events", "/api/v1/events?topic=%23"].map(request));
      const call = mock.method(api.admin.broker, "call", () => Promise.reject(new Error("the shard has failed")));
      for (let second = 0; second < 6; second++) await api.admin.advance(1000);
      assert.ok(call.mock.callCount() > 0);
      for (const response of streams) response.destroy();
      await bystander.ping();
      call.mock.restore();
      await expectServing();
    });
  });
}
