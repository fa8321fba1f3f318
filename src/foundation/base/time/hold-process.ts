/** Keeps the process alive. The clock's timers do not, and the process may have no other handle. */
export function holdProcess(): Disposable {
  const { port1: port } = new MessageChannel();
  port.ref();
  return { [Symbol.dispose]: () => port.close() };
}

/** Keeps the process alive during `run`; see {@link holdProcess}. */
export async function keepProcessAlive<T>(run: () => Promise<T>): Promise<T> {
  using _ = holdProcess();
  return await run();
}
