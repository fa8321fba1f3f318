import { useState } from "preact/hooks";
import { commonTexts } from "../ui/texts.ts";
import { ApiError, UnreachableError } from "./client.ts";
import { problemText } from "./explanations.ts";

/** A failed request. */
export interface Failure {
  readonly text: string;
  /** True if the feature is merely not configured. */
  readonly isHint: boolean;
}

/** Tracks the result and the error of the latest request from a form or button. */
export function useRequest<Answer>(): readonly [Answer | null, Failure | null, (request: Promise<Answer>) => void] {
  const [answer, setAnswer] = useState<Answer | null>(null);
  const [problem, setProblem] = useState<Failure | null>(null);
  const wait = async (request: Promise<Answer>): Promise<void> => {
    try {
      setAnswer(await request);
      setProblem(null);
    } catch (error) {
      setAnswer(null);
      setProblem(failureOf(error));
    }
  };
  const ask = (request: Promise<Answer>): void => void wait(request);
  return [answer, problem, ask];
}

/** Converts a request error to a message for the user. */
export function failureOf(error: unknown): Failure {
  if (error instanceof ApiError) {
    const isHint = error.status === 409 || error.kind === "not-shown";
    return { text: problemText(error.kind, error.message), isHint };
  }
  if (error instanceof UnreachableError) return { text: commonTexts().unreachable, isHint: false };
  return { text: error instanceof Error ? error.message : String(error), isHint: false };
}
