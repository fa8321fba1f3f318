import { type Clock, type Logger, systemClock, type Timer } from "../../foundation/base/mod.ts";
import type { Broker } from "../../server/broker/mod.ts";
import { OtlpSender } from "./otlp-sender.ts";
import { otlpSpans } from "./otlp.ts";
import type { Build } from "../problems/mod.ts";

/** Options of {@link TraceExport}. */
export interface TraceExportOptions {
  readonly broker: Broker;
  readonly build: Build;
  /** The traces endpoint of an OpenTelemetry Collector. */
  readonly url: string;
  /** Additional request headers. Default: none. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly logger: Logger;
  /** Default: the system clock. */
  readonly clock?: Clock;
}

const intervalMilliseconds = 1000;

/** Maximum spans per request, which keeps a request under one megabyte. */
const spansMax = 2000;

/**
 * Exports the spans of traced messages to an OpenTelemetry Collector once per second. The broker records spans only
 * while they are polled, so this class is what enables tracing.
 */
export class TraceExport {
  readonly #options: TraceExportOptions;
  readonly #clock: Clock;
  readonly #sender: OtlpSender;
  #timer: Timer | null = null;

  constructor(options: TraceExportOptions) {
    const { url, headers = {}, logger, clock = systemClock } = options;
    this.#options = options;
    this.#clock = clock;
    this.#sender = new OtlpSender({ url, headers, key: "otlp_traces_url", what: "traces", logger, clock });
    void this.#send();
  }

  stop(): void {
    this.#sender.stop();
    this.#timer?.cancel();
  }

  async #send(): Promise<void> {
    const { broker, build } = this.#options;
    // A stopping broker no longer responds.
    const report = await broker.call("spans", null).catch(() => null);
    for (let from = 0; report !== null && from < report.spans.length; from += spansMax) {
      if (this.#sender.isStopped) return;
      await this.#sender.send(otlpSpans(report.spans.slice(from, from + spansMax), build));
    }
    if (!this.#sender.isStopped) this.#timer = this.#clock.after(intervalMilliseconds, () => void this.#send());
  }
}
