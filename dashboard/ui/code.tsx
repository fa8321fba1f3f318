import { Copy } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { Button } from "./button.tsx";
import { commonTexts } from "./texts.ts";
import { toast } from "./toast.tsx";

/** Monospace text, for topics, identifiers and addresses. `isTruncated` limits it to one line with an ellipsis. */
export function Code({ children, isTruncated = false }: { children: ComponentChildren; isTruncated?: boolean }) {
  const title = isTruncated && typeof children === "string" ? children.slice(0, 1000) : undefined;
  return (
    <code class={isTruncated ? "truncate" : undefined} title={title}>
      {children}
    </code>
  );
}

/** Several lines of code or a command, with a copy button. Long text scrolls. */
export function CodeBlock({ text }: { text: string }) {
  return (
    <div class="code-block">
      <pre tabIndex={0}>{text}</pre>
      <CopyButton text={text} />
    </div>
  );
}

export function CopyButton({ text, label = commonTexts().copy }: { text: string; label?: string }) {
  const copy = async (): Promise<void> => {
    if (await copyText(text)) toast(commonTexts().copied);
    else toast(commonTexts().notCopied, "warning");
  };
  return <Button variant="ghost" size="small" icon={Copy} label={label} onClick={copy} />;
}

async function copyText(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // The Clipboard API is missing on plain HTTP, and may be blocked in a frame.
    const fill = (event: ClipboardEvent): void => {
      event.clipboardData?.setData("text/plain", text);
      event.preventDefault();
    };
    document.addEventListener("copy", fill);
    const isCopied = document.execCommand("copy");
    document.removeEventListener("copy", fill);
    return isCopied;
  }
}
