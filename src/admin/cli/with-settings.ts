import { AkasaError } from "../../foundation/base/mod.ts";
import { configSchema, variableOf, variables, withEnvironment } from "../../foundation/config/mod.ts";

/**
 * Returns the values of a configuration with changes from the command line. The result is not validated.
 * @param pairs each `KEY=VALUE`, with a dotted key and a value as in an environment variable
 * @throws AkasaError `usage`
 */
export function withSettings(
  values: Readonly<Record<string, unknown>>,
  pairs: readonly string[],
): Readonly<Record<string, unknown>> {
  const known = variables(configSchema);
  return pairs.reduce((before, pair) => {
    const [key = "", ...parts] = pair.split("=");
    const variable = variableOf(key.split("."));
    if (parts.length === 0 || known.get(variable)?.join(".") !== key) {
      throw new AkasaError("usage", `${key}: expected KEY=VALUE with a key of the configuration`);
    }
    const { values: after, problems } = withEnvironment(configSchema, before, { [variable]: parts.join("=") });
    if (problems.length > 0) throw new AkasaError("usage", `${key}: is inside a list; set the whole list`);
    return after;
  }, values);
}
