import { useMemo } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { call, inTenant } from "../../api/client.ts";
import { type Poll, usePoll } from "../../api/poll.ts";
import type { Message } from "./message-content.ts";

type Detail = ApiSchemas["TopicDetail"];

/** A topic, with the messages since its pane was opened. */
export interface TopicHistory {
  readonly level: Detail["level"];
  /** Oldest first. */
  readonly messages: readonly Message[];
  readonly retained: Message | null;
}

/** Limits of the messages that the browser keeps for one topic. */
const messagesMax = 2000;
const charactersMax = 16_000_000;

interface HistoryOptions {
  readonly topic: string;
  readonly tenant: string | null;
  /** "" to detect the format, `flow:NAME`, or a list of formats. */
  readonly decode: string;
  readonly isPaused: boolean;
}

/** Polls the new messages of a topic, and accumulates them. */
export function useTopicHistory({ topic, tenant, decode, isPaused }: HistoryOptions): Poll<TopicHistory> {
  const state = useMemo<{ after: number | null; history: TopicHistory }>(
    () => ({ after: null, history: { level: null, messages: [], retained: null } }),
    [topic, tenant, decode],
  );
  const load = async (): Promise<TopicHistory> => {
    const query = new URLSearchParams({ topic });
    if (decode.startsWith("flow:")) query.set("flow", decode.slice("flow:".length));
    else if (decode !== "") query.set("decode", decode);
    if (state.after !== null) query.set("after", String(state.after));
    const detail = await call<Detail>(inTenant(`topics/detail?${query}`, tenant));
    state.history = state.after === null ? firstHistory(detail) : extended(state.history, detail, state.after);
    state.after = Math.max(state.after ?? 0, detail.next);
    // The broker has found a retained message that this pane has not seen.
    if (detail.level?.isRetained === true && state.history.retained === null) state.after = null;
    return state.history;
  };
  return usePoll(load, isPaused ? null : 1000, [state]);
}

function firstHistory({ level, messages, retained }: Detail): TopicHistory {
  if (retained === null) return { level, messages, retained };
  // The broker's copy of the retained message is longer than a copy from before the pane was opened.
  const at = messages.findLastIndex(({ retain }) => retain);
  const twin = messages[at];
  if (twin === undefined) return { level, messages: [retained, ...messages], retained };
  const isSame = twin.truncated && twin.payloadBytes === retained.payloadBytes;
  const whole = isSame ? { ...retained, id: twin.id } : twin;
  return { level, messages: messages.with(at, whole), retained: whole };
}

function extended(history: TopicHistory, { level, messages }: Detail, after: number): TopicHistory {
  // Two requests overlap after a refresh.
  const added = messages.filter(({ id }) => id > after);
  if (level === null) return { level, messages: [], retained: null };
  const retained = level.isRetained ? (added.findLast(({ retain }) => retain) ?? history.retained) : null;
  if (added.length === 0) return { level, messages: history.messages, retained };
  const all = [...history.messages, ...added].slice(-messagesMax);
  let characters = 0;
  const tooOld = all.findLastIndex(
    ({ payload, decoded }) => (characters += (payload?.length ?? 0) + (decoded?.json?.length ?? 0)) > charactersMax,
  );
  return { level, messages: all.slice(tooOld + 1), retained };
}
