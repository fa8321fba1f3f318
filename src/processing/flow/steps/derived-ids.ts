// The ids of the messages that steps create.
import { derivedMessagesMax } from "./step-module.ts";

/** First id for derived messages. Received messages have smaller ids, and all ids fit in 63 bits. */
const firstDerivedId = 2n ** 62n;

/** That range has room for half of all message numbers. */
const derivedNumbers = 2 ** 47;

/**
 * The range above has no room for more than {@link derivedMessagesMax} ids per message. Further parts get ids between
 * 2^60 and 2^62, which contain the message number modulo `numbers`.
 */
const overflowIds: { readonly first: bigint; readonly numbers: number; readonly stride: bigint } = {
  first: 2n ** 60n,
  numbers: 2 ** 44,
  stride: 2n ** 17n,
};

/** The id of an additional message. @param count its ordinal among those derived from message `number`, from 1 */
export function derivedId(number: number, count: number): bigint {
  const { first, numbers, stride } = overflowIds;
  if (count > derivedMessagesMax) return first + BigInt(number % numbers) * stride + BigInt(count);
  return firstDerivedId + BigInt(number % derivedNumbers) * BigInt(derivedMessagesMax + 1) + BigInt(count);
}

/** The inverse of {@link derivedId}, except for its modulo. A received message has the count 0. */
export function originOf(id: number | bigint): { readonly number: number; readonly count: number } {
  if (id < overflowIds.first) return { number: Number(id), count: 0 };
  const { first, stride } =
    id < firstDerivedId ? overflowIds : { first: firstDerivedId, stride: BigInt(derivedMessagesMax + 1) };
  const offset = BigInt(id) - first;
  return { number: Number(offset / stride), count: Number(offset % stride) };
}
