import type { LeftoverInput } from "./input/leftover-input.ts";
import type { PublishRefusal } from "./publish/temporary-refusals.ts";

/**
 * The lifecycle of a connection.
 *
 *     connecting -- CONNACK --> open -- DISCONNECT, error, takeover, stop --> closing --> closed
 *         |                                                                      ^
 *         +-------- refused, error, timeout -------------------------------------+
 *
 * `connecting` includes any AUTH exchange (see `handle-connect.ts`). If the peer aborts, any phase leads directly to
 * `closed`. A connection stays `open` while its input waits, even after a close by the peer or a takeover: see
 * `leftover-input.ts`.
 */
export type Phase = "connecting" | "open" | "closing" | "closed";

/**
 * What becomes of the client's messages. No state leads back to an earlier state of this list.
 * * `accepting`: they are published and acknowledged.
 * * `refusing`: a 3.x client must resend a message, so only its QoS 0 messages are accepted until the close.
 * * `leftover`: the connection was taken over, and its session holds only the will.
 */
export type InputState =
  | { readonly name: "accepting"; readonly refusal: null; readonly leftover: null }
  | { readonly name: "refusing"; readonly refusal: PublishRefusal; readonly leftover: null }
  | { readonly name: "leftover"; readonly refusal: PublishRefusal | null; readonly leftover: LeftoverInput };

/** The input of a new connection. */
export const accepting: InputState = { name: "accepting", refusal: null, leftover: null };

/**
 * Reasons for pausing reads from a client. Several can apply together, and the code that sets a reason also clears it.
 * Input that has already arrived is buffered until reading resumes.
 */
export const Hold = {
  nothing: 0,
  /** The client is not reading its responses, or too many acks are pending. Received input is still handled. */
  output: 1,
  /** The current packet is still being handled: see `packet-steps.ts`. */
  packet: 2,
  /** CONNACK is waiting until the session and will are committed. */
  connack: 4,
  /** The client's messages are costly, so other clients get the rest of this turn. */
  turn: 8,
  /** Too many of the client's packets wait for a rate limit: see `input-limiter.ts`. */
  rate: 16,
  /** It added data while the store is behind. Input that has already arrived is still handled. */
  store: 32,
  /** Authentication is pending. The channel is read until more input arrives, so that a disconnect is noticed. */
  login: 64,
  /** The current PUBLISH waits for a hook, a permission or a will. Some more input is read, to notice a close. */
  publish: 128,
  /** Too much data is in transit to another shard. Input is read as for `publish`. */
  shards: 256,
} as const;

/** One of {@link Hold}'s values. */
export type Hold = (typeof Hold)[keyof typeof Hold];
