/** The result of an action that returns no value and can fail in an expected way. */
export type Outcome = { readonly ok: true } | { readonly ok: false; readonly error: string };
