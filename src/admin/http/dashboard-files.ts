import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import fastifyStatic from "@fastify/static";
import type { FastifyInstance } from "fastify";

/** The built dashboard is next to the compiled sources in a package, or in dist/ in a checkout after `npm ci`. */
const folders = ["../../dashboard", "../../../dist/dashboard"].map((folder) => join(import.meta.dirname, folder));

function securityHeaders(frameAncestors: readonly string[]): Readonly<Record<string, string>> {
  const ancestors = frameAncestors.map((origin) => (origin === "self" ? "'self'" : origin)).join(" ") || "'none'";
  return {
    // The charts use inline styles for positioning.
    "content-security-policy":
      "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; connect-src 'self'; " +
      `font-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors ${ancestors}`,
    "referrer-policy": "no-referrer",
    "x-content-type-options": "nosniff",
  };
}

const notBuilt = "The dashboard is not built. In a clone, run: npm run build:dashboard\n";

/** Serves the dashboard at `/`. Only pages from `frameAncestors` may show it in a frame. */
export async function addDashboard(app: FastifyInstance, frameAncestors: readonly string[] = []): Promise<void> {
  const headers = securityHeaders(frameAncestors);
  const root = folders.find((folder) => existsSync(join(folder, "index.html")));
  if (root === undefined) {
    app.get("/", { schema: { hide: true } }, async (_request, reply) =>
      reply.code(404).type("text/plain").send(notBuilt),
    );
    return;
  }
  await app.register(fastifyStatic, {
    root,
    // One route per file, so that unknown paths still reach the listener's 404 handler.
    wildcard: false,
    cacheControl: false,
    // The build stores a Brotli and a gzip copy of each script and style sheet.
    preCompressed: true,
    globIgnore: ["**/*.br", "**/*.gz"],
    setHeaders(reply, path) {
      for (const [name, value] of Object.entries(headers)) reply.header(name, value);
      // The names of the assets contain content hashes.
      const isAsset = basename(dirname(path)) === "assets";
      reply.header("cache-control", isAsset ? "public, max-age=31536000, immutable" : "no-store");
    },
  });
}
