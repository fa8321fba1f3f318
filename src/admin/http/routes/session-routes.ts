import type { FastifyInstance } from "fastify";
import { type Static, Type } from "typebox";
import type { ApiAccess } from "../auth/api-access.ts";
import type { DashboardUsers } from "../auth/dashboard-users.ts";
import { localOwner } from "../auth/local-commands.ts";
import { roles } from "../auth/role.ts";
import type { ConfigControl } from "../config-control.ts";
import { Problem } from "../problem.ts";
import { setupAdvice } from "../setup-advice.ts";
import { oneOf } from "../schemas/schema-types.ts";

const Account = Type.Object(
  {
    name: Type.String(),
    role: oneOf(roles),
    tenant: Type.Optional(Type.String({ description: "The only tenant that the account can access." })),
    viaProxy: Type.Optional(Type.Boolean({ description: "True if an authenticating proxy has logged the user in." })),
  },
  { $id: "Account" },
);

const logIn = Type.Union([
  Type.Object({ key: Type.String({ maxLength: 200 }) }, { additionalProperties: false }),
  Type.Object({ token: Type.String({ maxLength: 200 }) }, { additionalProperties: false }),
  Type.Object(
    { userName: Type.String({ maxLength: 200 }), password: Type.String({ maxLength: 200 }) },
    { additionalProperties: false },
  ),
]);

/**
 * Registers the /session routes. A browser exchanges an API key, a one-time login token, or a user name and password
 * for a session cookie.
 */
export function addSessionRoutes(api: FastifyInstance, access: ApiAccess, users: DashboardUsers | null): void {
  api.addSchema(Account);
  api.post<{ Body: Static<typeof logIn> }>(
    "/session",
    {
      config: { isLogIn: true },
      schema: {
        summary: "Log in",
        description: "Sets a session cookie that is valid for 12 hours.",
        body: logIn,
        response: { 200: Type.Ref("Account") },
      },
    },
    async (request, reply) => {
      const { body } = request;
      const { owner, cookies } =
        "password" in body ? await access.logInWithPassword(request, body) : access.logIn(request, body);
      return reply.header("set-cookie", cookies).send(owner);
    },
  );
  api.get(
    "/session",
    {
      config: { role: "viewer", tenants: "shared" },
      schema: { summary: "Get the current account", response: { 200: Type.Ref("Account") } },
    },
    async ({ owner }) => owner,
  );
  api.get(
    "/session/account",
    {
      config: { isLogIn: true },
      schema: {
        summary: "Get the current account, if authenticated",
        description:
          "Returns 204 instead of 401 to an unauthenticated caller, so that a page can check whether to show a login form. " +
          "The header akasa-login is password if the broker has dashboard users, and otherwise key.",
        response: { 200: Type.Ref("Account"), 204: Type.Null() },
      },
    },
    async (request, reply) => {
      void reply.header("akasa-login", users?.isEmpty === false ? "password" : "key");
      return access.ownerIfKnown(request) ?? reply.code(204).send();
    },
  );
  api.delete(
    "/session",
    { config: { role: "viewer", tenants: "shared" }, schema: { summary: "Log out", response: { 204: Type.Null() } } },
    async (request, reply) => reply.header("set-cookie", access.logOut(request)).code(204).send(),
  );
}

/** Registers the route of `akasa dashboard`. A link outlives the key that asked for it, so only local commands may. */
export function addLinkRoute(
  api: FastifyInstance,
  { control, newLink }: { readonly control: ConfigControl | null; readonly newLink?: () => string },
): void {
  api.post("/session/link", { config: { role: "admin" }, schema: { hide: true } }, async ({ owner }) => {
    if (owner !== localOwner) throw new Problem("not-allowed", "run akasa dashboard on the broker's machine");
    if (newLink !== undefined) return { link: newLink() };
    const http = control?.current.listeners.http ?? null;
    const isFailed = http !== null && (http.keys_file !== null || control?.file === null);
    const advice =
      isFailed || control === null ? "its port could not be opened; see the log" : setupAdvice(control, "dashboard");
    throw new Problem("not-configured", `the broker has no dashboard: ${advice}`);
  });
}
