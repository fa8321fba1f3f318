import { useEffect, useRef } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { call, inTenant, mayOperate, nameInPath, withTenant } from "../../api/client.ts";
import { Downloads } from "../../ui/downloads.tsx";
import { Explain } from "./explain.tsx";
import { bytes, short } from "../../ui/format.ts";
import { useList } from "../../api/list.ts";
import { texts } from "./texts.ts";

type Subscription = ApiSchemas["Subscription"];

type Queue = ApiSchemas["ClientQueue"];

const shownMessages = 20;

/** Shows a client's subscriptions and queue, and explains missing messages. */
export function ClientDetails({
  clientId,
  tenant,
  onClose,
}: {
  clientId: string;
  tenant: string | undefined;
  onClose: () => void;
}) {
  const labels = texts();
  const card = useRef<HTMLElement>(null);
  const path = `clients/${nameInPath(clientId)}`;
  const subscriptions = useList<Subscription>();
  useEffect(() => {
    subscriptions.load(inTenant(`${path}/subscriptions`, tenant));
    // The card opens above the list, so move the keyboard focus to it.
    card.current?.focus();
    card.current?.scrollIntoView({ block: "nearest" });
  }, []);
  return (
    <section class="card" ref={card} tabIndex={-1} aria-label={`${labels.details} ${clientId}`}>
      <div class="row">
        <h2>{withTenant(clientId, tenant)}</h2>
        <button type="button" onClick={onClose}>
          {labels.close}
        </button>
      </div>
      <Problem text={subscriptions.problem} />
      <h3>
        {labels.subscriptions} <Downloads path={inTenant(`${path}/subscriptions`, tenant)} />
      </h3>
      {subscriptions.items?.length === 0 && <p class="quiet">{labels.noSubscriptions}</p>}
      <ul class="names">
        {subscriptions.items?.map(({ filter, qos, noLocal }) => (
          <li key={filter}>
            {filter} <span class="quiet">{`QoS ${qos}${noLocal ? ", No Local" : ""}`}</span>
          </li>
        ))}
      </ul>
      {subscriptions.hasMore && (
        <button type="button" onClick={subscriptions.more}>
          {labels.more}
        </button>
      )}
      {mayOperate() && (
        <WaitingMessages path={inTenant(`${path}/queue?limit=${shownMessages}&payloads=true`, tenant)} />
      )}
      <Explain clientId={clientId} tenant={tenant} />
    </section>
  );
}

function WaitingMessages({ path }: { path: string }) {
  const labels = texts();
  const [queue, problem, ask] = useRequest<Queue>();
  useEffect(() => ask(call(path)), []);
  return (
    <>
      <h3>
        {labels.nextMessages} {queue !== null && queue.queuedMessages > 0 && `(${short(queue.queuedMessages)})`}
      </h3>
      <Problem text={problem} />
      {queue !== null && queue.items.length === 0 && <p class="quiet">{labels.emptyQueue}</p>}
      {queue !== null && queue.items.length > 0 && (
        <div class="wide">
          <table>
            <thead>
              <tr>
                <th scope="col">{labels.topic}</th>
                <th scope="col">QoS</th>
                <th scope="col">{labels.state}</th>
                <th scope="col">{labels.payload}</th>
              </tr>
            </thead>
            <tbody>
              {queue.items.map(({ topic, qos, state, payload, payloadBytes }, index) => (
                <tr key={index}>
                  <th scope="row">{topic}</th>
                  <td>{qos}</td>
                  <td>{state === "sent" ? labels.notAcknowledged : labels.waiting}</td>
                  <td>{payload ?? bytes(payloadBytes)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  );
}
