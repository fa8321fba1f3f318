/** The broker as a service: log output, signals, configuration reload and systemd notification. */
export { ConfigReload } from "./config-reload.ts";
export { ExitDeadline } from "./exit-deadline.ts";
export { createLineLogger } from "./logging/line-logger.ts";
export { checkLog, openLog } from "./logging/open-log.ts";
export { ProblemWatch } from "./problem-watch.ts";
export { type ReadConfig, readConfigInThread, readConfigOf } from "./read-config.ts";
export { type RequestSignal, serveSignals } from "./serve-signals.ts";
export { ServiceManager } from "./service-manager.ts";
export {
  connectControlChannel,
  controlFile,
  type ControlKey,
  openControlChannel,
  readControlKey,
} from "./control-channel.ts";
export { hasRunningBroker, serveJoiningStatus, serveLocalCommands } from "./local-commands.ts";
export { watchRenames } from "./watch-renames.ts";
