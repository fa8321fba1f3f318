// Lets the messages of one publisher share a batch in a rule's thread. While a PUBLISH waits, the rules also decide on
// copies of the PUBLISH packets behind it. Those packets stay in the input and pass every check in their turn, where
// they find their verdict ready. Order, acknowledgements and takeovers therefore work as for any other message.
import { peekFrames, decodePublish } from "../../../foundation/codec/mod.ts";
import { HookMessage, type HookPoint, type MessageDecision } from "../../hooks/mod.ts";
import { PacketType } from "../../../foundation/protocol/mod.ts";
import type { Connection } from "../connection.ts";
import { allowed } from "../../../security/authentication/mod.ts";
import { checkOffered, fillLive, isHooked, refusalOf, topicOf } from "./read-publish.ts";

/** `unknown`: the message may be refused before the hooks. */
type Preview = "hooked" | "unhooked" | "unknown";

/** Reads a PUBLISH into `context.live` without handling it. */
function preview(connection: Connection, first: number, bytes: Buffer, start: number, end: number): Preview {
  const { context, session, permissions } = connection;
  const frame = context.publishFrame;
  decodePublish(frame, first, bytes, start, end, connection.version);
  checkOffered(connection, frame);
  if (frame.qos === 2 && (frame.dup || session?.hasReceived(frame.packetId) !== false)) return "unknown";
  const { topicAlias } = frame;
  // An alias is set only in its packet's turn.
  if (frame.topicEnd > frame.topicStart) frame.topicAlias = 0;
  const topic = topicOf(connection, frame);
  frame.topicAlias = topicAlias;
  if (!isHooked(context.dependencies.hooks, topic)) return "unhooked";
  if (refusalOf(connection, topic) !== null) return "unknown";
  if (permissions !== null && permissions.mayPublish(topic.name) !== allowed) return "unknown";
  fillLive(connection, frame, topic);
  return "hooked";
}

/** A publisher's share of a batch. The CPU time keeps a slow rule fair: each publisher then has one waiting message. */
const shareMax = { messages: 256, milliseconds: 20 } as const;

/** No further messages are copied while a shard has this many copies, which fill the batches anyway. */
const undecidedMax = 2048;

/** The verdicts on the unhandled messages of one connection. */
export class RuleLookahead {
  readonly #connection: Connection;
  /** By the value that `Connection.messagesIn` has while the message is handled. */
  readonly #decisions = new Map<number, MessageDecision>();

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Returns the decision on the current PUBLISH, if the rules have already seen it. */
  take(): MessageDecision | undefined {
    const { messagesIn } = this.#connection;
    const decision = this.#decisions.get(messagesIn);
    this.#decisions.delete(messagesIn);
    return decision;
  }

  /** Decides on the current message and the messages behind it. Returns null if a batch would gain nothing. */
  decide(message: HookMessage): Promise<MessageDecision["verdict"]> | null {
    const { hooks } = this.#connection.context.dependencies;
    if (hooks.messageChecks === null || hooks.threadMillisecondsFor(message) === null) return null;
    return this.#decideAll(hooks.messageChecks, message);
  }

  async #decideAll(point: HookPoint<"beforePublish">, message: HookMessage): Promise<MessageDecision["verdict"]> {
    const { hooks } = this.#connection.context.dependencies;
    const current: MessageDecision = { message, verdict: null };
    this.#decisions.clear();
    await hooks.decideAll(point, () => {
      if (hooks.undecided < undecidedMax) this.#peek(message);
      return [current, ...this.#decisions.values()];
    });
    return current.verdict;
  }

  /** Copies the following messages, up to the first packet that the rules might not get to see. */
  #peek({ client }: HookMessage): void {
    const connection = this.#connection;
    const { context } = connection;
    const { partial } = connection.input;
    // Packets must pass the rate limits first. A connection that was taken over has a limiter too.
    if (partial === null || connection.input.limiter !== null) return;
    const changedAliases = new Set<number>();
    let milliseconds = 0;
    let ordinal = connection.messagesIn;
    peekFrames(partial, connection.input.packetSizeMax, (first, bytes, start, end) => {
      const type = first >> 4;
      if (type !== PacketType.publish) return type >= PacketType.puback && type <= PacketType.pubcomp;
      if (++ordinal - connection.messagesIn >= shareMax.messages) return false;
      const found = preview(connection, first, bytes, start, end);
      const { topicAlias, topicStart, topicEnd } = context.publishFrame;
      if (topicStart === topicEnd && changedAliases.has(topicAlias)) return false;
      if (topicStart < topicEnd && topicAlias > 0) changedAliases.add(topicAlias);
      if (found !== "hooked") return found === "unhooked";
      const message = new HookMessage(context.live.keepPooled(), client);
      milliseconds += context.dependencies.hooks.threadMillisecondsFor(message) ?? 0;
      if (milliseconds > shareMax.milliseconds) return false;
      message.keep();
      this.#decisions.set(ordinal, { message, verdict: null });
      return true;
    });
  }
}
