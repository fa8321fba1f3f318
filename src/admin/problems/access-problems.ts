import { clearOrAccept, discardSubject, faultsOf, lossesOf, type ProblemRows } from "./definition.ts";

type Name =
  | "publishDenied"
  | "subscriptionDenied"
  | "workerDenied"
  | "usersIgnored"
  | "sessionRefused"
  | "audienceRefused"
  | "originRefused"
  | "scrapeRefused"
  | "hookUndecided"
  | "willHookFailed";

/** Mistakes in the setup of users and access rules. */
export const accessProblems: ProblemRows<Name> = {
  publishDenied: {
    severity: "warning",
    summary: "Denied messages are discarded, and MQTT cannot tell their publisher.",
    remedy:
      "Correct the client's topic, or allow the topic for that client before the rule that denies it. " + clearOrAccept,
    message: (denial) => `messages are discarded: ${denial}`,
    alert: { forMinutes: 5 },
    find: lossesOf("publishDenied", discardSubject),
  },
  subscriptionDenied: {
    severity: "warning",
    summary: "The access rules now deny an existing subscription, and MQTT cannot tell its client.",
    remedy:
      `Allow the filter for that client before the rule that denies it, or remove the subscription. ` +
      `If the log has "subscribe denied" for the client, the client must subscribe again. ${clearOrAccept}`,
    message: (denial) => `a subscription is denied: ${denial}`,
    alert: { forMinutes: 5 },
    find: lossesOf(
      "subscriptionDenied",
      ({ reason }, { clientId, topic }) =>
        `${clientId === "" ? `the group ${topic} has lost jobs` : `client ${clientId} subscribes to ${topic}`}; ${reason}`,
    ),
  },
  workerDenied: {
    severity: "warning",
    summary: "Jobs wait because a worker, or a member of a consumer group, may not receive them.",
    remedy:
      "A worker must subscribe at QoS 1, unless the queue has `min_worker_qos: 0`. If a rule denies it, " +
      "allow only the worker's user, before that rule, to subscribe to `$queue/NAME` or `$stream/NAME`, " +
      `and to the topics of the jobs. A worker whose subscription was refused must subscribe again. ${clearOrAccept}`,
    message: (denial) => `jobs wait: ${denial}`,
    alert: { forMinutes: 5 },
    find: lossesOf(
      "workerDenied",
      ({ reason }, { clientId, topic }) => `worker ${clientId} may not have ${topic}; ${reason}`,
    ),
  },
  sessionRefused: {
    severity: "warning",
    summary: "A client is refused, because the session of its client identifier belongs to another user.",
    remedy:
      "If the device has a new user, run `akasa sessions release CLIENT --to USER`. Otherwise give it a client identifier of its own.",
    message: (subject) => subject,
    find: faultsOf("sessionRefused"),
  },
  audienceRefused: {
    severity: "warning",
    summary: "Tokens are refused, because they name an audience and the authenticator does not.",
    remedy:
      "If the tokens are meant for this broker, set `audience` in the `jwt` authenticator to their audience. Then restart.",
    message: (subject) => subject,
    find: faultsOf("audienceRefused"),
  },
  originRefused: {
    severity: "warning",
    summary: "A web page of another host is refused an anonymous login on loopback.",
    remedy: "If you trust the page, add its origin to `allowed_origins` of the listener, and run `akasa reload`.",
    message: (subject) => subject,
    find: faultsOf("originRefused"),
  },
  scrapeRefused: {
    severity: "warning",
    summary: "Another machine is refused the metrics, which name the tenants.",
    remedy:
      "Give the scraper a key from `akasa api-keys create prometheus --role viewer`, or set `listeners.http.metrics_require_key: false`.",
    message: (subject) => subject,
    find: faultsOf("scrapeRefused"),
  },
  hookUndecided: {
    severity: "warning",
    summary: "A hook has returned no verdict on an access right, which denies the request.",
    remedy: "Return `true` or `false` from every path of the hook, then run `akasa reload`.",
    message: (subject) => subject,
    find: faultsOf("hookUndecided"),
  },
  willHookFailed: {
    severity: "warning",
    summary: "A hook has failed on a will, or has withheld it.",
    remedy:
      "Wills pass `beforePublish` hooks. To exempt them, return early if `message.will` is true. Then run `akasa reload`.",
    message: (subject) => subject,
    find: faultsOf("willHookFailed"),
  },
  usersIgnored: {
    severity: "warning",
    summary: "The users in the managed password file cannot log in, because other authenticators replace it.",
    remedy: "Set `auth.password_file` to the file, or delete the file if its users are obsolete. Then restart.",
    find: faultsOf("usersIgnored"),
  },
};
