import { errorSummary, importPlugin, randomToken, withSummary } from "../../../foundation/base/mod.ts";
import { SetupError } from "../driver.ts";
import { checkedSink } from "./checked-sink.ts";
import { registerSink, type SinkOrigin } from "./mod.ts";

type Exported = { readonly sinks?: Readonly<Record<string, object>> } | undefined;

/** Imports the sinks of plugins into the flow thread. A sink that fails to load pauses only its own flows. */
export async function importSinks(origins: ReadonlyMap<string, SinkOrigin>): Promise<void> {
  for (const [type, origin] of origins) {
    try {
      const { plugin } = await importPlugin(origin.module, origin.from, randomToken());
      const sink = (plugin as Exported)?.sinks?.[type];
      registerSink(type, checkedSink(sink ?? unavailable(origin, `no sink ${type}`)), origin);
    } catch (error) {
      registerSink(type, unavailable(origin, errorSummary(error)), origin);
    }
  }
}

function unavailable({ plugin }: SinkOrigin, reason: string): object {
  const text = `plugin ${plugin} failed to load (${reason}); fix the plugin and restart the broker`;
  const fail = (): Promise<never> => Promise.reject(withSummary(new SetupError(text), text));
  return { connectionKeys: {}, targetKeys: {}, expressions: () => ({}), open: fail, test: fail };
}
