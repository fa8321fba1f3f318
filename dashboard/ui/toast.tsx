import { signal } from "@preact/signals";
import { X } from "lucide-preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { failureOf } from "../api/request.ts";
import type { Tone } from "./badge.tsx";
import { Button } from "./button.tsx";
import { Notice } from "./problem.tsx";
import { commonTexts } from "./texts.ts";

interface Toast {
  readonly id: number;
  readonly text: string;
  readonly tone: Tone;
}

const toastsMax = 4;
const toasts = signal<readonly Toast[]>([]);
let lastId = 0;

function dismiss(id: number): void {
  toasts.value = toasts.value.filter((other) => other.id !== id);
}

/** Removes all messages, because they may name data that the next account must not see. */
export function clearToasts(): void {
  toasts.value = [];
}

/** Shows a message for a few seconds. Errors stay longer. */
export function toast(text: string, tone: Tone = "success"): void {
  const id = ++lastId;
  toasts.value = [...toasts.peek().filter((other) => other.text !== text), { id, text, tone }].slice(-toastsMax);
  setTimeout(() => dismiss(id), tone === "danger" ? 15_000 : 6000);
}

/** Waits for a request, and shows `success` or the error as a toast. Resolves to true on success, and never rejects. */
export async function perform<Result>(
  request: Promise<Result>,
  success?: string | ((result: Result) => string),
): Promise<boolean> {
  try {
    const result = await request;
    if (success !== undefined) toast(typeof success === "string" ? success : success(result));
    return true;
  } catch (error) {
    toast(failureOf(error).text, "danger");
    return false;
  }
}

/** Shows the messages of {@link toast}. The application renders it once. */
export function Toasts() {
  const region = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    // The element that entered the top layer last is in front, so this moves the toasts in front of a dialog.
    if (document.querySelector("dialog[open]") !== null) region.current?.togglePopover(false);
    region.current?.togglePopover(true);
  }, [toasts.value.at(-1)]);
  return (
    <div ref={region} class="toasts" popover="manual" aria-live="polite">
      {toasts.value.map(({ id, text, tone }) => (
        <Notice
          key={id}
          tone={tone}
          action={
            <Button variant="ghost" size="small" icon={X} label={commonTexts().dismiss} onClick={() => dismiss(id)} />
          }
        >
          {text}
        </Notice>
      ))}
    </div>
  );
}
