import { errorStack, guardCallback, LogFeed, type Logger, silentLogger } from "../../foundation/base/mod.ts";
import type { BrokerServices } from "../shard/mod.ts";

/** Returns the application's services in a form whose failures cannot interrupt the broker. */
export function guardServices(services: BrokerServices): BrokerServices & { readonly logger: Logger } {
  const { onLeft, onStatistics, onBuffering } = services;
  const logger = guardLogger(services.logger ?? silentLogger);
  const onError = (error: unknown): void => logger.error("application callback failed", { error: errorStack(error) });
  return {
    ...services,
    logger,
    ...(onLeft && { onLeft: guardCallback(onLeft, onError) }),
    ...(onStatistics && { onStatistics: guardCallback(onStatistics, onError) }),
    ...(onBuffering && { onBuffering: guardCallback(onBuffering, onError) }),
  };
}

function guardLogger(logger: Logger): Logger {
  if (logger instanceof LogFeed) return logger;
  let hasWarned = false;
  const onError = (error: unknown): void => {
    if (!hasWarned) process.emitWarning(`the broker's logger has failed: ${errorStack(error)}`);
    hasWarned = true;
  };
  const at = (level: "debug" | "info" | "warn" | "error"): Logger["info"] =>
    guardCallback((...entry) => logger[level](...entry), onError);
  return {
    get debugEnabled() {
      return logger.debugEnabled !== false;
    },
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
  };
}
