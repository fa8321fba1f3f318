import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { describe, it } from "node:test";
import { akasaMain } from "../../../../test/kit/akasa-main.ts";
import { startTestApi } from "../../../../test/kit/api-under-test.ts";
import { startHttpServer } from "../../../../test/kit/http-server.ts";
import { type Finished, RawClient, run, temporaryFolder } from "../../../../test/kit/mod.ts";

describe("commands that ask a running broker", () => {
  it("list clients, disconnect one, and say in one line what is wrong", async () => {
    await using api = await startTestApi();
    const { url } = api.admin;
    const akasa = (...words: string[]): Promise<Finished> =>
      run(process.execPath, [akasaMain, ...words, "--url", url, "--key", api.keys.operator]).finished;
    const client = await RawClient.connected(api.admin, 5, { clientId: "meter\u001b[2J" });
    const list = await akasa("clients", "--search", "meter");
    assert.match(list.output, /^CLIENT +STATE .*\nmeter\\u001b\[2J +connected /);
    assert.equal((await akasa("clients", "disconnect", "meter\u001b[2J")).exitCode, 0);
    await client.expectDisconnect(0x98);
    const again = await akasa("clients", "disconnect", "nobody");
    assert.equal(again.exitCode, 1);
    assert.equal(again.errors, "akasa: no client is connected as nobody\n");
    await api.admin.broker.publish({ topic: "t", payload: "x\ny", retain: true });
    assert.equal((await akasa("retained", "#", "--payloads")).output, "t  x\\u000ay\n");
    assert.equal((await akasa("retained", "delete", "#")).output, "1 retained messages are deleted\n");
    for (const topic of ["t", "kept"]) await api.admin.broker.publish({ topic, payload: "x", retain: true });
    await akasa("retained", "delete", "t");
    assert.equal((await akasa("retained")).output, "kept  1 B\n");
    assert.match(
      (await akasa("status")).output,
      /^nodeId +\S+\nversion +1\.2\.3\nstate +running\nstorageFormat +\d+\nwireFormat +\d+\n/,
    );
  });

  it("show the queue of an offline client, and end its session", async () => {
    await using api = await startTestApi();
    const akasa = async (...words: string[]): Promise<string> => {
      const options = ["--url", api.admin.url, "--key", api.keys.operator];
      return (await run(process.execPath, [akasaMain, "sessions", ...words, ...options]).finished).output;
    };
    const client = await RawClient.connected(api.admin, 4, { clientId: "meter", cleanStart: false });
    await client.subscribe("t/#", { qos: 1 });
    await client.disconnect();
    await api.admin.broker.publish({ topic: "t/1", payload: "x\ny", qos: 1 });
    assert.match(await akasa("--state", "offline"), /^CLIENT .*\nmeter +offline +1 +1 +\d+ B +0 +in 30 d\n$/);
    const shown = await akasa("show", "meter", "--payloads");
    assert.match(shown, /^FILTER +QOS\nt\/# +1\n\nTOPIC .*\nt\/1 +1 +waiting +x\\u000ay\n$/);
    assert.equal(await akasa("delete", "meter"), "the session of meter has ended\n");
    assert.match(await akasa(), /^CLIENT .*\n$/);
  });

  it("show why a client was refused or disconnected, and end offline sessions only after --yes", async () => {
    await using api = await startTestApi();
    const akasa = async (...words: string[]): Promise<string> =>
      (await run(process.execPath, [akasaMain, ...words, "--url", api.admin.url, "--key", api.keys.operator]).finished)
        .output;
    await (await RawClient.connected(api.admin, 4, { clientId: "meter", cleanStart: false })).disconnect();
    await (await RawClient.open(api.admin, 4)).connect({ clientId: "", cleanStart: false });
    assert.match(await akasa("clients", "meter"), /\nreason +the client disconnected/);
    assert.match(await akasa("clients", "--refused"), /\n- +- +127\.0\.0\.1:\d+ +1 .*identifier/);
    assert.match(await akasa("sessions", "prune", "--all"), /^would end 1 offline session /);
    assert.match(await akasa("sessions", "prune", "--search", "met", "--yes"), /^ended 1 offline session /);
  });

  it("list flows, pause one, and write its dead letters again", async () => {
    const flows_dir = temporaryFolder("cli-flows");
    mkdirSync(join(flows_dir, "connections"));
    writeFileSync(join(flows_dir, "connections/archive.yaml"), "file: { directory: out }\n");
    const flow = 'from: ["r"]\nto: { connection: archive, line: payload.celsius }\n';
    writeFileSync(join(flows_dir, "readings.yaml"), flow);
    await using api = await startTestApi({ flows_dir });
    const akasa = (...words: string[]): Promise<Finished> =>
      run(process.execPath, [akasaMain, ...words, "--url", api.admin.url, "--key", api.keys.operator]).finished;
    const flows = (...words: string[]): Promise<Finished> => akasa("flows", ...words);
    assert.equal((await akasa("flows", "pause", "readings")).output, "readings paused\n");
    assert.match((await flows()).output, /^FLOW .*\nreadings +archive +paused +0 +0 +0 +0\n$/);
    assert.equal((await flows("unparsable", "readings")).output, "0 unparsable messages\n");
    assert.equal((await flows("resume", "readings")).output, "readings resumed\n");
    const client = await RawClient.connected(api.admin, 5);
    await client.publishAcked("r", "no\nJSON");
    while (((await api.json("/flows"))["items"] as { deadLetters: number }[])[0]?.deadLetters !== 1);
    assert.match((await flows("dead-letters", "readings")).output, /^r {2}[^\n]*not JSON[^\n]* {2}no\\u000aJSON\n$/);
    assert.equal((await flows("dead-letters", "readings", "--retry")).output, "1 dead letters requeued\n");
    assert.match((await flows("pause", "other")).errors, /^akasa: no flow [^\n]+\n$/);
    const connection = (...words: string[]): Promise<Finished> =>
      run(process.execPath, [akasaMain, "connections", ...words, "--url", api.admin.url, "--key", api.keys.operator])
        .finished;
    assert.match((await connection("list")).output, /^CONNECTION .*\narchive +file\n$/);
    assert.equal((await connection("test", "archive")).output, "archive works\n");
  });

  it("show what every client does, whatever characters it is called by", async () => {
    const event = { time: "now", event: "connected", clientId: "a\u2028b", reasonCode: 0x98 };
    await using server = await startHttpServer(() => ({
      body: `retry: 2000\n\nevent: clients\ndata: ${JSON.stringify(event)}\n\n`,
    }));
    const { output } = await run(process.execPath, [akasaMain, "watch", "--url", server.url, "--key", "k"]).finished;
    assert.equal(output, 'now clients event="connected" clientId="a\\u2028b" reasonCode=0x98\n');
  });

  it("show the nodes of a cluster, and what to do about those with which something is wrong", async () => {
    const well = {
      role: "storage",
      isReachable: true,
      ownedSlots: [],
      shards: 0,
      lag: 0,
      clients: 0,
      version: "1.2.3",
      clockAheadSeconds: 0,
    };
    const nodes = [
      { ...well, name: "mqtt-1", state: "running" },
      { ...well, name: "mqtt-2", state: "gone", isReachable: false, version: null },
      { ...well, name: "mqtt-3", state: "running", isReachable: false, clockAheadSeconds: -7 },
    ];
    const answer = { node: "mqtt-1", unreadyMessage: null, leader: null, etcd: null, nodes, drift: [], refused: [] };
    await using server = await startHttpServer(() => ({ body: JSON.stringify(answer) }));
    const { output } = await run(process.execPath, [akasaMain, "cluster", "--url", server.url, "--key", "k"]).finished;
    assert.deepEqual(output.split("\n").slice(8), [
      "etcd: quorum lost; start a majority of the etcd members",
      // Removing a node needs a quorum.
      "mqtt-2: restart it",
      "mqtt-3: check that it is running, and the network and the firewall between the nodes",
      "mqtt-3: synchronize its clock (NTP): it is 7 s behind",
      "",
    ]);
  });

  it("say in one line that the broker has gone, while they watch it", async () => {
    const server = createServer((_request, response) => {
      response.writeHead(200, { "content-type": "text/event-stream" });
      response.write("retry: 2000\n\n", () => response.destroy());
    });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const { exitCode, errors } = await run(process.execPath, [akasaMain, "watch", "--url", url, "--key", "k"]).finished;
    server.close();
    assert.equal(exitCode, 1);
    assert.match(errors, /^akasa: http:\/\/127\.0\.0\.1:\d+: [^\n]+\n$/);
  });
});
