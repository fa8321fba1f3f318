import { ExactNumber } from "../../../foundation/base/mod.ts";
import { decodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import {
  isStoredTopicName,
  localName,
  type Properties,
  type Qos,
  qualified,
  tenantOf,
  topicName,
} from "../../../foundation/protocol/mod.ts";
import {
  aliasOf,
  type Decoded,
  MessageNames,
  type NamedMessage,
  type NamesOrigin,
  type PayloadMember,
  payloadOf,
  plainValue,
  presentValue,
  unknownUserName,
  type ValueLimit,
  variableOf,
} from "../../rules/mod.ts";
import { Publication, type PublicationTopic } from "../../../storage/store/mod.ts";
import type { BatchMessage } from "../batch.ts";
import type { Row } from "../driver.ts";
import type { PartAddress, RetryPoint } from "../retry-envelope.ts";
import { originOf } from "./derived-ids.ts";

type Values = Readonly<Record<string, unknown>>;

/** A publication as expressions read it. */
class PublicationNames implements NamedMessage {
  readonly #publication: Publication;

  constructor(publication: Publication) {
    this.#publication = publication;
  }

  get topic(): string {
    return localName(this.#publication.topic.name);
  }

  get tenant(): string | undefined {
    return tenantOf(this.#publication.topic.name);
  }

  get payload(): Buffer {
    return this.#publication.payload;
  }

  get payloadText(): string {
    const { bytes, payloadStart, payloadEnd } = this.#publication;
    return bytes.toString("utf8", payloadStart, payloadEnd);
  }

  get payloadMemory(): Buffer {
    return this.#publication.bytes;
  }

  get payloadStart(): number {
    return this.#publication.payloadStart;
  }

  get payloadBytes(): number {
    return this.#publication.payloadEnd - this.#publication.payloadStart;
  }

  get qos(): Qos {
    return this.#publication.qos;
  }

  get retain(): boolean {
    return this.#publication.retain;
  }

  get properties(): Readonly<Properties> {
    const { messageExpiryInterval } = this.#publication;
    const forwarded = propertiesOf(this.#publication);
    return messageExpiryInterval < 0 ? forwarded : { ...forwarded, messageExpiryInterval };
  }

  get publisherId(): string {
    return localName(this.#publication.publisherId);
  }
}

/** A publication whose payload is an element of `for_each` or a decoded value, which is serialized on first use. */
class ElementMessage extends PublicationNames {
  readonly #element: unknown;
  #bytes: Buffer | null = null;

  constructor(publication: Publication, element: unknown) {
    super(publication);
    this.#element = element;
  }

  override get payload(): Buffer {
    return (this.#bytes ??= Buffer.from(payloadOf(this.#element)));
  }

  override get payloadText(): string {
    return this.payload.toString("utf8");
  }

  override get payloadMemory(): Buffer {
    return this.payload;
  }

  override get payloadStart(): number {
    return 0;
  }

  override get payloadBytes(): number {
    return this.payload.length;
  }
}

/** By built-in name. A new getter for each message would give each object its own layout in V8. */
const aliases = new Map<string, PropertyDescriptor>();

function aliasFor(name: string): PropertyDescriptor {
  const known = aliases.get(name);
  if (known !== undefined) return known;
  const alias = {
    get(this: object): unknown {
      return Reflect.get(Object.getPrototypeOf(this) as object, name, this);
    },
  };
  aliases.set(name, alias);
  return alias;
}

/** Adds variables. A built-in name that one of them hides stays available with an underscore. */
function withVariables(names: MessageNames, variables: Values): MessageNames {
  for (const name in variables) {
    const value = variables[name];
    // An assignment is several times as fast as a definition, but cannot hide a getter.
    if (!(name in names)) {
      (names as unknown as Record<string, unknown>)[variableOf(name)] = value;
      continue;
    }
    Object.defineProperty(names, variableOf(name), { value, enumerable: true, configurable: true });
    const alias = aliasOf(name);
    if (alias === null || Object.hasOwn(variables, alias)) continue;
    Object.defineProperty(names, alias, aliasFor(name));
  }
  return names;
}

/** Names after `for_each`: `text` and `size` describe the element, and `payload` is the whole message. */
class PartNames extends MessageNames {
  readonly #whole: MessageNames;

  constructor(message: NamedMessage, origin: NamesOrigin, whole: MessageNames) {
    super(message, origin);
    this.#whole = whole;
  }

  override get payload(): unknown {
    // Reading through the prototype skips a selected key named `payload`.
    return Reflect.get(Object.getPrototypeOf(this.#whole) as object, "payload", this.#whole);
  }

  override findMember(member: PayloadMember): unknown {
    return member.valueIn(this.payload);
  }
}

/** Names after a `select`: its result is the payload. */
class SelectedNames extends MessageNames {
  readonly #selected: Values;

  constructor(message: NamedMessage, origin: NamesOrigin, selected: Values) {
    super(message, origin);
    this.#selected = selected;
  }

  override get payload(): unknown {
    return this.#selected;
  }

  override findMember(member: PayloadMember): unknown {
    return member.valueIn(this.payload);
  }

  override get text(): string {
    return JSON.stringify(plainValue(this.#selected));
  }

  override get raw(): Buffer {
    return Buffer.from(payloadOf(this.#selected));
  }

  override get isText(): boolean {
    return true;
  }

  override get size(): bigint {
    return BigInt(Buffer.byteLength(payloadOf(this.#selected)));
  }
}

/** A message as the latest module returned it. If a later step or the sink rejects it, this is the dead letter. */
export interface Checkpoint {
  /** How many modules the message has passed. */
  readonly modules: number;
  readonly id: number | bigint;
  readonly publication: Publication;
  /** The id of the module's input. */
  readonly inputId: number | bigint;
  /** The result of a `time` step before the module. */
  readonly time?: Date | undefined;
}

/** Identifies the batch message from which a step message derives. */
export interface StepSource {
  /** Index in the batch. */
  readonly place: number;
  /** Message number in the flow. */
  readonly number: number;
  /** The `max_values` of the flow. Absent: the default. */
  readonly limit?: ValueLimit | undefined;
  /** Absent if the message has not passed a module. */
  readonly checkpoint?: Checkpoint;
  /** The index of the element in each `for_each` step since the last module. Absent if there was none. */
  readonly path?: readonly number[];
  /** The number of elements in each of these steps. */
  readonly sizes?: readonly number[];
  /** The result of the last `time` step. Unlike other variables, it outlasts modules. */
  readonly time?: Date | undefined;
  /** True if `time` was read from a number or a string, so that it can equal the arrival only by chance. */
  readonly isTimeParsed?: boolean;
  /** For a retried dead letter: the only parts that the remaining `for_each` steps may produce. */
  readonly retried?: readonly PartAddress[];
  /** The windows that the message has completed since the last module. See `RetryPoint`. */
  readonly windows?: RetryPoint["windows"];
  /** See `RetryPoint`. It outlasts modules. */
  readonly result?: RetryPoint["result"];
}

/** An element of `for_each`. */
interface Element {
  readonly value: unknown;
}

/** The changes of the steps since the last module. */
interface StepScope {
  /** Replaces the payload of the publication. Null: the payload is unchanged. */
  readonly body:
    | null
    | { readonly kind: "selected"; readonly value: Values; readonly element: Element | null }
    | ({ readonly kind: "decoded" } & Decoded)
    | { readonly kind: "element"; readonly value: unknown; readonly whole: MessageNames };
  /** All variables that steps have defined. */
  readonly variables: Values;
  /** The variables that outlast a `select`. */
  readonly kept: Values | null;
}

function withTime(scope: StepScope | null, at: Date): StepScope {
  return { body: scope?.body ?? null, variables: { ...scope?.variables, at }, kept: { ...scope?.kept, at } };
}

function namesIn(scope: StepScope, publication: Publication, origin: NamesOrigin): MessageNames {
  const { body, variables } = scope;
  if (body === null) return withVariables(new MessageNames(new PublicationNames(publication), origin), variables);
  if (body.kind === "decoded") {
    const names = new MessageNames(new ElementMessage(publication, body.value), { ...origin, decoded: body });
    return withVariables(names, variables);
  }
  const names =
    body.kind === "selected"
      ? new SelectedNames(new PublicationNames(publication), origin, body.value)
      : new PartNames(new ElementMessage(publication, body.value), origin, body.whole);
  return withVariables(names, variables);
}

/** A prime above the usual parts of a message, which may each begin a window whose result has parts again. */
const resultPartStride = 10_007;

/** A message passing through the steps of a flow. */
export class StepMessage {
  /** The batch message that this message is, or derives from. */
  readonly source: StepSource;
  /** Unique even among messages derived from the same input. */
  readonly id: number | bigint;
  #names: MessageNames | null = null;
  /** The message without the changes of `scope`. */
  readonly #publication: Publication;
  readonly #scope: StepScope | null;
  /** The message with the payload of `scope`, created lazily. */
  #whole: Publication | null = null;

  constructor(source: StepSource, id: number | bigint, publication: Publication, given: StepScope | null = null) {
    const scope = given ?? (source.time === undefined ? null : withTime(null, source.time));
    this.source = source;
    this.id = id;
    this.#publication = publication;
    this.#scope = scope;
  }

  /** The variables for expressions, created lazily. */
  get names(): MessageNames {
    if (this.#names !== null) return this.#names;
    const { id, source } = this;
    const publication = this.#publication;
    const scope = this.#scope;
    const userName = publication.userName ?? unknownUserName;
    const origin: NamesOrigin = {
      at: publication.receivedAt,
      id,
      userName,
      textBytesMax: Infinity,
      limit: source.limit,
      readsSwitches: true,
    };
    this.#names =
      scope === null
        ? new MessageNames(new PublicationNames(publication), origin)
        : namesIn(scope, publication, origin);
    return this.#names;
  }

  get tenant(): string | undefined {
    return tenantOf(this.#publication.topic.name);
  }

  /** The message after the steps so far, created lazily. */
  get publication(): Publication {
    const body = this.#scope?.body ?? null;
    if (body === null) return this.#publication;
    this.#whole ??= withParts(this.#publication, { payload: Buffer.from(payloadOf(body.value)) });
    return this.#whole;
  }

  secondsLeft(wallTime: number): number {
    return this.#publication.secondsLeft(wallTime);
  }

  /** The value of a variable that a step has defined; null if there is none. */
  variable(name: string): unknown {
    return this.#scope?.variables[name] ?? null;
  }

  /** The same message after a module has passed it on unchanged. As in a retry, only its publication remains. */
  withSource(source: StepSource): StepMessage {
    return new StepMessage(source, this.id, this.publication);
  }

  /** The same message without its decoded values, to be kept until the batch ends. A part keeps its first bytes. */
  withoutValues(partBytesMax: number): StepMessage {
    if (this.source.path === undefined) return new StepMessage(this.source, this.id, this.#publication);
    const payload = Buffer.from(this.publication.payload.subarray(0, partBytesMax));
    return new StepMessage(this.source, this.id, withParts(this.#publication, { payload }));
  }

  /** The same message with a selected payload, whose keys become variables. `lasting` outlasts a later `select`. */
  select(selected: Values, lasting?: Values): StepMessage {
    const kept = lasting === undefined ? (this.#scope?.kept ?? null) : { ...this.#scope?.kept, ...lasting };
    const variables = kept === null ? selected : { ...kept, ...selected };
    const body = { kind: "selected", value: selected, element: this.#element } as const;
    return new StepMessage(this.source, this.id, this.#publication, { body, variables, kept });
  }

  /** The same message with further variables, which last until the next `select`. */
  withVariables(added: Values, source: StepSource = this.source): StepMessage {
    const before = this.#scope;
    const variables = before === null ? added : { ...before.variables, ...added };
    return new StepMessage(source, this.id, this.#publication, {
      body: before?.body ?? null,
      variables,
      kept: before?.kept ?? null,
    });
  }

  /** The same message with another value of `at`. */
  at(time: Date, { isTimeParsed = false }: { readonly isTimeParsed?: boolean } = {}): StepMessage {
    return new StepMessage(
      { ...this.source, time, isTimeParsed },
      this.id,
      this.#publication,
      withTime(this.#scope, time),
    );
  }

  /** See `FlowRow.windowOrigin`. */
  get windowOrigin(): Row["origin"] | undefined {
    const { result } = this.source;
    if (result === undefined) return undefined;
    const { number, count } = originOf(result.firstId);
    return { number, count: count + (this.id === result.id ? 0 : originOf(this.id).count * resultPartStride) };
  }

  /** See `FlowRow.windowPart`. */
  get windowPart(): number | undefined {
    const { result } = this.source;
    return result && (this.id === result.id ? 0 : originOf(this.id).count);
  }

  /** See `FlowRow.reading`. */
  get reading(): Uint8Array | string {
    return this.#element === null ? this.#publication.payload : payloadOf(this.#element.value);
  }

  get #element(): Element | null {
    const body = this.#scope?.body ?? null;
    if (body?.kind === "selected") return body.element;
    return body?.kind === "element" ? { value: body.value } : null;
  }

  /** Arrival time, in milliseconds since 1970. */
  get receivedAt(): number {
    return this.#publication.receivedAt;
  }

  /** The same message with a decoded payload. Only the variables that outlast a `select` remain. */
  decoded(decoded: Decoded): StepMessage {
    const kept = this.#scope?.kept ?? null;
    const body = { kind: "decoded", ...decoded } as const;
    return new StepMessage(this.source, this.id, this.#publication, {
      body,
      variables: kept ?? {},
      kept,
    });
  }

  /** The part of this message for one element of `for_each`. @param added the variables of that step */
  part(source: StepSource, id: number | bigint, element: unknown, added: Values): StepMessage {
    const body = { kind: "element", value: element, whole: this.names } as const;
    const scope = {
      body,
      variables: { ...this.#scope?.variables, ...added },
      kept: { ...this.#scope?.kept, ...added },
    };
    return new StepMessage(source, id, this.#publication, scope);
  }
}

/** Values that become a whole JSON document. There a `bigint` would be written as a string, like a large `id`. */
const documentNames: ReadonlySet<string> = new Set(["line", "body", "payload", "value"]);

/**
 * Drivers get an integer beyond 2^53 as a `bigint`, and an optional as its value or null. Copies the values only if
 * there is such a value.
 */
function driverValues(values: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  let copy: Record<string, unknown> | null = null;
  for (const name in values) {
    const given = values[name];
    if (typeof given !== "object") continue;
    const present = presentValue(given);
    const value =
      present instanceof ExactNumber && !documentNames.has(name) ? (present.toBigInt() ?? present) : present;
    if (value === given) continue;
    copy ??= { ...values };
    copy[name] = value;
  }
  return copy ?? values;
}

/** The row that is written for a message. */
export class StepRow implements Row {
  readonly id: number | bigint;
  readonly values: Readonly<Record<string, unknown>>;
  /** The values as the expressions returned them. */
  readonly results: Readonly<Record<string, unknown>>;
  /** The output of the steps, from which the values were computed. */
  readonly input: StepMessage;
  readonly isRetry: boolean;

  /** @param origin the batch message from which the row derives */
  constructor(message: StepMessage, values: Readonly<Record<string, unknown>>, origin?: BatchMessage) {
    this.isRetry = origin?.retry !== undefined && origin.retry.isFirstAttempt !== true;
    this.id = message.id;
    this.results = values;
    this.values = driverValues(values);
    this.input = message;
  }

  get number(): number {
    return this.input.source.number;
  }

  get message(): Publication {
    return this.input.publication;
  }

  get topic(): string {
    return localName(this.message.topic.name);
  }

  get tenant(): string | null {
    return tenantOf(this.message.topic.name) ?? null;
  }

  get payload(): Buffer {
    return this.message.payload;
  }

  get receivedAt(): number {
    return this.message.receivedAt;
  }

  get origin(): Row["origin"] {
    return originOf(this.id);
  }

  get windowOrigin(): Row["windowOrigin"] {
    return this.input.windowOrigin;
  }

  get windowPart(): number | undefined {
    return this.input.windowPart;
  }

  get reading(): Uint8Array | string {
    return this.input.reading;
  }

  secondsLeft(wallTime: number): number {
    return this.input.secondsLeft(wallTime);
  }
}

export function propertiesOf({ bytes, propertiesStart, propertiesEnd }: Publication): Readonly<Properties> {
  return decodeForwardedProperties(bytes, propertiesStart, propertiesEnd);
}

/**
 * The topic with this local name in a tenant, or null if the name is too long together with the tenant's prefix.
 * @throws ProtocolError if the local name is invalid
 */
export function topicIn(tenant: string | undefined, local: string): PublicationTopic | null {
  const name = qualified(tenant, topicName(local));
  return isStoredTopicName(name) ? { name, bytes: Buffer.from(name) } : null;
}

/** Parts of a publication that a step replaces. */
export type NewParts = Partial<Pick<Publication, "topic" | "qos" | "retain">> & {
  readonly payload?: Uint8Array;
  /** Encoded as in an MQTT 5.0 PUBLISH, without the length prefix. */
  readonly properties?: Buffer;
};

/** A publication with some parts replaced. */
export function withParts(publication: Publication, parts: NewParts): Publication {
  const { bytes, propertiesStart, propertiesEnd } = publication;
  const { topic, payload, qos, retain, messageExpiryInterval, receivedAt, publisherId, userName } = publication;
  const properties = bytes.subarray(propertiesStart, propertiesEnd);
  const head = { topic, payload, qos, retain, messageExpiryInterval, receivedAt, publisherId, userName };
  return new Publication({ ...head, properties, ...parts });
}
