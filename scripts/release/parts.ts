import { applicationFolder } from "./application-folder.ts";
import { buildDebianPackage } from "./debian-package.ts";
import { etcdFolder } from "./etcd-programs.ts";
import { packageFolder } from "./npm-package.ts";

/** Intermediate outputs shared by several release artifacts. Each is built once, on first use. */
export class Parts {
  /** The output directory. */
  readonly output: string;
  #packageFolder: Promise<string> | null = null;
  #applicationFolder: Promise<string> | null = null;
  #etcdFolder: Promise<string> | null = null;
  #debianPackage: Promise<string> | null = null;

  constructor(output: string) {
    this.output = output;
  }

  /** A directory with the contents of the npm package, except for the addons. */
  get packageFolder(): Promise<string> {
    this.#packageFolder ??= packageFolder();
    return this.#packageFolder;
  }

  /** The self-contained application directory for this platform. */
  get applicationFolder(): Promise<string> {
    this.#applicationFolder ??= this.packageFolder.then(applicationFolder);
    return this.#applicationFolder;
  }

  /** A directory with the etcd executables for this platform. */
  get etcdFolder(): Promise<string> {
    this.#etcdFolder ??= etcdFolder();
    return this.#etcdFolder;
  }

  /** The Debian package file. */
  get debianPackage(): Promise<string> {
    this.#debianPackage ??= this.applicationFolder.then(async (folder) =>
      buildDebianPackage(this.output, folder, await this.etcdFolder),
    );
    return this.#debianPackage;
  }
}
