import type { ShadowDifference, ShadowStats } from "../../mqtt/hooks/mod.ts";

export type { ShadowStats };

/** Number of recent differences that are kept. */
const differencesMax = 20;

/** Maximum characters of a payload in a recorded difference. */
const shownCharacters = 1000;

/** Collects the statistics of a shadow module's comparison with the active module. */
export class ShadowComparison {
  #version = "";
  #counts = { equal: 0, different: 0, failed: 0, skipped: 0 };
  #timed = 0;
  #milliseconds = 0;
  #differences: ShadowDifference[] = [];

  /** Sets the shadow version. A new version resets all statistics. */
  begin(version: string): void {
    if (version === this.#version) return;
    this.#version = version;
    this.#counts = { equal: 0, different: 0, failed: 0, skipped: 0 };
    [this.#timed, this.#milliseconds, this.#differences] = [0, 0, []];
  }

  count(outcome: "equal" | "different" | "failed" | "skipped", messages = 1): void {
    this.#counts[outcome] += messages;
  }

  time(messages: number, milliseconds: number): void {
    this.#timed += messages;
    this.#milliseconds += milliseconds;
  }

  /** Records a difference or a failure for the API. */
  keep({ topic, payload, live, shadow }: ShadowDifference): void {
    if (this.#differences.length === differencesMax) this.#differences.shift();
    this.#differences.push({ topic, payload: truncated(payload), live: truncated(live), shadow: truncated(shadow) });
  }

  read(): ShadowStats {
    const microseconds = this.#timed === 0 ? null : (this.#milliseconds * 1000) / this.#timed;
    return { ...this.#counts, microseconds, differences: [...this.#differences] };
  }
}

/** Decodes as much of a payload as a difference shows, and a little more, so that the truncation is marked. */
export function shownPayload({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("utf8", 0, shownCharacters + 1);
}

/** A module's resulting message, or only the parts that the module has changed. */
interface ShownResult {
  readonly topic?: string | undefined;
  readonly payload?: Uint8Array | undefined;
  readonly qos?: number | undefined;
  readonly retain?: boolean | undefined;
  readonly properties?: object | undefined;
}

/** Describes a result in one line, for users who may read payloads. */
export function resultLine({ topic, payload, qos = 0, retain, properties }: ShownResult): string {
  const parts = [
    topic,
    payload && shownPayload(payload),
    `(QoS ${qos}${retain === true ? ", retained" : ""})`,
    properties && JSON.stringify(properties),
  ];
  return parts.filter((part) => part !== undefined).join(" ");
}

function truncated(text: string): string {
  return text.length > shownCharacters ? `${text.slice(0, shownCharacters)}…` : text;
}
