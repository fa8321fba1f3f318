/** Converts the configuration and the data of mosquitto, and the SQL rules of EMQX. */
export { TranslationError } from "./emqx/emqx-values.ts";
export { loadEmqxTranslator } from "./emqx/load-translator.ts";
export type { Conversion } from "./mosquitto/conversion.ts";
export { convertConf } from "./mosquitto/convert-conf.ts";
export { withCopies } from "./mosquitto/copied-files.ts";
export { readMosquittoData } from "./mosquitto/import-mosquitto.ts";
export { readConf } from "./mosquitto/read-conf.ts";
export { configText, reportLines } from "./mosquitto/report.ts";
export { runningMosquitto } from "./mosquitto/running-mosquitto.ts";
export { addressProblems, startProblems } from "./mosquitto/start-problems.ts";
