import { BrokerSignals } from "./broker-signals.ts";
import { outputWritten, watchOutput } from "./output/standard-output.ts";

const args = process.argv.slice(2);
// Install the handlers before loading the program, so that an early signal does not kill a starting broker.
const signals = args[0] === "start" ? new BrokerSignals(process) : null;
watchOutput(args[0]);
const { run } = await import("./program.ts");
const code = await run(args, signals);
await outputWritten();
process.exit(code);
