// The files of a joining machine. The configuration file is written last, so an interrupted join leaves no node that
// could start, and the attempt file shows that the next join may replace what this join has left.

import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { AkasaError, randomToken, syncDirectorySync, withoutSystemEntries } from "../../../foundation/base/mod.ts";
import { installed, inWorkingDirectory, isPackagedFile, managedFolder } from "../../../foundation/config/mod.ts";
import { type BackupReader, emptyIfUnused, RestoredLayout } from "../../../storage/archive/mod.ts";
import { asOwnerOf, giveToOwnerOf } from "../data-owner.ts";
import { saveFile } from "./node-setup.ts";

/** The flags that choose the place. */
export interface TargetOptions {
  readonly output?: string;
  readonly dataDir?: string;
  readonly service?: boolean;
}

/** In the managed folder. Backups omit names that begin with a dot. */
const attemptName = ".join-attempt";
const previousName = ".before-join";

/** Where `akasa cluster join` writes. Methods throw AkasaError `usage`, and the errors of files. */
export class JoinTarget {
  readonly configFile: string;
  readonly dataDirectory: string;
  readonly layout: RestoredLayout;
  /** Receives the files that the member has outside its data directory. */
  readonly #files: string;
  readonly #managed: string;
  /** True if the machine has the standalone broker that the Debian package starts. */
  readonly #isPackaged: boolean;

  /** Checks that the join would overwrite nothing. */
  constructor({ output, dataDir, service = false }: TargetOptions) {
    const data = dataDir ?? process.env["AKASA_DATA_DIR"] ?? inWorkingDirectory.dataDirectory;
    this.configFile = service ? installed.file : resolve(output ?? inWorkingDirectory.file);
    this.dataDirectory = service ? installed.dataDirectory : resolve(data);
    this.#files = join(dirname(this.configFile), "akasa-files");
    this.#managed = join(this.dataDirectory, managedFolder);
    this.#isPackaged = service && isPackagedFile(this.configFile);
    this.layout = new RestoredLayout({ data: this.dataDirectory, files: this.#files });
    if (service && !existsSync(this.dataDirectory))
      throw new AkasaError("usage", `--service needs the Debian package: ${this.dataDirectory} does not exist`);
    const isRepeated = existsSync(join(this.#managed, attemptName));
    const ofBroker = [
      this.configFile,
      ...entriesOf(this.dataDirectory).filter((path) => path !== this.#managed),
      ...(isRepeated ? [] : entriesOf(this.#managed).filter((path) => !path.includes(attemptName))),
    ];
    const taken = [...(this.#isPackaged ? [] : ofBroker), ...(isRepeated ? [] : [this.#files])].find(existsSync);
    if (taken === undefined) return;
    const advice = "move the old configuration and the contents of the data directory away first";
    throw new AkasaError("usage", `${taken} exists, and a join never overwrites a broker; ${advice}`);
  }

  /** Returns the secret that identifies this machine until its join is complete. */
  begin(): Promise<string> {
    const file = join(this.#managed, attemptName);
    return this.asOwner(async () => {
      if (this.#isPackaged && !(await emptyIfUnused(this.dataDirectory)))
        throw new AkasaError("usage", `${this.dataDirectory} has sessions or messages; move its contents away first`);
      if (!existsSync(file)) saveFile(file, randomToken());
      return readFileSync(file, "utf8");
    });
  }

  /** Deletes the files of an earlier attempt, and sets the files of the packaged broker aside. */
  async clear(): Promise<void> {
    const [attempt, previous] = [join(this.#managed, attemptName), join(this.#managed, previousName)];
    await this.asOwner(() => {
      if (this.#isPackaged) mkdirSync(previous, { recursive: true });
      for (const path of entriesOf(this.#managed).filter((entry) => entry !== attempt && entry !== previous)) {
        if (this.#isPackaged) renameSync(path, previous + path.slice(this.#managed.length));
        else rmSync(path, { recursive: true });
      }
    });
    if (this.#isPackaged) renameSync(this.configFile, `${this.configFile}.dpkg-dist`);
    rmSync(this.#files, { recursive: true, force: true });
  }

  /** Writes the member's files. @param folders the locations of folders that must exist */
  async addFiles(reader: BackupReader, folders: readonly string[]): Promise<void> {
    // The broker's user may not be allowed to create this folder.
    mkdirSync(this.#files, { recursive: true });
    giveToOwnerOf(this.dataDirectory, this.#files);
    await this.asOwner(async () => {
      const created = new Set<string>();
      const create = (folder: string): void => {
        mkdirSync(folder, { recursive: true, mode: 0o700 });
        created.add(folder).add(dirname(folder));
      };
      for (const location of folders) create(this.layout.pathOf(location));
      for await (const line of reader.files()) {
        const path = this.layout.pathOf(line.location);
        create(dirname(path));
        writeFileSync(path, this.layout.contentOf(line), {
          flag: line.continues ? "a" : "wx",
          mode: 0o600,
          flush: true,
        });
      }
      await reader.skipStore();
      for (const folder of created) syncDirectorySync(folder);
    });
    const isUnused =
      entriesOf(this.#files).length === 0 && !folders.some((one) => this.layout.pathOf(one) === this.#files);
    if (isUnused) rmSync(this.#files, { recursive: true });
  }

  /** Writes the configuration, which may contain secrets, and ends the attempt. */
  async commit(configText: string): Promise<void> {
    saveFile(this.configFile, configText);
    giveToOwnerOf(this.dataDirectory, this.configFile);
    await this.asOwner(() => rmSync(join(this.#managed, attemptName)));
  }

  /** See `asOwnerOf`. */
  asOwner<Result>(run: () => Result | Promise<Result>): Promise<Result> {
    return asOwnerOf(this.dataDirectory, run);
  }
}

function entriesOf(folder: string): string[] {
  return existsSync(folder) ? withoutSystemEntries(readdirSync(folder)).map((name) => join(folder, name)) : [];
}
