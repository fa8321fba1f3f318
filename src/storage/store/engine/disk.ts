/** A log file that is open for writing. */
export interface LogFile {
  /** Writes all parts, one after the other. After a rejection, any prefix of them may have been written. */
  write(parts: readonly Buffer[], position: number): Promise<void>;
  /** Like {@link write} and then {@link sync}, but earlier writes may stay unsynced. Only Linux has it. */
  readonly writeThrough?: LogFile["write"];
  /** After a rejection, the data since the last successful call may never become durable unless it is rewritten. */
  sync(): Promise<void>;
  truncate(size: number): Promise<void>;
  close(): Promise<void>;
}

/** The files of the commit log, by number. */
export interface LogFiles {
  /** The path of a file, for messages. */
  pathOf(file: number): string;
  /** Returns the numbers of the existing files in ascending order. */
  list(): Promise<number[]>;
  read(file: number): Promise<Buffer>;
  /** Opens an existing file. */
  open(file: number): Promise<LogFile>;
  /** Creates a file unless an empty file exists, and makes its name durable. */
  create(file: number): Promise<LogFile>;
  remove(file: number): Promise<void>;
  /** Returns a mark as last written, an earlier one, or arbitrary bytes. Never rejects. */
  readMark(name?: MarkName): Promise<Buffer>;
  /** Overwrites a mark. The high-water mark gets no fsync. */
  writeMark(mark: Buffer, name?: MarkName): Promise<void>;
}

/** A file with a position in the log: by default the high-water mark, or else the end of the last purge. */
export type MarkName = "SYNCED" | "PURGED";

/** The file system that a store is on, and the file that reserves space on it. */
export interface Volume {
  /** The path of the reserve. Without a path, shards claim nothing. */
  readonly file?: string;
  /** The size of the file system. Default: unlimited. */
  readonly capacity?: number;
  /** Returns the free bytes; Infinity if they are unknown. */
  free(): Promise<number>;
  /** Tries a temporary write. Returns true only if it fails for lack of space, which reveals a quota. */
  lacksSpaceFor(bytes: number): Promise<boolean>;
  /** Returns the size of the reserve. */
  reserved(): Promise<number>;
  /** Changes the size of the reserve. Never rejects: the reserve keeps its size if the disk has no space. */
  reserve(bytes: number): Promise<void>;
}
