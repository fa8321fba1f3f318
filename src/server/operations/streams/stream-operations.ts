import { DestinationChanges } from "./destination-changes.ts";
import { DestinationLookup, type LookupDependencies, toResult } from "./destination-lookup.ts";
import { DestinationMessages } from "./destination-messages.ts";
import { DestinationReports } from "./destination-reports.ts";
import { FailedMessages } from "./failed-messages.ts";
import { GroupOperations } from "./group-operations.ts";
import { LocalConsumers } from "./local-consumers.ts";

/** The operations on streams and queues of one shard. Loaded on demand. */
export class StreamOperations {
  readonly reports: DestinationReports;
  readonly changes: DestinationChanges;
  readonly messages: DestinationMessages;
  readonly groups: GroupOperations;
  readonly failures: FailedMessages;
  readonly consumers: LocalConsumers;
  readonly toResult: typeof toResult = toResult;

  constructor(dependencies: LookupDependencies) {
    const lookup = new DestinationLookup(dependencies);
    this.reports = new DestinationReports(lookup);
    this.changes = new DestinationChanges(lookup);
    this.messages = new DestinationMessages(lookup);
    this.groups = new GroupOperations(lookup);
    this.failures = new FailedMessages(lookup, this.messages);
    this.consumers = new LocalConsumers(lookup, this.messages);
  }
}
