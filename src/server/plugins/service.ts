import { type MessagePort, MessageChannel } from "node:worker_threads";
import { isIP } from "node:net";
import {
  type Clock,
  errorDetail,
  errorSummaryWithStack,
  guardCallback,
  guardClock,
  type Logger,
  plainFields,
  timedOut,
  within,
} from "../../foundation/base/mod.ts";
import { type LoadedPlugin, pluginError, redacted } from "./loader.ts";
import type { PluginContext } from "./plugin.ts";

/** The parts of a broker that services use. */
export interface ServiceDependencies {
  readonly broker: PluginContext["broker"];
  readonly clock: Clock;
  readonly logger: Logger;
  /** Makes a shard serve the MQTT connection on `port`. */
  readonly accept: (port: MessagePort, listener: string, address: string) => Promise<void>;
}

const timeoutSeconds = { start: 30, reload: 30, stop: 5 } as const;

/** One run of a plugin's service, with the connections and subscriptions that it has opened. */
export class Service {
  readonly #dependencies: ServiceDependencies;
  readonly #cleanups = new Set<() => void>();
  #loaded: LoadedPlugin;
  #value: unknown;
  #isStopped = false;
  #nextWarningAt = -Infinity;

  constructor(loaded: LoadedPlugin, dependencies: ServiceDependencies) {
    this.#loaded = loaded;
    this.#dependencies = dependencies;
  }

  get loaded(): LoadedPlugin {
    return this.#loaded;
  }

  /** The result of the plugin's `start`. */
  get value(): unknown {
    return this.#value;
  }

  async start(): Promise<void> {
    const { plugin, options } = this.#loaded;
    const clock = guardClock(this.#dependencies.clock, this.#onCallbackError);
    const logger = this.#logger();
    try {
      await this.#run("start", this.#loaded, async () => {
        this.#value = await plugin.start?.({ options, clock, logger, broker: this.#broker(), connect: this.#connect });
        // The start has timed out.
        if (this.#isStopped) await this.stop();
      });
    } catch (error) {
      this.#release();
      throw error;
    }
  }

  /** Passes new options to the running code. */
  async reload({ options, reference, fileStamps = "" }: LoadedPlugin): Promise<void> {
    const next = { ...this.#loaded, options, reference, fileStamps };
    await this.#run("reload", next, () => next.plugin.reload?.(this.#value, options));
    this.#loaded = next;
  }

  /** Logs a failure instead of rejecting. */
  async stop(): Promise<void> {
    await this.#run("stop", this.#loaded, () => this.#loaded.plugin.stop?.(this.#value)).catch((error: unknown) => {
      this.#dependencies.logger.error("plugin failed to stop", { problem: String(error) });
    });
    this.#release();
  }

  #release(): void {
    this.#isStopped = true;
    for (const cleanup of this.#cleanups) cleanup();
  }

  /** Returns a function that runs `cleanup` before the service stops. */
  #untilStop(cleanup: () => void): () => void {
    const once = (): void => {
      if (this.#cleanups.delete(once)) cleanup();
    };
    this.#cleanups.add(once);
    if (this.#isStopped) once();
    return once;
  }

  async #run(step: keyof typeof timeoutSeconds, loaded: LoadedPlugin, run: () => unknown): Promise<void> {
    const seconds = timeoutSeconds[step];
    try {
      const result = await within(this.#dependencies.clock, seconds * 1000, run());
      if (result === timedOut) throw new Error(`timed out after ${seconds} s`);
    } catch (error) {
      throw pluginError(loaded, step, error);
    }
  }

  /** Logs at most once a second. The error's text may quote a payload. */
  readonly #onCallbackError = (error: unknown): void => {
    const { clock, logger } = this.#dependencies;
    if (clock.now() < this.#nextWarningAt) return;
    this.#nextWarningAt = clock.now() + 1000;
    logger.warn("plugin callback failed", {
      plugin: this.#loaded.plugin.name,
      error: errorSummaryWithStack(error),
      restrictedDetail: redacted(this.#loaded, errorDetail(error)),
    });
  };

  /** Names the plugin in each entry, and masks its secret options. */
  #logger(): Logger {
    const { logger } = this.#dependencies;
    const at =
      (level: "debug" | "info" | "warn" | "error"): Logger["info"] =>
      (message: unknown, fields) => {
        if (level === "debug" && logger.debugEnabled === false) return;
        const masked = Object.entries(plainFields(fields)).map(
          ([name, value]) => [name, typeof value === "string" ? redacted(this.#loaded, value) : value] as const,
        );
        logger[level](redacted(this.#loaded, String(message)), {
          plugin: this.#loaded.plugin.name,
          ...Object.fromEntries(masked),
        });
      };
    return {
      get debugEnabled() {
        return logger.debugEnabled ?? true;
      },
      debug: at("debug"),
      info: at("info"),
      warn: at("warn"),
      error: at("error"),
    };
  }

  #broker(): PluginContext["broker"] {
    const { broker } = this.#dependencies;
    return {
      nodeId: broker.nodeId,
      call: broker.call,
      publish: broker.publish.bind(broker),
      mayPublish: broker.mayPublish.bind(broker),
      clients: broker.clients.bind(broker),
      client: broker.client.bind(broker),
      subscribeClient: broker.subscribeClient.bind(broker),
      unsubscribeClient: broker.unsubscribeClient.bind(broker),
      disconnectClient: broker.disconnectClient.bind(broker),
      subscribe: (filter, receive, options) =>
        broker.subscribe(filter, guardCallback(receive, this.#onCallbackError), options).then((subscription) => {
          const unsubscribe = this.#untilStop(() => subscription.unsubscribe());
          return { filter, unsubscribe, [Symbol.dispose]: unsubscribe };
        }),
    };
  }

  readonly #connect: PluginContext["connect"] = async (options = {}) => {
    const { accept } = this.#dependencies;
    const { address } = options;
    if (address !== undefined && isIP(address) === 0) throw new TypeError("address: expected an IP address");
    const { connectClient } = await import("./client.ts");
    if (this.#isStopped) throw new Error("the service has stopped");
    const { port1, port2 } = new MessageChannel();
    const close = this.#untilStop(() => port1.close());
    port1.once("close", close);
    try {
      const peer = address?.replace(/^::ffff:(?=\d+\.)/i, "") ?? "memory";
      const accepted = accept(port2, `plugin-${this.#loaded.plugin.name}`, peer);
      return (await Promise.all([connectClient(port1, options, this.#onCallbackError), accepted]))[0];
    } catch (error) {
      close();
      throw error;
    }
  };
}
