import type { TestAuthority, TestCertificate } from "../../../test/kit/test-certificates.ts";
import type { Settings } from "../../../src/processing/flow/definition/flow-definition.ts";
import type { ContractServer, SinkTraits } from "../../../src/processing/flow/suite/delivery-contract.ts";

export {
  arrivedAt,
  batchOf,
  numbered,
  openWriter,
  type TestWriter,
} from "../../../src/processing/flow/suite/test-writer.ts";

/** How a system lets in who proves himself. */
export interface SecureAccess {
  /** With a password, and over TLS with an authority and a certificate of the test's own, where the system has that. */
  readonly connection: Settings;
  /** The same with another password. */
  readonly wrongPassword: Settings;
  /** The server shows this certificate from now on; absent: it has none. */
  useCertificate?(certificate: TestCertificate): Promise<void>;
}

/** The kinds of values that the contract writes and reads back. */
export type ValueKind = "text" | "integer" | "time";

/** An empty destination for messages of the form `{ index, value }`. */
export interface ValueStore {
  readonly target: Settings;
  /** Returns the stored values by index, as text. Times are in the form of `Date.toISOString`. */
  readonly read: () => Promise<ReadonlyMap<number, string>>;
}

/** A server that a flow writes to, and how a test sees what arrived. */
export interface SystemUnderTest extends ContractServer, AsyncDisposable {
  /** Absent where there is no login. */
  readonly secure?: SecureAccess;
  /** Runs the statements that make a table; absent where there are no tables. */
  setUp?(sql: string): Promise<void>;
  /** Runs a SQL statement in a UTC session; absent where there are no tables. */
  query?(sql: string): Promise<readonly Readonly<Record<string, unknown>>[]>;
  /** Required for the `valueKinds` of its kind. */
  valueStore?(kind: ValueKind): Promise<ValueStore>;
}

/** A kind of system, with what it makes of the data. */
export interface SystemKind extends SinkTraits {
  /** @throws SkipTest it is not installed */
  start(authority: TestAuthority): Promise<SystemUnderTest>;
  /** The kinds of values that the driver converts. Default: none, it passes payloads on as bytes. */
  readonly valueKinds?: readonly ValueKind[];
  /** Tells the suites of several servers for one driver apart. Default: `name`. */
  readonly title?: string;
}
