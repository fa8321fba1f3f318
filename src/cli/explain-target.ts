import { randomToken } from "../base/mod.ts";
import { allHooksOf, type Config } from "../config/mod.ts";
import type { TopicPrediction, TopicPublisher } from "../hooks/mod.ts";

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
  const { loadHookModules } = await import("../builtins/mod.ts");
  const { predictTopic } = await import("../hooks/mod.ts");
  return predictTopic(await loadHookModules(hooks, randomToken()), topic, client);
}
