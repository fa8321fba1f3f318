import { useEffect, useState } from "preact/hooks";
import { dropText, eventText } from "../../api/explanations.ts";
import { clock } from "../../ui/format.ts";
import { texts } from "./texts.ts";
import { inTenant, withTenant } from "../../api/client.ts";

interface TraceEvent {
  readonly number: number;
  readonly time: string;
  readonly event: string;
  readonly clientId?: string | null;
  readonly tenant?: string;
  readonly topic?: string | null;
  readonly filter?: string;
  readonly payload?: string;
  readonly reason?: string;
}

interface TraceOptions {
  /** The client or topic filter to trace. */
  readonly of: { readonly client: string } | { readonly topic: string };
  /** Empty: no tenant. Default: the selected tenant. */
  readonly tenant?: string;
  readonly title: string;
  readonly onClose: () => void;
}

const shownMax = 200;

/** A live trace of a client or topic filter. */
export function Trace({ of, tenant, title, onClose }: TraceOptions) {
  const labels = texts();
  const [events, setEvents] = useState<readonly TraceEvent[]>([]);
  const [missed, setMissed] = useState(0);
  const [isOpen, setOpen] = useState(false);
  const query = inTenant(`events?${new URLSearchParams(of)}`, tenant);
  useEffect(() => {
    let number = 0;
    const stream = new EventSource(`api/v1/${query}`);
    stream.addEventListener("open", () => setOpen(true));
    stream.addEventListener("trace", ({ data }: MessageEvent<string>) => {
      const event = { ...(JSON.parse(data) as Omit<TraceEvent, "number">), number: ++number };
      setEvents((before) => [event, ...before.slice(0, shownMax - 1)]);
    });
    stream.addEventListener("gap", ({ data }: MessageEvent<string>) => {
      setMissed((before) => before + (JSON.parse(data) as { readonly events: number }).events);
    });
    return () => stream.close();
  }, [query]);
  return (
    <section class="card">
      <div class="row">
        <h2>
          {labels.trace}: {title}
        </h2>
        <button type="button" onClick={onClose}>
          {labels.close}
        </button>
      </div>
      {missed > 0 && (
        <p class="quiet">
          {labels.eventsSkipped}: {missed}
        </p>
      )}
      {events.length === 0 ? (
        isOpen && <p class="quiet">{labels.nothingYet}</p>
      ) : (
        <div class="wide">
          <table>
            <thead>
              <tr>
                <th scope="col">{labels.time}</th>
                <th scope="col">{labels.event}</th>
                <th scope="col">{labels.clientId}</th>
                <th scope="col">{labels.topic}</th>
                <th scope="col">{labels.details}</th>
              </tr>
            </thead>
            <tbody>
              {events.map(({ number, time, event, clientId, tenant: own, topic, filter, payload, reason }) => (
                <tr key={number}>
                  <td class="whole">{clock(time)}</td>
                  <td class="whole">{eventText(event)}</td>
                  <td>{withTenant(clientId ?? "", own)}</td>
                  <td>{topic ?? filter}</td>
                  <td>{payload ?? (reason === undefined ? "" : dropText(reason))}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}
