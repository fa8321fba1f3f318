import { filterText, type TopicFilter } from "../../foundation/protocol/mod.ts";

/** Identifies a shared group (MQTT 5.0 section 4.8.2). */
export class GroupName {
  readonly shareName: string;
  readonly filter: TopicFilter;
  #key: string | null = null;

  constructor(shareName: string, filter: TopicFilter) {
    this.shareName = shareName;
    this.filter = filter;
  }

  /** The filter with its `$share` prefix. */
  get key(): string {
    return (this.#key ??= filterText(this));
  }
}
