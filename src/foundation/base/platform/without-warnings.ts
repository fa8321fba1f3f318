/** Calls an experimental feature of Node.js without its warning, about which an operator can do nothing. */
export function withoutWarnings<Result>(call: () => Result): Result {
  const emitWarning = Object.getOwnPropertyDescriptor(process, "emitWarning") as PropertyDescriptor;
  Object.defineProperty(process, "emitWarning", { ...emitWarning, value: () => {} });
  try {
    return call();
  } finally {
    Object.defineProperty(process, "emitWarning", emitWarning);
  }
}
