// Guards for routes that delete data and read only the query string. A selection in the body would be ignored, so the
// request would delete something other than what it names.
import { type Problem, wrongField } from "../problem.ts";

type Guard = (incoming: { readonly body: unknown }, reply: unknown, done: (problem?: Problem) => void) => void;

function refusing(isRefused: (field: string) => boolean): Guard {
  return ({ body }, _reply, done) => {
    const isWrong = Object.keys(body ?? {}).some(isRefused);
    done(isWrong ? wrongField("body", "no body; pass the parameters in the query string") : undefined);
  };
}

/** Refuses a body with any field. */
export const refuseBody: Guard = refusing(() => true);

/** Refuses a body that names a query parameter. For released routes, whose callers may send other fields. */
export function refuseQueryInBody({ properties }: { readonly properties: object }): Guard {
  return refusing((field) => Object.hasOwn(properties, field));
}
