// `npm run demo`: runs the demo until it is interrupted.
import { constants } from "node:os";
import { parseArgs } from "node:util";
import { buildDashboard } from "../scripts/build-dashboard.ts";
import { scene, startDemo } from "./mod.ts";

const usage = `Usage: npm run demo [-- OPTIONS]

Starts a broker with a simulated home and factory on loopback. Its data is temporary.
  --small       about 20 clients instead of 250
  --free-ports  do not use the ports 1883 and 8881, even if they are free
`;

interface Options {
  readonly small?: boolean;
  readonly "free-ports"?: boolean;
  readonly help?: boolean;
}

function parseOptions(): Options {
  const flag = { type: "boolean" } as const;
  try {
    return parseArgs({ options: { small: flag, "free-ports": flag, help: { ...flag, short: "h" } } }).values;
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n\n${usage}`);
    return process.exit(2);
  }
}

/** Resolves on the first signal. A second signal does not cut the cleanup short, because npm forwards Ctrl-C again. */
function interrupted(): Promise<void> {
  return new Promise((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      process.on(signal, () => {
        resolve();
        setTimeout(() => process.exit(128 + constants.signals[signal]), 10_000).unref();
      });
    }
  });
}

async function run({ small, "free-ports": freePorts }: Options): Promise<void> {
  const stop = interrupted();
  await buildDashboard();
  process.stdout.write("Starting a broker with a simulated home and factory...\n");
  const ports = freePorts === true ? { mqtt: 0, http: 0 } : { mqtt: 1883, http: 8881 };
  await using demo = await startDemo({ scale: small === true ? "small" : "full", ports });
  process.stdout.write(`
Open the dashboard (single-use link):

  ${demo.loginLink()}

Dashboard login  ${demo.url}, user admin, password ${demo.logins.admin}
MQTT             ${demo.host}:${demo.port}, user demo, password ${demo.passwords.demo}
Commands         export AKASA_API_URL=${demo.url} AKASA_API_KEY=${demo.keys.admin}
Files            ${demo.folder}

Things to find out:
  * Why does ${scene.nearMiss.clientId} not receive ${scene.nearMiss.topic}?
  * Why can ${scene.wrongPassword.clientId} not connect?
  * Which client floods the broker, and which session has the longest queue?
  * Why does ${scene.conflict.clientId} keep reconnecting?
  * Which stream reader falls behind, and which jobs of the queue ${scene.queue.name} failed?

Ctrl-C stops the demo and deletes its files.
`);
  await stop;
}

const options = parseOptions();
if (options.help === true) process.stdout.write(usage);
else await run(options);
