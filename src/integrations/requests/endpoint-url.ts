import { SetupError } from "../../sink.ts";

/**
 * Appends a path to the URL of a connection. The query of the URL stays after the path, and its fragment is dropped.
 * @param path percent-encoded; empty, or starts with a slash. A trailing slash of the URL is dropped.
 */
export function withPath(base: string | URL, path: string): URL {
  const url = new URL(base);
  url.pathname = url.pathname.replace(/\/$/, "") + path;
  url.hash = "";
  return url;
}

/**
 * Returns the URL of a webhook: the connection's `url` with the flow's `path`. Both may have a query.
 * @throws SetupError the path would lead outside the connection's URL, which must be the only one to get its secrets
 */
export function webhookUrl(base: string, target: string): URL {
  const [, path = "", query = ""] = /^([^?#]*)(?:\?([^#]*))?/.exec(target) ?? [];
  let url = new URL(base);
  url.hash = "";
  // A path may continue the query: `?code=abc` with `&kind=order`, or `?kind=` with `order`.
  if (url.search !== "" && (path.startsWith("&") || (/\?(?:.*&)?[^=&]+=$/.test(url.search) && !path.startsWith("/")))) {
    url.search += path;
  } else if (path !== "") {
    if (URL.parse(base + path)?.origin !== url.origin) {
      throw new SetupError("to.path: leads to another server; expected a path that begins with /");
    }
    // The URL parser ignores tabs and line breaks, and reads a backslash as a slash.
    if (/(?:^|[/\\])(?:\.|%2e){2}(?:[/\\]|$)/i.test(path.replaceAll(/[\t\r\n]/g, ""))) {
      throw new SetupError('to.path: expected a path without ".." segments');
    }
    // A suffix such as `.json` or `:batch` extends the last segment.
    if (/^[.:;_-]/.test(path)) url.pathname += path;
    else url = withPath(url, path.startsWith("/") ? path : `/${path}`);
  }
  if (query !== "") url.search = url.search === "" ? query : `${url.search}&${query}`;
  return url;
}
