import { isUtf8 } from "node:buffer";
import { existsSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { Argument, type Command, InvalidArgumentError } from "commander";

import {
  defaultHashing,
  type GeneratedUser,
  generateUsers,
  hashPassword,
  putUser,
  type ListedUser,
  listUsers,
  removeUser,
  type WantedUser,
  wantedUsersProblem,
} from "../../auth/mod.ts";
import { decodeText, nameInProxiedPath } from "../../base/mod.ts";
import { addApiOptions, type ApiOptions, callApi, listItems, targetOf } from "../api-connection.ts";
import { askPassword } from "../ask-password.ts";
import { changeCredentials, clusterHelp } from "../change-credentials.ts";
import { ExitCode } from "../exit-code.ts";
import type { ApiSchemas } from "../../http/mod.ts";
import { printNewUserHints } from "../output/new-user-hints.ts";
import { printItems } from "../output/print-items.ts";
import { readWholeText } from "../read-text-file.ts";
import { CommandError } from "../report-error.ts";
import { safeText } from "../safe-text.ts";

interface FileOptions extends ApiOptions {
  readonly path?: string;
  readonly authenticator?: string;
}

interface AddOptions extends FileOptions {
  readonly generate?: boolean;
  readonly from?: string;
  readonly count?: number;
  readonly tenant?: string;
  readonly overwrite?: boolean;
  readonly csv?: boolean;
}

const more = `
Examples:
  akasa users add pump-7 --generate                        print the secret of a new device
  akasa users add meter- --count 10000 --generate > m.csv  create meter-00001 to meter-10000
  akasa users add --from names.csv --generate > out.csv    create the users in a list
  akasa users add ann                                      prompt for a person's password
  akasa users add ann --overwrite                          change a password
  akasa users anonymous deny                               end anonymous access
  akasa users list --path passwords

With --path, the commands edit that file, and a running broker picks up the change within a second. Without --path, they
call the HTTP API of a running broker. A generated secret is printed once and cannot be recovered.
${clusterHelp}
`;

const countMax = 1_000_000;

/** `akasa users` */
export function addUsers(program: Command): void {
  const users = program.command("users").description("Manage users and device secrets.").addHelpText("after", more);
  addFileOptions(
    users
      .command("list", { isDefault: true })
      .description("List the users.")
      .option("--tenant <name>", "only the users of this tenant"),
  ).action(list);
  const add = users
    .command("add")
    .description("Add users with generated secrets, or one user with a password.")
    .argument("[names...]", "user names; with --count, their common prefix")
    .option("--generate", "generate secrets, which the broker checks in microseconds")
    .option("--from <file>", "read the names from a list or CSV file; - is standard input")
    .option("--count <number>", "create this many numbered users", userCount)
    .option("--tenant <name>", "the tenant of the users")
    .option("--overwrite", "replace the secrets of users that exist")
    .option("--csv", "print CSV, which is the default for several users");
  addFileOptions(add).action((names: string[], options: AddOptions) =>
    options.generate === true ? generate(names, options) : addWithPassword(names, options),
  );
  const remove = users
    .command("remove")
    .description("Remove a user, and disconnect its clients.")
    .argument("<name>", "the user")
    .option("--tenant <name>", "the tenant of the user, if several tenants have this name");
  addFileOptions(remove).action(removeOne);
  const anonymous = users
    .command("anonymous")
    .description("Show, allow or end anonymous access to a running broker.")
    .addArgument(new Argument("[decision]", "default: show the current state").choices(["allow", "deny"]));
  addApiOptions(anonymous).action(changeAnonymous);
}

async function changeAnonymous(decision: "allow" | "deny" | undefined, options: ApiOptions): Promise<void> {
  const path = "/anonymous-access";
  if (decision !== undefined) await callApi(options, path, { method: "PUT", json: { allowed: decision === "allow" } });
  const state = (await (await callApi(options, path)).json()) as ApiSchemas["AnonymousAccess"];
  const text = `anonymous clients ${state.allowed ? "can" : "cannot"} connect`;
  process.stdout.write(`${options.json === true ? JSON.stringify(state) : text}\n`);
}

function addFileOptions(command: Command): Command {
  return addApiOptions(
    command
      .option("--path <file>", "the password file; add creates it if necessary (default: use the HTTP API)")
      .option("--authenticator <name>", "with the HTTP API: the authenticator whose password file to use"),
  ).hook("preAction", (given) => checkTarget(given.opts<FileOptions>()));
}

function checkTarget(options: FileOptions): void {
  if (options.path !== undefined) {
    if (options.authenticator !== undefined) throw usage("--authenticator applies to the HTTP API, not to --path");
    return;
  }
  try {
    targetOf(options);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    throw usage(`name the password file with --path FILE. Without it, the command needs the API, but ${error.message}`);
  }
}

function userCount(text: string): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 1 && count <= countMax) return count;
  throw new InvalidArgumentError(`Expected an integer from 1 to ${countMax}.`);
}

