import type { AccessAnswer, Authorizer } from "./authorizer.ts";

/** Allows everything, at no cost per message. Used if no rules are configured. */
export class OpenAuthorizer implements Authorizer {
  permissionsOf(): null {
    return null;
  }

  explain(): AccessAnswer {
    return { allowed: true, explanation: "there are no access rules" };
  }

  close(): void {
    // No resources to release.
  }
}
