import { faultsOf, type ProblemRows } from "./definition.ts";

/** Mistakes in the setup of users and access rules. */
export const accessProblems: ProblemRows<"publishDenied" | "accessOpen" | "usersIgnored" | "accessServiceBypassed"> = {
  publishDenied: {
    severity: "warning",
    summary: "Denied messages are discarded, and MQTT cannot tell their publisher.",
    remedy:
      "Correct the client's topic. If a rule is wrong, put another before it with `akasa access add RULE --before LINE`.",
    message: (denial) => `messages are discarded: ${denial}`,
    alert: { forMinutes: 5 },
    find: faultsOf("publishDenied"),
  },
  accessOpen: {
    severity: "warning",
    summary: "An allow rule restricts nothing, because topics without a rule are allowed too.",
    remedy:
      "After the last allow rule, run `akasa access add deny all '#'`; in the file of a listener, add that rule. " +
      "To keep the other topics open, add `allow all '#'` instead.",
    alert: { forMinutes: 15 },
    find: faultsOf("accessOpen"),
  },
  usersIgnored: {
    severity: "warning",
    summary: "The users in the managed password file cannot log in, because other authenticators replace it.",
    remedy: "Set `auth.password_file` to the file, or delete the file if its users are obsolete. Then restart.",
    find: faultsOf("usersIgnored"),
  },
  accessServiceBypassed: {
    severity: "warning",
    summary: "The acl_url of an HTTP authenticator does not check the clients that log in by other means.",
    remedy: "In the authenticator, set `acl_all_clients: true`, or `false` if that is intended. Then restart.",
    find: faultsOf("accessServiceBypassed"),
  },
};
