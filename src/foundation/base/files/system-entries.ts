// Files and directories that appear in a directory although no user or program of ours has put them there.

const names = new Set(
  [
    // File systems
    ["lost+found", ".snap", ".snapshot", ".snapshots", "~snapshot", ".zfs", ".ckpt", ".journal", ".sujournal"],
    ["aquota.user", "aquota.group", "quota.user", "quota.group", ".glusterfs", ".trashcan", ".etc"],
    // macOS, and file servers for it
    [".DS_Store", ".Spotlight-V100", ".Trashes", ".fseventsd", ".TemporaryItems", ".DocumentRevisions-V100"],
    [".VolumeIcon.icns", ".localized", ".apdisk", ".metadata_never_index", "Icon\r", "__MACOSX"],
    [".AppleDouble", ".AppleDB", ".AppleDesktop", "Network Trash Folder", "Temporary Items", "TheVolumeSettingsFolder"],
    // Windows
    ["Thumbs.db", "ehthumbs.db", "desktop.ini", "$RECYCLE.BIN", "RECYCLER", "System Volume Information"],
    // Linux desktops
    [".directory", ".hidden", ".Trash", ".xdg-volume-info"],
    // NAS devices and sync programs
    ["#recycle", "#snapshot", ".recycle", ".streams", ".wdmc", ".SynologyWorkingDirectory", ".stfolder"],
    // Placeholders that keep an empty directory in version control
    [".gitkeep", ".keep"],
  ]
    .flat()
    .map((name) => name.toLowerCase()),
);

const patterns = [
  // AppleDouble: macOS keeps the extended attributes of `x` in `._x` on other file systems.
  /^\._/,
  /^\.com\.apple\./,
  // Synology and QNAP: `@eaDir`, `@Recycle`, `.@__thumb`.
  /^\.?@/,
  /^\.Trash-\d+$/,
  // Files that were deleted while they were open.
  /^\.(?:nfs|fuse_hidden|smbdelete)[\dA-Fa-f.]+$/,
];

/** Returns true for a name that file systems, desktops or NAS devices create, such as `lost+found` or `.DS_Store`. */
export function isSystemEntry(name: string): boolean {
  return names.has(name.toLowerCase()) || patterns.some((pattern) => pattern.test(name));
}

/** Filters a directory listing. System entries never make a directory non-empty, and are neither read nor deleted. */
export function withoutSystemEntries(listing: readonly string[]): string[] {
  return listing.filter((name) => !isSystemEntry(name));
}
