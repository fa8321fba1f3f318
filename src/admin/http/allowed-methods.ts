import type { RouteOptions } from "fastify";

/** Distinguishes a wrong method (405) from an unknown path (404). Fastify responds to both with 404. */
export class AllowedMethods {
  /** Each route's path segments and method. */
  readonly #routes: { readonly parts: readonly string[]; readonly method: RouteOptions["method"] }[] = [];

  add({ url, method }: RouteOptions): void {
    this.#routes.push({ parts: url.split("/"), method });
  }

  /** Returns the methods allowed for a URL, or an empty list if the path does not exist. */
  of(url: string): string[] {
    const parts = (url.split("?", 1)[0] as string).split("/");
    const matching = this.#routes.filter(
      (route) =>
        route.parts.length === parts.length &&
        route.parts.every((part, index) => part === parts[index] || (part.startsWith(":") && parts[index] !== "")),
    );
    return [...new Set(matching.flatMap(({ method }) => method))].toSorted();
  }
}
