import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

/** A native dialog. It is open as long as the URL says so, which lets both Escape and the back button close it. */
export function Dialog({
  title,
  isOpen,
  onClose,
  children,
}: {
  title: string;
  isOpen: boolean;
  onClose: () => void;
  children: ComponentChildren;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  // A later effect would leave an empty dialog open for a frame, and keys that are pressed then would be lost.
  useLayoutEffect(() => {
    if (isOpen) dialog.current?.showModal();
    else dialog.current?.close();
  }, [isOpen]);
  return (
    <dialog ref={dialog} onClose={onClose} aria-label={title}>
      {isOpen && (
        <>
          <header>
            {/* The title takes the focus, so that pressing Enter does not trigger the Close button. */}
            <h2 tabIndex={-1} autofocus>
              {title}
            </h2>
            <button type="button" onClick={onClose}>
              Close
            </button>
          </header>
          {children}
        </>
      )}
    </dialog>
  );
}

/** Shows the equivalent shell command, with a button that copies it. */
export function Command({ text }: { text: string }) {
  const copied = useSignal("");
  const copy = async () => {
    await navigator.clipboard.writeText(text);
    copied.value = text;
  };
  return (
    <p class="command">
      <code>{text}</code>
      <button type="button" onClick={() => void copy()} aria-live="polite">
        {copied.value === text ? "Copied" : "Copy"}
      </button>
    </p>
  );
}
