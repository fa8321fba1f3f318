/** The JavaScript runtime that executes this code. Bun and Deno also report a Node.js version. */
export function runtimeName(): "Node.js" | "Bun" | "Deno" {
  if (process.versions["bun"] !== undefined) return "Bun";
  return process.versions["deno"] === undefined ? "Node.js" : "Deno";
}
