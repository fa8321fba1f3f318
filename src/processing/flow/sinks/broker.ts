import { isTenantName, systemClock, withSummary } from "../../../foundation/base/mod.ts";
import { decodeForwardedProperties, transientForwardedProperties } from "../../../foundation/codec/mod.ts";
import { isTopicName, localName, type Qos, tenantOf } from "../../../foundation/protocol/mod.ts";
import { payloadOf } from "../../rules/mod.ts";
import type { Publication, PublicationTopic } from "../../../storage/store/mod.ts";
import { type BatchMessage, BatchWriter, transientPublication } from "../batch.ts";
import { type Driver, type DriverSettings, PartlyWritten, type Refusal, type Row } from "../driver.ts";
import { topicIn } from "../steps/step-message.ts";
import { isReservedClientId } from "../../../mqtt/session/mod.ts";
import { countHop, hopKeys, loopRefusal, passFlow } from "./hops.ts";
import { expressionKey, type SinkOf } from "../../sink/mod.ts";

interface BrokerTarget {
  readonly topic: string;
  readonly payload: string | null;
  readonly tenant?: string | null;
  readonly qos: Qos | null;
  readonly max_hops: number;
}

/** Services that the flow thread provides to this driver. */
export interface BrokerSettings {
  /**
   * Publishes a batch. Resolves with the number of leading messages that are stored at their durability levels, or
   * whose index was passed to `onRefused` because a rule or a limit of their tenant has refused them.
   * @param onAccepted called before that if all messages are delivered or queued, and only their commit is pending
   */
  readonly publish: (
    batch: Uint8Array,
    onRefused?: (index: number, reason: string) => void,
    onAccepted?: () => void,
  ) => Promise<number>;
  /** True if the messages come from another broker, so that they could loop back to it. */
  readonly isBridge: boolean;
  /**
   * The writes that have timed out, by row. They continue, so a retry awaits them. Otherwise a message that needs
   * longer than the timeout to cross a cluster link would be published again and again.
   */
  readonly overdue: WeakMap<Row, Promise<Written>>;
}

/** The result of a write. */
interface Written {
  /** The rows to retry. */
  readonly left: readonly Row[];
  readonly refusals: readonly Refusal[];
}

/** A batch that was sent ahead of its write. */
interface Ahead {
  readonly rows: readonly Row[];
  /** Null until the broker has accepted the batches before it. */
  writing: Promise<Written> | null;
}

/** The sink that publishes on this broker. */
export const broker: SinkOf<BrokerSettings, BrokerTarget> = {
  connectionKeys: {},
  targetKeys: {
    topic: { ...expressionKey, default: "topic", description: "Topic on this broker." },
    payload: {
      type: ["string", "number", "boolean", "null"],
      expects: "an expression, or null",
      default: null,
      description: "Payload. null: the output of the last step.",
    },
    tenant: {
      type: ["string", "null"],
      expects: "an expression, or null",
      default: null,
      description: "Tenant to publish in; an empty string is no tenant. null: the tenant of the message.",
    },
    qos: { enum: [0, 1, 2, null], default: null, description: "QoS of the messages. null: unchanged." },
    ...hopKeys,
  },
  expressions: ({ topic, payload, tenant = null }) => ({
    topic,
    ...(payload === null ? {} : { payload }),
    ...(tenant === null ? {} : { tenant }),
  }),
  open: (settings) => Promise.resolve(new BrokerDriver(settings)),
  test: () => Promise.resolve(),
};

class BrokerDriver implements Driver {
  readonly #flow: string;
  readonly #settings: BrokerSettings;
  readonly #target: BrokerTarget;
  readonly #batch = new BatchWriter();
  /** Oldest first. */
  readonly #ahead: Ahead[] = [];
  /** The rows that the broker has not accepted yet, or has refused. No later batch may overtake them. */
  #unaccepted: readonly Row[] | null = null;

  constructor({ flow, connection, target }: DriverSettings<BrokerSettings, BrokerTarget>) {
    this.#flow = flow;
    this.#settings = connection;
    this.#target = target;
  }

