import { signal } from "@preact/signals";
import { X } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { Button } from "./button.tsx";
import { commonTexts } from "./texts.ts";

interface DialogProps {
  readonly title: string;
  /** Called by the close button and by Escape. The dialog stays open until it is no longer rendered. */
  readonly onClose: () => void;
  /** Makes the dialog a form. A submit button in `actions`, or Enter, submits it. */
  readonly onSubmit?: (event: SubmitEvent) => unknown;
  /** The buttons at the bottom, the primary button last. */
  readonly actions?: ComponentChildren;
  readonly size?: "small" | "medium" | "large";
  readonly children?: ComponentChildren;
}

/** A modal dialog, which is open while it is rendered. It focuses its first field, and returns the focus at the end. */
export function Dialog({ title, onClose, onSubmit, actions, size = "medium", children }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const dialog = element.current;
    dialog?.showModal();
    const first = "input:enabled, select:enabled, textarea:enabled";
    (dialog?.querySelector<HTMLElement>("[autofocus]") ?? dialog?.querySelector<HTMLElement>(first))?.focus();
    return () => dialog?.close();
  }, []);
  const cancel = (event: Event): void => {
    // A file input also fires "cancel".
    if (event instanceof KeyboardEvent ? event.key !== "Escape" : event.target !== element.current) return;
    if (event.defaultPrevented) return;
    event.preventDefault();
    onClose();
  };
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (event.target === event.currentTarget) onSubmit?.(event);
  };
  const content = (
    <>
      <div class="dialog-header">
        <h2 id={id}>{title}</h2>
        <Button variant="ghost" icon={X} label={commonTexts().close} onClick={onClose} />
      </div>
      {children !== undefined && <div class="dialog-body stack">{children}</div>}
      {actions !== undefined && <div class="dialog-footer actions">{actions}</div>}
    </>
  );
  return (
    <dialog ref={element} class={`dialog dialog-${size}`} aria-labelledby={id} onCancel={cancel} onKeyDown={cancel}>
      {onSubmit === undefined ? <div>{content}</div> : <form onSubmit={submit}>{content}</form>}
    </dialog>
  );
}

/** A question of {@link confirm}. */
export interface Confirmation {
  /** The question, such as "Delete 12 retained messages?". */
  readonly title: string;
  /** The consequences. */
  readonly message?: ComponentChildren;
  /** The label of the confirming button, such as "Delete". */
  readonly action: string;
  /** The default is true. */
  readonly isDestructive?: boolean;
}

const pending = signal<(Confirmation & { readonly resolve: (isConfirmed: boolean) => void }) | null>(null);

/** Asks the user in a dialog. Resolves to false if the user cancels. */
export function confirm(confirmation: Confirmation): Promise<boolean> {
  settle(false);
  return new Promise((resolve) => (pending.value = { ...confirmation, resolve }));
}

function settle(isConfirmed: boolean): void {
  pending.peek()?.resolve(isConfirmed);
  pending.value = null;
}

/** Cancels the open question, if there is one. */
export function cancelConfirmation(): void {
  settle(false);
}

// After Back, the question would refer to a page that is gone.
addEventListener("hashchange", cancelConfirmation);

/** Shows the dialog of {@link confirm}. The application renders it once. */
export function Confirmations() {
  if (pending.value === null) return null;
  const { title, message, action, isDestructive = true } = pending.value;
  const actions = (
    <>
      <Button autofocus onClick={() => settle(false)}>
        {commonTexts().cancel}
      </Button>
      <Button variant={isDestructive ? "danger" : "primary"} class="solid" onClick={() => settle(true)}>
        {action}
      </Button>
    </>
  );
  return (
    <Dialog title={title} size="small" actions={actions} onClose={() => settle(false)}>
      {message === undefined ? undefined : <div>{message}</div>}
    </Dialog>
  );
}
