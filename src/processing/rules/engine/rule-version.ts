import { isDeepStrictEqual } from "node:util";

import { AkasaError, errorDetail } from "../../../foundation/base/mod.ts";
import { type HookBroker, OptionError } from "../../../mqtt/hooks/mod.ts";
import type { CompiledRule } from "./compile-rule.ts";
import { GuestGate, type GuestGateOptions } from "./guest-gate.ts";
import { ShadowGuest } from "./shadow-guest.ts";

/** One version of a rule's options, with the modules that they name. */
export class RuleVersion {
  readonly rule: CompiledRule;
  readonly gate: GuestGate | null;
  readonly shadow: ShadowGuest | null;
  #isLoaded = true;

  private constructor(rule: CompiledRule, gate: GuestGate | null, shadow: ShadowGuest | null) {
    this.rule = rule;
    this.gate = gate;
    this.shadow = shadow;
  }

  /**
   * Validates the modules, without starting them.
   * @param before the active version, whose modules are shared if their options are unchanged
   * @throws OptionError if a module is invalid
   */
  static async open(rule: CompiledRule, before: RuleVersion | null = null): Promise<RuleVersion> {
    const gate = await gateFor(rule.model === null ? "wasm" : "model", rule.guest, rule, before?.gate);
    const other = await gateFor("shadow", rule.shadow, rule, before?.shadow?.gate);
    return new RuleVersion(
      rule,
      gate,
      other === before?.shadow?.gate ? before.shadow : other && new ShadowGuest(other),
    );
  }

  /** Stands for a version whose modules are still loading. It must not evaluate messages. */
  static unloaded(rule: CompiledRule): RuleVersion {
    const version = new RuleVersion(rule, null, null);
    version.#isLoaded = false;
    return version;
  }

  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  /** Like {@link open}, for the rule in the file at `path`. @throws AkasaError if a module is invalid */
  static async ofFile(rule: CompiledRule, path: string, before: RuleVersion | null = null): Promise<RuleVersion> {
    try {
      return await RuleVersion.open(rule, before);
    } catch (error) {
      if (!(error instanceof OptionError)) throw error;
      // The file watcher retries an unreadable file. A module may arrive after the file that names it.
      const isInvalid = error.cause instanceof AkasaError && error.cause.code === "file_malformed";
      throw new AkasaError(isInvalid ? "file_malformed" : "file_unreadable", `${path}: ${error.message}`, {
        cause: error,
      });
    }
  }

  /** The modules of this version, except the modules that it shares with `other`. */
  gates(other: RuleVersion | null = null): readonly GuestGate[] {
    const all = [this.gate, this.shadow?.gate ?? null].filter((gate) => gate !== null);
    return all.filter((gate) => gate !== other?.gate && gate !== other?.shadow?.gate);
  }

  /** Starts the modules that do not already run for `before`. @throws AkasaError */
  async start(broker: HookBroker, name: string, before: RuleVersion | null = null): Promise<void> {
    try {
      for (const gate of this.gates(before)) await gate.start(broker, name);
    } catch (error) {
      this.stop(before);
      throw error;
    }
  }

  /** Stops the modules that `active` does not use. */
  stop(active: RuleVersion | null = null): void {
    for (const gate of this.gates(active)) gate.stop();
  }
}

async function gateFor(
  option: string,
  options: GuestGateOptions | null,
  { model }: CompiledRule,
  known?: GuestGate | null,
): Promise<GuestGate | null> {
  if (options === null) return null;
  if (known && isDeepStrictEqual(known.options, options)) return known;
  try {
    return await GuestGate.open(options, model);
  } catch (error) {
    throw new OptionError(option, `${option}: ${errorDetail(error)}`, error);
  }
}
