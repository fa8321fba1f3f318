import { LoaderCircle, type LucideIcon } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

interface Appearance {
  /** "danger" is for destructive actions, and "ghost" has no border. The default is "secondary". */
  readonly variant?: "primary" | "secondary" | "danger" | "ghost";
  readonly size?: "small";
  readonly icon?: LucideIcon;
  /** The accessible name. Required for a button that has only an icon, where it is also the tooltip. */
  readonly label?: string;
  readonly class?: string;
  readonly children?: ComponentChildren;
}

interface ButtonProps extends Appearance {
  readonly type?: "button" | "submit";
  /** While a returned promise is pending, the button shows a spinner and ignores clicks. */
  readonly onClick?: (event: MouseEvent) => unknown;
  readonly disabled?: boolean;
  readonly isBusy?: boolean;
  /** Makes the button a toggle. */
  readonly isPressed?: boolean;
  readonly isExpanded?: boolean;
  readonly autofocus?: boolean;
  readonly form?: string;
  readonly lang?: string;
}

function attributesOf({ variant = "secondary", size, label, class: extra = "", children }: Appearance) {
  const isIconOnly = children === undefined;
  return {
    class: `button ${variant} ${size ?? ""} ${isIconOnly ? "icon-only" : ""} ${extra}`,
    "aria-label": label,
    title: isIconOnly ? label : undefined,
  };
}

export function Button(props: ButtonProps) {
  const { type = "button", onClick, disabled, isPressed, isExpanded, autofocus, form, lang, children } = props;
  const [isPending, setPending] = useState(false);
  const isBusy = isPending || props.isBusy === true;
  const Icon = props.icon;
  // A busy button is not disabled, because a disabled button loses the keyboard focus.
  const click = (event: MouseEvent): void => {
    if (isBusy) return event.preventDefault();
    const result = onClick?.(event);
    if (!(result instanceof Promise)) return;
    setPending(true);
    void result.finally(() => setPending(false));
  };
  return (
    <button
      {...attributesOf(props)}
      {...{ type, disabled, autofocus, form, lang }}
      aria-pressed={isPressed}
      aria-expanded={isExpanded}
      aria-busy={isBusy || undefined}
      onClick={click}
    >
      {Icon !== undefined && (isBusy ? <LoaderCircle class="spin" /> : <Icon />)}
      {children}
    </button>
  );
}

/** A link that looks like a button. */
export function LinkButton(props: Appearance & { readonly href: string; readonly download?: string | true }) {
  const { href, download, icon: Icon, children } = props;
  return (
    <a {...attributesOf(props)} href={href} download={download}>
      {Icon !== undefined && <Icon />}
      {children}
    </a>
  );
}
