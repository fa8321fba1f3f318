// The credentials of an S3 connection. Only the configured source is used: there is no fallback chain and no built-in
// address, so a connection never contacts a server that its file or the environment does not name.
import { join } from "node:path";
import { type Clock, readCredentialFile, type SinkKeys } from "../../sink.ts";
import { checkedToken, credentialError, membersOf, requestCredential } from "../requests/credential-input.ts";
import { type LoadedCredential, RefreshedCredential } from "../requests/refreshed-credential.ts";
import { readProfile } from "./s3-profile.ts";

/** The keys that each source of credentials may have. */
const sourceKeys = {
  keys: ["access_key", "secret_key", "session_token"],
  environment: [],
  profile: ["profile", "credentials_file", "config_file", "sts_url"],
  web_identity: ["role_arn", "web_identity_token_file", "sts_url"],
  container: ["metadata_url"],
  instance: ["metadata_url"],
} as const;

type SourceKey = (typeof sourceKeys)[keyof typeof sourceKeys][number];

/** The keys of an `s3` connection that select its credentials. */
export type CredentialSettings = { readonly credentials: keyof typeof sourceKeys } & {
  readonly [Key in SourceKey]: string | null;
};

/** Credentials for AWS Signature Version 4. */
export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** Dependencies of the credential sources. */
export interface CredentialDependencies {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
}

const text = { type: ["string", "null"], default: null } as const;

/** The schema of {@link CredentialSettings}. */
export const credentialKeys: SinkKeys = {
  credentials: { enum: Object.keys(sourceKeys), default: "keys", description: "Source of the credentials." },
  access_key: { ...text, description: "Access key." },
  secret_key: { ...text, secret: true, description: "Secret key." },
  session_token: { ...text, secret: true, description: "Session token of temporary credentials." },
  profile: { ...text, description: "Profile in the shared files. null: AWS_PROFILE, or default." },
  credentials_file: { ...text, description: "null: AWS_SHARED_CREDENTIALS_FILE, or ~/.aws/credentials." },
  config_file: { ...text, description: "null: AWS_CONFIG_FILE, or ~/.aws/config." },
  role_arn: { ...text, description: "Role to assume with a web identity. null: AWS_ROLE_ARN." },
  web_identity_token_file: { ...text, description: "File with the identity token. null: AWS_WEB_IDENTITY_TOKEN_FILE." },
  sts_url: { ...text, secret: true, description: "Security Token Service. null: AWS_ENDPOINT_URL_STS." },
  metadata_url: { ...text, secret: true, description: "Credentials endpoint of a container, or instance metadata." },
};

/** Returns what is wrong with the combination of keys, or null. */
export function credentialsProblem(settings: CredentialSettings): string | null {
  const { credentials: source } = settings;
  const allowed: readonly SourceKey[] = sourceKeys[source];
  const unused = Object.values(sourceKeys)
    .flat()
    .find((key) => settings[key] !== null && !allowed.includes(key));
  if (unused !== undefined) return `${unused}: not allowed with credentials: ${source}`;
  const missing = (["access_key", "secret_key"] as const).find((key) => source === "keys" && settings[key] === null);
  return missing === undefined ? null : `${missing}: required, unless \`credentials\` names another source`;
}

/** The credentials of valid settings. They are loaded on first use. */
export function credentialsOf(
  settings: CredentialSettings,
  dependencies: CredentialDependencies,
): RefreshedCredential<AwsCredentials> {
  const load = (signal: AbortSignal): Loaded | Promise<Loaded> =>
    new CredentialLoader(settings, dependencies, signal).load();
  return new RefreshedCredential(load, dependencies.clock);
}

type Loaded = LoadedCredential<AwsCredentials>;

