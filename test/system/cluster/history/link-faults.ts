// Faults of links that keep working: delay, limited bandwidth, and stalls that are shorter than the lease.
import { systemClock } from "../../../../src/foundation/base/mod.ts";
import type { ShapedLinks } from "../../../kit/shaped-links.ts";
import { allowForRoundTrip } from "./clients.ts";
import type { Fault, World } from "./faults.ts";

const isPossible = ({ links }: World): boolean => links !== undefined;

function shaped(what: string, shape: Parameters<ShapedLinks["shape"]>[0]): Fault {
  return {
    what,
    isPossible,
    hasLargeMessage: true,
    strike({ links }) {
      links?.shape(shape);
      allowForRoundTrip(shape.roundTripMilliseconds ?? 0);
      return Promise.resolve(() => {
        links?.shape({});
        allowForRoundTrip(0);
      });
    },
  };
}

function stalls(what: string, scope: "mesh" | "all"): Fault {
  return {
    what,
    isPossible,
    strike({ links, leaseSeconds = 3 }) {
      const proxies = links?.[scope] ?? [];
      const resume = (): void => {
        for (const proxy of proxies) proxy.resume();
      };
      for (const proxy of proxies) proxy.stall();
      const timer = systemClock.after(leaseSeconds * 600, resume);
      return Promise.resolve(() => {
        timer.cancel();
        resume();
      });
    },
  };
}

/** The faults that need `--shaped-links`. */
export const linkFaults: Readonly<Record<string, Fault>> = {
  "delay-2": shaped("a round trip takes 2 ms", { roundTripMilliseconds: 2 }),
  "delay-30": shaped("a round trip takes 30 ms", { roundTripMilliseconds: 30 }),
  "delay-300": shaped("a round trip takes 300 ms", { roundTripMilliseconds: 300 }),
  "slow-links": shaped("the links carry 20 Mbit/s", { megabits: 20 }),
  "mesh-stalls": stalls("all links except etcd's stall", "mesh"),
  "network-stalls": stalls("all links stall", "all"),
};
