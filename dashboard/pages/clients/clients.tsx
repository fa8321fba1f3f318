import { useEffect, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { call, inTenant, mayOperate, nameInPath, withTenant } from "../../api/client.ts";
import { ClientDetails } from "./client-details.tsx";
import { Downloads } from "../../ui/downloads.tsx";
import { bytes, short } from "../../ui/format.ts";
import { useList } from "../../api/list.ts";
import { texts } from "./texts.ts";
import { Trace } from "../messages/trace.tsx";

type Client = ApiSchemas["Client"];

const versions: Readonly<Record<number, string>> = { 3: "3.1", 4: "3.1.1", 5: "5.0" };

/** The Clients page: connected and offline clients. */
export function Clients() {
  const labels = texts();
  const [text, setText] = useState("");
  const [state, setState] = useState("");
  const [opened, setOpened] = useState<Client | null>(null);
  const [traced, setTraced] = useState<Client | null>(null);
  const [, refusal, ask] = useRequest<void>();
  const list = useList<Client>();
  const query = new URLSearchParams({ ...(text === "" ? {} : { text }), ...(state === "" ? {} : { state }) });
  const path = inTenant(`clients?${query}`);
  useEffect(() => {
    // Debounce the search.
    const pause = setTimeout(() => list.load(path), 200);
    return () => clearTimeout(pause);
  }, [path]);
  const disconnect = async ({ clientId, tenant }: Client): Promise<void> => {
    if (!confirm(`${labels.reallyDisconnect}\n${withTenant(clientId, tenant)}`)) return;
    await call(inTenant(`clients/${nameInPath(clientId)}`, tenant), "DELETE");
    list.load(path);
  };
  return (
    <>
      {traced !== null && (
        <Trace
          key={keyOf(traced)}
          of={{ client: traced.clientId }}
          tenant={traced.tenant ?? ""}
          title={withTenant(traced.clientId, traced.tenant)}
          onClose={() => setTraced(null)}
        />
      )}
      {opened !== null && (
        <ClientDetails
          key={keyOf(opened)}
          clientId={opened.clientId}
          tenant={opened.tenant}
          onClose={() => setOpened(null)}
        />
      )}
      <section class="card">
        <form class="row" onSubmit={(event) => event.preventDefault()}>
          <label>
            {labels.searchClients}
            <input type="search" value={text} onInput={({ currentTarget }) => setText(currentTarget.value)} />
          </label>
          <label>
            {labels.state}
            <select value={state} onChange={({ currentTarget }) => setState(currentTarget.value)}>
              <option value="">{labels.all}</option>
              <option value="connected">{labels.connected}</option>
              <option value="offline">{labels.offline}</option>
            </select>
          </label>
          <Downloads path={path} />
        </form>
        <Problem text={list.problem ?? refusal} />
        {list.items !== null && list.items.length > 0 && (
          <div class="wide">
            <table>
              <Columns />
              <tbody>
                {list.items.map((client) => (
                  <Row
                    key={keyOf(client)}
                    client={client}
                    onOpen={() => setOpened(client)}
                    onTrace={() => setTraced(client)}
                    onDisconnect={() => ask(disconnect(client))}
                  />
                ))}
              </tbody>
            </table>
          </div>
        )}
        {list.items?.length === 0 && !list.hasMore && (
          <p class="quiet">{query.size === 0 ? labels.noneConnected : labels.noClients}</p>
        )}
        {list.hasMore && (
          <button type="button" onClick={list.more}>
            {labels.more}
          </button>
        )}
      </section>
    </>
  );
}

function keyOf({ tenant = "", clientId }: Client): string {
  return `${tenant}/${clientId}`;
}

function Columns() {
  const labels = texts();
  return (
    <thead>
      <tr>
        <th scope="col">{labels.clientId}</th>
        <th scope="col">{labels.state}</th>
        <th scope="col">{labels.user}</th>
        <th scope="col">{labels.address}</th>
        <th scope="col">{labels.protocol}</th>
        <th scope="col">{labels.subscriptions}</th>
        <th scope="col">{labels.queue}</th>
        <td />
      </tr>
    </thead>
  );
}

interface RowOptions {
  readonly client: Client;
  readonly onOpen: () => void;
  readonly onTrace: () => void;
  readonly onDisconnect: () => void;
}

function Row({ client, onOpen, onTrace, onDisconnect }: RowOptions) {
  const labels = texts();
  const { connected } = client;
  const clientId = withTenant(client.clientId, client.tenant);
  return (
    <tr>
      <th scope="row">{clientId}</th>
      <td class="whole">
        {connected ? labels.connected : labels.offline}
        {(client.heldBackIn || client.heldBackOut) && `, ${labels.throttled}`}
      </td>
      <td>{client.userName}</td>
      <td class="whole">{client.address}</td>
      <td>{client.protocolVersion === null ? "" : versions[client.protocolVersion]}</td>
      <td class="number">{short(client.subscriptions)}</td>
      <td class="number whole">
        {short(client.queuedMessages)}
        {client.queuedMessages > 0 && ` (${bytes(client.queuedBytes)})`}
      </td>
      <td>
        <div class="row">
          <button type="button" aria-label={`${labels.details} ${clientId}`} onClick={onOpen}>
            {labels.details}
          </button>
          {mayOperate() && (
            <button type="button" aria-label={`${labels.trace} ${clientId}`} onClick={onTrace}>
              {labels.trace}
            </button>
          )}
          {mayOperate() && connected && (
            <button type="button" aria-label={`${labels.disconnect} ${clientId}`} onClick={onDisconnect}>
              {labels.disconnect}
            </button>
          )}
        </div>
      </td>
    </tr>
  );
}
