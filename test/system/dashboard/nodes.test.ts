import assert from "node:assert/strict";
import { startTestApi } from "../../kit/api-under-test.ts";
import { confirmDialog, dashboardBrowser, goTo, logIn } from "../../kit/dashboard-page.ts";
import { oneMachine, TestCluster } from "../cluster/cluster-processes.ts";
import { scenario } from "../kit/scenario.ts";

const browser = dashboardBrowser();

scenario("the Nodes page reports a failed request, and retries it", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(`${api.admin.url}/#/nodes`);
  const { page } = dashboard;
  const detail = "the broker is busy";
  await page.route("**/api/v1/node", (route) => route.fulfill({ status: 503, json: { detail } }));
  await logIn(page, api.keys.admin);
  await page.getByRole("alert").getByText(detail).waitFor();
  await page.unroute("**/api/v1/node");
  await page.getByText("This broker is not part of a cluster.").waitFor();
  assert.deepEqual(await dashboard.faults(), []);
});

scenario("the Nodes page shows each node with advice, and the configuration of an added node", async () => {
  await using api = await startTestApi();
  await using dashboard = await browser.open(`${api.admin.url}/#/nodes`);
  const { page } = dashboard;
  const common = { lag: 0, version: "1.2.3", clockAheadSeconds: 0, isReachable: true, role: "storage" };
  const answer = {
    node: "mqtt-1",
    unreadyReason: "cutOff",
    drift: [{ node: "mqtt-1", document: "access", reason: "the file differs from other nodes" }],
    leader: "http://mqtt-1:2379",
    etcd: {
      hasQuorum: true,
      failuresTolerated: 0,
      members: [{ url: "http://mqtt-1:2379", state: "healthy", version: "3.4.23" }],
    },
    nodes: [
      {
        ...common,
        name: "mqtt-1",
        state: "running",
        ownedSlots: ["mqtt-1", "192.0.2.102:7883"],
        clients: 17,
        isDraining: true,
      },
      {
        ...common,
        name: "192.0.2.102:7883",
        state: "gone",
        ownedSlots: [],
        clients: 0,
        version: null,
        isReachable: false,
        role: "stateless",
      },
    ],
    refused: [{ name: "mqtt-3", host: "<b>box</b>", reason: "its clock is wrong", time: "2026-01-01T00:00:00Z" }],
  };
  const node = { ...(await api.json("/node")), features: ["cluster"] };
  await page.route("**/api/v1/node", (route) => route.fulfill({ json: node }));
  const flows = { items: [{ name: "archive", node: "mqtt-1" }] };
  await page.route("**/api/v1/flows", (route) => route.fulfill({ json: flows }));
  await page.route("**/api/v1/cluster", (route) => route.fulfill({ json: answer }));
  const addresses = { nodes: ["mqtt-1", "192.0.2.102:7883", "mqtt-4"], etcd: ["http://mqtt-1:2379"], newOwner: null };
  await page.route("**/api/v1/cluster/nodes", (route) => route.fulfill({ json: addresses }));
  await logIn(page, api.keys.admin);
  await page.getByRole("cell", { name: "mqtt-1, 192.0.2.102:7883" }).waitFor();
  await page.getByText("akasa cluster leave 192.0.2.102:7883").waitFor();
  await page.getByRole("cell", { name: "Down Stateless" }).waitFor();
  await page.getByRole("row", { name: "Running Draining" }).getByRole("link", { name: "archive" }).waitFor();
  await page.getByText("Configuration drift: mqtt-1, access").waitFor();
  await page.getByText("The cluster survives no further failure.").waitFor();
  await page.getByRole("row", { name: "Healthy 3.4.23 Outdated" }).waitFor();
  const lines = await page
    .getByRole("rowheader", { name: "192.0.2.102:7883" })
    .locator("code")
    .evaluate((cell) => {
      const range = cell.ownerDocument.createRange();
      range.selectNodeContents(cell);
      return range.getClientRects().length;
    });
  assert.equal(lines, 1);
  await page.getByText("Could not join: <b>box</b> (mqtt-3)").waitFor();
  await page.getByRole("button", { name: "Add a node" }).click();
  await page.getByLabel("Cluster address of the new node").fill("mqtt-4");
  await page.getByRole("button", { name: "Add node" }).click();
  await page.getByText('node: "mqtt-4"').waitFor();
  assert.deepEqual(await dashboard.faults(), []);
  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "中文" }).click();
  await page.getByRole("cell", { name: "未运行" }).waitFor();
  await page.getByText("mqtt-1: 此节点无法连接 etcd。").waitFor();
});

scenario(
  "the Nodes page of a running cluster shows a failed node, and removes it",
  async () => {
    const site = await oneMachine(3);
    await using nodes = await TestCluster.start(site, 10);
    await using dashboard = await browser.open(`http://${site.http}`);
    const { page } = dashboard;
    const row = page.getByRole("row").filter({ has: page.getByRole("rowheader", { name: site.nodes[1] ?? "" }) });
    await logIn(page, nodes.key);
    await goTo(page, "Nodes");
    await row.getByText("Running").waitFor();
    await nodes.kill(1);
    await row.getByText("Down").waitFor();
    await row.getByRole("button").click();
    await confirmDialog(page, "Remove node");
    await row.waitFor({ state: "detached" });
    const members = page.getByRole("table", { name: "Cluster members" });
    assert.deepEqual(await members.getByRole("rowheader").allTextContents(), site.nodes.toSpliced(1, 1));
  },
  { within: 180_000 },
);
