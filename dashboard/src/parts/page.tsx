import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { indentJson, type JsonText } from "../api/json";
import type { Problem } from "../api/request";
import { showControls } from "./direction";

/** The head of a view, which names the tab and the browser's history too. */
export function Page({ title, name, actions, children }: { title: ComponentChildren; name: string; actions?: ComponentChildren; children: ComponentChildren }) {
  useEffect(() => {
    document.title = `${showControls(name)} · hive`;
  }, [name]);
  return (
    <>
      <header class="page">
        <h1>{title}</h1>
        <div class="actions">{actions}</div>
      </header>
      {children}
    </>
  );
}

/** What stands in the place of something that is not there yet, or cannot be read. */
export function Missing({ problem }: { problem?: Problem }) {
  // What comes at once does not flicker.
  const [isLate, setLate] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLate(true), 300);
    return () => clearTimeout(timer);
  }, []);
  if (problem)
    return (
      <p class="problem" role="alert">
        {problem.status === 404 ? "Not found: " : ""}
        {problem.message}
        {problem.next && <small>{problem.next}</small>}
      </p>
    );
  return <p class="empty">{isLate ? "Loading…" : ""}</p>;
}

export const Facts = ({ facts }: { facts: [string, ComponentChildren][] }) => (
  <dl class="facts">
    {facts
      .filter(([, value]) => value !== undefined && value !== null && value !== "" && value !== false)
      .map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
  </dl>
);

/** Preformatted text. It takes the focus, so that a keyboard can scroll it. */
export const Code = ({ text }: { text: string }) => <pre tabIndex={0}>{text}</pre>;

export const Json = ({ text }: { text: JsonText }) => <Code text={useMemo(() => indentJson(text), [text])} />;

/** Views of one thing beside each other; which one is open stands in the address. */
export function Tabs({ names, open, onOpen }: { names: Record<string, string>; open: string; onOpen: (key: string) => void }) {
  const keys = Object.keys(names);
  const move = (event: KeyboardEvent) => {
    const step = event.key === "ArrowRight" ? 1 : event.key === "ArrowLeft" ? -1 : 0;
    if (step === 0) return;
    const next = keys[(keys.indexOf(open) + step + keys.length) % keys.length];
    onOpen(next);
    document.getElementById(`tab-${next}`)?.focus();
  };
  return (
    <div class="tabs" role="tablist" onKeyDown={move}>
      {keys.map((key) => (
        <button key={key} id={`tab-${key}`} type="button" role="tab" aria-selected={key === open} tabIndex={key === open ? 0 : -1} onClick={() => onOpen(key)}>
          {names[key]}
        </button>
      ))}
    </div>
  );
}
