import {
  chapters,
  expectation,
  isSection,
  type KeySchema,
  type KeySchemas,
  sentence,
  withDefaults,
} from "../../foundation/config/mod.ts";

const width = 100;

/** How the default file is written. */
export interface DefaultYamlOptions {
  /** Write `auth.enable: false`, so that the file also works with a non-loopback address. */
  readonly allowAnonymous: boolean;
}

/** Generates a configuration file with every key, its description and its default. */
export function defaultYaml(options: DefaultYamlOptions): string {
  const lines = [
    ...comment("Akasa configuration. Every key is optional; the values shown are the defaults.", ""),
    ...comment("Environment variables override this file: AKASA_LISTENERS_MQTT_ADDR sets listeners.mqtt.addr.", ""),
  ];
  for (const chapter of chapters) {
    const keys = Object.fromEntries(Object.entries(chapter.keys).filter(([, key]) => hasEffect(key)));
    if (Object.keys(keys).length === 0) continue;
    lines.push("", `# ---- ${chapter.title} ${"-".repeat(width - 8 - chapter.title.length)}`);
    lines.push(...sectionLines(keys, {}, ""));
  }
  const text = `${lines.join("\n")}\n`;
  return options.allowAnonymous ? text.replace(/^( *)# enable: false$/m, "$1enable: false") : text;
}

/** False for an ignored key, and for a section that has only ignored keys. */
export function hasEffect(key: KeySchema): boolean {
  if (key.noEffect !== undefined) return false;
  return !isSection(key) || Object.values(key.properties).some(hasEffect);
}

function sectionLines(keys: KeySchemas, values: Readonly<Record<string, unknown>>, indent: string): string[] {
  return Object.entries(keys).flatMap(([name, key]) => {
    if (!hasEffect(key) || key.deprecated === true) return [];
    const value = withDefaults(key, values[name]);
    const head = comment(`${sentence(key.description)}${valuesHint(key)}`, indent);
    if (isSection(key) && value !== null) {
      const inner = sectionLines(key.properties, value as Readonly<Record<string, unknown>>, `${indent}  `);
      return ["", ...head, `${indent}${name}:`, ...inner];
    }
    // Commented out on purpose: the operator must set it explicitly for a non-loopback listener.
    // `allow_anonymous: false` would suggest a protection that only `enable` gives.
    const open = name === "enable" || (name === "allow_anonymous" && value === false) ? "# " : "";
    return ["", ...head, `${indent}${open}${name}: ${scalar(value)}`];
  });
}

function valuesHint(key: KeySchema): string {
  if (isSection(key)) return "";
  const text = expectation(key);
  return text === "true or false" || key.format !== undefined ? "" : ` (${text})`;
}

function scalar(value: unknown): string {
  return JSON.stringify(value).replace(/^"([A-Za-z][\w.-]*|[\d.]+:\d+)"$/, "$1");
}

function comment(text: string, indent: string): string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    if (line !== "" && indent.length + line.length + word.length + 3 > width) {
      lines.push(`${indent}# ${line}`);
      line = word;
    } else {
      line = line === "" ? word : `${line} ${word}`;
    }
  }
  return [...lines, `${indent}# ${line}`];
}
