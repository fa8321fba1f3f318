import { accept, type Hooks } from "../../hooks/mod.ts";

/** Accepts every client. The user name is the client's tenant, and a client without a user name has none. */
export const tenantLogin: Hooks = {
  authenticate: ({ userName }) => accept(userName === null ? {} : { tenant: userName }),
};
