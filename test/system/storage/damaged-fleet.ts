// The store of an offline fleet, and ways to damage it.
import assert from "node:assert/strict";
import { closeSync, cpSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { headLine, importLines } from "../../../src/storage/archive/mod.ts";
import { encodeLastConnection, openSqlite, unknownConnection } from "../../../src/storage/store/mod.ts";
import { RawClient, type Target, temporaryFolder } from "../../kit/mod.ts";
import { persistent } from "../kit/persistent.ts";

export const devices = 2000;
export const messagesPerDevice = 7;
const pageBytes = 4096;

export const deviceId = (device: number): string => `device-of-the-fleet-${device}.`;
export const checkpointOf = (folder: string): string => join(folder, "store", "checkpoint.sqlite");

async function* fleetLines(): AsyncGenerator<string> {
  yield await Promise.resolve(headLine);
  const now = Date.now();
  const messageOf = (topic: string, text: string): object => {
    const fields = { qos: 1, retain: false, properties: {}, expirySeconds: null, arrived: now, publisher: "" };
    return { ...fields, topic, payload: Buffer.from(text).toString("base64") };
  };
  for (let device = 0; device < devices; device++) {
    const clientId = deviceId(device);
    const lastConnection = encodeLastConnection({ ...unknownConnection, userName: `owner ${device}.` });
    const presence = { offlineSince: now, sentTo: 0, receiveMaximum: 0, lastConnection };
    yield JSON.stringify({ kind: "session", clientId, expirySeconds: 86_400, ...presence });
    yield JSON.stringify({ kind: "subscription", clientId, filter: `to/${device}/#`, options: 1, identifier: 0 });
    yield JSON.stringify({ kind: "retained", message: messageOf(`state/${device}`, `state ${device}.`) });
    for (let sequence = 1; sequence <= messagesPerDevice; sequence++) {
      const message = messageOf(`to/${device}`, `queued ${device}.${sequence}`.padEnd(600));
      const place = { clientId, sequence, qos: 1, retain: false, identifiers: [], shared: "" };
      yield JSON.stringify({ kind: "queued", message, places: [place] });
    }
  }
  yield JSON.stringify({ kind: "end" });
}

let original: Promise<string> | undefined;

/** Returns an intact data directory that is large enough to start from its totals. */
export async function fleet(folder: string = temporaryFolder("fleet")): Promise<string> {
  original ??= Promise.resolve(temporaryFolder("fleet")).then(async (path) => {
    await importLines(path, fleetLines());
    return path;
  });
  cpSync(await original, folder, { recursive: true });
  return folder;
}

/** Returns the first page of a table or index, of a type, that contains a text. Pages count from 0. */
export function pageOf(folder: string, text: string, type?: string, name?: string): number {
  return pagesOf(folder, [text], type, name)[0] as number;
}

/** Like {@link pageOf}, for each text. */
export function pagesOf(
  folder: string,
  texts: readonly string[],
  type: string = "leaf",
  name: string = "runs",
): number[] {
  const bytes = readFileSync(checkpointOf(folder));
  using database = openSqlite(`file:${checkpointOf(folder)}?immutable=1`, { readOnly: true });
  const rows = database.prepare("SELECT pageno FROM dbstat WHERE name = ? AND pagetype = ?").all(name, type);
  const pages = rows.map(({ pageno }) => Number(pageno) - 1);
  return texts.map((text) => {
    const found = pages.find((page) => bytes.subarray(page * pageBytes, (page + 1) * pageBytes).includes(text));
    return found ?? assert.fail(`no ${type} page has ${text}`);
  });
}

/** Overwrites pages in place, as a disk does. */
export function zero(folder: string, page: number, count: number = 1): void {
  const file = openSync(checkpointOf(folder), "r+");
  writeSync(file, Buffer.alloc(pageBytes * count), 0, pageBytes * count, page * pageBytes);
  closeSync(file);
}

/** Fetches the queues of some devices, and returns their sizes. Each device must then get new messages. */
export function fetchQueues(target: Target, first: number, end: number): Promise<number[]> {
  const fetchOne = async (device: number): Promise<number> => {
    const client = await RawClient.connected(target, 5, persistent(5, deviceId(device), 86_400));
    assert.equal((await client.publishAcked(`to/${device}`, "new")).reasonCode, 0);
    let count = 0;
    // The first message may wait for a repair.
    while (String((await client.receive({ within: 60_000 })).payload) !== "new") count++;
    // QoS 0 waits for as long as the session expects more stored messages.
    client.publish(`to/${device}`, "live", { qos: 0 });
    assert.equal(String((await client.receive()).payload), "live");
    await client.disconnect();
    return count;
  };
  return Promise.all(Array.from({ length: end - first }, (_, index) => fetchOne(first + index)));
}
