// Validates a managed file before it enters etcd. Every node loads the file from there, so an invalid file would
// prevent all nodes from starting, and would replace each correction.
import { AkasaError, decodeText, finishInSlices, type Steps, utf8BytesOf } from "../../foundation/base/mod.ts";
import { clientListeners, type Config, readYaml, ruleReferenceOf } from "../../foundation/config/mod.ts";
import { readCertificateFile } from "../../network/ca/mod.ts";
import { parseRevokedText } from "../../network/listener/mod.ts";
import { literalSecretsIn } from "../../processing/flow/mod.ts";
import { parsePasswords, readAnonymousFile } from "../../security/authentication/mod.ts";
import { readRuleFile, ruleOptionsOf } from "../../security/authorization/mod.ts";
import type { DocumentFile, LineFormat } from "../cluster/mod.ts";
import { loadModules } from "../shard/mod.ts";
import { literalSecretIn, secretAdvice } from "./literal-secret.ts";

/** @throws AkasaError if the file is invalid, or has a secret that etcd must not store */
export async function checkImport(config: Config, file: DocumentFile, content: Buffer): Promise<void> {
  const problem =
    file.refusalOf?.(content, content) ?? (file.isBinary === true ? null : await problemIn(config, file, content));
  if (problem !== null) throw new AkasaError("config_invalid", `${file.path}: ${problem}`);
}

/** Returns a problem, or throws the error of the file's parser. */
async function problemIn(config: Config, { id, path, lines }: DocumentFile, content: Buffer): Promise<string | null> {
  const [kind = "", name = ""] = id.split("/");
  const text = decodeText(content);
  switch (kind) {
    case "access": {
      const listener = clientListeners(config.listeners).find((each) => id === `access/${each.name}`);
      readRuleFile(path, ruleOptionsOf(listener?.settings.acl ?? config.acl));
      return null;
    }
    case "anonymous-access":
      await readAnonymousFile(path);
      return null;
    case "users":
    case "dashboard-users":
      await finishInSlices(parsePasswords(utf8BytesOf(content), path));
      return null;
    case "ca":
      readCertificateFile(path);
      return text.includes("PRIVATE KEY") ? "contains a private key" : null;
    case "device-certificates":
      if (name === "revoked") await finishInSlices(parseRevokedText(text, path));
      return null;
    case "connections": {
      const [secret] = config.cluster?.replicate_secrets === true ? [] : literalSecretsIn(readYaml(text).values);
      const advice = "set cluster.replicate_secrets to store it in etcd, or copy the file to every node";
      return secret === undefined ? null : `${secret} is a secret: ${advice}`;
    }
    default: {
      if (lines !== undefined) return finishInSlices(invalidLineIn(text, lines));
      if (kind === "rules-dir") await loadModules([ruleReferenceOf({ name, path })]);
      // A secret cannot be recognized in a file that does not parse.
      if (readYaml(text).problems.length > 0) return "is not valid YAML";
      const secret = literalSecretIn(content);
      return secret === null ? null : `${secret} looks like a secret: ${secretAdvice}`;
    }
  }
}

function* invalidLineIn(text: string, { nameOf }: LineFormat): Steps<string | null> {
  for (const [index, line] of text.split(/\r\n|\n|\r/).entries()) {
    yield;
    if (!/^\s*(?:#|$)/.test(line) && nameOf(line.trim()) === null) return `line ${index + 1} is invalid`;
  }
  return null;
}
