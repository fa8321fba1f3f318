import { X } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Button } from "./button.tsx";
import { Card } from "./card.tsx";
import { commonTexts } from "./texts.ts";

interface SplitViewProps {
  /** The list or tree. */
  readonly children: ComponentChildren;
  /** Usually a {@link DetailPane}. Null, undefined or false gives the list the full width. */
  readonly detail: ComponentChildren;
  /** The side that gets more width. The default is equal widths. */
  readonly wider?: "list" | "detail";
}

/** A list with a detail pane beside it that stays in view. On a narrow screen, the pane replaces the list. */
export function SplitView({ children, detail, wider }: SplitViewProps) {
  const isOpen = detail !== null && detail !== undefined && detail !== false;
  return (
    <div class={`split ${isOpen ? "split-open" : ""}`} data-wider={wider}>
      <div class="split-list">{children}</div>
      {isOpen && <div class="split-detail">{detail}</div>}
    </div>
  );
}

interface DetailPaneProps {
  readonly title: ComponentChildren;
  readonly description?: ComponentChildren;
  readonly actions?: ComponentChildren;
  /** Called by the close button and by Escape. */
  readonly onClose: () => void;
  /** Set it to false if the list has its own keyboard navigation, which must keep the focus. */
  readonly takesFocus?: boolean;
  readonly children: ComponentChildren;
}

/** A closable card. It takes the keyboard focus when it opens, and returns the focus when it closes. */
export function DetailPane({ title, description, actions, onClose, takesFocus = true, children }: DetailPaneProps) {
  const pane = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const opener = document.activeElement;
    const element = pane.current;
    const isTyping = opener?.matches("input, textarea") === true;
    if (takesFocus && !isTyping) element?.focus({ preventScroll: true });
    if (element !== null && element.getBoundingClientRect().top < 0) element.scrollIntoView();
    return () => {
      if (!(opener instanceof HTMLElement) || element?.contains(document.activeElement) !== true) return;
      // On a narrow screen, the list is still hidden at this point.
      queueMicrotask(() => {
        if (document.activeElement === document.body) opener.focus();
      });
    };
  }, []);
  const closeOnEscape = (event: KeyboardEvent): void => {
    const isInDialog = (event.target as Element).closest("dialog") !== null;
    if (event.key !== "Escape" || event.defaultPrevented || isInDialog) return;
    // Otherwise the same key press would cancel a confirmation that onClose opens.
    event.preventDefault();
    onClose();
  };
  const buttons = (
    <>
      {actions}
      <Button variant="ghost" icon={X} label={commonTexts().close} onClick={onClose} />
    </>
  );
  return (
    <div ref={pane} class="detail-pane" tabIndex={-1} onKeyDown={closeOnEscape}>
      <Card title={title} description={description} actions={buttons}>
        <div class="stack">{children}</div>
      </Card>
    </div>
  );
}