function usage(message: string): CommandError {
  return new CommandError(ExitCode.usage, message);
}

function apiPath(path: string, { authenticator }: FileOptions, query: Readonly<Record<string, string>> = {}): string {
  const search = new URLSearchParams({ ...query, ...(authenticator === undefined ? {} : { authenticator }) });
  return `${path}?${search.toString()}`;
}

/** `--tenant` is an attribute of the new users. Other commands send it as a query parameter. */
function withoutTenant(options: AddOptions): FileOptions {
  const { tenant: _, ...others } = options;
  return others;
}

async function list(options: FileOptions): Promise<void> {
  const { path, authenticator, json } = options;
  const items =
    path === undefined ? listItems<ListedUser>(options, "/users", { authenticator }) : usersIn(path, options.tenant);
  const rowOf = ({ userName, generated, tenant = "" }: ListedUser): string[] => [
    safeText(userName),
    generated === true ? "generated" : "password",
    tenant,
  ];
  await printItems(items, { json, head: ["USER", "CREDENTIAL", "TENANT"], rowOf });
}

async function* usersIn(path: string, tenant?: string): AsyncGenerator<ListedUser> {
  yield* listUsers(path, { tenant });
}

async function wantedUsers(names: readonly string[], { from, count, tenant }: AddOptions): Promise<WantedUser[]> {
  let users: WantedUser[] = names.map((userName) => ({ userName }));
  if (from !== undefined) {
    if (names.length > 0 || count !== undefined) throw usage("--from cannot be combined with names or --count");
    const { parseUserList } = await import("../../http/mod.ts");
    const text = from === "-" ? decodeText(await buffer(process.stdin)) : readWholeText(from);
    users = parseUserList(text, from === "-" ? "standard input" : from, {
      hasDefaultTenant: tenant !== undefined,
      onIgnored(columns) {
        const listed = safeText(columns.join(", "));
        process.stderr.write(
          `akasa: warning: no column is named "tenant", so none sets a tenant; ignoring: ${listed}\n`,
        );
      },
    });
  } else if (count !== undefined) {
    if (names.length !== 1) throw usage("--count needs exactly one name, which is the prefix");
    const numbered = (index: number): string => `${names[0]}${String(index + 1).padStart(String(count).length, "0")}`;
    users = Array.from({ length: count }, (_, index) => ({ userName: numbered(index) }));
  }
  if (tenant !== undefined) {
    const other = users.find((user) => (user.tenant ?? tenant) !== tenant);
    if (other !== undefined) throw usage(`the tenant of "${safeText(other.userName)}" differs from --tenant`);
    users = users.map((user) => ({ ...user, tenant }));
  }
  const problem = wantedUsersProblem(users);
  if (problem !== null) throw usage(problem);
  return users;
}

