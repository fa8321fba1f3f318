import { findHiddenRules, readRuleFile } from "../../security/authorization/mod.ts";
import { clientListeners, type Config } from "../../foundation/config/mod.ts";
import { hiddenRuleLines } from "./output/hidden-rule-lines.ts";

/**
 * Returns the warnings about hidden rules in the access files of the broker and its listeners.
 * @throws AkasaError if a file is invalid
 */
export function hiddenRuleWarnings({ acl, listeners }: Config): string[] {
  const all = [acl, ...clientListeners(listeners).flatMap(({ settings }) => settings.acl ?? [])];
  return [...new Map(all.map(({ file, format }) => [file, format]))].flatMap(([file, format]) => {
    if (file === null) return [];
    const hidden = findHiddenRules(readRuleFile(file, { format, fallback: null }));
    return hiddenRuleLines(hidden, (_, before) => `move it above line ${before}`).map((line) => `${file}: ${line}`);
  });
}
