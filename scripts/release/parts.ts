import { applicationFolder } from "./application-folder.ts";
import type { BuildOptions } from "./build-options.ts";
import { buildDebianPackage } from "./debian-package.ts";
import { etcdFolder } from "./etcd-programs.ts";
import { type NodeRuntime, nodeRuntime } from "./node-runtime.ts";
import { packageFolder } from "./npm-package.ts";

/** Intermediate outputs shared by several release artifacts. Each is built once, on first use. */
export class Parts {
  readonly options: BuildOptions;
  #node: NodeRuntime | null = null;
  #packageFolder: Promise<string> | null = null;
  #applicationFolder: Promise<string> | null = null;
  #etcdFolder: Promise<string> | null = null;
  #debianPackage: Promise<string> | null = null;

  constructor(options: BuildOptions) {
    this.options = options;
  }

  /** Node.js for the target platform. */
  get node(): NodeRuntime {
    this.#node ??= nodeRuntime(this.options.architecture);
    return this.#node;
  }

  /** A directory with the contents of the npm package, except for the addons. */
  get packageFolder(): Promise<string> {
    this.#packageFolder ??= packageFolder(this.options);
    return this.#packageFolder;
  }

  /** The self-contained application directory for the target platform. */
  get applicationFolder(): Promise<string> {
    this.#applicationFolder ??= this.packageFolder.then((folder) =>
      applicationFolder(folder, this.options.architecture),
    );
    return this.#applicationFolder;
  }

  /** A directory with the etcd executables for the target platform. */
  get etcdFolder(): Promise<string> {
    this.#etcdFolder ??= etcdFolder(this.options.architecture);
    return this.#etcdFolder;
  }

  /** True if an artifact that was built so far contains etcd. */
  get includesEtcd(): boolean {
    return this.#etcdFolder !== null;
  }

  /** The Debian package file. */
  get debianPackage(): Promise<string> {
    this.#debianPackage ??= this.applicationFolder.then(async (folder) =>
      buildDebianPackage(this.options, folder, this.node, this.options.hasEtcd ? await this.etcdFolder : null),
    );
    return this.#debianPackage;
  }
}
