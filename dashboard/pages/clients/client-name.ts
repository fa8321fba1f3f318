import { account } from "../../api/client.ts";
import { hrefWith, queryParameter, route } from "../../app/router.ts";

/** Identifies a client. */
export interface ClientName {
  readonly clientId: string;
  readonly tenant?: string | undefined;
}

/** Returns a key that is unique across tenants. */
export function keyOf({ tenant = "", clientId }: ClientName): string {
  return `${tenant}/${clientId}`;
}

/** The client whose details the URL shows, or null. */
export function openedClient(): ClientName | null {
  const [clientId] = route.value.segments;
  return clientId === undefined ? null : { clientId, tenant: queryParameter("tenant") || account.value?.tenant };
}

/** The key of {@link openedClient}, or null. */
export function openedKey(): string | null {
  const client = openedClient();
  return client === null ? null : keyOf(client);
}

/** A link to a client's details that keeps the view and its filters. Null closes the details. */
export function detailsHref(client: ClientName | null, { isTraced = false } = {}): string {
  return hrefWith({ tenant: client?.tenant, trace: isTraced ? 1 : null }, client === null ? [] : [client.clientId]);
}
