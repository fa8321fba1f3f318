import type { ComponentChildren } from "preact";
import { Badge, type Tone } from "../../ui/badge.tsx";
import { clock, dateTime } from "../../ui/format.ts";

interface FeedRowProps {
  readonly time: string;
  readonly tone: Tone;
  readonly tag: string;
  readonly detail: ComponentChildren;
  readonly children: ComponentChildren;
}

/** An event or a log line. */
export function FeedRow({ time, tone, tag, detail, children }: FeedRowProps) {
  return (
    <li>
      <time class="quiet" dateTime={time} title={dateTime(time)}>
        {clock(time)}
      </time>
      <Badge tone={tone} hasDot>
        {tag}
      </Badge>
      <div>
        <p>{children}</p>
        <p class="events-detail quiet" lang="en">
          {detail}
        </p>
      </div>
    </li>
  );
}
