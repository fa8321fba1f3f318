import { execFileSync, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { join } from "node:path";
import { SkipTest } from "./skip-test.ts";
import { temporaryFolder } from "./temporary-folder.ts";

const megabyte = 1024 * 1024;
const blockBytes = 4096;

const fileSystems = {
  ext4: { megabytes: 80, create: ["-b", "4096", "-m", "0", "-E", "lazy_itable_init=0"], options: "loop" },
  btrfs: { megabytes: 128, create: ["-m", "single"], options: "loop,compress=zstd" },
} as const;

/** The file system of a {@link LoopDisk}. btrfs compresses its files. */
export type FileSystem = keyof typeof fileSystems;

/** A real file system in an image file. Throws SkipTest where it cannot be mounted. */
export class LoopDisk implements Disposable {
  readonly path: string;
  readonly #folder = temporaryFolder("loop");
  readonly #image = join(this.#folder, "image");
  readonly #kind: FileSystem;
  /** The kernel detaches the loop device when the last file is closed. */
  readonly #detach = (): void => void spawnSync("umount", ["--lazy", this.path]);

  constructor(kind: FileSystem) {
    this.#kind = kind;
    this.path = join(this.#folder, "mount");
    if (process.getuid?.() !== 0) throw new SkipTest("only root can mount a disk image");
    fs.mkdirSync(this.path);
    fs.writeFileSync(this.#image, "");
    fs.truncateSync(this.#image, fileSystems[kind].megabytes * megabyte);
    if (spawnSync(`mkfs.${kind}`, ["-V"]).error !== undefined) throw new SkipTest(`mkfs.${kind} is not installed`);
    execFileSync(`mkfs.${kind}`, ["-q", ...fileSystems[kind].create, this.#image], { stdio: "pipe" });
    try {
      this.#mount();
    } catch {
      throw new SkipTest(`the kernel cannot mount an image of ${kind}`);
    }
    process.prependOnceListener("exit", this.#detach);
  }

  /** Takes all free space, like another program. */
  fill(): void {
    const bytes = randomBytes(megabyte);
    const file = fs.openSync(join(this.path, "filler"), "a");
    // A file system finds more space once it has written its buffers.
    for (const size of [megabyte, 16 * blockBytes, blockBytes]) {
      try {
        for (;;) fs.writeSync(file, bytes, 0, size);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
      }
      this.#sync();
    }
    fs.closeSync(file);
  }

  /** Returns the space that {@link fill} has taken. */
  free(): void {
    fs.rmSync(join(this.path, "filler"));
    this.#sync();
  }

  /** Creates a btrfs subvolume with a quota, or changes its quota. */
  limit(path: string, megabytes: number): void {
    if (!fs.existsSync(path)) {
      execFileSync("btrfs", ["quota", "enable", this.path]);
      execFileSync("btrfs", ["subvolume", "create", path]);
    }
    const group = `0/${String(execFileSync("btrfs", ["inspect-internal", "rootid", path])).trim()}`;
    execFileSync("btrfs", ["qgroup", "limit", `${megabytes}M`, group, this.path]);
  }

  /** Returns a function that discards everything that has not reached the device by now, once no file is open. */
  cutPower(): () => void {
    const copy = `${this.#image}.copy`;
    const changedAt = (): bigint => fs.statSync(this.#image, { bigint: true }).mtimeNs;
    // A copy that overlaps a write is no state that the device ever had.
    for (let before = -1n; before !== changedAt();) {
      before = changedAt();
      execFileSync("cp", ["--sparse=always", this.#image, copy]);
    }
    return () => this.#whileUnmounted(() => fs.renameSync(copy, this.#image));
  }

  /** Zeroes the device's blocks that hold these bytes for the files of a folder. Returns the number of blocks. */
  zeroBlocksWith(marker: Buffer, folder: string): number {
    this.#sync();
    const addresses: number[] = [];
    for (const name of fs.readdirSync(folder)) {
      const bytes = fs.readFileSync(join(folder, name));
      for (let at = bytes.indexOf(marker); at >= 0; at = bytes.indexOf(marker, at + 1))
        addresses.push(blockAddressOf(join(folder, name), at));
    }
    this.#whileUnmounted(() => {
      const file = fs.openSync(this.#image, "r+");
      for (const address of addresses)
        fs.writeSync(file, Buffer.alloc(blockBytes), 0, blockBytes, this.#deviceOffsetOf(address));
      fs.closeSync(file);
    });
    return addresses.length;
  }

  [Symbol.dispose](): void {
    process.off("exit", this.#detach);
    this.#detach();
    fs.rmSync(this.#folder, { recursive: true });
  }

  /** btrfs has its own address space, which it maps to its devices. */
  #deviceOffsetOf(address: number): number {
    if (this.#kind !== "btrfs") return address;
    const output = String(execFileSync("btrfs-map-logical", ["-l", `${address}`, "-b", `${blockBytes}`, this.#image]));
    return Number(/physical (\d+)/.exec(output)?.[1]);
  }

  #mount(): void {
    const { options } = fileSystems[this.#kind];
    execFileSync("mount", ["-t", this.#kind, "-o", options, this.#image, this.path], { stdio: "pipe" });
  }

  #sync(): void {
    execFileSync("sync", ["--file-system", this.path]);
  }

  #whileUnmounted(change: () => void): void {
    execFileSync("umount", [this.path]);
    // Another test's mount namespace may hold a copy of the mount, and so its cache. Deleting the folder detaches it.
    fs.rmdirSync(this.path);
    fs.mkdirSync(this.path);
    change();
    this.#mount();
  }
}

/** Where the file system keeps the block at this offset of a file. A compressed extent counts as its first block. */
function blockAddressOf(file: string, offset: number): number {
  const block = Math.floor(offset / blockBytes);
  const extents = String(execFileSync("filefrag", ["-v", `-b${blockBytes}`, file]));
  for (const [line, first, last, address] of extents.matchAll(/^ *\d+: +(\d+)\.\. *(\d+): +(\d+)\.\..*/gm)) {
    if (block < Number(first) || block > Number(last)) continue;
    return (Number(address) + (line.includes("encoded") ? 0 : block - Number(first))) * blockBytes;
  }
  throw new Error(`no extent has block ${block}:\n${extents}`);
}
