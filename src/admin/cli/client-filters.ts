// The options that select clients in `akasa clients` and `akasa sessions`.
import { type Command, InvalidArgumentError, Option } from "commander";
import { systemClock, parseQuantity, quantityHint } from "../../foundation/base/mod.ts";

/** The values of the options that {@link addClientFilters} adds. */
export interface FilterOptions {
  readonly search?: string;
  readonly contains?: string;
  readonly text?: string;
  readonly user?: string;
  readonly node?: string;
  /** Seconds. */
  readonly offlineFor?: number;
}

/** The values of the options that {@link addListOptions} adds. */
export interface ListOptions extends FilterOptions {
  readonly state?: string;
  readonly slow?: true;
  readonly sort?: string;
  readonly desc?: true;
}

/** Needs a unit, because `30` for 30 days would select nearly all sessions. */
function secondsOf(text: string): number {
  const seconds = parseQuantity(text, "seconds");
  if (seconds !== null && Number.isInteger(seconds)) return seconds;
  throw new InvalidArgumentError(`Expected ${quantityHint("seconds")}.`);
}

/** Adds the filters that apply to offline sessions. */
export function addClientFilters(command: Command): Command {
  return command
    .option("--search <text>", "filter by client identifier prefix")
    .option("--contains <text>", "filter by client identifier substring")
    .option("--text <text>", "search client identifier, user name and address, ignoring case")
    .option("--user <name>", "filter by user name")
    .option("--node <name>", "filter by the node that has the session")
    .option("--offline-for <duration>", "only clients that have been offline this long, such as 30d", secondsOf);
}

/** Adds all filters and the sort order. */
export function addListOptions(command: Command): Command {
  return addClientFilters(command)
    .addOption(new Option("--state <state>", "filter by state").choices(["connected", "offline"]))
    .option("--slow", "only clients that read or acknowledge too slowly")
    .option("--sort <field>", "sort by a field, such as clientId, connectedAt, queuedMessages or messagesIn")
    .option("--desc", "sort in descending order");
}

type Query = Record<string, string | undefined>;

/** Converts the filter options to API parameters. */
export function filterQuery({ search, contains, text, user, node, offlineFor }: FilterOptions): Query {
  const since =
    offlineFor === undefined ? undefined : new Date(Math.max(0, systemClock.wallTime() - offlineFor * 1000));
  return { search, contains, text, userName: user, node, offlineSince: since?.toISOString() };
}

/** Converts the list options to API parameters. */
export function listQuery(options: ListOptions): Query {
  const { state, slow, sort, desc } = options;
  return { ...filterQuery(options), state, slow: slow && "true", sort, order: desc && "desc" };
}
