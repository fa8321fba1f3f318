import { createHash } from "node:crypto";
import { type Fallback, parseRules, type RuleFormat } from "../../access/mod.ts";
import { banFileBytesMax, type OperatorBan, withBan, withoutBan } from "../../admission/mod.ts";
import {
  changeUserFile,
  defaultHashing,
  generateUsers,
  type GenerationResult,
  hashPassword,
  insertUser,
  type ListedUser,
  listUsers,
  removeUser,
  type WantedUser,
} from "../../auth/mod.ts";
import { readTextFile, systemClock, AkasaError } from "../../base/mod.ts";

/** Maximum size of a file that the API reads or writes as a whole. */
export const textBytesMax: number = 16 * 1024 * 1024;

/** A file's content and its ETag. */
export interface TaggedText {
  readonly text: string;
  readonly tag: string;
}

/** Arguments for replacing the access rules. */
export interface RulesArgs {
  readonly path: string;
  readonly text: string;
  /** The {@link TaggedText.tag} of the version to replace. */
  readonly tag: string;
  readonly format: RuleFormat;
  readonly fallback: Fallback | null;
}

/** Selects a page of the user list. */
export interface UsersArgs {
  readonly path: string;
  /** The page starts after this name. Null for the first page. */
  readonly after: string | null;
  readonly limit: number;
}

const missing = "there is no such file";

/**
 * The API's operations on configured files. Hashing, parsing and disk I/O are slow, so they run in `FileThread`.
 * @throws AkasaError if the file cannot be read or written, or would become invalid. The file is left unchanged.
 */
export const fileChanges = {
  readText: ({ path }: { readonly path: string }): TaggedText => {
    const text = readTextFile(path, { missing, bytesMax: textBytesMax });
    return { text, tag: tagOf(text) };
  },

  /** Writes the rules unless the file was modified concurrently. Returns the tag of the file's resulting content. */
  writeRules: ({ path, text, tag, format, fallback }: RulesArgs): { isWritten: boolean; tag: string } => {
    parseRules(text, path, { format, fallback });
    let found = "";
    changeUserFile({ path, mode: "change", missing }, (before) => {
      found = tagOf(before);
      // A script that sends the same rules to each node of a cluster finds them already there.
      if (found === tagOf(text)) found = tag;
      return found === tag ? text : null;
    });
    return found === tag ? { isWritten: true, tag: tagOf(text) } : { isWritten: false, tag: found };
  },

  listUsers: ({ path, after, limit }: UsersArgs): { readonly items: ListedUser[]; readonly next: string | null } => {
    const found = listUsers(path, { after, limit: limit + 1 });
    const items = found.slice(0, limit);
    return { items, next: found.length > limit ? (items.at(-1)?.userName ?? null) : null };
  },

  putUser: ({ path, userName, password, tenant }: WantedUser & { path: string; password: string }): void => {
    const entry = hashPassword(Buffer.from(password), defaultHashing);
    insertUser(path, { userName, entry: tenant === undefined ? entry : { ...entry, tenant }, mode: "change" });
  },

  generateUsers: (args: { path: string; users: readonly WantedUser[]; overwrite: boolean }): GenerationResult =>
    generateUsers(args.path, { ...args, mode: "change" }),

  /** Returns false if the user does not exist. */
  removeUser: ({ path, userName }: { path: string; userName: string }): boolean => removeUser(path, userName),

  /** Creates the file if necessary, and prunes expired bans so that the file does not grow indefinitely. */
  putBan: ({ path, ban }: { path: string; ban: OperatorBan }): void => {
    changeUserFile({ path, mode: "create", missing }, (text) => {
      const after = withBan(text, ban, systemClock.wallTime());
      // The broker would refuse to load a larger file.
      if (Buffer.byteLength(after) > banFileBytesMax)
        throw new AkasaError("usage", `${path} is full; remove other bans first`);
      return after;
    });
  },

  /** Returns false if the ban does not exist. */
  removeBan: ({ path, ban }: { path: string; ban: Pick<OperatorBan, "kind" | "name"> }): boolean => {
    let isRemoved = false;
    changeUserFile({ path, mode: "create", missing }, (text) => {
      const after = withoutBan(text, ban);
      isRemoved = after !== null;
      return after;
    });
    return isRemoved;
  },
} as const;

function tagOf(text: string): string {
  return createHash("sha256").update(text).digest("base64url").slice(0, 22);
}
