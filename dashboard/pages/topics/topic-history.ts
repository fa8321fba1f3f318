import { createContext } from "preact";
import { useContext, useMemo } from "preact/hooks";
import { call, inTenant } from "../../api/client.ts";
import { type Poll, usePoll } from "../../api/poll.ts";
import { type TopicHistory, TopicRecording } from "./topic-recording.ts";

/** Browsers slow down or suspend a hidden tab, so a hidden tab asks the broker to record for longer. */
export function leaseSeconds(): number {
  return document.hidden ? 300 : 30;
}

/** More than the topics that can be open and plotted together. */
const recordingsMax = 12;

/** The recordings of one explorer. They outlive a pane, so a plot keeps its values when another topic is selected. */
export class Recordings {
  readonly #tenant: string | null;
  /** Least recently used first. */
  readonly #all = new Map<string, TopicRecording>();

  constructor(tenant: string | null) {
    this.#tenant = tenant;
  }

  /** @param decode "" to detect the format, `flow:NAME`, or a list of formats */
  of(topic: string, decode: string): TopicRecording {
    const key = JSON.stringify([topic, decode]);
    const recording = this.#all.get(key) ?? new TopicRecording((after) => call(this.#pathOf(topic, decode, after)));
    this.#all.delete(key);
    this.#all.set(key, recording);
    if (this.#all.size > recordingsMax) this.#all.delete(this.#all.keys().next().value ?? "");
    return recording;
  }

  #pathOf(topic: string, decode: string, after: number | null): string {
    const query = new URLSearchParams({ topic, leaseSeconds: String(leaseSeconds()) });
    if (decode.startsWith("flow:")) query.set("flow", decode.slice("flow:".length));
    else if (decode !== "") query.set("decode", decode);
    if (after !== null) query.set("after", String(after));
    return inTenant(`topics/detail?${query}`, this.#tenant);
  }
}

/** The state that the parts of an explorer share. */
export const ExplorerContext = createContext({ recordings: new Recordings(null), isPaused: false });

/** Polls the messages of a topic. A pause holds the result still. Recording goes on, also in a hidden tab. */
export function useTopicHistory(topic: string, decode: string): Poll<TopicHistory> {
  const { recordings, isPaused } = useContext(ExplorerContext);
  const recording = recordings.of(topic, decode);
  const poll = usePoll(() => recording.read(), 1000, [recording], { runsWhenHidden: true });
  const shown = useMemo<{ data: TopicHistory | null }>(() => ({ data: null }), [recording]);
  if (!isPaused || shown.data === null) shown.data = poll.data;
  return { ...poll, data: shown.data };
}
