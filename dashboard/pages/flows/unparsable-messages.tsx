import { exact } from "../../ui/format.ts";
import type { Flow } from "./flow-list.ts";
import { MessageList } from "./message-list.tsx";
import { texts } from "./texts.ts";

/** The latest messages that a flow's conditions could not evaluate. */
export function UnparsableMessages({ flow: { unparsable, unparsableSamples: samples } }: { flow: Flow }) {
  const labels = texts();
  if (samples.length === 0) return null;
  const messages = samples.map((sample) => ({ ...sample, reason: `${sample.step}: ${sample.reason}` }));
  return (
    <section class="flows-section">
      <h3>
        {labels.unparsable} ({exact(unparsable)})
      </h3>
      <MessageList label={labels.unparsable} messages={messages} />
    </section>
  );
}
