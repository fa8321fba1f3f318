// The records with which shards drain each other's backlogs of shared groups.
import type { TopicFilter } from "../../foundation/protocol/mod.ts";
import { GroupName } from "../router/mod.ts";
import type { BacklogPeers, BacklogStatus } from "../session/mod.ts";
import type { BatchReader } from "./link/batch-reader.ts";
import type { BatchWriter } from "./link/batch-writer.ts";
import { Record } from "./link/record.ts";
import type { Mesh } from "./mesh.ts";

/** Writes and reads the records. */
export class BacklogRecords implements BacklogPeers {
  readonly #mesh: Mesh;

  constructor(mesh: Mesh) {
    this.#mesh = mesh;
  }

  get shards(): Iterable<number> {
    return this.#mesh.links.keys();
  }

  report(shard: number, group: GroupName, status: BacklogStatus): void {
    const writer = this.#begin(shard, Record.backlogStatus, group);
    writer?.word(status.group);
    writer?.byte(status.isAvailable ? 1 : 0);
    writer?.word(status.moved);
  }

  request(shard: number, group: GroupName, count: number): void {
    this.#begin(shard, Record.backlogRequest, group)?.word(count);
  }

  receive(record: Record, from: number, reader: BatchReader): void {
    const { backlogs } = this.#mesh.sessions.groups;
    const name = new GroupName(reader.text(), reader.text() as TopicFilter);
    if (record === Record.backlogRequest) return backlogs.requested(from, name, reader.word());
    const status = { group: reader.word(), isAvailable: reader.byte() === 1, moved: reader.word() };
    return backlogs.reported(from, name, status);
  }

  #begin(shard: number, record: Record, { shareName, filter }: GroupName): BatchWriter | undefined {
    const writer = this.#mesh.links.get(shard)?.begin(record);
    writer?.text(shareName);
    writer?.text(filter);
    return writer;
  }
}
