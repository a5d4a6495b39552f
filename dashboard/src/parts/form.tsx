import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useRef, useState } from "preact/hooks";
import { may } from "../api/caller";
import { Problem } from "../api/request";
import { Dialog, tell } from "./actions";

export const messageOf = (failure: unknown) => (failure instanceof Error ? failure.message : String(failure));

/** crypto.randomUUID needs HTTPS, and the dashboard may be served without it. */
const newKey = () => `dashboard-${crypto.getRandomValues(new BigUint64Array(2)).join("-")}`;

/** Whether the node has refused a request without doing any of it. A backfill can be refused "after 50 runs". */
const isRefusal = (failure: unknown) =>
  failure instanceof Problem &&
  failure.status >= 400 &&
  failure.status < 500 &&
  !/after \d+ runs/.test(failure.message);

const resendAdvice =
  "\nThe request may have arrived. It is safe to send this form again without changes. If you edit or reopen it, it counts as a new request.";

/**
 * A form that shows why it was refused, and keeps what was typed. `onSubmit` gets an idempotency key that stays the same until
 * the form is edited, so submitting again after a lost response does nothing twice.
 */
export function Form({
  label,
  onSubmit,
  buttons,
  children,
}: {
  label: string;
  onSubmit: (key: string) => Promise<void>;
  buttons?: ComponentChildren;
  children: ComponentChildren;
}) {
  const [failure, setFailure] = useState("");
  const isBusy = useSignal(false);
  const form = useRef<HTMLFormElement>(null);
  const call = useRef({ key: newKey(), tries: 0 });
  const edit = () => {
    call.current = { key: newKey(), tries: 0 };
    setFailure("");
  };
  const submit = async (event: Event) => {
    event.preventDefault();
    if (isBusy.value) return;
    isBusy.value = true;
    setFailure("");
    const own = call.current;
    ++own.tries;
    await onSubmit(own.key).catch((problem) => {
      // The node would repeat its refusal for this key. A new key is safe only if no other try can have succeeded.
      if (own.tries === 1 && isRefusal(problem)) edit();
      const isUnknown = problem instanceof Problem && [0, 502, 503, 504].includes(problem.status);
      if (form.current) setFailure(messageOf(problem) + (isUnknown ? resendAdvice : ""));
      else
        tell(
          `${label}: ${messageOf(problem)}${isUnknown ? " (the request may have arrived, so check before you repeat it)" : ""}`,
          true,
        );
    });
    isBusy.value = false;
  };
  return (
    <form ref={form} class="form" onSubmit={submit} onInput={edit}>
      {children}
      {failure && (
        <p class="problem" role="alert">
          {failure}
        </p>
      )}
      <footer>
        {buttons}
        <button type="submit" class="main" disabled={isBusy.value}>
          {label}
        </button>
      </footer>
    </form>
  );
}

/** A button that opens a dialog. It is shown only to callers who may use `operation`. */
export function DialogButton({
  label,
  operation,
  isMain,
  children,
}: {
  label: string;
  operation: string;
  isMain?: boolean;
  children: (close: () => void) => ComponentChildren;
}) {
  const [isOpen, setOpen] = useState(false);
  if (!may(operation)) return null;
  const close = () => setOpen(false);
  return (
    <>
      <button type="button" class={isMain ? "main" : undefined} onClick={() => setOpen(true)}>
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
