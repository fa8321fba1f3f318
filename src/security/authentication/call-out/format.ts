import type { Accepted, AuthenticationRequest, Authenticator, Verdict } from "../authenticator.ts";
import type { Principal } from "../authorizer.ts";
import type { Failure, ServiceRequest, ServiceResponse } from "./service.ts";

/** A client without its password, which no result may keep. */
export type CallOutClient = Pick<AuthenticationRequest, "clientId" | "userName" | "peer" | "listener">;

/** A request, and the parser of its response. */
export interface Exchange {
  readonly request: ServiceRequest;
  /** Further values on which the result of `read` depends. */
  readonly context?: object;
  readonly read: (response: ServiceResponse) => Verdict | Failure;
}

/** The requests and responses of one kind of HTTP service. */
export interface CallOutFormat extends Pick<Authenticator, "rulesFrom" | "sharedAccess"> {
  /** False: a new user or password works immediately. */
  readonly cachesRefusals: boolean;
  /** Returns null if the format cannot express the credentials. */
  login(client: CallOutClient, password: Uint8Array | null): Exchange | null;
  /** Absent if the format has no `recheck_url`. */
  recheck?(client: Principal): Exchange;
  /** Adds the access rights that do not depend on the login. Resolves to null if the service fails. */
  withRights?(client: CallOutClient, accepted: Accepted): Promise<Accepted | null>;
}
