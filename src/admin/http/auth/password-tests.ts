import type { FastifyRequest } from "fastify";
import { type Clock, type Logger, networkOf } from "../../../foundation/base/mod.ts";
import type { RequestExplanation } from "../../../server/operations/mod.ts";
import type { AuditLog } from "./audit-log.ts";
import { FailureLimit } from "./failure-limit.ts";
import { Problem } from "../problem.ts";

/** Dependencies of {@link PasswordTests}. */
export interface PasswordTestDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly audit: AuditLog;
}

/** The MQTT client whose password is tested. */
interface Subject {
  readonly clientId: string;
  readonly userName?: string;
}

/** Names can be 64 KiB long, so they are truncated for the log. */
const nameCharactersMax = 200;

/** Throttles and logs tests of MQTT passwords, which bypass the broker's bans for failed logins. */
export class PasswordTests {
  readonly #dependencies: PasswordTestDependencies;
  readonly #failures: FailureLimit;

  constructor(dependencies: PasswordTestDependencies) {
    this.#dependencies = dependencies;
    this.#failures = new FailureLimit(dependencies.clock);
  }

  /** @throws Problem if the caller's account or address had too many failed tests */
  async run(
    { owner, clientAddress: address }: Pick<FastifyRequest, "owner" | "clientAddress">,
    { clientId, userName }: Subject,
    test: () => Promise<RequestExplanation | null>,
  ): Promise<RequestExplanation | null> {
    const { logger, audit } = this.#dependencies;
    const subject = { clientId: clientId.slice(0, nameCharactersMax), userName: userName?.slice(0, nameCharactersMax) };
    const fields = { user: owner?.name, address, ...subject };
    // Neither a second address nor a second key gives a caller more attempts.
    const origins = [`account ${owner?.name}`, networkOf(address)];
    const wait = Math.max(...origins.map((origin) => this.#failures.waitSeconds(origin)));
    if (wait > 0) {
      audit.failure("password test throttled", fields);
      const detail = `too many failed password tests; try again in ${wait} s`;
      throw new Problem("too-many-failures", detail, { retryAfterSeconds: wait });
    }
    // A test counts as failed while it runs, so that concurrent requests cannot exceed the limit.
    const takeBacks = origins.map((origin) => this.#failures.note(origin));
    const explanation = await test();
    const isWrong = explanation === null || explanation.cause === "authentication";
    if (!isWrong) for (const takeBack of takeBacks) takeBack();
    const result = { allowed: explanation?.allowed ?? false, cause: explanation?.cause };
    logger[isWrong ? "warn" : "info"]("MQTT password tested over HTTP", { ...fields, ...result });
    return explanation;
  }
}
