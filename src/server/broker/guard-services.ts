import { inspect } from "node:util";
import {
  errorStack,
  guardCallback,
  LogFeed,
  type LogFields,
  type Logger,
  silentLogger,
} from "../../foundation/base/mod.ts";
import { type BrokerServices, checkServiceNames } from "../shard/mod.ts";

/** The default. Node.js writes process warnings to standard error. `inspect` escapes the text that clients choose. */
const warningLogger: Logger = {
  ...silentLogger,
  warn: (message, fields) => process.emitWarning(lineOf(message, fields), "AkasaWarning"),
  error: (message, fields) => process.emitWarning(lineOf(message, fields), "AkasaError"),
};

function lineOf(message: string, fields: LogFields | undefined): string {
  return fields === undefined ? message : `${message} ${inspect(fields, { breakLength: 120 })}`;
}

/** Returns the application's services in a form whose failures cannot interrupt the broker. */
export function guardServices(services: BrokerServices): BrokerServices & { readonly logger: Logger } {
  checkServiceNames(services);
  const { onLeft, onStatistics, onBuffering } = services;
  const logger = guardLogger(services.logger ?? warningLogger);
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
