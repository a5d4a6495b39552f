import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { may } from "../api/caller";
import { Dialog } from "./actions";

export const messageOf = (failure: unknown) => (failure instanceof Error ? failure.message : String(failure));

/** crypto.randomUUID needs HTTPS, and the dashboard may be served without it. */
const newKey = () => `dashboard-${crypto.getRandomValues(new BigUint64Array(2)).join("-")}`;

/**
 * A form that shows why it was refused, and keeps what was typed. `onSubmit` gets an idempotency key that stays the same until
 * the form is edited, so submitting again after a lost response does nothing twice.
 */
export function Form({ label, onSubmit, buttons, children }: { label: string; onSubmit: (key: string) => Promise<void>; buttons?: ComponentChildren; children: ComponentChildren }) {
  const [failure, setFailure] = useState("");
  const [isBusy, setBusy] = useState(false);
  const [key, setKey] = useState(newKey);
  const submit = async (event: Event) => {
    event.preventDefault();
    setBusy(true);
    setFailure("");
    await onSubmit(key).catch((problem) => setFailure(messageOf(problem)));
    setBusy(false);
  };
  const edit = () => {
    setKey(newKey());
    setFailure("");
  };
  return (
    <form class="form" onSubmit={submit} onInput={edit}>
      {children}
      {failure && (
        <p class="problem" role="alert">
          {failure}
        </p>
      )}
      <footer>
        {buttons}
        <button type="submit" class="main" disabled={isBusy}>
          {label}
        </button>
      </footer>
    </form>
  );
}

/** A button that opens a dialog. It is shown only to callers who may use `operation`. */
export function DialogButton({ label, operation, children }: { label: string; operation: string; children: (close: () => void) => ComponentChildren }) {
  const [isOpen, setOpen] = useState(false);
  if (!may(operation)) return null;
  const close = () => setOpen(false);
  return (
    <>
      <button type="button" onClick={() => setOpen(true)}>
        {label}
      </button>
      <Dialog title={label} isOpen={isOpen} onClose={close}>
        {isOpen && children(close)}
      </Dialog>
    </>
  );
}

export const Back = ({ onClick }: { onClick: () => void }) => (
  <button type="button" onClick={onClick}>
    Back
  </button>
);

export const Warnings = ({ warnings = [] }: { warnings?: string[] }) => (
  <>
    {warnings.map((one) => (
      <p key={one} class="why">
        Warning: {one}
      </p>
    ))}
  </>
);
