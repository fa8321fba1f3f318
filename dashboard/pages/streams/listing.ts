import { useMemo } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, inTenant, isLimitedToTenant, nameInPath, selectedTenant } from "../../api/client.ts";
import { type Poll, usePoll } from "../../api/poll.ts";
import { links } from "../../app/links.ts";

/** Appended messages per second. Null until the second poll. */
type Rate = { readonly rate: number | null };

export type Stream = ApiSchemas["Stream"] & Rate & { readonly kind: "stream" };

export type Queue = ApiSchemas["Queue"] & Rate & { readonly kind: "queue" };

/** A stream or queue. */
export type Destination = Stream | Queue;

export type Kind = Destination["kind"];

/** Identifies a stream or queue. */
export interface Identity {
  readonly kind: Kind;
  readonly name: string;
  readonly tenant?: string | undefined;
}

/** A response that lists streams, queues, readers or workers. */
export interface Listed<Item> {
  readonly items: readonly Item[];
  readonly incomplete: boolean;
}

interface Listing {
  readonly streams: readonly Stream[];
  readonly queues: readonly Queue[];
  readonly incomplete: boolean;
}

interface Sample extends Rate {
  readonly seconds: number;
  readonly appended: number;
}

export const refreshMilliseconds = 2000;

/** Polls the streams and queues of the selected tenant, or of all tenants. */
export function useListing(): Poll<Listing> {
  const tenant = selectedTenant.value;
  const state = useMemo(() => ({ samples: new Map<string, Sample>() }), [tenant]);
  const load = async (): Promise<Listing> => {
    const [streams, queues] = await Promise.all([
      call<Listed<ApiSchemas["Stream"]>>(inTenant("streams", tenant)),
      call<Listed<ApiSchemas["Queue"]>>(inTenant("queues", tenant)),
    ]);
    const before = state.samples;
    state.samples = new Map();
    const withRate = <Item extends Identity>(item: Item, appended: number): Item & Rate => {
      const sample = nextSample(before.get(keyOf(item)), appended);
      state.samples.set(keyOf(item), sample);
      return { ...item, rate: sample.rate };
    };
    return {
      streams: streams.items.map((stream) => withRate({ ...stream, kind: "stream" as const }, stream.nextOffset)),
      queues: queues.items.map((queue) => withRate({ ...queue, kind: "queue" as const }, queue.appended)),
      incomplete: streams.incomplete || queues.incomplete,
    };
  };
  return usePoll(load, refreshMilliseconds, [state]);
}

function nextSample(previous: Sample | undefined, appended: number): Sample {
  const seconds = performance.now() / 1000;
  if (previous === undefined || appended < previous.appended) return { seconds, appended, rate: null };
  const elapsed = seconds - previous.seconds;
  // A refresh right after a poll would give an erratic rate.
  return elapsed < 1 ? previous : { seconds, appended, rate: (appended - previous.appended) / elapsed };
}

/** The tenant for a link or request. Null: no tenant, or the account's own tenant. */
export function tenantOf({ tenant }: Pick<Identity, "tenant">): string | null {
  return isLimitedToTenant() ? null : (tenant ?? null);
}

export function keyOf(item: Identity): string {
  return JSON.stringify([item.kind, item.name, tenantOf(item)]);
}

/** The API path of a stream or queue. `suffix` may include a query. */
export function pathOf(item: Identity, suffix = ""): string {
  return inTenant(`${item.kind}s/${nameInPath(item.name)}${suffix}`, tenantOf(item));
}

export function linkTo(item: Identity): string {
  return links[item.kind](item.name, { tenant: tenantOf(item) });
}
