import { Code } from "../../ui/code.tsx";

/** A message that a flow could not process. */
export interface FailedMessage {
  readonly topic: string;
  readonly reason: string;
  /** Absent for viewers. */
  readonly payload?: string | undefined;
}

/** Lists messages with the reason for each. */
export function MessageList({ label, messages }: { label: string; messages: readonly FailedMessage[] }) {
  return (
    <ul class="flows-messages" aria-label={label} tabIndex={0}>
      {messages.map(({ topic, reason, payload }, index) => (
        <li key={index}>
          <Code isTruncated>{topic}</Code>
          <p class="field-error">{reason}</p>
          {payload !== undefined && (
            <span class="quiet">
              <Code isTruncated>{payload}</Code>
            </span>
          )}
        </li>
      ))}
    </ul>
  );
}
