import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { cliFile } from "./source-layout.ts";
import { type Schema, schemaSurface } from "./schema-surface.ts";
import type { Surface, SurfaceItem } from "./surface.ts";

type Entry = [name: string, item: SurfaceItem];
type Content = Readonly<Record<string, { readonly schema?: Schema }>>;

interface Operation {
  readonly parameters?: readonly { name: string; in: string; required?: boolean; schema: Schema }[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
  readonly security?: readonly Readonly<Record<string, readonly string[]>>[];
}

interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

/**
 * Reads the configuration keys, commands, routes and metrics of a source tree. Keys, metrics and the details of routes
 * come from docs/reference, which `npm run check` verifies against the source.
 */
export async function readSurface(tree: string): Promise<Surface> {
  const reference = (file: string): string => readFileSync(join(tree, "docs/reference", file), "utf8");
  const config: Schema = JSON.parse(reference("config.schema.json"));
  const hasApi = existsSync(join(tree, "docs/reference/openapi.json"));
  const [commands, routes] = await Promise.all([commandSurface(tree), servedRoutes(tree, config)]);
  return new Map([
    ...schemaSurface("config", [config], { direction: "input" }),
    ...commands,
    ...routes.toSorted().map((route): Entry => [route, {}]),
    ...(hasApi ? apiSurface(JSON.parse(reference("openapi.json"))) : []),
    ...metricSurface(reference("metrics.md")),
  ]);
}

async function commandSurface(tree: string): Promise<Entry[]> {
  const script = join(import.meta.dirname, "print-commands.ts");
  const { stdout } = await promisify(execFile)(process.execPath, [script], { cwd: tree });
  return JSON.parse(stdout) as Entry[];
}

/** Starts the broker of the tree on loopback, with all optional routes enabled. */
async function servedRoutes(tree: string, config: Schema): Promise<string[]> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "akasa-routes-"));
  const httpKeys = config.properties?.["listeners"]?.properties?.["http"]?.properties ?? {};
  const optional = Object.entries({ keys_file: "keys", emqx_routes: true, swagger_ui: false });
  const http = { addr: "127.0.0.1:0", ...Object.fromEntries(optional.filter(([key]) => key in httpKeys)) };
  const listeners = { mqtt: { addr: "127.0.0.1:0" }, http };
  writeFileSync(join(folder.path, "keys"), "");
  writeFileSync(join(folder.path, "akasa.yaml"), JSON.stringify({ durability: "memory", listeners }));
  const preload = pathToFileURL(join(import.meta.dirname, "print-routes.ts")).href;
  const args = ["--import", preload, cliFile(tree, "main.ts"), "start", "--config", "akasa.yaml"];
  const child = spawn(process.execPath, args, {
    cwd: folder.path,
    env: {},
    stdio: ["ignore", "pipe", "inherit"],
    timeout: 120_000,
  });
  const closed = once(child, "close");
  try {
    const routes = new Set<string>();
    for await (const line of createInterface({ input: child.stdout })) {
      // The files of the dashboard have generated names, and HEAD follows from GET.
      if (/^route (?!HEAD)\w+ \/(?:api|health|metrics)/.test(line)) routes.add(line);
      const address = /listening/.test(line) && /\bhttp\b/.test(line) ? /127\.0\.0\.1:\d+/.exec(line)?.[0] : undefined;
      if (address === undefined) continue;
      // The first release served these without Fastify.
      for (const path of ["/health", "/metrics"]) {
        if ((await fetch(`http://${address}${path}`)).ok) routes.add(`route GET ${path}`);
      }
      return [...routes];
    }
    throw new Error(`the broker in ${tree} did not open its HTTP listener`);
  } finally {
    child.kill("SIGKILL");
    await closed;
  }
}

function* apiSurface({ paths, components }: OpenApi): Generator<Entry> {
  const input = { direction: "input", definitions: components.schemas } as const;
  const output = { ...input, direction: "output" } as const;
  for (const [path, operations] of Object.entries(paths)) {
    for (const [method, { parameters = [], requestBody, responses, security = [] }] of Object.entries(operations)) {
      const route = `route ${method.toUpperCase()} ${path}`;
      const roles = security.flatMap((scheme) => Object.values(scheme).flat()).map((role) => `role ${role}`);
      const required = parameters.filter((parameter) => parameter.required === true).map(({ name }) => name);
      yield [route, { requires: [...roles, ...required] }];
      for (const { name, in: place, schema } of parameters)
        yield* schemaSurface(`${route} ${place} ${name}`, [schema], input);
      if (requestBody !== undefined) yield* schemaSurface(`${route} body`, schemasOf(requestBody.content), input);
      for (const [status, { content }] of Object.entries(responses)) {
        // A route that has JSON returns CSV only on request.
        const json = content?.["application/json"];
        const schemas = schemasOf(json === undefined ? content : { json });
        if (status.startsWith("2")) yield* schemaSurface(`${route} ${status}`, schemas, output);
      }
    }
  }
}

function schemasOf(content: Content = {}): Schema[] {
  return Object.values(content).flatMap(({ schema }) => schema ?? []);
}

/** Reads rows such as "| `akasa_x` | gauge | bytes | `flow`; `state`: running, paused | ... |". */
function* metricSurface(page: string): Generator<Entry> {
  for (const [, name, type, labels = ""] of page.matchAll(/^\| `(\w+)` \| (\w+) \|[^|]*\|([^|]*)\|/gm)) {
    const offers = Array.from(labels.matchAll(/`(\w+)`(?:: ([^;]+))?/g)).flatMap(([, label, values]) =>
      [`label ${label}`].concat((values?.split(",") ?? []).map((value) => `label ${label}=${value.trim()}`)),
    );
    yield [`metric ${name}`, { offers: [`type ${type}`, ...offers] }];
  }
}
