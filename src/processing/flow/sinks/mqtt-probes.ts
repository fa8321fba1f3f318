// Finds out whether another broker disconnected because of a packet size limit, which it cannot report before MQTT 5.0.
import { systemClock } from "../../../foundation/base/mod.ts";
import type { OpenOutlet, Outlet } from "../bridge/outlet.ts";
import { withDeadline } from "../worker/with-deadline.ts";

/** A message that was in flight when the broker disconnected. */
export interface Suspect {
  /** Bytes of its topic and payload. */
  readonly bytes: number;
  /** Publishes the message and waits until the broker has read it. */
  readonly send: (outlet: Outlet) => Promise<void>;
}

/** A broker with a lower size limit would hardly accept a CONNECT. */
export const suspectBytesMin = 64;

/** Time for a small UNSUBSCRIBE. A broker that does not respond to it cannot be probed. */
const controlMilliseconds = 2000;

/** The longest string in an MQTT packet. */
const filterBytesMax = 0xffff;

/** The start of the filters that a probe unsubscribes from. The session of a bridge has real subscriptions. */
const probeFilter = "akasa-size-probe";

/**
 * Returns true only if the broker responds to a small UNSUBSCRIBE, disconnects on an UNSUBSCRIBE of the suspect's size,
 * and disconnects again on the suspect alone. These UNSUBSCRIBE packets have no effect on the session, and they
 * distinguish a size limit from an outage, which must not produce dead letters.
 */
export async function exceedsSizeLimit(
  { bytes, send }: Suspect,
  open: OpenOutlet,
  signal: AbortSignal,
): Promise<boolean> {
  const disconnectsOn = async (work: (outlet: Outlet) => Promise<unknown>): Promise<boolean> => {
    const outlet = await open(signal);
    const { link } = outlet;
    try {
      const control = (until: AbortSignal): Promise<unknown> =>
        link.whileOpen(until, () => link.client.unsubscribeAsync(probeFilter));
      await withDeadline(control, { clock: systemClock, milliseconds: controlMilliseconds, closing: signal });
      return await link
        .whileOpen(signal, () => work(outlet))
        .then(
          () => false,
          () => !signal.aborted,
        );
    } finally {
      outlet.close();
    }
  };
  const filters = Array.from({ length: Math.ceil(bytes / filterBytesMax) }, (_, index) =>
    probeFilter.padEnd(Math.min(filterBytesMax, bytes - index * filterBytesMax), "x"),
  );
  try {
    return (await disconnectsOn(({ link }) => link.client.unsubscribeAsync(filters))) && (await disconnectsOn(send));
  } catch {
    // The broker is unreachable. The caller reports the lost connection and retries.
    return false;
  }
}