  sendAhead(rows: readonly Row[]): boolean {
    if (this.#settings.overdue.has(rows[0] as Row)) return false;
    this.#ahead.push({ rows, writing: null });
    this.#publishNext();
    return true;
  }

  async write(rows: readonly Row[], signal: AbortSignal): Promise<readonly Refusal[]> {
    const { overdue } = this.#settings;
    const earlier = overdue.get(rows[0] as Row);
    const covered = earlier === undefined ? rows : rows.filter((row) => overdue.get(row) === earlier);
    const ahead = this.#ahead[0]?.rows === rows ? this.#ahead.shift() : undefined;
    const writing = earlier ?? ahead?.writing ?? this.#publish(rows);
    signal.addEventListener("abort", () => {
      for (const row of covered) overdue.set(row, writing);
    });
    const { left, refusals } = await writing;
    signal.throwIfAborted();
    if (earlier === undefined && left.length === 0) return refusals;
    for (const row of covered) overdue.delete(row);
    const done = new Set<Refusal["row"]>(covered);
    for (const row of left) done.delete(row);
    // Rows after the refused row are retried, and would otherwise be reported twice.
    const final = refusals.filter(({ row }) => done.has(row));
    if (done.size === rows.length) return final;
    const error = withSummary(new Error("this broker is refusing messages: a limit is reached, or its store is full"));
    throw new PartlyWritten(error, done, final);
  }

  #publishNext(): void {
    const next = this.#ahead.find(({ writing }) => writing === null);
    if (next === undefined || this.#unaccepted !== null) return;
    const { rows } = next;
    const onAccepted = (): void => {
      if (this.#unaccepted !== rows) return;
      this.#unaccepted = null;
      this.#publishNext();
    };
    this.#unaccepted = rows;
    next.writing = this.#publish(rows, onAccepted);
    next.writing.then(
      ({ left }) => left.length === 0 && onAccepted(),
      () => {
        // The write of these rows gets the error.
      },
    );
  }

  async #publish(rows: readonly Row[], onAccepted?: () => void): Promise<Written> {
    const refusals: Refusal[] = [];
    const messages: BatchMessage[] = [];
    /** Indexes of the rows in the batch. */
    const indexes: number[] = [];
    for (const [index, row] of rows.entries()) {
      const { topic: name } = row.values;
      const tenant =
        (this.#target.tenant ?? null) === null ? (tenantOf(row.message.topic.name) ?? "") : row.values["tenant"];
      if (tenant !== "" && !isTenantName(tenant)) {
        refusals.push({
          row,
          reason: `not a tenant name: ${String(tenant).slice(0, 200)}`,
          summary: "not a tenant name",
        });
        continue;
      }
      const topic =
        typeof name === "string" && isTopicName(name) ? topicIn(tenant === "" ? undefined : tenant, name) : null;
      if (topic === null) {
        refusals.push({ row, reason: `not a topic name: ${String(name).slice(0, 200)}`, summary: "not a topic name" });
        continue;
      }
      const publication = this.#changed(row, topic);
      if (publication === null) {
        refusals.push(loopRefusal(row));
        continue;
      }
      messages.push({ number: Number(row.id), publication });
      indexes.push(index);
    }
    const onRefused = (at: number, reason: string): void => {
      refusals.push({ row: rows[indexes[at] as number] as Row, reason, summary: reason });
    };
    for (const { number, publication } of messages) this.#batch.add(publication, number, publication.receivedAt);
    const count = indexes.length === 0 ? 0 : await this.#settings.publish(this.#batch.take(), onRefused, onAccepted);
    return { left: rows.slice(indexes[count] ?? rows.length), refusals };
  }

  close(): void {
    // The next driver awaits the batches that the broker already has, instead of publishing them again.
    for (const { rows, writing } of this.#ahead.splice(0))
      if (writing !== null) for (const row of rows) this.#settings.overdue.set(row, writing);
  }

  /** Returns null for a message that has reached the hop limit, or that this flow has already published. */
  #changed({ message, values }: Row, topic: PublicationTopic): Publication | null {
    const { qos, max_hops: maxHops } = this.#target;
    const { bytes, propertiesStart, propertiesEnd, retain, receivedAt, publisherId, userName } = message;
    const given = decodeForwardedProperties(bytes, propertiesStart, propertiesEnd);
    const properties = this.#settings.isBridge ? countHop(given, maxHops) : passFlow(given, this.#flow);
    if (properties === null) return null;
    // In another tenant, the publisher's identifier would mean a different client.
    const isSameClient = tenantOf(publisherId) === tenantOf(topic.name) || isReservedClientId(localName(publisherId));
    return transientPublication({
      topic,
      payload: values["payload"] === undefined ? message.payload : Buffer.from(payloadOf(values["payload"])),
      properties: transientForwardedProperties(properties),
      qos: qos ?? message.qos,
      retain,
      messageExpiryInterval: message.secondsLeft(systemClock.wallTime()),
      receivedAt,
      publisherId: isSameClient ? publisherId : "",
      userName,
    });
  }
}
