import { pause, systemClock } from "../../foundation/base/mod.ts";

/** Waits between two requests, and keeps the process alive in the meantime. */
export async function pollDelay(milliseconds: number): Promise<void> {
  // The clock's timers do not keep the process alive, but a referenced port does.
  using stack = new DisposableStack();
  stack.adopt(new MessageChannel().port1, (port) => port.close()).ref();
  await pause(systemClock, milliseconds);
}
