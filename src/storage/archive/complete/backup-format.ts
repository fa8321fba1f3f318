// The format of a complete backup: lines of JSON, compressed with gzip. The header and the manifest are followed by the
// files, and then by an export of the store or, without a store, by the export's end line.

import { Type } from "typebox";
import { Check } from "typebox/schema";
import type { FileReference } from "../../../foundation/config/mod.ts";

/** The first line. */
export const backupHead = '{"kind":"akasa-backup","version":1}';

/** The last line of a backup without a store. */
export const backupEnd = '{"kind":"end"}';

/** The names in the folder of a restore. */
export const restoredNames = { config: "akasa.yaml", data: "akasa-data", files: "files" } as const;

/** The subdirectories of a data directory that are copied as files. */
export const dataSubfolders = ["managed", "acme"] as const;

/** A path in a YAML document that a restore replaces. A location is relative to the restored folder, with slashes. */
export interface PathEdit extends Pick<FileReference, "key" | "written" | "syntax"> {
  /** Where the file is after a restore. */
  readonly location: string;
  /** The location of the folder to which the new path is relative. Null: the new path is absolute. */
  readonly base: string | null;
}

/** The second line. */
export interface Manifest {
  readonly kind: "manifest";
  /** The version of Akasa that took the backup. */
  readonly akasa: string;
  readonly createdAt: string;
  /** The text of the configuration file, for its comments, and its values with the environment applied. */
  readonly config: {
    readonly text: string;
    readonly values: Readonly<Record<string, unknown>>;
    readonly edits: readonly PathEdit[];
  };
  /** The locations of folders that must exist even if they are empty. */
  readonly folders: readonly string[];
  /** The bans in etcd, in the format of a bans file. */
  readonly clusterBans: string;
  readonly hasStore: boolean;
  /** What the broker needs but the backup lacks. */
  readonly omissions: readonly string[];
}

/** A file, or a part of a large file. */
export interface FileLine {
  readonly kind: "file";
  readonly location: string;
  /** Base64. */
  readonly data: string;
  /** True if the line continues the file of the previous line. */
  readonly continues: boolean;
  /** Empty unless the line has a whole YAML document. */
  readonly edits: readonly PathEdit[];
}

const text = Type.String();
const texts = Type.Array(text);
const edits = Type.Array(
  Type.Object({
    key: texts,
    written: text,
    syntax: Type.Enum(["value", "secret", "url"]),
    location: text,
    base: Type.Union([text, Type.Null()]),
  }),
);

const manifestSchema = Type.Object({
  kind: Type.Literal("manifest"),
  akasa: text,
  createdAt: text,
  config: Type.Object({ text, values: Type.Object({}), edits }),
  folders: texts,
  clusterBans: text,
  hasStore: Type.Boolean(),
  omissions: texts,
});

const fileSchema = Type.Object({
  kind: Type.Literal("file"),
  location: text,
  data: text,
  continues: Type.Boolean(),
  edits,
});

/** True if a parsed line has the fields of a manifest. */
export function isManifest(line: unknown): line is Manifest {
  return Check(manifestSchema, line);
}

/** True if a parsed line has the fields of a file. */
export function isFileLine(line: unknown): line is FileLine {
  return Check(fileSchema, line);
}
