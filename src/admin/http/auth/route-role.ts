import type { RouteOptions } from "fastify";

/** Adds the route's required role to the OpenAPI document. */
export function documentRole(route: RouteOptions): void {
  const { role = "admin", isLogIn = false } = route.config ?? {};
  route.schema = { ...route.schema, security: isLogIn ? [] : [{ key: [role] }] };
}
