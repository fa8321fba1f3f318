import { randomToken } from "../../foundation/base/mod.ts";
import { allHooksOf, type Config } from "../../foundation/config/mod.ts";
import type { TopicPrediction, TopicPublisher } from "../../mqtt/hooks/mod.ts";

/** Predicts the topic of a message after the configured hooks. Only built-in hooks are loaded, so no user code runs. */
export async function predictConfiguredTopic(
  config: Config,
  topic: string,
  client: TopicPublisher,
): Promise<TopicPrediction> {
  const hooks = allHooksOf(config);
  if (config.plugins.length > 0 && config.hook.enable_publish) return { kind: "unknown" };
  if (hooks.length === 0 || !config.hook.enable_publish) return { kind: "known", topic };
  if (hooks.some(({ module }) => !module.startsWith("akasa:"))) return { kind: "unknown" };
  // Imported here so that other commands start without the hook library.
  const { loadHookModules } = await import("../../processing/builtins/mod.ts");
  const { predictTopic } = await import("../../mqtt/hooks/mod.ts");
  return predictTopic(await loadHookModules(hooks, randomToken()), topic, client);
}
