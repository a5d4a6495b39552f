// Buttons that change something: asked about where it cannot be undone, and told what became of it.
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { may } from "../api/caller";
import { Problem, request } from "../api/request";

const notices = signal<{ id: number; text: string; isBad: boolean }[]>([]);
let nextNotice = 1;

export function tell(text: string, isBad = false) {
  const id = nextNotice++;
  notices.value = [...notices.value.slice(-4), { id, text, isBad }];
  setTimeout(() => (notices.value = notices.value.filter((one) => one.id !== id)), isBad ? 15_000 : 5_000);
}

export const Notices = () => (
  <div class="notices" role="status" aria-live="polite">
    {notices.value.map((one) => (
      <p key={one.id} class={one.isBad ? "bad" : ""}>
        {one.text}
      </p>
    ))}
  </div>
);

/** Tells of a failure instead of passing it on; answers whether it went well. */
export async function attempt(work: () => Promise<unknown>, done?: string): Promise<boolean> {
  try {
    await work();
    if (done) tell(done);
    return true;
  } catch (failure) {
    const next = failure instanceof Problem && failure.next ? ` (${failure.next})` : "";
    tell((failure instanceof Error ? failure.message : String(failure)) + next, true);
    return false;
  }
}

export function Dialog({ title, isOpen, onClose, children }: { title: string; isOpen: boolean; onClose: () => void; children: ComponentChildren }) {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => {
    if (isOpen && !dialog.current?.open) dialog.current?.showModal();
    if (!isOpen) dialog.current?.close();
  }, [isOpen]);
  return (
    <dialog ref={dialog} onClose={onClose} aria-label={title}>
      {isOpen && (
        <>
          <h2>{title}</h2>
          {children}
        </>
      )}
    </dialog>
  );
}

/** A request to the API behind a button, which is there only for who may send it. */
export function Action({ label, operation, method = "POST", path, body, done, ask, onDone, isMain }: {
  label: string;
  /** Of the schema: who may do it sees the button. */
  operation: string;
  method?: string;
  path: string;
  body?: unknown;
  done: string;
  /** What is said before, if it cannot be undone. */
  ask?: string;
  onDone?: () => void;
  isMain?: boolean;
}) {
  const [isAsking, setAsking] = useState(false);
  const [isBusy, setBusy] = useState(false);
  if (!may(operation)) return null;
  const run = async () => {
    setBusy(true);
    const isGood = await attempt(async () => {
      const answer = await request<{ warning?: string } | undefined>(method, path, body ?? {});
      if (answer?.warning) tell(`Warning: ${answer.warning}`, true);
    }, done);
    setBusy(false);
    setAsking(false);
    if (isGood) onDone?.();
  };
  return (
    <>
      <button type="button" class={isMain ? "main" : ""} disabled={isBusy} onClick={ask ? () => setAsking(true) : run}>
        {label}
      </button>
      {ask && (
        <Dialog title={label} isOpen={isAsking} onClose={() => setAsking(false)}>
          <p>{ask}</p>
          <footer>
            <button type="button" onClick={() => setAsking(false)}>
              Back
            </button>
            <button type="button" class="danger" disabled={isBusy} onClick={run}>
              {label}
            </button>
          </footer>
        </Dialog>
      )}
    </>
  );
}