/** Error codes of AssumeRoleWithWebIdentity. An expired token file is about to be replaced. */
const stsErrors = {
  AccessDenied: "permanent",
  IDPRejectedClaim: "permanent",
  InvalidIdentityToken: "permanent",
  RegionDisabledException: "permanent",
  ValidationError: "permanent",
  ExpiredToken: "temporary",
  ExpiredTokenException: "temporary",
  IDPCommunicationError: "temporary",
  RequestLimitExceeded: "temporary",
  Throttling: "temporary",
  ThrottlingException: "temporary",
} as const;

/** One attempt to load credentials. */
class CredentialLoader {
  readonly #settings: CredentialSettings;
  readonly #dependencies: CredentialDependencies;
  readonly #signal: AbortSignal;

  constructor(settings: CredentialSettings, dependencies: CredentialDependencies, signal: AbortSignal) {
    this.#settings = settings;
    this.#dependencies = dependencies;
    this.#signal = signal;
  }

  /** @throws SetupError if an operator must fix the cause */
  load(): Loaded | Promise<Loaded> {
    const settings = this.#settings;
    switch (settings.credentials) {
      case "keys":
        return this.#loaded((name) => settings[name as SourceKey], sourceKeys.keys);
      case "environment":
        return this.#loaded(
          (name) => this.#variable(name),
          ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"],
        );
      case "profile":
        return this.#fromProfile();
      case "web_identity":
        return this.#assumeRole(
          this.#required("role_arn", "AWS_ROLE_ARN"),
          this.#required("web_identity_token_file", "AWS_WEB_IDENTITY_TOKEN_FILE"),
        );
      case "container":
        return this.#fromContainer();
      case "instance":
        return this.#fromInstance();
    }
  }

  #fromProfile(): Loaded | Promise<Loaded> {
    const { profile: name, credentials_file: credentialsFile, config_file: configFile } = this.#settings;
    const home = this.#variable("HOME") ?? this.#variable("USERPROFILE");
    const usual = (file: string): string | null => (home === null ? null : join(home, ".aws", file));
    // A connection that names one of the files does not use the other file from its usual place.
    const isNamed = credentialsFile !== null || configFile !== null;
    const profile = readProfile(name ?? this.#variable("AWS_PROFILE") ?? "default", {
      credentials: isNamed ? credentialsFile : (this.#variable("AWS_SHARED_CREDENTIALS_FILE") ?? usual("credentials")),
      config: isNamed ? configFile : (this.#variable("AWS_CONFIG_FILE") ?? usual("config")),
      mustExist: isNamed,
    });
    const [role, tokenFile] = [profile.get("role_arn"), profile.get("web_identity_token_file")];
    if (role !== undefined && tokenFile !== undefined) {
      return this.#assumeRole(role, tokenFile, profile.get("role_session_name"));
    }
    // Using the profile's keys instead of its role would write as another identity.
    const unsupported = ["role_arn", "credential_process", "sso_session", "sso_start_url"].find(
      (key) => profile.has(key) && (key === "role_arn" || !profile.has("aws_access_key_id")),
    );
    if (unsupported !== undefined) {
      throw credentialError(
        `profile: ${unsupported} is not supported; expected access keys or web_identity_token_file`,
      );
    }
    const names = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"] as const;
    return this.#loaded((key) => profile.get(key), names, "profile: ");
  }

  /** AssumeRoleWithWebIdentity needs no signature. */
  async #assumeRole(role: string, tokenFile: string, sessionName?: string): Promise<Loaded> {
    const body = new URLSearchParams({
      Action: "AssumeRoleWithWebIdentity",
      Version: "2011-06-15",
      RoleArn: role,
      RoleSessionName: sessionName ?? this.#variable("AWS_ROLE_SESSION_NAME") ?? "akasa",
      WebIdentityToken: readCredentialFile("web_identity_token_file", tokenFile),
    });
    const response = await requestCredential({
      name: "sts_url",
      url: this.#required("sts_url", "AWS_ENDPOINT_URL_STS"),
      method: "POST",
      headers: { "content-type": "application/x-www-form-urlencoded" },
      body: body.toString(),
      codes: stsErrors,
      signal: this.#signal,
    });
    const read = (name: string): string | undefined => xmlText(response, name);
    return this.#loaded(read, ["AccessKeyId", "SecretAccessKey", "SessionToken", "Expiration"], "sts_url: ");
  }

  #fromContainer(): Promise<Loaded> {
    const url = this.#required("metadata_url", "AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const name = "AWS_CONTAINER_AUTHORIZATION_TOKEN";
    const file = this.#variable(`${name}_FILE`);
    const token = file === null ? this.#variable(name) : readCredentialFile(`${name}_FILE`, file);
    return this.#fromMetadata(url, token === null ? {} : { authorization: checkedToken(name, token) });
  }

  /** Version 2 of the instance metadata service, which requires a session token. */
  async #fromInstance(): Promise<Loaded> {
    const base = this.#required("metadata_url", "AWS_EC2_METADATA_SERVICE_ENDPOINT").replace(/\/+$/, "");
    const request = { name: "metadata_url", signal: this.#signal };
    const token = await requestCredential({
      ...request,
      url: `${base}/latest/api/token`,
      method: "PUT",
      headers: { "x-aws-ec2-metadata-token-ttl-seconds": "60" },
    });
    const headers = { "x-aws-ec2-metadata-token": checkedToken("metadata_url: token", token) };
    const url = `${base}/latest/meta-data/iam/security-credentials/`;
    const role = (await requestCredential({ ...request, url, headers })).trim();
    if (!/^[\w+=,.@-]+$/.test(role)) throw credentialError("metadata_url: the instance has no IAM role");
    return this.#fromMetadata(url + role, headers);
  }

  async #fromMetadata(url: string, headers: Readonly<Record<string, string>>): Promise<Loaded> {
    const members = membersOf(await requestCredential({ name: "metadata_url", url, headers, signal: this.#signal }));
    const names = ["AccessKeyId", "SecretAccessKey", "Token", "Expiration"] as const;
    return this.#loaded((name) => members[name], names, "metadata_url: ");
  }

  /** Reads and validates the parts of the credentials. @param origin prefix of the error messages */
  #loaded(
    read: (name: string) => unknown,
    [id, secret, token, expiry]: readonly [id: string, secret: string, token: string, expiry?: string],
    origin = "",
  ): Loaded {
    const required = (name: string): string => {
      const value = read(name);
      if (typeof value !== "string" || value === "") throw credentialError(`${origin}${name} is missing`);
      return value;
    };
    const value = {
      accessKeyId: checkedToken(origin + id, required(id)),
      secretAccessKey: required(secret),
      ...((read(token) ?? "") === "" ? {} : { sessionToken: checkedToken(origin + token, read(token)) }),
    };
    const expiresAt = expiry === undefined ? Number.NaN : Date.parse(String(read(expiry)));
    // During an outage of AWS, metadata services keep returning credentials that are valid beyond their expiry.
    const lifetime = expiresAt - this.#dependencies.clock.wallTime();
    return { value, lifetimeMilliseconds: lifetime > 0 ? lifetime : null };
  }

  #required(key: SourceKey, variable: string): string {
    const value = this.#settings[key] ?? this.#variable(variable);
    if (value === null) throw credentialError(`${key}: required, because ${variable} is not set`);
    return value;
  }

  /** Null for a variable that is unset or blank. */
  #variable(name: string): string | null {
    const value = this.#dependencies.env[name]?.trim() ?? "";
    return value === "" ? null : value;
  }
}

const xmlEntities: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** The text of the first element with this name. */
function xmlText(xml: string, name: string): string | undefined {
  return new RegExp(`<${name}>([^<]*)</${name}>`)
    .exec(xml)?.[1]
    ?.trim()
    .replaceAll(/&(?:#(x[\da-f]{1,4}|\d{1,4})|(amp|lt|gt|quot|apos));/gi, (entity, code?: string, named?: string) =>
      code === undefined ? (xmlEntities[named ?? ""] ?? entity) : String.fromCodePoint(Number(`0${code}`)),
    );
}
