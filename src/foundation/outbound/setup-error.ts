/** A configuration error that an operator must fix, such as a wrong password or a missing table. */
export class SetupError extends Error {
  override readonly name = "SetupError";
}