async function generate(names: readonly string[], options: AddOptions): Promise<void> {
  const { path, overwrite = false, json, csv, from, count } = options;
  if (json === true && csv === true) throw usage("--json cannot be combined with --csv");
  const users = await wantedUsers(names, options);
  // Loaded before the change, so that nothing can fail between storing the secrets and printing them.
  const { secretsCsv } = await import("../../http/mod.ts");
  let generated: readonly GeneratedUser[];
  if (path === undefined) {
    const target = apiPath("/users", options, { overwrite: String(overwrite) });
    const response = await callApi(withoutTenant(options), target, { method: "POST", json: { users } });
    generated = ((await response.json()) as { readonly items: readonly GeneratedUser[] }).items;
  } else {
    const { result } = await changeCredentials(path, (file) =>
      generateUsers(file, { users, overwrite, mode: "create" }),
    );
    if (!result.ok) throw existsError(result.existing);
    generated = result.users;
  }
  if (json === true) process.stdout.write(generated.map((user) => `${JSON.stringify(user)}\n`).join(""));
  else if (csv === true || names.length > 1 || (from ?? count) !== undefined)
    process.stdout.write(secretsCsv(generated));
  else process.stdout.write(`${generated[0]?.secret}\n`);
  const subject = generated.length === 1 ? "1 user; the secret is" : `${generated.length} users; the secrets are`;
  process.stderr.write(`added ${subject} shown only once\n`);
  if (path === undefined && users[0] !== undefined) await printNewUserHints(withoutTenant(options), users[0]);
}

function existsError(userName: string): CommandError {
  const message = `user "${safeText(userName)}" exists, so nothing was changed; --overwrite replaces its credentials`;
  return new CommandError(ExitCode.failure, message);
}

async function addWithPassword(names: readonly string[], options: AddOptions): Promise<void> {
  const { path, from, count, csv, overwrite, authenticator } = options;
  if (names.length > 1 || (from ?? count ?? csv) !== undefined) throw usage("several users and CSV need --generate");
  const [{ userName, ...attributes } = { userName: "" }] = await wantedUsers(names, options);
  const api = withoutTenant(options);
  if (overwrite !== true && (path === undefined || existsSync(path))) {
    const known = path === undefined ? listItems<ListedUser>(api, "/users", { authenticator }) : usersIn(path);
    for await (const user of known) {
      if (user.userName === userName && user.tenant === options.tenant) throw existsError(userName);
    }
  }
  const password = await askPassword({ input: process.stdin, prompt: process.stderr });
  if (path === undefined) {
    if (!isUtf8(password)) throw usage("the password is not UTF-8");
    const json = { password: password.toString(), ...attributes };
    // Another admin may have added the user during the prompt.
    const headers = overwrite === true ? {} : { "if-none-match": "*" };
    await callApi(api, apiPath(`/users/${nameInProxiedPath(userName)}`, options), { method: "PUT", json, headers });
  } else {
    const entry = { ...hashPassword(password, defaultHashing), ...attributes };
    const mustExist = overwrite === true ? undefined : false;
    const { result } = await changeCredentials(path, (file) =>
      putUser(file, { userName, entry, mode: "create", mustExist }),
    );
    if (!result) throw existsError(userName);
  }
  if (options.json !== true) process.stdout.write(`user "${safeText(userName)}" can connect with this password\n`);
  if (path === undefined) await printNewUserHints(api, { userName, ...attributes });
}

async function removeOne(userName: string, options: FileOptions): Promise<void> {
  const { path, json, tenant } = options;
  if (path === undefined) {
    await callApi(options, apiPath(`/users/${nameInProxiedPath(userName)}`, options), { method: "DELETE" });
  } else {
    const { result, wasRemovedElsewhere } = await changeCredentials(
      path,
      (file) => removeUser(file, userName, tenant),
      tenant === undefined ? userName : null,
    );
    if (!result && !wasRemovedElsewhere) {
      throw new CommandError(ExitCode.failure, `${path}: there is no user "${safeText(userName)}"`);
    }
  }
  if (json !== true) process.stdout.write(`user "${safeText(userName)}" is removed\n`);
}
