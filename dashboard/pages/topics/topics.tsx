import { useEffect, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import {
  call,
  inTenant,
  isLimitedToTenant,
  mayOperate,
  nameInPath,
  selectedTenant,
  withTenant,
} from "../../api/client.ts";
import { Downloads } from "../../ui/downloads.tsx";
import { fieldsOf } from "../../ui/form.ts";
import { bytes, short } from "../../ui/format.ts";
import { useList } from "../../api/list.ts";
import { texts } from "./texts.ts";
import { TopicTree } from "./topic-tree.tsx";

type Subscriber = ApiSchemas["Subscriber"];

type Retained = ApiSchemas["WaitingMessage"];

/** The Topics page: active topics, subscribers and retained messages. */
export function Topics() {
  const [topic, setTopic] = useState<ApiSchemas["Topic"] | null>(null);
  return (
    <>
      <TopicTree onChoose={setTopic} />
      <Subscribers key={`${topic?.tenant}/${topic?.topic}`} topic={topic?.topic ?? ""} tenant={topic?.tenant} />
      <RetainedMessages />
    </>
  );
}

/** @param topic the selected topic, or "" if none is selected */
function Subscribers({ topic: chosen, tenant }: { topic: string; tenant: string | undefined }) {
  const labels = texts();
  const list = useList<Subscriber>();
  const [path, setPath] = useState<string | null>(null);
  const show = (topic: string): void => {
    const wanted = inTenant(`subscriptions?${new URLSearchParams({ topic })}`, topic === chosen ? tenant : undefined);
    setPath(wanted);
    list.load(wanted);
  };
  useEffect(() => {
    if (chosen !== "") show(chosen);
  }, []);
  return (
    <form class="card" onSubmit={(event) => show(fieldsOf(event)["topic"] ?? "")}>
      <h2>{labels.subscribers}</h2>
      <div class="row">
        <label>
          {labels.topic}
          <input name="topic" required defaultValue={chosen} />
        </label>
        <button type="submit">{labels.show}</button>
        {path !== null && <Downloads path={path} />}
      </div>
      <Problem text={list.problem} />
      {list.items?.length === 0 && <p class="quiet">{labels.unmatched}</p>}
      {list.items !== null && list.items.length > 0 && (
        <table>
          <thead>
            <tr>
              <th scope="col">{labels.clientId}</th>
              <th scope="col">{labels.state}</th>
              <th scope="col">{labels.subscriptions}</th>
            </tr>
          </thead>
          <tbody>
            {list.items.map(({ clientId, connected, subscriptions }) => (
              <tr key={clientId}>
                <th scope="row">{clientId}</th>
                <td>{connected ? labels.connected : labels.offline}</td>
                <td>{subscriptions.map(({ filter, qos }) => `${filter} (QoS ${qos})`).join(", ")}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {list.hasMore && (
        <button type="button" onClick={list.more}>
          {labels.more}
        </button>
      )}
    </form>
  );
}

/** Messages deleted per request. Batching lets the page show progress. */
const deleteBatchSize = 1000;

function RetainedMessages() {
  const labels = texts();
  const list = useList<Retained>();
  const [filter, setFilter] = useState("#");
  const [deleted, setDeleted] = useState<number | null>(null);
  const [, refusal, ask] = useRequest<void>();
  const path = inTenant(`retained?${new URLSearchParams({ filter, ...(mayOperate() ? { payloads: "true" } : {}) })}`);
  // One request deletes in one tenant, which would not match a list of several tenants.
  const isOneTenant =
    isLimitedToTenant() ||
    selectedTenant.value !== null ||
    list.items?.every(({ tenant }) => tenant === undefined) === true;
  const remove = async (topic: string, tenant: string | undefined): Promise<void> => {
    await call(inTenant(`retained/${nameInPath(topic)}`, tenant), "DELETE");
    list.load(path);
  };
  const removeAll = async (): Promise<void> => {
    if (!confirm(`${labels.reallyDeleteRetained}\n${filter}`)) return;
    const query = new URLSearchParams({ filter, limit: String(deleteBatchSize) });
    let count = 0;
    let isComplete = false;
    while (!isComplete) {
      setDeleted(count);
      const answer = await call<{ readonly deleted: number; readonly complete: boolean }>(
        inTenant(`retained?${query}`),
        "DELETE",
      );
      count += answer.deleted;
      isComplete = answer.complete;
    }
    setDeleted(count);
    list.load(path);
  };
  return (
    <form
      class="card"
      onSubmit={(event) => {
        event.preventDefault();
        setDeleted(null);
        list.load(path);
      }}
    >
      <h2>{labels.retained}</h2>
      <div class="row">
        <label>
          {labels.filter}
          <input
            value={filter}
            required
            aria-describedby="filter-help"
            onInput={({ currentTarget }) => setFilter(currentTarget.value)}
          />
        </label>
        <button type="submit">{labels.show}</button>
        {mayOperate() && isOneTenant && list.items !== null && list.items.length > 0 && (
          <button type="button" onClick={() => ask(removeAll())}>
            {labels.deleteAll}
          </button>
        )}
        <Downloads path={path} />
      </div>
      <p id="filter-help" class="quiet">
        {labels.filterHelp}
      </p>
      <Problem text={list.problem ?? refusal} />
      <p role="status">{deleted !== null && `${labels.deleted}: ${short(deleted)}`}</p>
      {list.items?.length === 0 && <p class="quiet">{labels.nothingRetained}</p>}
      {list.items !== null && list.items.length > 0 && (
        <div class="wide">
          <table>
            <thead>
              <tr>
                <th scope="col">{labels.topic}</th>
                <th scope="col">{labels.payload}</th>
                {mayOperate() && <td />}
              </tr>
            </thead>
            <tbody>
              {list.items.map(({ topic, tenant, payload, payloadBytes }) => (
                <tr key={`${tenant}/${topic}`}>
                  <th scope="row">{withTenant(topic, tenant)}</th>
                  <td>{payload ?? bytes(payloadBytes)}</td>
                  {mayOperate() && (
                    <td>
                      <button
                        type="button"
                        aria-label={`${labels.remove} ${topic}`}
                        onClick={() => ask(remove(topic, tenant))}
                      >
                        {labels.remove}
                      </button>
                    </td>
                  )}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {list.hasMore && (
        <button type="button" onClick={list.more}>
          {labels.more}
        </button>
      )}
    </form>
  );
}
