// `node --build-sea` puts a read-only ELF segment at the next 4 KiB boundary after the program's variables. With the
// larger pages of a Raspberry Pi 5 and other arm64 systems, that segment would make the last variables read-only.
import { readFileSync, writeFileSync } from "node:fs";

/** The largest page size of Linux on arm64. */
const pageBytes = 65_536n;

/** Byte offsets in the headers of a 64-bit ELF file; see elf(5). */
const fileHeader = { tableOffset: 32, entryBytes: 54, entryCount: 56 } as const;
const programHeader = { type: 0, flags: 4, address: 16, memoryBytes: 40 } as const;

/** PT_LOAD */
const loadable = 1;

/** Adds the permissions of the previous segment to each segment that begins in the previous segment's last page. */
export function allowLargePages(file: string): void {
  const bytes = readFileSync(file);
  const table = Number(bytes.readBigUInt64LE(fileHeader.tableOffset));
  let [lastPage, flags] = [-1n, 0];
  for (let index = 0; index < bytes.readUInt16LE(fileHeader.entryCount); index++) {
    const header = bytes.subarray(table + index * bytes.readUInt16LE(fileHeader.entryBytes));
    if (header.readUInt32LE(programHeader.type) !== loadable) continue;
    const address = header.readBigUInt64LE(programHeader.address);
    flags = header.readUInt32LE(programHeader.flags) | (address / pageBytes === lastPage ? flags : 0);
    header.writeUInt32LE(flags, programHeader.flags);
    lastPage = (address + header.readBigUInt64LE(programHeader.memoryBytes) - 1n) / pageBytes;
  }
  writeFileSync(file, bytes);
}
