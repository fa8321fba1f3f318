// The flags that define a rule without a YAML file, for `akasa rules create` and `akasa rules test`.
import { type Command, Option } from "commander";

import { AkasaError } from "../../../foundation/base/mod.ts";

/** Each flag is the rule option of the same name. */
export interface OptionFlags {
  readonly input?: readonly string[];
  readonly where?: string;
  readonly refuseUnless?: string;
  readonly dropUnless?: string;
  readonly select?: readonly string[];
  readonly set?: readonly string[];
  readonly topic?: string;
  readonly onError?: string;
}

/** Collects the values of a repeatable flag. */
export function repeated(value: string, earlier: readonly string[] = []): string[] {
  return [...earlier, value];
}

/** Adds the {@link OptionFlags}. */
export function addOptionFlags(command: Command): Command {
  return command
    .option("--input <expression>", "the input of the model; for several inputs, repeat NAME=EXPRESSION", repeated)
    .option("--where <condition>", "apply the rule only to these messages")
    .option("--refuse-unless <condition>", "refuse other messages")
    .option("--drop-unless <condition>", 'drop other messages, such as "output[0] > 0.8"')
    .option("--select <expression>", "the new payload; for a JSON object, repeat KEY=EXPRESSION", repeated)
    .option("--set <key=expression>", "a key to add to the payload; repeatable", repeated)
    .option("--topic <expression>", "the new topic")
    .addOption(
      new Option(
        "--on-error <action>",
        "if the rule fails (default: refuse, or pass for a new rule that only adds a model's result)",
      ).choices(["refuse", "drop", "pass"]),
    );
}

/** The rule options that the flags set. @throws AkasaError `usage` */
export function optionsOf(flags: OptionFlags): Record<string, unknown> {
  const options = {
    input: expressionsOf("input", flags.input),
    where: flags.where,
    refuse_unless: flags.refuseUnless,
    drop_unless: flags.dropUnless,
    select: expressionsOf("select", flags.select),
    set: expressionsOf("set", flags.set),
    topic: flags.topic,
    on_error: flags.onError,
  };
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}

/** CEL has no `=` operator, so a name before a single `=` cannot be the start of an expression. */
export function expressionsOf(flag: string, values: readonly string[] | undefined): unknown {
  if (values === undefined) return values;
  const named = new Map<string, string>();
  for (const value of values) {
    const [, name, expression = ""] = /^([^="'<>!]+)=(?!=)(.*)$/s.exec(value)?.map((part) => part.trim()) ?? [];
    if (name === undefined && values.length === 1 && flag !== "set") return value;
    if (name === undefined) throw new AkasaError("usage", `--${flag}: expected NAME=EXPRESSION, got ${value}`);
    if (named.has(name)) throw new AkasaError("usage", `--${flag}: ${name} is given twice`);
    named.set(name, expression);
  }
  return Object.fromEntries(named);
}
