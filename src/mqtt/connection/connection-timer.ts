import type { WheelEntry } from "../../foundation/base/mod.ts";
import type { Connection } from "./connection.ts";

/** A part of a connection that has its own deadline on the shard's timer wheel. */
export abstract class ConnectionTimer implements WheelEntry {
  wheelNext: WheelEntry | null = null;
  wheelPrevious: WheelEntry | null = null;
  wheelSlot = -1;
  wheelDue = -1;
  protected readonly connection: Connection;

  constructor(connection: Connection) {
    this.connection = connection;
  }

  abstract onWheel(): void;

  /** Replaces the deadline. */
  protected wakeIn(milliseconds: number): void {
    const { dependencies, turn } = this.connection.context;
    dependencies.loop.wheel.schedule(this, turn.now + milliseconds);
  }

  cancel(): void {
    this.connection.context.dependencies.loop.wheel.cancel(this);
  }
}
