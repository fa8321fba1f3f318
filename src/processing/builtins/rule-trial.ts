import { type LogFields, silentLogger, systemClock } from "../../foundation/base/mod.ts";
import { encodeForwardedProperties } from "../../foundation/codec/mod.ts";
import { noProperties, qualified, type ReasonCode, topicName } from "../../foundation/protocol/mod.ts";
import { Publication } from "../../storage/store/mod.ts";
import {
  isRuleHooks,
  type Client,
  type CountingHooks,
  type Dropped,
  type HookBroker,
  HookMessage,
  noRuleCounts,
  type Refused,
  type RuleCounts,
  type TrialMessage,
} from "../../mqtt/hooks/mod.ts";
import { type HookReference, loadHookModules } from "./hook-loader.ts";

/** The result of one rule for one message. */
export interface TrialStep {
  readonly rule: string;
  /** `ignored`: the rule does not match the message. */
  readonly result: keyof RuleCounts | "ignored";
  /** Errors that occurred while the rule ran. */
  readonly problems: readonly string[];
  /** A line for each input and output. Absent if no model has run. */
  readonly tensors?: readonly string[];
}

/** The result of all rules for one message. */
export interface Trial {
  readonly steps: readonly TrialStep[];
  readonly outcome:
    | { readonly kind: "published"; readonly message: HookMessage }
    | { readonly kind: "dropped" }
    | { readonly kind: "refused"; readonly reasonCode: ReasonCode; readonly reason: string };
}

/** Runs rules on given messages, without a broker. */
export class RuleTrial {
  readonly #rules: readonly CountingHooks[];
  /** The lines that a model's thread has logged for the current message. */
  readonly #tensors: string[] = [];

  private constructor(rules: readonly CountingHooks[]) {
    this.#rules = rules;
  }

  /**
   * Loads the rules in a list of hook modules. Other hooks are skipped, because they need a running broker. The caller
   * must close the trial.
   * @throws AkasaError `hook_invalid` if a rule is invalid
   */
  static async load(references: readonly HookReference[]): Promise<RuleTrial> {
    const modules = await loadHookModules(
      references.filter(({ module }) => module === "akasa:rule"),
      "trial",
    );
    const trial = new RuleTrial(modules.map(({ hooks }) => hooks).filter(isRuleHooks));
    const debug = (_line: string, { tensors }: LogFields = {}): void => {
      if (typeof tensors === "string") trial.#tensors.push(...tensors.split("\n"));
    };
    for (const rule of trial.#rules) rule.reportAll();
    const broker = { clock: systemClock, logger: { ...silentLogger, debug } } as unknown as HookBroker;
    try {
      for (const rule of trial.#rules) await rule.start?.(broker);
      return trial;
    } catch (error) {
      trial.close();
      throw error;
    }
  }

  /** Stops watching the rule files, and ends the threads of modules. */
  close(): void {
    for (const rule of this.#rules) void rule.stop?.();
  }

  /** Await this before each message, to simulate the idle time in which a broker prepares module instances. */
  async ready(): Promise<void> {
    for (const rule of this.#rules) await rule.ready();
  }

  /**
   * Creates a trial from the contents of a rule file. A rule with a module is left out, unless `loadsModule` is set.
   * @throws AkasaError with the line number if the rule is invalid
   */
  static async ofExpressions(
    text: string,
    file: string,
    options: { readonly loadsModule?: boolean } = {},
  ): Promise<RuleTrial> {
    const { RuleHooks } = await import("../rules/mod.ts");
    const rule = await RuleHooks.ofExpressions(text, file, options);
    return new RuleTrial(rule === null ? [] : [rule]);
  }

  get ruleCount(): number {
    return this.#rules.length;
  }

  async run(given: TrialMessage): Promise<Trial> {
    const message = messageOf(given);
    const steps: TrialStep[] = [];
    for (const rule of this.#rules) {
      const counts = noRuleCounts();
      const problems: string[] = [];
      rule.countIn(counts);
      rule.reportAll();
      const verdict = (await rule.beforePublish?.(message, brokerFor(given, problems))) as Refused | Dropped | null;
      const tensors = this.#tensors.splice(0);
      steps.push({ rule: rule.ruleName, result: resultOf(counts), problems, ...(tensors.length > 0 && { tensors }) });
      if (verdict?.kind === "dropped") return { steps, outcome: { kind: "dropped" } };
      if (verdict?.kind === "refused") {
        const { reasonCode, reason = "" } = verdict;
        return { steps, outcome: { kind: "refused", reasonCode, reason } };
      }
    }
    return { steps, outcome: { kind: "published", message } };
  }
}

/** Failures are counted separately from the result. A `where` condition that fails yields `ignored`. */
function resultOf(counts: RuleCounts): TrialStep["result"] {
  const results = ["changed", "dropped", "refused", "passed", "skipped"] as const;
  return results.find((result) => counts[result] > 0) ?? "ignored";
}

function messageOf({
  topic,
  payload,
  qos,
  retain,
  properties,
  clientId,
  userName,
  tenant,
  at,
}: TrialMessage): HookMessage {
  const name = qualified(tenant, topicName(topic));
  const publication = new Publication({
    topic: { name, bytes: Buffer.from(name) },
    payload,
    properties: properties === noProperties ? Buffer.alloc(0) : encodeForwardedProperties(properties),
    qos,
    retain,
    messageExpiryInterval: properties.messageExpiryInterval ?? -1,
    receivedAt: at,
    publisherId: clientId,
  });
  const message = new HookMessage(publication, { id: clientId, userName, tenant } as Client);
  // The caller reads the message after the rules have processed later messages.
  message.keep();
  return message;
}

/** A stub with the only parts of the broker that rules use: the clock and the logger. */
function brokerFor({ at }: TrialMessage, problems: string[]): HookBroker {
  const collect = (_line: string, fields?: Readonly<Record<string, unknown>>): void => {
    if (typeof fields?.["problem"] === "string") problems.push(fields["problem"]);
  };
  const logger = { debug: collect, info: collect, warn: collect, error: collect };
  return { logger, clock: { ...systemClock, wallTime: () => at } } as unknown as HookBroker;
}
